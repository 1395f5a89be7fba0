"""Resource agents: they keep guests running on one node.

Called by Pacemaker through the executables in ``resource.d``; ``heartbeat`` uses their
modules as well:

- ``vm``          ``ocf:vmha:VirtualMachine``: one guest
- ``watch``       ``ocf:vmha:GuestWatch``: reports a dead guest at once
- ``health``      ``ocf:vmha:NodeHealth``: guests leave a node before it fails;
                  ``ocf:vmha:StorageGuard``: moves guests off a node without storage
- ``capacity``    ``ocf:vmha:NodeCapacity``: the capacity of a node
- ``lvm``         ``ocf:vmha:VolumeGroup``, and the volumes on a shared LUN
- ``mirror``      ``ocf:vmha:Mirror``, and everything that talks to DRBD
- ``restore``     serves and copies the backup of a live restore
- ``cib``         reads Pacemaker's configuration
- ``pacemaker``   runs Pacemaker's command-line tools
- ``pending``     corrects crm_mon where an old monitor hides an action
- ``attributes``  removes node attributes without disturbing migrations
- ``blockdevices``  volume groups and multipath, as the kernel shows them
- ``ceph``        lets a host open images in Ceph
- ``network``     the bridges of a node, and the VLANs of guests
- ``tpm``         keeps the state of a TPM on a volume
- ``hypervisor``  everything that talks to libvirt
- ``domainxml``   everything that reads a guest's XML
- ``protocol``    what every agent shares: parameters, metadata, deadline, run()

They never import ``fence`` or ``heartbeat``.
"""
