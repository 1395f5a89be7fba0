"""Backups of a guest on a host: configure one, make one, see what it has left."""

from __future__ import annotations

import json
from typing import Any

from lab.hosts import guests
from lab.hosts.command import CIB, vmha
from lab.hosts.host import Host
from lab.images.guest import Guest

STORE = "/run/copies"
SIZE = "64M"
DEFINED = "defined in libvirt"
CHANNEL = """\
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
</devices>"""
DEVICE = "/machine/peripheral/virtio-disk0/virtio-backend"
LONGEST_S = 900.0  # for 4 GiB on a very busy machine


def defined_by(name: str, guest: str) -> str:
    """Return the parameter of a resource that names its guest's definition."""
    pair = f'<nvpair id="{name}-i1" name="config" value="/run/guests/{guest}.xml"/>'
    return f'<instance_attributes id="{name}-i">{pair}</instance_attributes>'


def configure(host: Host, guest: Guest) -> None:
    """Write a configuration in which the guest is backed up."""
    empty = host.run("cibadmin", "--empty").stdout
    kind = 'class="ocf" provider="vmha" type="VirtualMachine"'
    pair = f'<nvpair id="m1" name="vmha-backup-folder" value="{STORE}"/>'
    meta = f'<meta_attributes id="m">{pair}</meta_attributes>'
    config = defined_by(guest.name, guest.name)
    text = f'<primitive id="{guest.name}" {kind}>{config}{meta}</primitive>'
    text = empty.replace("<resources/>", f"<resources>{text}</resources>")
    host.path(CIB).write_text(text)


def back_up(host: Host, guest: Guest) -> dict[str, Any]:
    """Copy a guest and return the record."""
    command = ("backup", "create", "--json", guest.name)
    answer = vmha(host, *command, check=False, timeout_s=LONGEST_S)
    assert answer.returncode == 0, answer.stdout + answer.stderr
    (copy,) = json.loads(answer.stdout)["copies"]
    assert copy["verified_s"]
    assert not copy["damage"]
    assert host.virsh("domjobinfo", guest.uuid).split()[2] == "None"
    return dict(copy)


def is_frozen(host: Host, guest: Guest) -> bool:
    """Return whether the guest's agent has frozen it and not thawed it since."""
    said = guests.console(host, guest)
    return said.rfind("frozen") > said.rfind("thawed")


def has_job(host: Host, guest: Guest) -> bool:
    """Return whether libvirt has a job of the guest."""
    return "None" not in host.virsh("domjobinfo", guest.name)


def write(host: Host, guest: Guest, start_mib: int, size: str) -> None:
    """Write to the guest's disk from inside its emulator, as the guest would."""
    command = f'qemu-io -d {DEVICE} "write -P 5 {start_mib}M {size}"'
    said = host.virsh("qemu-monitor-command", guest.name, "--hmp", command)
    assert "rror" not in said
