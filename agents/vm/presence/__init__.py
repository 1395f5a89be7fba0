"""Determines whether the guest runs here, and whether it is the right one.

Called by every action, and by ``ocf:vmha:NodeCapacity``:

- ``identity``     name and UUID of the guest: from the parameters, else from the record
- ``record``       the identity that start has recorded, one file for each resource
- ``claims``       which resource a guest belongs to
- ``observation``  combines libvirt and the process table
- ``states``       the decision tables: from the observed state to the next step
- ``emulator``     the guest's process, found without libvirt; ``container`` finds those
                   of lxc; ``ownership`` and ``qemu_user``: is it libvirt's at all?
- ``partner``      was the other one of two nodes really fenced?

It observes and decides. Only two modules act: ``emulator`` ends a process for a stop,
and ``partner`` asks for fencing. It never imports an action, and never answers "not
running" without proof.
"""
