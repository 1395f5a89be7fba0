"""Reads a guest from the descriptor of an OVF package.

Sources: DMTF DSP0243, and CIM_ResourceAllocationSettingData for the types of items.
Namespaces are ignored: they differ between OVF 1 and 2, and between products.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from lxml import etree

from vmha.heartbeat.guests.create.machine import Card
from vmha.heartbeat.guests.foreign import images, vmware
from vmha.heartbeat.guests.foreign.files import Finder
from vmha.heartbeat.guests.foreign.guest import (
    BadValue,
    ForeignGuest,
    PackedDisk,
    count,
    natural,
    printable,
)
from vmha.heartbeat.guests.foreign.package import Package
from vmha.heartbeat.text.sizes import GIB, KIB, MIB, TIB, size

PROCESSOR = "3"
MEMORY = "4"
IDE = "5"
CARD = "10"
DISKS = ("17", "31")
# Carried over, or each guest here has its own: controllers, USB, the screen.
REPLACED = (PROCESSOR, MEMORY, IDE, CARD, *DISKS, "6", "20", "23", "24")
TPM = "vmware.vtpm"
LARGEST_DISK_BYTES = 64 * TIB  # VMware allows 62 TB
_UNITS = {"byte": 1, "kilobyte": KIB, "megabyte": MIB, "gigabyte": GIB}

Item = dict[str, str]


def read(path: Path, finder: Finder) -> ForeignGuest:
    """Return the guest of an .ova or .ovf file."""
    package = Package(path, finder)
    root = _parsed(package)
    hardware = root.find(".//VirtualSystem/VirtualHardwareSection")
    if (systems := len(root.findall(".//VirtualSystem"))) > 1:
        raise BadValue(f"has {systems} guests: export each by itself")
    if hardware is None:
        raise BadValue("describes no guest in OVF 1 or 2")
    options = "DeploymentOptionSection/Configuration"
    option = _text(root, f"{options}[@default='true']/@id") or _text(
        root, f"{options}/@id"
    )
    items = _items(hardware, option)
    guest = _guest(root, hardware, items)
    if option:
        guest.remarks.append(f"the appliance gets its default size, {option!r}")
    vmware.add_cards(guest, [_card(item) for item in _of_type(items, CARD)])
    disks = sorted(_of_type(items, *DISKS), key=lambda disk: _position(disk, items))
    first = _text(root, ".//BootOrderSection[@type='disk']/@instanceId")
    for disk in disks:
        boots = items.get(first) is disk or items.get(first) not in disks
        bus = _bus(items.get(disk.get("Parent", ""), {}))
        guest.add_disk(_packed(guest, package, root, disk), bus, boots)
    vmware.use_plain_buses(guest)
    guest.left_behind += _lost(root, items)
    return guest


def _parsed(package: Package) -> etree._Element:
    parser = etree.XMLParser(resolve_entities=False, no_network=True)
    try:
        root = etree.fromstring(package.descriptor, parser)
    except etree.XMLSyntaxError as error:
        raise package.damaged(
            f"its descriptor is no XML (line {error.lineno})"
        ) from None
    for element in root.iter("*"):
        element.tag = etree.QName(element).localname
        for name, value in element.items():
            element.set(etree.QName(name).localname, value)
    return root


def _text(element: etree._Element, xpath: str, key: str = "") -> str:
    return str(element.xpath(f"string({xpath})", key=key)).strip()


def _items(hardware: etree._Element, option: str) -> dict[str, Item]:
    """Return the items of a deployment option by ID; those of one ID are combined."""
    items: dict[str, Item] = {}
    for element in hardware.iter("Item", "StorageItem", "EthernetPortItem"):
        options = element.get("configuration", "").split() or [option]
        if option in options and element.get("bound", "normal") == "normal":
            item = {str(part.tag): (part.text or "").strip() for part in element}
            key = item.get("InstanceID", f"#{len(items)}")
            if key in items and not option:  # a repeated ID must not hide a disk
                key = f"#{len(items)}"
            items.setdefault(key, {}).update(item)
    return items


def _of_type(items: Mapping[str, Item], *types: str) -> list[Item]:
    return [item for item in items.values() if item.get("ResourceType") in types]


def _guest(
    root: etree._Element, hardware: etree._Element, items: Mapping[str, Item]
) -> ForeignGuest:
    def setting(key: str) -> str:
        return _text(hardware, "*[@key=$key]/@value", key).lower()

    processor, memory = ([{}, *_of_type(items, t)][-1] for t in (PROCESSOR, MEMORY))
    amount = count(memory.get("VirtualQuantity", "1024"), "memory")
    versions = re.findall(r"vmx-(\d{1,3})", _text(hardware, "System/VirtualSystemType"))
    section = ".//OperatingSystemSection"
    system = _text(root, f"{section}/@osType") or _text(root, f"{section}/Description")
    guest = vmware.new_guest(
        setting("uuid"),
        max(map(int, versions), default=0),
        bool(re.search(r"(?i)\bwin", system)),
        count(processor.get("VirtualQuantity", "1"), "processors"),
        -(-amount * _unit(memory.get("AllocationUnits") or "MegaBytes") // MIB),
    )
    notes = printable(_text(root, ".//AnnotationSection/Annotation"))
    guest.machine = guest.machine._replace(description=notes)
    of_virtualbox = _text(root, ".//Machine/Hardware/Firmware/@type")
    vmware.set_firmware(
        guest,
        setting("firmware") or ("efi" if "EFI" in of_virtualbox else "bios"),
        "true"
        in map(
            setting, ("bootOptions.efiSecureBootEnabled", "uefi.secureBoot.enabled")
        ),
        any(item.get("ResourceSubType") == TPM for item in items.values()),
    )
    return guest


def _unit(text: str) -> int:
    """Return the bytes of "byte * 2^20", "byte*1024*1024" or "MegaBytes"."""
    match = re.fullmatch(
        rf"({'|'.join(_UNITS)})s?((?:\*[1-9]\d{{0,9}}(?:\^\d\d?)?){{0,4}})",
        text.lower().replace(" ", ""),
    )
    if not match:
        raise BadValue(f"has the unknown unit {text[:40]!r}")
    unit = _UNITS[match[1]]
    for base, exponent in re.findall(r"(\d+)\^?(\d*)", match[2]):
        unit *= int(base) ** int(exponent or 1)
    return unit


def _card(item: Item) -> Card:
    return Card(
        item.get("Address", ""),
        item.get("ResourceSubType", ""),
        item.get("Connection") or "unnamed",
        item.get("AutomaticAllocation") not in ("false", "0"),
    )


def _bus(controller: Item) -> str:
    if "nvme" in controller.get("ResourceSubType", "").lower():
        return "nvme"
    return "ide" if controller.get("ResourceType") == IDE else "sata"


def _position(disk: Item, items: Mapping[str, Item]) -> tuple[int, list[int]]:
    parents = [other.get("Parent") for other in _of_type(items, *DISKS)]
    return parents.index(disk.get("Parent")), natural(disk.get("AddressOnParent", ""))[
        1
    ]


def _packed(
    guest: ForeignGuest, package: Package, root: etree._Element, item: Item
) -> PackedDisk:
    key = item.get("HostResource", "").rpartition("/")[2]
    disk = next((d for d in root.iter("Disk") if d.get("diskId") == key), None)
    if disk is None:
        raise package.damaged(f"it does not describe its disk {key!r}")
    if disk.get("parentRef"):
        raise BadValue("has delta disks: export the guest without them")
    capacity = disk.get("capacity", "")
    if capacity.startswith("${"):
        capacity = _text(root, ".//Property[@key=$key]/@value", capacity[2:-1])
    unit = _unit(disk.get("capacityAllocationUnits", "byte"))
    size_bytes = count(capacity, "a disk's capacity") * unit
    if size_bytes > LARGEST_DISK_BYTES:
        raise BadValue(f"has a disk of more than {size(LARGEST_DISK_BYTES)}")
    if not (file := disk.get("fileRef")):
        return PackedDisk(package, "", "empty.qcow2", size_bytes, 0)
    href = _text(root, "References/File[@id=$key]/@href", file)
    members = package.members(href)
    if not all(map(package.has_checksum, members)):
        guest.remarks.append(f"{href} has no checksum, so damage may go unnoticed")
    packed_bytes = sum(member.size_bytes for member in members)
    populated = re.fullmatch(r"[0-9]{1,18}", disk.get("populatedSize", ""))
    data_bytes = max(packed_bytes, int(populated[0]) if populated else 0)
    name = _file_name(href, disk.get("format", ""))
    return PackedDisk(package, href, name, size_bytes, packed_bytes + data_bytes)


def _file_name(href: str, specification: str) -> str:
    """Return a name that ends as the disk's format demands."""
    name = printable(posixpath.basename(href)).removesuffix(".gz")
    if Path(name).suffix.lower() in (*images.FORMATS, ".raw"):
        return name
    for word, ending in (("vmdk", ".vmdk"), ("qcow", ".qcow2")):
        if word in specification:
            return f"disk{ending}"
    raise BadValue(f"has the disk {href!r} in an unknown format")


def _lost(root: etree._Element, items: Mapping[str, Item]) -> Iterator[str]:
    for item in items.values():
        kind, subtype = item.get("ResourceType"), item.get("ResourceSubType")
        if kind not in REPLACED and subtype not in (TPM, "vmware.vmci"):
            yield item.get("ElementName") or subtype or f"a device of type {kind}"
        elif any(re.match("[1-9]", item.get(k, "")) for k in ("Reservation", "Limit")):
            yield "reservations and limits"
    if root.find(".//ProductSection/Property") is not None:
        yield "the appliance's properties (it gets no OVF environment)"
