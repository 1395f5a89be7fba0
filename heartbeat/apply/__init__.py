"""Changes of the configuration, which every capability makes through this package.

- ``cluster_file``  the file that a request works with
- ``target``        works a file into a live CIB; ``single`` adds a guest without a file
- ``proposal``      what that changes (``difference``), and what Pacemaker would do
- ``comparison``    adds the nodes' objections: ``guest_nodes``, ``outside_group``
- ``change``        one patch as an operation; ``file_change`` is the one for a file
- ``register``      the change that adds a guest; ``unstarted`` adds it as stopped
- ``registration``  a new guest's way in: its disks stay only if it arrives
- ``guest_entry``   keeps the file true after a resize or a clone
- ``undo``          keeps what was changed

It changes nothing that others configured, unless it is to adopt it.
"""
