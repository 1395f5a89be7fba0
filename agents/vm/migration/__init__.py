"""Moving a guest to another node.

Called by ``main``: ``migrate_to`` on the source, ``migrate_from`` on the target.

- ``preflight``      can the target take the guest? (``storage``: its disks)
- ``vlans``          has the target make the bridges of the guest's VLANs
- ``rehearsal``      the same question before a migration is ordered
- ``options``        the options of the migration; ``virsh_options``:
                     those of ``virsh migrate``
- ``optional``       features that are left out if a host would refuse them
- ``attempts``       whether a failed migration is tried again, and without what
- ``convergence``    when to allow a longer downtime, post-copy, or an abort
- ``read_back``      where the guest is afterwards; ends a pause that nobody ordered
- ``route``          the address that QEMU sends the memory to
- ``announcement``   tells the target the UUID of the guest that comes
- ``cold``           a proven stop and a start, for drivers without live migration

It never touches a guest before the target was checked, and never resumes one that may
run on the target.
"""
