"""Copies of guests: ``vmha backup`` brings back yesterday's data.

Invariants:

1. Verified means equal. The flushed bytes were compared with the guest's export. Every
   file of a copy has a checksum. A copy is only as good as its chain; chains are read
   again on a schedule, and before they are sent or displace another copy.
2. The last restorable copy is never deleted or replaced, here or off site: not for a
   damaged newer one, a wrong clock, or a setting that cannot be read.
3. A copy belongs to a guest (UUID) of a cluster, not to a name. Foreign copies neither
   count nor expire. Restoring one needs its own consent.
4. A restore is one recorded state machine that any node can read. An image on which the
   guest may have run is never overwritten or taken back unasked. While an exchange is
   open, the agent refuses to start the guest. What is restored is what was asked for.
5. A restore gives back the whole guest, or names what it does not. Other users can read
   nothing of it at any moment.
6. A restore works when the image, the definition or the whole cluster is lost.
7. No limit assumes a small guest: progress is measured by I/O.
8. A backup leaves the guest as it found it: thawed, with one bitmap of vmha.

Rooms:

- ``create``    copies a guest, and deletes the copies that are not kept
- ``restore``   gives a guest the disks of a copy
- ``offsite``   copies in restic's repository, there and back
- ``drills``    boots a copy where it reaches nobody
- ``clone``     makes a new guest from a copy
- ``files``     lists and extracts single files

What they share:

- ``store``         the folder of one guest: its own copies, and foreign ones
- ``verification``  reads copies back
- ``volumes``       writes a copy to volumes
- ``hold``          keeps a copy while it is written or read, and deletes the others
- ``renaming``      takes the copies along when the guest gets another name
- ``schedule``      which guests are to be copied or tried out now; pure

The copies' records are read by ``records.copies``, their age by ``records.protection``;
how guests are backed up is in the CIB (``render.backup``). The guest never waits for
the storage of the copies.
"""
