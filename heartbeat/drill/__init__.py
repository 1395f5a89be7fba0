"""Failures on purpose: ``vmha drill`` proves on the real cluster that failover works.

- ``fault``       the catalogue of faults
- ``plan``        what is known before a drill; asks the cluster and the nodes
- ``prediction``  who starts again where, and how long that should take
- ``refusal``     why a drill would hurt; pure
- ``steps``       the commands of each fault, and those that repair it; pure
- ``course``      what happens after the fault
- ``services``    the wait until the guests' services answer
- ``comparison``  what was different from the forecast; pure
- ``record``      the drills of this node
- ``execute``     one drill from its first step to its record

Every fault ends by itself, even if the command, its terminal or its node dies:
``cluster.arming`` brings each step to its node with a timer that repairs it.
"""
