"""Parameters that identify the guest."""

from __future__ import annotations

from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.parameters import STRING, Parameter
from vmha.agents.vm.declared.checks import (
    absolute_path,
    connection_uri,
    mirror_name,
    storage_and_owner,
)

PARAMETERS: tuple[Parameter, ...] = (
    Parameter(
        "config",
        STRING,
        "Path of the guest's libvirt XML",
        "Absolute path of the libvirt XML that describes the guest. It must be "
        "readable under the same path on every node that may run the guest: on shared "
        "storage, or copied to each node. Give either config or domain.",
        unique_group="config",
        check=absolute_path,
    ),
    Parameter(
        "domain",
        STRING,
        "Name or UUID of a guest defined in libvirt",
        "Name or UUID of a persistent guest. It must be defined (virsh define) on "
        "every node that may run it, and not be marked autostart. Give either config "
        "or domain.",
        unique_group="domain",
    ),
    Parameter(
        "hypervisor",
        STRING,
        "libvirt connection URI",
        "URI of the local libvirt connection, for example qemu:///system.",
        default=SYSTEM,
        check=connection_uri,
    ),
    Parameter(
        "mirror",
        STRING,
        "Name of the guest's DRBD mirror",
        "Name of the mirror that has the guest's disks. A start makes it primary, and "
        "is refused unless this node's copy is up to date. A stop makes it secondary. "
        "A live migration needs both copies in sync. ocf:vmha:Mirror must run on both "
        "nodes.",
        unique_group="mirror",
        check=mirror_name,
    ),
    Parameter(
        "lvm",
        STRING,
        "The guest's volumes on shared LVM",
        "STORAGE/OWNER: a storage with the key lvm in the cluster file, and the name "
        "under which the guest's disks were made there. vmha create sets it, and vmha "
        "move --storage changes it.",
        reloadable=True,
        check=storage_and_owner,
    ),
    Parameter(
        "rbd",
        STRING,
        "The guest's images in Ceph",
        "STORAGE/OWNER: a storage with the key rbd in the cluster file, and the name "
        "under which the guest's disks were made there. vmha create sets it, and vmha "
        "move --storage changes it.",
        reloadable=True,
        check=storage_and_owner,
    ),
)
