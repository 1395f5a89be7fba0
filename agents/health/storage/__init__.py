"""``ocf:vmha:StorageGuard``: finds lost storage in seconds and moves its guests.

Pacemaker starts it as a clone, one for each file system, volume group or pool. On
each node it has two processes: the prober touches the storage and may hang with it; the
guard never touches it, decides, and answers the monitor.

- ``main``        the agent: its operations and their timeouts
- ``actions``     start, stop and monitor of the two processes
- ``prober``      probes the storage each second, and notes the result
- ``probe``       one probe
- ``pool``        one probe of a pool in Ceph
- ``guard``       one round each second: reads, decides, publishes, acts
- ``judgement``   decides whether only this node has lost its storage; pure
- ``exchange``    the questions and answers of the nodes, as node attributes
- ``quorum``      whether the cluster keeps its quorum without this node
- ``recovery``    has Pacemaker recover the guests of lost storage
- ``resumption``  resumes guests that a disk error has paused
"""
