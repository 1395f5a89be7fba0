"""What backups, restores, clones and snapshots need for the files of a container.

A container has folders of the node where a virtual machine has disks.

- ``folders``    which of them are its own
- ``moment``     copies them as they are at one moment, while it runs
- ``freezer``    lets its processes stand still, under the ``guard``
- ``tree_copy``  copies one tree that is in use
- ``trees``      trees at rest: archives, flushing, deleting
"""
