"""Snapshots of guests, from before an update until their end date.

- ``running``     makes and deletes snapshots of a guest that runs on this node
- ``stopped``     does the same for a stopped guest
- ``barrier``     keeps that guest from starting meanwhile
- ``stored``      the snapshots in disk images; reverts images of a stopped guest
- ``container``   those of a container, which are copies of its folders
- ``listing``     those of a guest of either kind
- ``reverting``   gives a guest the disks of a snapshot

A snapshot is inside the disk images (qcow2). So the path in a definition never leads to
older data. An image has one writer: the emulator of a running guest, or qemu-img while
the guest cannot start. See docs/decisions/0036.
"""
