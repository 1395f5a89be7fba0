"""Snapshots of guests, from before an update until their end date.

- ``admission``   when its configuration rules them out
- ``catalog``     how a guest's snapshots are made, and which it has
- ``expiry``      deletes those that are outside of images, for the timer

Inside qcow2 images (docs/decisions/0036), and of containers:

- ``running``     makes and deletes snapshots of a guest that runs on this node
- ``stopped``     does the same for a stopped guest
- ``barrier``     keeps that guest from starting meanwhile
- ``stored``      the snapshots in disk images; reverts images of a stopped guest
- ``container``   those of a container, which are copies of its folders
- ``listing``     those of a guest of either kind
- ``reverting``   gives a guest the disks of a snapshot

On other storage, and with the memory (docs/decisions/0067):

- ``volumes``     those that the storage makes itself; ``api`` has the copies
- ``rollback``    reverts both
- ``shelf``       the folders with copies and saved memory
- ``memory``      saves a running guest's memory
- ``resuming``    lets one start after a revert resume it

The path in a definition never leads to older data. A disk has one writer: the emulator
of a running guest, or a command while the guest cannot start.
"""
