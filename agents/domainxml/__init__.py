"""Everything that reads a guest's XML; the only place in agents that imports lxml.

Called by the agents and by the doctor. It never contacts libvirt.

- ``document``    text → a parsed definition; broken XML is refused
- ``identity``    name, UUID and hypervisor type
- ``devices``     networks, storage pools and disks
- ``rbd``         an image in Ceph, as a path and as a disk's source
- ``needs``       everything that a node must have for the guest
- ``allocation``  the number of processors and the amount of memory
- ``features``    processor and memory, for a migration
- ``tuning``      pinning and huge pages
- ``firmware``    files of UEFI variables and TPM state
- ``channel``     the guest agent's channel
- ``panic``       the panic device, and where it can be added
- ``secrets``     does the definition contain a secret?
- ``comparison``  do two definitions mean the same?
- ``halves``      the primary and the secondary of a guest in lockstep
- ``host``        libvirt's description of the host
- ``status``      libvirt's record of a running guest
"""
