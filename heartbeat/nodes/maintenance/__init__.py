"""Maintenance of nodes, one after the other, while their guests run on elsewhere.

- ``record``      how far each node is, kept in the cluster's configuration
- ``prediction``  where its guests go, and what a second failure would cost meanwhile
- ``plan``        what is known before a node is emptied; asks cluster and nodes
- ``refusal``     why a node must not be emptied; pure
- ``job``         the administrator's command on its node, which survives its caller
- ``recovery``    whether a node is really back; pure
- ``standstill``  why maintenance cannot go on
- ``execute``     the steps from one record to the next

Every step begins by reading the record, so a command that was killed is continued, or
taken back, from any node.
"""
