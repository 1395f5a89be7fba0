"""What has happened on the nodes: what agents, Pacemaker and Corosync wrote down.

- ``event``      one event, and its kinds
- ``gathering``  the events of all nodes, by one clock
- ``clocks``     how far the nodes' clocks differ
- ``clock_steps``  when this node's clock was set
- ``node``       what one node has written down: ``vmha node-events``
- ``written``    reads the agents' event log, and Pacemaker's alerts
- ``pacemaker``, ``corosync``  read their messages
- ``state``      reads Pacemaker's own history
- ``copies``     the folder of backup copies, and their records
- ``trials``     restore drills
- ``protection``  how old the newest restorable copy of each guest is
- ``renames``    an unfinished rename, and the former names of a guest
- ``attempts``   backups that failed
- ``unproven``   nodes whose fencing a set-up has not proven yet
- ``lines``      lines of log files and of the journal, with their times
"""
