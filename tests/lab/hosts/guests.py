"""Guests on a host: the lab's tiny guest, its definition file, its counter."""

from __future__ import annotations

import os
import signal
from dataclasses import replace
from pathlib import Path

from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.images import guest as tiny
from lab.images.guest import Guest, Tick
from lab.waiting import until

BOOTS_S = 30  # two seconds on a machine with nothing else to do


def define(
    name: str, deaf: bool = False, append: str = "", dirty_mib: int = 0
) -> Guest:
    """Return a guest whose console goes to a file that each host has of its own."""
    serial = f"/run/serial/{name}.log"
    image = tiny.image()
    return Guest(name, image, serial, deaf=deaf, dirty_mib=dirty_mib, append=append)


def config_path(guest: Guest) -> str:
    """Return where the definition lies, on every host."""
    return f"/run/guests/{guest.name}.xml"


def put_config(host: Host, guest: Guest, xml: str = "") -> str:
    """Write the definition on a host and return its path inside."""
    path = config_path(guest)
    host.path(path).write_text(xml or guest.xml())
    return path


def disk(path: str) -> str:
    """Return a raw disk without a host cache: libvirt itself would let it go."""
    return (
        "<disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/>"
        f"<source file='{path}'/><target dev='vda' bus='virtio'/></disk>"
    )


def resource(agent: Path, guest: Guest, **parameters: str) -> Resource:
    """Return the resource that runs a guest from its definition file."""
    return Resource(agent, guest.name, config=config_path(guest), **parameters)


def console(host: Host, guest: Guest) -> str:
    """Return all that the guest has said on this host."""
    file = host.path(guest.serial)
    return file.read_text(errors="replace") if file.exists() else ""


def ticks(host: Host, guest: Guest) -> list[Tick]:
    """Return the guest's counter as written on this host."""
    return list(tiny.ticks(console(host, guest)))


def await_tick(host: Host, guest: Guest) -> None:
    """Wait until the guest goes on counting on this host."""
    seen = len(ticks(host, guest))
    complaint = f"{guest.name} does not count on {host.name}"
    until(BOOTS_S, lambda: len(ticks(host, guest)) > seen, complaint)


def end(host: Host, guest: Guest) -> None:
    """Take a guest away whatever state it is in, past libvirt."""
    for pid in host.emulators(guest.uuid):
        os.kill(pid, signal.SIGKILL)
    until(
        15,
        lambda: not host.emulators(guest.uuid),
        f"{guest.name} cannot be ended on {host.name}",
    )


def crash(host: Host, guest: Guest) -> None:
    """End a guest, and wait until libvirt knows: for a moment it has it running."""
    end(host, guest)
    until(
        15,
        lambda: guest.uuid not in host.virsh("list", "--uuid"),
        f"libvirt of {host.name} lists the dead {guest.name}",
    )


def as_root(guest: Guest) -> str:
    """Return a definition whose QEMU is root, and so may use post-copy.

    The packaged user needs vm.unprivileged_userfaultfd, which all labs of the machine
    would share.
    """
    label = "<seclabel type='static' model='dac' relabel='no'><label>+0:+0</label>"
    return guest.xml().replace("</domain>", f"{label}</seclabel></domain>")


def other_uuid(guest: Guest) -> str:
    """Return the definition of a guest with the same name and another UUID."""
    stranger = replace(guest, name=guest.name + "-stranger")
    return guest.xml().replace(guest.uuid, stranger.uuid)


def stranger_uuid(guest: Guest) -> str:
    """Return the UUID that ``other_uuid`` gives."""
    return replace(guest, name=guest.name + "-stranger").uuid


# Firmware whose first instructions are mov al, 0; out 0xf4, al: QEMU's device
# isa-debug-exit, at that port, ends the emulator.
LEAVES = bytes(65536 - 16) + bytes.fromhex("b000e6f4f4").ljust(16, b"\0")
DEBUG_EXIT = """\
  <qemu:commandline xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
    <qemu:arg value='-device'/><qemu:arg value='isa-debug-exit,iobase=0xf4,iosize=1'/>
  </qemu:commandline>
</domain>"""


def leaving(guest: Guest) -> str:
    """Return a definition with the firmware LEAVES, at /run/guests/leaves.bin."""
    loader = "<loader readonly='yes' type='rom'>/run/guests/leaves.bin</loader></os>"
    return guest.xml().replace("</os>", loader).replace("</domain>", DEBUG_EXIT)
