"""Where guests have their disks, and the work on images and volumes.

What the commands use:

- ``interface``   what they may ask of a ``Storage``, whatever its kind
- ``kinds``       finds a guest's storage: ``folder``, ``mirror``, ``lvm`` or ``rbd``
- ``redundancy``  what storage needs of a node that is to leave, or has come back
- ``allocation``  the disks and files of a new guest, until the cluster has it
- ``staging``     the folder in which those files are written
- ``images``      disk images through QEMU's own tools
- ``iso``         whether QEMU can reach an ISO
- ``seed``        the small disk from which cloud-init reads its settings
- ``work``        runs long work, and ends it if nothing moves
- ``progress``    bytes, rate and time left of long work

Below a mirror: ``pair`` works on both nodes, ``local_mirror`` has this node's steps,
``mirror_status`` its state here, ``mirror_redundancy`` that of all, and ``volumes`` the
logical volumes.

``shared`` is the base of the other two. Each host has a copy of their guests'
definitions: ``guest_files`` changes all copies, ``host_files`` has this host's steps.
"""
