"""Renews what is inside a clone: host name, host keys, machine id, IP address.

Called before a clone's first start. vmha opens no file system of a guest: virt-sysprep
does, if the node has it; and cloud-init, if the guest has it, reads a small
disk, the *seed* (cloud-init's documentation: data source NoCloud).
"""

from __future__ import annotations

import json
import os
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from lxml import etree

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import identity, images

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SYSPREP, MAKES_ISO = "/usr/bin/virt-sysprep", "/usr/bin/xorrisofs"
SYSPREP_S = 1800.0
# Its other operations delete logs, mail and the users' keys.
OPERATIONS = "machine-id,ssh-hostkeys,dhcp-client-state,customize"
DHCP = "dhcp"
SERIAL, TARGET = "vmha-seed", "vdzz"


class Network(NamedTuple):
    """The first card's address with its prefix length, or DHCP; "" for no gateway."""

    address: str
    gateway: str = ""
    dns: tuple[str, ...] = ()


def host_name(guest: str) -> str:
    """Return a guest's name as a host name, which has no underscore."""
    return guest.replace("_", "-")


def seed(who: identity.Identity, network: Network) -> dict[str, str]:
    """Return the files of a seed, by name; JSON is YAML. Pure."""
    subnet: dict[str, object] = {"type": DHCP}
    if network.address != DHCP:
        kind = "static6" if ":" in network.address else "static"
        subnet = {"type": kind, "address": network.address}
    more = {"gateway": network.gateway, "dns_nameservers": network.dns}
    subnet.update({key: value for key, value in more.items() if value})
    card = {"type": "physical", "name": "eth0", "mac_address": who.mac(0)}
    machine = f"{who.uuid.replace('-', '')}\n"
    user = {
        "users": [],  # or the default user's password is locked again
        "write_files": [{"path": "/etc/machine-id", "content": machine}],
    }
    meta = {"instance-id": who.uuid, "local-hostname": host_name(who.name)}
    cards = {"version": 1, "config": [{**card, "subnets": [subnet]}]}
    return {
        "meta-data": json.dumps(meta),
        "user-data": f"#cloud-config\n{json.dumps(user)}\n",
        "network-config": json.dumps(cards),
    }


def with_seed(definition: str, path: str) -> str:
    """Return the definition with this seed ("" for none), without the original's.

    It is a virtio disk: the kernels of cloud images have no driver for CD drives.
    """
    root = identity.parsed(definition)
    for former in identity.at(root, f"devices/disk[serial='{SERIAL}']"):
        identity.remove(former)
    if path:
        if not identity.at(root, "devices/interface"):
            raise Refused("the original has no network card: leave --address out")
        (devices,) = identity.at(root, "devices")
        disk = etree.SubElement(devices, "disk", type="file", device="disk")
        etree.SubElement(disk, "driver", name="qemu", type="raw")
        etree.SubElement(disk, "source", file=path)
        etree.SubElement(disk, "target", dev=TARGET, bus="virtio")
        etree.SubElement(disk, "serial").text = SERIAL
        etree.SubElement(disk, "readonly")
    return identity.written(root)


def write_seed(files: Mapping[str, str], path: str) -> None:
    """Make the image of a seed; raises AgentError."""
    with TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).write_text(text, "utf-8")
        words = [MAKES_ISO, "-quiet", "-V", "CIDATA", "-J", "-r", "-o", path, folder]
        done = process.run(words, Deadline(images.ANSWERS_S))
    if done.exit_code != 0:
        raise Refused(f"{path} cannot be written: {' '.join(done.stderr.split())}")


def renew(guest: str, paths: Sequence[str]) -> str:
    """Renew host name, host keys and machine id in images that nobody uses.

    Returns why that was not done, "" if it was. Raises Unreachable if it never ends.
    """
    if not os.path.exists(SYSPREP):
        return "this node has no virt-sysprep (package guestfs-tools)"
    words = [SYSPREP, "--quiet", "--no-network", "--operations", OPERATIONS]
    words += ["--hostname", host_name(guest), "--format", images.COPIED]
    words += [word for path in paths for word in ("--add", path)]
    words += ["--run-command", "ssh-keygen -A || :"]  # Debian makes none when it boots
    # Before 1.50 new files get no label without it. It leaves other guests alone.
    words += ["--selinux-relabel"]
    # Through libvirt its helper would look like a guest, and change the images' owner.
    done = process.run(words, Deadline(SYSPREP_S), {"LIBGUESTFS_BACKEND": "direct"})
    if done.exit_code == 0:
        return ""
    return " ".join(done.stderr.split("\n\n")[0].split()) or "virt-sysprep has failed"
