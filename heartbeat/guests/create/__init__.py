"""Makes a new guest: ``vmha create``.

- ``machine``     what the new guest is, and where its files are; pure
- ``source``      what fills its disks: the interface
- ``media``       two sources: a cloud image, and an installer's ISO
- ``cloud_init``  the keys and user data for an image
- ``compression`` unpacks an image
- ``partitions``  the firmware that a disk needs; pure
- ``choices``     the administrator's options, and the evident storage and network; pure
- ``hosts``       what the nodes have in common
- ``definition``  its XML; pure
- ``place``       puts its disks and files on its storage
- ``staging``     its lock, its room, and its folder on the storage
- ``arrival``     waits until it runs and answers
"""
