"""Mirrored disks: the only door to DRBD, and ``ocf:vmha:Mirror``.

The invariant: while one node writes alone, the copy of the other one is not UpToDate.
docs/decisions/0049 shows why it holds.

- ``resource``   a guest's mirror, and its file in /etc/drbd.d
- ``state``      what the kernel says about it
- ``drbd``       the commands that change it; ``netlink`` sends the one with the secret
- ``published``  the node attributes
- ``coverage``   does it have all disks that its guest writes to?
- ``marks``      what the processes of one node tell each other
- ``exchange``   what the two nodes ask of each other
- ``agreement``  does the peer know that a resync has ended?
- ``handler``    DRBD's fence-peer handler: may this node write alone?
- ``keeper``     the agent's process: answers the peer, and publishes
- ``main``, ``actions``  the agent

The role belongs to the guest's agent: ``vm.role``.
"""
