"""PCI slots of a guest: which are free in a running one, which a definition names.

Pure. A slot is "BUS:SLOT", both decimal. Source: libvirt's domain XML, "Controllers"
and "Device Addresses", and its "PCI topology and hotplug".
"""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

_PORTS = ("pcie-root-port", "pcie-switch-downstream-port")
# The chipset has slot 1 for itself, and libvirt keeps slot 2 for a graphics card.
_SLOTS = {"pci-root": range(3, 32), "pci-bridge": range(1, 32)}


def taken(root: etree._Element) -> tuple[str, ...]:
    """Return the slots that the devices of a guest name."""
    places = root.iterfind("devices/*/address[@type='pci']")
    return tuple(map(of, places))


def of(address: etree._Element) -> str:
    """Return the slot in a device's <address>."""
    return f"{int(address.get('bus', '0'), 0)}:{int(address.get('slot', '0'), 0)}"


def put(device: etree._Element, slot: str) -> None:
    """Give a new device its slot; "" leaves the choice to libvirt."""
    if slot:
        bus, number = (f"0x{int(part):02x}" for part in slot.split(":"))
        where = {"domain": "0x0000", "bus": bus, "slot": number, "function": "0x0"}
        etree.SubElement(device, "address", {"type": "pci", **where})


def free(root: etree._Element) -> tuple[str, ...]:
    """Return the slots of a running guest that can take another device."""
    used = taken(root)
    return tuple(slot for slot in _every(root) if slot not in used)


def _every(root: etree._Element) -> Iterator[str]:
    for one in root.iterfind("devices/controller[@type='pci']"):
        bus, model = one.get("index", "0"), one.get("model", "")
        if model in _PORTS and one.find("target[@hotplug='off']") is None:
            yield f"{bus}:0"
        yield from (f"{bus}:{slot}" for slot in _SLOTS.get(model, ()))
