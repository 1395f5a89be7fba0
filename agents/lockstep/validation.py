"""Which definitions may run in lockstep: an allow-list, with reasons and remedies.

Pure; called by the agent and by the command. The secondary executes the guest too, and
only its network interfaces and its one disk are contained. A checkpoint does not reset
its devices. So whatever is not known to be safe is refused.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from vmha.agents import cib

if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.agents.domainxml.document import Document


class Objection(NamedTuple):
    """Why a guest cannot run in lockstep, and what to change."""

    code: str
    reason: str
    remedy: str

    def __str__(self) -> str:
        return f"{self.reason}: {self.remedy}"


SETTINGS = (
    *("name", "uuid", "title", "description", "metadata", "sysinfo", "os", "features"),
    *("memory", "currentMemory", "vcpu", "cpu", "cputune", "numatune", "resource"),
    *("clock", "on_poweroff", "on_reboot", "on_crash", "pm", "seclabel", "devices"),
)
CHECKED_APART = ("emulator", "disk", "interface")
# A device is allowed if it has one of these ElementPaths.
_LOCAL = (".[@type='pty']", ".[@type='file']", ".[@type='null']")
DEVICES = {
    "serial": _LOCAL,
    "console": _LOCAL,
    "channel": (".[@type='unix']/target[@name='org.qemu.guest_agent.0']",),
    "graphics": (".[@type='vnc']",),
    "video": ("model[@type='vga']", "model[@type='cirrus']", "model[@type='none']"),
    "input": (".[@bus='ps2']",),
    "panic": (".[@model='isa']",),  # the halves run without it
    "audio": (".[@type='none']",),
    "memballoon": (".[@model='none']",),
    "controller": (
        ".[@model='pci-root']",
        ".[@type='ide']",
        ".[@type='virtio-serial']",
        ".[@type='usb'][@model='none']",
    ),
}
INSTEAD = {
    "serial": "set type='pty'",
    "console": "set type='pty'",
    "graphics": "set type='vnc'",
    "video": "set <model type='vga'/>",
    "memballoon": "set model='none'",
}
UNHELD = (
    *("hostdev", "filesystem", "vsock", "shmem", "redirdev", "smartcard"),
    *("serial", "console", "parallel", "channel"),
)
LEASES = "libvirt releases disk leases at the first checkpoint"


def objections(document: Document, allow_emulation: bool = False) -> list[Objection]:
    """Return all that keeps a definition from running in lockstep."""
    kinds = ("kvm", "qemu") if allow_emulation else ("kvm",)
    every = [*_machine(document, kinds), *_disks(document), *_interfaces(document)]
    for device in document.parts("devices/*"):
        is_allowed = any(map(device.has, DEVICES.get(device.tag, ())))
        if not is_allowed and device.tag not in CHECKED_APART:
            every.append(_against_device(device))
    for setting in document.parts("*"):
        is_for_tests = allow_emulation and setting.tag.endswith("}commandline")
        if setting.tag not in SETTINGS and not is_for_tests:
            reason = f"{_shown(setting)} is not known to work in lockstep"
            every.append(Objection("setting", reason, "remove it"))
    return list(dict.fromkeys(every))


def missing_fencing(configuration: cib.Configuration, resource: str) -> str:
    """Return the setting with which Pacemaker would promote unfenced, else ""."""
    for name in ("stonith-enabled", "fencing-enabled", "startup-fencing"):
        if cib.is_false(configuration.options.get(name)):
            return f"{name}=false"
    requires = configuration.meta(resource).get("requires", "").lower()
    return f"requires={requires}" if requires in ("nothing", "quorum") else ""


def _machine(document: Document, kinds: tuple[str, ...]) -> Iterator[Objection]:
    if document.attribute("type") not in kinds:
        reason = "lockstep needs KVM, and QEMU deadlocks under software emulation"
        yield Objection("kvm", reason, "use <domain type='kvm'>")
    if not document.text_at("uuid"):
        reason = "primary and secondary need the same UUID"
        yield Objection("uuid", reason, "add <uuid>")
    if _value(document, "os/type", "arch") not in ("", "x86_64"):
        reason = "lockstep is only known to work on x86_64"
        yield Objection("architecture", reason, "run the guest without lockstep")
    machine = _value(document, "os/type", "machine")
    if "q35" in machine:
        reason = "with machine type q35 the secondary crashes at its first checkpoint"
        yield Objection("q35", reason, "set machine='pc'")
    elif machine not in ("", "pc") and not machine.startswith("pc-i440fx-"):
        reason = f"machine type {machine} is not known to work in lockstep"
        yield Objection("machine", reason, "set machine='pc'")
    uefi = ("os[@firmware='efi']", "os/loader[@type='pflash']", "os/nvram")
    if any(map(document.has, uefi)):
        reason = "the secondary would write the guest's UEFI variables too"
        yield Objection("uefi", reason, "use a guest that boots by BIOS")


def _disks(document: Document) -> Iterator[Objection]:
    disks = document.parts("devices/disk")
    if len(disks) != 1:
        reason = f"lockstep replicates exactly one disk, and the guest has {len(disks)}"
        yield Objection("disks", reason, "give it one disk and no CD-ROM drive")
        return
    disk = disks[0]
    is_file = disk.attribute("type") in ("", "file")
    if not (is_file and _value(disk, "source", "file").startswith("/")):
        reason = "a takeover renames the disk's image file"
        yield Objection("disk-source", reason, "use type='file' on shared storage")
    if _value(disk, "driver", "type") not in ("raw", "qcow2"):
        reason = "the disk's format must be given as raw or qcow2"
        yield Objection("disk-format", reason, "name it as the type of its <driver>")
    is_disk = disk.attribute("device") in ("", "disk")
    if not (is_disk and disk.has("target[@bus='virtio']")):
        reason = "only a virtio disk is known to work in lockstep"
        yield Objection("disk-bus", reason, "set device='disk' and bus='virtio'")
    if disk.has("driver[@cache='unsafe']"):
        reason = "with cache='unsafe' a takeover cannot flush the disk"
        yield Objection("disk-cache", reason, "set cache='none'")
    if disk.has("backingStore/source"):
        reason = "the disk has no backing file after a takeover"
        yield Objection("disk-option", reason, "remove <backingStore>")
    for tag in ("readonly", "shareable", "transient", "encryption", "slices"):
        if disk.has(f".//{tag}"):
            reason = f"a copy cannot replace a disk with <{tag}>"
            yield Objection("disk-option", reason, "use a plain image of its own")


def _interfaces(document: Document) -> Iterator[Objection]:
    for interface in document.parts("devices/interface"):
        if interface.attribute("type") not in ("bridge", "network"):
            reason = f"traffic of {_shown(interface)} could pass unheld"
            yield Objection("unheld", reason, "set type='bridge'")
        has_queues = _value(interface, "driver", "queues") not in ("", "1")
        if has_queues or _value(interface, "driver", "name") not in ("", "qemu"):
            reason = "traffic through vhost or several queues would pass unheld"
            yield Objection("unheld", reason, "remove the interface's <driver>")
        if not interface.has("model[@type='virtio']"):
            reason = "only a virtio interface is known to work in lockstep"
            yield Objection("interface", reason, "set <model type='virtio'/>")
        if not _value(interface, "mac", "address"):
            reason = "primary and secondary need the same MAC address"
            yield Objection("mac", reason, "add <mac> to each interface")


def _against_device(device: Document) -> Objection:
    shown = _shown(device)
    remedy = INSTEAD.get(device.tag, "remove it")
    if device.tag == "lease":
        return Objection("leases", LEASES, "remove <lease>")
    if device.tag in UNHELD:
        return Objection("unheld", f"output through {shown} would pass unheld", remedy)
    return Objection("device", f"{shown} is not known to work in lockstep", remedy)


def _value(element: Document, path: str, name: str) -> str:
    return next(iter(element.attributes(path, name)), "")


def _shown(element: Document) -> str:
    tag = element.tag.rpartition("}")[2]
    kind = element.attribute("type")
    return f"<{tag} type='{kind}'>" if kind else f"<{tag}>"
