"""A guest's hardware as ``vmha show`` reports it. Pure; ``measuring`` adds the sizes.

Source of the format: libvirt's domain XML. It holds no secret of the definition.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.domainxml import allocation
from vmha.agents.domainxml.document import Document
from vmha.agents.network import vlan
from vmha.heartbeat.domain import removed_disks
from vmha.heartbeat.domain.definition import Definition, Disk, Filesystem, Interface

BIOS, UEFI = "bios", "uefi"


class DiskReport(NamedTuple):
    """A disk, a drive or a mounted folder; ``source`` is "" for an empty drive.

    ``size_bytes`` is its size for a guest. ``used_bytes`` is what its image file takes
    on the storage, without backing files. ``problem`` says why the size is unknown.
    """

    target: str
    device: str
    source: str
    bus: str = ""
    format: str = ""
    is_read_only: bool = False
    size_bytes: int | None = None
    used_bytes: int | None = None
    problem: str = ""


class InterfaceReport(NamedTuple):
    """``source`` is a bridge, a network or a device, as libvirt's ``type`` says."""

    mac: str
    model: str
    type: str
    source: str
    vlans: tuple[int, ...] = ()
    is_connected: bool = True


class Hardware(NamedTuple):
    """``firmware`` is "" for a guest without one, such as a container.

    Whether a firmware that ``can_secure_boot`` enforces it depends on its variables.
    """

    machine: str = ""
    cpu_model: str = ""
    firmware: str = ""
    can_secure_boot: bool = False
    has_tpm: bool = False
    boot_order: tuple[str, ...] = ()
    disks: tuple[DiskReport, ...] = ()
    interfaces: tuple[InterfaceReport, ...] = ()
    removed_disks: Mapping[str, str] = {}  # where their data is, by their names
    current_memory_mib: int | None = None  # only if its balloon holds memory back

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {
            **self._asdict(),
            "disks": [disk._asdict() for disk in self.disks],
            "interfaces": [interface._asdict() for interface in self.interfaces],
        }


def of(document: Document) -> Hardware:
    """Return what a definition says."""
    definition = Definition.of(document)
    secure = "os/firmware/feature[@name='secure-boot'][@enabled='yes']"
    removed = removed_disks.read(definition.root)
    current_kib = allocation.current_kib(document)
    is_ballooned = current_kib < allocation.memory_kib(document)
    return Hardware(
        machine="".join(document.attributes("os/type", "machine")),
        cpu_model=_cpu_model(document),
        firmware=_firmware(document),
        can_secure_boot=document.has("os/loader[@secure='yes']")
        or document.has(secure),
        has_tpm=document.has("devices/tpm"),
        boot_order=_boot_order(document, definition),
        disks=(*map(_disk, definition.disks), *map(_folder, definition.filesystems)),
        interfaces=tuple(map(_interface, definition.interfaces)),
        removed_disks={name: disk.source for name, disk in removed.items()},
        current_memory_mib=current_kib // 1024 if is_ballooned else None,
    )


def _cpu_model(document: Document) -> str:
    mode = "".join(document.attributes("cpu", "mode"))
    return document.text_at("cpu/model") if mode in ("", "custom") else mode


def _firmware(document: Document) -> str:
    if document.text_at("os/type") != "hvm":
        return ""
    if document.has("os[@firmware='efi']") or document.has("os/loader[@type='pflash']"):
        return UEFI
    return BIOS


def _boot_order(document: Document, definition: Definition) -> tuple[str, ...]:
    """Return devices by their <boot order>, or else libvirt's kinds, such as hd."""
    if document.has("os/kernel"):
        return ("kernel",)
    devices = [(disk.element, disk.target) for disk in definition.disks]
    devices += [(card.element, card.mac or "network") for card in definition.interfaces]
    for tag in ("hostdev", "redirdev"):
        devices += [(one, tag) for one in definition.root.iterfind(f"devices/{tag}")]
    ranked = []
    for element, name in devices:
        order = str(element.xpath("string(boot/@order)"))
        if order.isdecimal():
            ranked.append((int(order), name))
    if ranked:
        return tuple(name for _, name in sorted(ranked))
    return tuple(document.attributes("os/boot", "dev"))


def _disk(disk: Disk) -> DiskReport:
    return DiskReport(
        target=disk.target,
        device=disk.device,
        source=_source(disk),
        bus=disk.bus,
        format=disk.driver("type"),
        is_read_only=disk.is_read_only or disk.device == "cdrom",
    )


def _source(disk: Disk) -> str:
    if disk.location or disk.kind in ("file", "block") or not disk.has_source:
        return disk.location
    if disk.kind == "volume":
        return f"{disk.source('pool')}/{disk.source('volume')}"
    if disk.kind == "network":
        # An old name of RBD may go on with options, and a key among them.
        name = disk.source("name")
        protocol = disk.source("protocol")
        return f"{protocol}:{name.partition(':')[0] if protocol == 'rbd' else name}"
    return disk.source("dir") or disk.source("path") or disk.kind


def _folder(folder: Filesystem) -> DiskReport:
    named = (folder.source(key) for key in ("dir", "file", "dev", "name", "socket"))
    source = next(filter(None, named), folder.kind)
    return DiskReport(
        folder.target, "filesystem", source, is_read_only=folder.is_read_only
    )


def _interface(card: Interface) -> InterfaceReport:
    # A running guest on a network has that network's bridge as well.
    named = (card.source(key) for key in ("network", "bridge", "dev", "path"))
    tags = [tag.get("id", "") for tag in card.element.iterfind("vlan/tag")]
    source = next(filter(None, named), "")
    if source == card.source("bridge") and (tagged := vlan.of_bridge(source)):
        source = tagged.parent
        tags.insert(0, str(tagged.tag))
    return InterfaceReport(
        mac=card.mac,
        model=card.model,
        type="network" if card.source("network") else card.kind,
        source=source,
        vlans=tuple(int(tag) for tag in tags if tag.isdecimal()),
        is_connected=card.element.find("link[@state='down']") is None,
    )
