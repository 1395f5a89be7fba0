"""Whether this node has the devices that a guest takes from its host.

Called by ``outlook``. Sources: hostdev in libvirt's domaincommon.rng, and sysfs, which
also lists a device while a guest has it.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from vmha.agents.domainxml import devices
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import vfs
from vmha.heartbeat.records.outlook import HostDevice

BUSES = "/sys/bus"


def of(guest: str, definition: Document) -> Iterator[HostDevice]:
    """Yield those that its start needs; raises ValueError for a bad address."""
    for address in devices.pci_addresses(definition):
        numbers = _numbers(address, "domain", "bus", "slot", "function")
        name = "{:04x}:{:02x}:{:02x}.{:x}".format(*numbers)
        folder = Path(BUSES, "pci/devices", name)
        model = _values(folder, "vendor", "device").replace("0x", "")
        yield HostDevice(guest, f"PCI device {name}", vfs.exists(folder), model)
    for source in definition.parts("devices/hostdev[@type='usb']/source"):
        if source.attribute("startupPolicy") != "optional":
            yield from _usb(guest, source)
    for address in definition.parts("devices/hostdev[@type='mdev']/source/address"):
        name = address.attribute("uuid").lower()
        folder = Path(BUSES, "mdev/devices", name)
        yield HostDevice(guest, f"mediated device {name}", vfs.exists(folder))
    for source in definition.parts("devices/hostdev[@type='scsi']/source"):
        adapters = source.attributes("adapter", "name")
        for adapter, address in zip(adapters, source.parts("address")):
            numbers = _numbers(address, "bus", "target", "unit")
            name = "{}:{}:{}:{}".format(adapter.removeprefix("scsi_host"), *numbers)
            folder = Path(BUSES, "scsi/devices", name)
            yield HostDevice(guest, f"SCSI device {name}", vfs.exists(folder))
    for source in definition.parts("devices/hostdev[@mode='capabilities']/source"):
        path = source.text_at("block") or source.text_at("char")
        if path.startswith("/dev/"):
            yield HostDevice(guest, f"device {path}", vfs.exists(Path(path)))


def _usb(guest: str, source: Document) -> Iterator[HostDevice]:
    """Find a USB device by its product, or else by its address."""
    folders = list(vfs.glob(Path(BUSES, "usb/devices"), "*"))
    ids = source.attributes("vendor", "id") + source.attributes("product", "id")
    if ids:
        name = ":".join(f"{_number(text):04x}" for text in ids)
        present = [_values(folder, "idVendor", "idProduct") for folder in folders]
        yield HostDevice(guest, f"USB device {name}", name in present)
        return
    for address in source.parts("address[@device]"):
        name = "{}:{}".format(*_numbers(address, "bus", "device"))
        present = [_values(folder, "busnum", "devnum") for folder in folders]
        yield HostDevice(guest, f"USB device at {name}", name in present)


def _numbers(address: Document, *names: str) -> list[int]:
    return [_number(address.attribute(name) or "0") for name in names]


def _number(text: str) -> int:
    """Read a number as strtoul(3) does with base 0."""
    is_octal = text.startswith("0") and text.isdecimal()
    return int(text, 8 if is_octal else 0)


def _values(folder: Path, *names: str) -> str:
    try:
        return ":".join((folder / name).read_text("ascii").strip() for name in names)
    except OSError:
        return ""
