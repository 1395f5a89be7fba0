"""``vmha move --storage``: a guest's disks go to another storage (decision 0065).

The new copy has its own definition. One patch of the CIB names that, after the last
write to the old copy and before the first to the new one.

- ``plan``      what moves, what stays, and what rules a move out
- ``steps``     a move from its beginning to its end, also after a kill
- ``journal``   its phases in the CIB, and on the disk of each member
- ``copies``    makes the new copy, and deletes either one
- ``resource``  the configuration and the cluster's file after the switch
- ``running``   the block jobs and the pause of a running guest
- ``apparmor``  the rules that libvirt drops in that pause
- ``stopped``   the copy for a stopped guest, with QEMU's tools
"""
