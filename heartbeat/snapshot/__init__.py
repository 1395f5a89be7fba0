"""Snapshots of guests, from before an update until their end date.

- ``running``     makes and deletes snapshots of a guest that runs on this node
- ``stored``      the snapshots in disk images; reverts images of a stopped guest
- ``container``   those of a container, which are copies of its folders
- ``listing``     those of a guest of either kind
- ``reverting``   gives a guest the disks of a snapshot

A snapshot is inside the disk images (qcow2). So an image has the same path before,
during and after each step, and always the newest data: the guest can start from its
definition on any node at any moment. Only the emulator that runs the guest makes or
deletes snapshots, and there is one of it in the cluster. See docs/decisions/0036.
"""
