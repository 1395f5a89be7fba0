"""The files of guests, for backups and for new guests.

- ``images``    disk images through QEMU's own tools
- ``iso``       whether QEMU can reach an ISO
- ``work``      runs long work, and ends it if nothing moves
- ``progress``  bytes, rate and time left of long work
- ``seed``      the small disk from which cloud-init reads its settings
- ``staging``   the files of a new guest, until the cluster has it
- ``volumes``   the logical volumes below mirrors

``local_mirror`` has this node's steps that make, grow and delete a mirror, and
``mirror_status`` its state here.
"""
