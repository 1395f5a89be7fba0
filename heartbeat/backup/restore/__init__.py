"""Restores in place: ``vmha backup restore``, ``confirm`` and ``revert``.

- ``plan``         what a copy replaces in the guest, or why it cannot
- ``differences``  the disks that were added or removed since the copy; pure
- ``losses``       the files and snapshots that each of the three takes away
- ``restoring``    the state machine
- ``obstacles``    whether a recorded restore can be finished; pure
- ``abandon``      gives up an exchange that nobody can finish
- ``preparation``  writes the new files while the guest runs
- ``live``         or makes empty images that read from the copy
- ``following``    the mark and the progress of such a live restore
- ``exchange``     the steps for an image and for a block device
- ``anew``         makes volumes again that all hosts have lost
- ``version1``     reads a restore that was begun with the first format

The record is ``records.restores``. The guest is kept stopped by ``domain.downtime``.
"""
