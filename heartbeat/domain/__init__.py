"""A guest, as all capabilities need it.

``guest`` has what it is, its storage, and what each kind of guest cannot do.

What the nodes know of it:

- ``inventory``      the definitions of all guests on all nodes
- ``guest_details``  its size, consoles and addresses, for many guests at once
- ``measuring``      its load, and the sizes of its disks
- ``running``        the guest as libvirt on its node has it
- ``guest_agent``    runs a program in it
- ``prerequisites``  what a node lacks to run it

What it has:

- ``definition``  its disks, interfaces and file systems; pure
- ``hardware``    those and its firmware, as they are reported; pure
- ``removed_disks``  the disks that it can get back; pure
- ``lookup``      the definition with which it starts next
- ``disks``       which of its disks are copied; pure
- ``container``   the folders of a container, in the place of images
- ``snapshot``    what a snapshot is, and which guests can have one; pure
- ``meta``        edits its meta attributes in a CIB; pure
- ``state``       reads its UEFI variables and TPM state
- ``firmware``    replaces those on all ``hosts``

What is done with it:

- ``freeze``      freezes it under a ``guard``, which thaws it if we die
- ``job``         libvirt's job, which shows its disks of one moment
- ``export``      copies one disk of that job, and compares the copy
- ``stopped``     proves that it is stopped, and stays so during a copy
- ``direct``      opens its images without libvirt
- ``downtime``    keeps it stopped, under the claim, while its disks change
- ``waiting``     shows what Pacemaker does while a command waits for it
- ``power_off``   ends the wait for its shutdown
- ``relay``       has its node carry out an operation on its disks
- ``identity``    makes the definition of a copy that of another guest; pure
- ``renamed``     gives a definition the guest's new name and paths; pure
- ``sandbox``     boots a copy where it reaches nobody
- ``access``      places where its QEMU may create and open files
"""
