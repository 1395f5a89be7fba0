"""The running cluster, through Pacemaker's own tools.

``live`` reads and changes its CIB, when ``transition`` allows; ``observed`` reads what
runs where; ``options`` asks which cluster options the installed Pacemaker has;
``saved`` reads answers that were saved in files. ``fence_agent`` runs a fence agent.
``sleepers`` says which nodes are switched off on purpose. ``remote`` runs a command on
another node, ``parallel`` asks many at once, ``site`` asks what a node itself knows,
``definitions`` gives every node the definition of a new guest, ``checkpoints`` removes
the bitmaps of old backups. ``changes`` notices that the CIB has changed. Called by
every capability. Decides nothing.

For operations: ``arming`` changes a node with a timer that repairs it,
``interruption`` lets a signal wait, ``locks`` has the file locks, ``failures`` removes
those that an operation has caused. ``precedence`` has a replica's cycle give way.
``clock`` compares the nodes' clocks.
"""
