"""Everything that talks to libvirt; the only place that imports it.

Called by the agents and by the doctor. Every call has a time limit. Nothing here
decides about a guest.

- ``connection``    opens a connection; leaves a hung libvirt behind
- ``errors``        libvirt's error numbers → vmha's exceptions
- ``uri``           connection URIs, for this node and for a migration's target
- ``virsh``         command lines and scripts, where the library cannot be used
- ``secret``        the script that gives libvirt a key of Ceph
- ``capabilities``  what each of libvirt's drivers supports
- ``domains``       look up, state, start, shut down, destroy
- ``half``          the primary or the secondary of a guest in lockstep
- ``state``         the states of a guest; ``reasons`` maps libvirt's to them
- ``definitions``   persistent definitions, autostart, saved memory images
- ``migration``     the migration job and its abort; ``progress`` has its statistics
- ``suitability``   can this guest migrate, and to this target?
- ``hosting``       does this node have what a guest needs?
- ``tuning``        does it have the processors and huge pages that a guest names?
- ``resources``     starts networks and storage pools
- ``volumes``       the paths of the volumes in storage pools
- ``health``        guest agent, counters and jobs of a running guest
- ``sizing``        a guest's processors and memory
- ``resizing``      changes the size of a running guest
- ``inventory``     everything that libvirt has on this node
- ``journal``       the log of a guest's emulator
- ``additions``     constants that older libvirt bindings lack
"""
