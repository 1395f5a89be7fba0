"""Renews what is inside a clone: host name, host keys, machine id, IP address.

Called before a clone's first start. vmha opens no file system of a guest: virt-sysprep
does, if the node has it; and cloud-init, if the guest has it, reads a small
disk, the *seed* (cloud-init's documentation: data source NoCloud).
"""

from __future__ import annotations

import json
import os

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.seed import (
    SERIAL,
    Network,
    attach,
    host_name,
    network_config,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

SYSPREP = "/usr/bin/virt-sysprep"
SYSPREP_S = 1800.0
# Its other operations delete logs, mail and the users' keys.
OPERATIONS = "machine-id,ssh-hostkeys,dhcp-client-state,customize"


def seed(who: identity.Identity, network: Network) -> dict[str, str]:
    """Return the files of a seed, by name; JSON is YAML. Pure."""
    machine = f"{who.uuid.replace('-', '')}\n"
    user = {
        "users": [],  # or the default user's password is locked again
        "write_files": [{"path": "/etc/machine-id", "content": machine}],
    }
    meta = {"instance-id": who.uuid, "local-hostname": host_name(who.name)}
    return {
        "meta-data": json.dumps(meta),
        "user-data": f"#cloud-config\n{json.dumps(user)}\n",
        "network-config": network_config(who.mac(0), network),
    }


def with_seed(definition: str, path: str) -> str:
    """Return the definition with this seed ("" for none), without the original's."""
    root = identity.parsed(definition)
    for disk in Definition(root).disks:
        if disk.serial == SERIAL:
            identity.remove(disk.element)
    if path:
        if not Definition(root).interfaces:
            raise Refused("the original has no network card: leave --address out")
        (devices,) = identity.at(root, "devices")
        attach(devices, path)
    return identity.written(root)


def renew(guest: str, paths: Sequence[str], kind: str = images.COPIED) -> str:
    """Renew host name, host keys and machine id in images that nobody uses.

    Returns why that was not done, "" if it was. Raises Unreachable if it never ends.
    """
    if not os.path.exists(SYSPREP):
        return "this node has no virt-sysprep (package guestfs-tools)"
    with images.as_files(paths, kind) as (files, image_format):
        return _renew(guest, files, image_format)


def _renew(guest: str, paths: Sequence[str], kind: str) -> str:
    words = [SYSPREP, "--quiet", "--no-network", "--operations", OPERATIONS]
    words += ["--hostname", host_name(guest), "--format", kind]
    words += [word for path in paths for word in ("--add", path)]
    words += ["--run-command", "ssh-keygen -A || :"]  # Debian makes none when it boots
    # Before 1.50 new files get no label without it. It leaves other guests alone.
    words += ["--selinux-relabel"]
    # Through libvirt its helper would look like a guest, and change the images' owner.
    done = process.run(words, Deadline(SYSPREP_S), {"LIBGUESTFS_BACKEND": "direct"})
    if done.exit_code == 0:
        return ""
    return " ".join(done.stderr.split("\n\n")[0].split()) or "virt-sysprep has failed"
