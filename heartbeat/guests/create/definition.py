"""The definition of a new guest, made for a cluster. Pure.

It names the versions that all nodes have, so the guest sees the same hardware after a
failover or an upgrade. Source of the format: libvirt's domain XML.
"""

from __future__ import annotations

from collections import Counter
from string import ascii_lowercase
from typing import NamedTuple

from lxml import etree

from vmha.heartbeat.guests.create.machine import BIOS, Q35, SECURE_BOOT, Files, Machine
from vmha.heartbeat.storage import seed

GROWTH = 4  # vmha resize can multiply processors and memory by this
MOST_CPU = 255  # more need an IOMMU in the guest
# Unless <cpu> says otherwise, QEMU has 40 address bits for memory, slots and PCI.
MOST_ROOM_MIB = 768 * 1024
MEMORY_SLOTS = 16
PORTS = 12  # beside disks and cards; at least six stay free for vmha resize
SCSI_UNITS = 7  # the disks that libvirt puts on one controller
_PREFIXES = {"virtio": "vd", "scsi": "sd", "sata": "sd", "ide": "hd"}
# AMD and Intel both have these, and none hinders a migration (QEMU: hyperv.rst).
_HYPERV = ("relaxed", "vapic", "vpindex", "runtime", "synic", "stimer")


class Platform(NamedTuple):
    """What all nodes can give a guest.

    ``virtualization`` is kvm or qemu, ``processor`` the XML of a <cpu>. ``cpu`` and
    ``memory_mib`` are those of the smallest node. ``uefi`` has the paths of the code
    and of the variables' template.
    """

    virtualization: str
    machine_type: str
    processor: str
    cpu: int
    memory_mib: int
    uefi: tuple[str, str] = ("", "")


def definition(machine: Machine, platform: Platform, files: Files) -> str:
    """Return the XML; each card must have its network as KIND=NAME."""
    root = etree.Element("domain", type=platform.virtualization)
    _add(root, "name", machine.name)
    _add(root, "uuid", machine.uuid)
    for tag, text in (("genid", machine.genid), ("description", machine.description)):
        if text:
            _add(root, tag, text)
    _size(root, machine, platform)
    _firmware(root, machine, platform, files)
    _features(root, machine, machine.is_windows and platform.virtualization == "kvm")
    # libvirt then keeps a panicked guest, so the agent can tell it from a dead QEMU.
    # A kernel with kdump sends another event, on which libvirt takes no action.
    _add(root, "on_crash", "preserve")
    devices = _add(root, "devices")
    _disks(devices, machine, files)
    _cards(devices, machine)
    _controllers(devices, machine)
    _consoles(devices)
    if machine.has_tpm:
        tpm = _add(devices, "tpm", model="tpm-crb")
        _add(tpm, "backend", type="emulator", version="2.0", persistent_state="yes")
    _add(devices, "panic", model="isa")  # hyperv would cut a dump of Windows short
    # Memory that Linux reports as free reads as zeros, which a migration skips.
    _add(devices, "memballoon", model="virtio", freePageReporting="on")
    _add(
        _add(devices, "rng", model="virtio"), "backend", "/dev/urandom", model="random"
    )
    etree.indent(root)
    return f"{etree.tostring(root, encoding='unicode')}\n"


def _add(
    parent: etree._Element, tag: str, text: object = None, /, **attributes: object
) -> etree._Element:
    element = etree.SubElement(parent, tag, {n: str(v) for n, v in attributes.items()})
    element.text = None if text is None else str(text)
    return element


def _size(root: etree._Element, machine: Machine, platform: Platform) -> None:
    most_cpu = max(machine.cpu, min(GROWTH * machine.cpu, platform.cpu, MOST_CPU))
    most_mib = min(GROWTH * machine.memory_mib, platform.memory_mib, MOST_ROOM_MIB)
    if most_mib > machine.memory_mib:
        _add(root, "maxMemory", most_mib, slots=MEMORY_SLOTS, unit="MiB")
    _add(root, "memory", machine.memory_mib, unit="MiB")
    _add(root, "vcpu", most_cpu, current=machine.cpu)
    processor = etree.fromstring(platform.processor)
    root.append(processor)
    # Windows for desktops ignores all sockets after the second. Other guests get one
    # for each processor: with several cores they cannot migrate from Debian 12 to 13.
    if machine.is_windows:
        _add(processor, "topology", sockets=1, cores=most_cpu, threads=1)
    cell = {"id": 0, "cpus": f"0-{most_cpu - 1}", "memory": machine.memory_mib}
    _add(_add(processor, "numa"), "cell", **cell, unit="MiB")


def _firmware(
    root: etree._Element, machine: Machine, platform: Platform, files: Files
) -> None:
    boot = _add(root, "os")
    _add(boot, "type", "hvm", arch="x86_64", machine=platform.machine_type)
    if machine.firmware != BIOS:
        code, template = platform.uefi
        secure = "yes" if machine.firmware == SECURE_BOOT else "no"
        _add(boot, "loader", code, readonly="yes", secure=secure, type="pflash")
        if files.devices:
            files.form.point(_add(boot, "nvram"), files.nvram)
        else:
            _add(boot, "nvram", files.nvram, template=template)
    if machine.system:
        _add(boot, "smbios", mode="sysinfo")
        system = _add(_add(root, "sysinfo", type="smbios"), "system")
        for name, text in machine.system.items():
            _add(system, "entry", text, name=name)


def _features(root: etree._Element, machine: Machine, has_hyperv: bool) -> None:
    features, clock = _add(root, "features"), _add(root, "clock", offset=machine.clock)
    _add(features, "acpi")
    _add(features, "apic")
    if machine.firmware == SECURE_BOOT:
        _add(features, "smm", state="on")
    _add(clock, "timer", name="rtc", tickpolicy="catchup")
    _add(clock, "timer", name="pit", tickpolicy="delay")
    _add(clock, "timer", name="hpet", present="no")
    if has_hyperv:
        hyperv = _add(features, "hyperv")
        for name in _HYPERV:
            _add(hyperv, name, state="on")
        _add(hyperv, "spinlocks", state="on", retries=8191)
        _add(clock, "timer", name="hypervclock", present="yes")
    power = _add(root, "pm")  # a guest that sleeps serves nobody
    _add(power, "suspend-to-mem", enabled="no")
    _add(power, "suspend-to-disk", enabled="no")


def _disks(devices: etree._Element, machine: Machine, files: Files) -> None:
    """An empty disk does not boot, so the ISO comes last and needs no second start."""
    used: Counter[str] = Counter()
    ranks = [(disk.boot_rank, n) for n, disk in enumerate(machine.disks)]
    booted = [number for rank, number in sorted(ranks) if rank]

    def drive(device: str, bus: str, order: int, **driver: str) -> etree._Element:
        element = _add(devices, "disk", type="file", device=device)
        prefix = _PREFIXES[bus]
        _add(element, "driver", name="qemu", **driver)
        _add(element, "target", dev=prefix + _letters(used[prefix]), bus=bus)
        used[prefix] += 1
        if order:
            _add(element, "boot", order=order)
        return element

    form = files.form
    driver = {**form.driver, "error_policy": "stop", "rerror_policy": "stop"}
    for number, disk in enumerate(machine.disks):
        order = booted.index(number) + 1 if number in booted else 0
        element = drive("disk", disk.bus, order, **driver)
        form.point(element, files.disk(number))
        if (disk.bus, machine.scsi_model) == ("scsi", "vmpvscsi"):  # it has no LUN 1
            _add(element, "address", type="drive", target=number)
        if disk.serial:
            _add(element, "serial", disk.serial)
    has_ide = machine.chipset != Q35 and used["hd"] < 4
    element = drive("cdrom", "ide" if has_ide else "sata", len(booted) + 1, type="raw")
    _add(element, "readonly")
    if machine.iso:  # optional: a deleted ISO must not prevent a failover
        _add(element, "source", file=machine.iso, startupPolicy="optional")
    if machine.has_seed:
        seed.attach(devices, files.seed)


def _letters(number: int) -> str:
    """Return a, b, ... z, aa, ab for 0, 1, ..."""
    rounds, letter = divmod(number, len(ascii_lowercase))
    return (_letters(rounds - 1) if rounds else "") + ascii_lowercase[letter]


def _cards(devices: etree._Element, machine: Machine) -> None:
    for card in machine.cards:
        kind = card.network.partition("=")[0]
        element = _add(devices, "interface", type=kind)
        _add(element, "mac", address=card.mac)
        _add(element, "source", **{kind: card.source})
        _add(element, "model", type=card.model)
        if not card.is_connected:
            _add(element, "link", state="down")


def _controllers(devices: etree._Element, machine: Machine) -> None:
    _add(devices, "controller", type="usb", model="qemu-xhci")
    if any(disk.bus == "scsi" for disk in machine.disks):
        # libvirt would add the further ones itself, but of its default model.
        for _ in range(0, len(machine.disks), SCSI_UNITS):
            _add(devices, "controller", type="scsi", model=machine.scsi_model)
    if machine.chipset == Q35:
        _add(devices, "controller", type="pci", model="pcie-root")
        for _ in range(PORTS + len(machine.disks) + len(machine.cards)):
            _add(devices, "controller", type="pci", model="pcie-root-port")


def _consoles(devices: etree._Element) -> None:
    """The screen has no port: only libvirt can open it, for ``vmha console``."""
    _add(devices, "serial", type="pty")
    _add(_add(devices, "console", type="pty"), "target", type="serial")
    channel = _add(devices, "channel", type="unix")
    _add(channel, "target", type="virtio", name="org.qemu.guest_agent.0")
    _add(_add(devices, "graphics", type="vnc"), "listen", type="none")
    _add(_add(devices, "video"), "model", type="vga")
    _add(devices, "input", type="tablet", bus="usb")
