"""Reads a guest from the descriptor of an OVF package.

Sources: DMTF DSP0243, and CIM_ResourceAllocationSettingData for the types of items.
VirtualBox and oVirt keep some settings in elements of their own (vbox:Machine; oVirt's
OvfWriter.java). Namespaces are ignored: they differ between OVF 1 and 2, and between
products.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from lxml import etree

from vmha.heartbeat.guests.create.machine import Card
from vmha.heartbeat.guests.foreign import images, vmware
from vmha.heartbeat.guests.foreign.files import Finder
from vmha.heartbeat.guests.foreign.guest import (
    BadValue,
    ForeignGuest,
    PackedDisk,
    boot_rank,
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
OVIRT_FIRMWARE = {"0": "bios", "1": "bios", "2": "efi", "3": "efi"}
OVIRT_SECURE_BOOT = "3"
OVIRT_TPM = "tpm"
_SECURE_BOOT_KEYS = ("bootOptions.efiSecureBootEnabled", "uefi.secureBoot.enabled")
_UNITS = {"byte": 1, "kilobyte": KIB, "megabyte": MIB, "gigabyte": GIB}

Item = dict[str, str]
_KEY = "#"  # of the entry that has an item's own key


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
    vmware.add_cards(guest, _cards(root, _of_type(items, CARD)))
    disks = sorted(_of_type(items, *DISKS), key=lambda disk: _position(disk, items))
    order = _boot_order(root, items, disks)
    for disk in disks:
        rank = boot_rank(disk[_KEY], order)
        bus = _bus(items.get(disk.get("Parent", ""), {}))
        guest.add_disk(_packed(guest, package, root, disk), bus, rank)
    vmware.use_plain_buses(guest)
    guest.left_behind += _lost(root, items)
    settings = _unused_settings(hardware)
    guest.left_behind += vmware.lost_features(settings)
    for key, value in settings.items():
        if key.lower().endswith((".sharedbus", ".sharing")) and value.lower() != "none":
            device = key.partition(".")[0]
            guest.left_behind.append(f"the sharing of {device} with other guests")
    vmware.leave_settings(guest, settings)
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
            items.setdefault(key, {_KEY: key}).update(item)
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
    of_ovirt = _text(root, ".//VirtualSystem/BiosType")
    if "EFI" in of_virtualbox:
        firmware = "efi"
    elif of_ovirt:
        firmware = OVIRT_FIRMWARE.get(of_ovirt, of_ovirt)
    else:
        firmware = setting("firmware") or "bios"
    tpm = _text(root, ".//Machine/Hardware/TrustedPlatformModule/@type")
    if tpm not in ("", "None"):
        guest.left_behind.append("the TPM (BitLocker needs its recovery key)")
    vmware.set_firmware(
        guest,
        firmware,
        of_ovirt == OVIRT_SECURE_BOOT or "true" in map(setting, _SECURE_BOOT_KEYS),
        any(map(_is_tpm, items.values())),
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


def _cards(root: etree._Element, items: Sequence[Item]) -> list[Card]:
    cards = [_card(item, number) for number, item in enumerate(items, 1)]
    adapters = root.findall(".//Machine/Hardware/Network/Adapter[@enabled='true']")
    if len(adapters) != len(cards):
        return cards
    return list(map(_of_virtualbox, cards, adapters))


def _card(item: Item, number: int) -> Card:
    address = item.get("Address", "")
    is_of_ovirt = "MACAddress" in item or address.startswith("{")  # a PCI address
    switches = map(item.get, ("AutomaticAllocation", "Linked", "IsPlugged"))
    return Card(
        item.get("MACAddress", "") if is_of_ovirt else address,
        item.get("ResourceSubType", ""),
        item.get("Connection") or f"unnamed {number}",
        {"false", "0"}.isdisjoint(switches),
        may_change_mac=is_of_ovirt,
    )


def _of_virtualbox(card: Card, adapter: etree._Element) -> Card:
    """The item has no address, and only the kind of network, such as "Bridged"."""
    address = ":".join(re.findall("..?", adapter.get("MACAddress", "")))
    name = _text(adapter, "*[name() != 'DisabledModes']/@name")
    return card._replace(
        mac=card.mac or address,
        may_change_mac=not card.mac,
        network=f"{card.network} {name}".strip(),
        is_connected=card.is_connected and adapter.get("cable") != "false",
    )


def _boot_order(
    root: etree._Element, items: Mapping[str, Item], disks: Sequence[Item]
) -> list[str]:
    """Return the keys of the disks that VMware or oVirt boots from."""
    sections = root.iterfind(".//BootOrderSection[@type='disk']")
    keys = [section.get("instanceId", "") for section in sections]
    if order := [key for key in keys if items.get(key) in disks]:
        return order
    ranked = [d for d in disks if re.fullmatch("[1-9][0-9]?", d.get("BootOrder", ""))]
    return [disk[_KEY] for disk in sorted(ranked, key=lambda d: int(d["BootOrder"]))]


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
    if not key and (size_bytes := _only_size(item)):  # the importer makes such a disk
        _require_all_attached(package, root)
        guest.remarks.append(f"the source asks for an empty disk of {size(size_bytes)}")
        return _empty(package, size_bytes)
    disk = next((d for d in root.iter("Disk") if d.get("diskId") == key), None)
    if disk is None:
        raise package.damaged(f"it does not describe its disk {key!r}")
    if disk.get("parentRef"):
        raise BadValue("has delta disks: export the guest without them")
    capacity = disk.get("capacity", "")
    if capacity.startswith("${"):
        capacity = _text(root, ".//Property[@key=$key]/@value", capacity[2:-1])
    size_bytes = _capacity(capacity, disk.get("capacityAllocationUnits"))
    if not (file := disk.get("fileRef")):
        return _empty(package, size_bytes)
    href = _text(root, "References/File[@id=$key]/@href", file)
    members = package.members(href)
    if not all(map(package.has_checksum, members)):
        guest.remarks.append(f"{href} has no checksum, so damage may go unnoticed")
    packed_bytes = sum(member.size_bytes for member in members)
    populated = re.fullmatch(r"[0-9]{1,18}", disk.get("populatedSize", ""))
    data_bytes = max(packed_bytes, int(populated[0]) if populated else 0)
    name = _file_name(href, disk.get("format", ""))
    return PackedDisk(package, href, name, size_bytes, packed_bytes + data_bytes)


def _only_size(item: Item) -> int:
    unit = item.get("VirtualQuantityUnits") or item.get("AllocationUnits")
    amount = item.get("VirtualQuantity")
    return _capacity(amount, unit) if amount and unit else 0


def _require_all_attached(package: Package, root: etree._Element) -> None:
    """An empty disk must not stand in for one whose item has lost its reference."""
    resources = root.iter("HostResource")
    attached = {(e.text or "").strip().rpartition("/")[2] for e in resources}
    for disk in root.iter("Disk"):
        if disk.get("fileRef") and disk.get("diskId") not in attached:
            raise package.damaged(f"no drive has its disk {disk.get('diskId')!r}")


def _capacity(amount: str, unit: str | None) -> int:
    size_bytes = count(amount, "a disk's capacity") * _unit(unit or "byte")
    if size_bytes > LARGEST_DISK_BYTES:
        raise BadValue(f"has a disk of more than {size(LARGEST_DISK_BYTES)}")
    return size_bytes


def _empty(package: Package, size_bytes: int) -> PackedDisk:
    return PackedDisk(package, "", "empty.qcow2", size_bytes, 0)


def _file_name(href: str, specification: str) -> str:
    """Return a name that ends as the disk's format demands."""
    name = printable(posixpath.basename(href)).removesuffix(".gz")
    if Path(name).suffix.lower() in (*images.FORMATS, ".raw"):
        return name
    for word, ending in (("vmdk", ".vmdk"), ("qcow", ".qcow2")):
        if word in specification:
            return f"disk{ending}"
    raise BadValue(f"has the disk {href!r} in an unknown format")


def _unused_settings(hardware: etree._Element) -> dict[str, str]:
    """Return VMware's settings that are set, and that ``_guest`` does not read."""
    used = ("uuid", "firmware", *_SECURE_BOOT_KEYS)
    settings = hardware.iterfind("*[@key]")
    pairs = [(setting.get("key", ""), setting.get("value", "")) for setting in settings]
    return {k: v for k, v in pairs if k not in used and not vmware.is_default(k, v)}


def _is_tpm(item: Item) -> bool:
    return item.get("ResourceSubType") == TPM or item.get("Device") == OVIRT_TPM


def _lost(root: etree._Element, items: Mapping[str, Item]) -> Iterator[str]:
    for item in items.values():
        kind, subtype = item.get("ResourceType"), item.get("ResourceSubType")
        if kind not in REPLACED and subtype != "vmware.vmci" and not _is_tpm(item):
            name = item.get("ElementName") or item.get("Device") or subtype
            yield name or f"a device of type {kind}"
        elif any(re.match("[1-9]", item.get(k, "")) for k in ("Reservation", "Limit")):
            yield "reservations and limits"
    if root.find(".//ProductSection/Property") is not None:
        yield "the appliance's properties (it gets no OVF environment)"
