"""From bare machines to a cluster with fencing that was proven.

``machine`` looks at a machine, ``plan`` says what it lacks, ``steps`` does it, and then
both look again: so a run that was killed is continued by the next one. ``proof``
switches each node off once. Called by ``vmha setup``. What comes out is an ordinary
cluster: ``pcs`` makes it, and ``vmha apply`` configures it from the cluster file.
"""
