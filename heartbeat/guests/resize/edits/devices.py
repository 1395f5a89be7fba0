"""The edits of ``OF_DEVICES`` in a guest's XML: their state is read, and changed. Pure.

Source of the format: libvirt's domain XML, "BIOS bootloader", "Specifying boot order"
and "Modifying virtual link state".
"""

from __future__ import annotations

from collections.abc import Sequence

from lxml import etree

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import hardware, removed_disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.guests.resize import layout, slots
from vmha.heartbeat.guests.resize.cards import bridge_of
from vmha.heartbeat.guests.resize.edits import drives
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Devices, Edit

BOOT_KINDS = ("hd", "cdrom", "network", "fd")  # of <os><boot dev>


def read(root: etree._Element) -> Devices:
    """Return the devices of a definition, or of a running guest."""
    document = Document(root, "", "the definition")
    has = hardware.of(document)
    bridges = {mac: name for mac, c in cards(root).items() if (name := bridge_of(c))}
    return Devices(
        has.firmware,
        has.boot_order,
        has.disks,
        has.interfaces,
        bridges,
        document.text_at("description"),
    )


def state(has: Devices, kind: str, name: str) -> str | None:
    """Return what an edit would have as ``before``; None without that card."""
    if kind == kinds.DESCRIPTION:
        return has.description
    if kind == kinds.BOOT:
        return " ".join(has.boot_order)
    if kind == kinds.ATTACHMENT:
        return next((disk.source for disk in has.disks if disk.target == name), "")
    if kind == kinds.BRIDGE:
        return has.bridges.get(name)
    card = next((card for card in has.interfaces if card.mac == name), None)
    if card is None:
        return None
    return kinds.UP if card.is_connected else kinds.DOWN


def put(root: etree._Element, edit: Edit) -> None:
    """Change XML whose ``state`` is ``edit.before``; raises Refused."""
    if edit.kind == kinds.BOOT:
        _set_boot_order(root, edit.after.split())
    elif edit.kind == kinds.DESCRIPTION:
        _set_description(root, edit.after)
    elif edit.kind == kinds.LINK:
        _set_link(cards(root)[edit.name], edit.after)
    elif edit.kind == kinds.BRIDGE:
        cards(root)[edit.name].findall("source")[0].set("bridge", edit.after)
    elif edit.after:
        _attach(root, edit.name, edit.after)
    else:
        _remove(root, edit.name, edit.before)


def cards(root: etree._Element) -> dict[str, etree._Element]:
    """Return the network cards by their hardware addresses."""
    return {card.mac: card.element for card in Definition(root).interfaces}


def xml_of(device: etree._Element) -> str:
    """Return one device as libvirt takes it."""
    return etree.tostring(device, encoding="unicode", with_tail=False)


def fit(disk: etree._Element, root: etree._Element) -> None:
    """Drop a returning disk's slot and boot rank if the guest has reassigned them."""
    for address in disk.findall("address[@type='pci']"):
        if slots.of(address) in slots.taken(root):
            layout.remove(address)
    ranks = {boot.get("order") for boot in root.iterfind("devices/*/boot")}
    for boot in disk.findall("boot"):
        if boot.get("order") in ranks or root.find("os/boot") is not None:
            layout.remove(boot)


def _disks(root: etree._Element) -> list[etree._Element]:
    return [disk.element for disk in Definition(root).disks]


def _remove(root: etree._Element, name: str, source: str) -> None:
    disk = drives.elements(root)[name]
    position = _disks(root).index(disk)
    removed = removed_disks.RemovedDisk(source, xml_of(disk), position)
    removed_disks.remember(root, name, removed)
    layout.remove(disk)


def _attach(root: etree._Element, name: str, source: str) -> None:
    removed = removed_disks.read(root).get(name)
    if removed is None or removed.source != source:
        raise Refused(f"the definition no longer has the note of {name} ({source})")
    where = f"the note of {name}"
    noted = removed.definition().root
    if state(read(noted), kinds.ATTACHMENT, name) != source:
        raise Refused(f"{where} in the definition does not describe {source}")
    disk = drives.elements(noted)[name]
    fit(disk, root)
    present = _disks(root)
    if removed.position is not None and removed.position < len(present):
        # With <boot dev>, the order of the drives decides which bus boots.
        parent = root.findall("devices")[0]
        layout.insert(parent, parent.index(present[removed.position]), disk)
    else:
        drives.add(root, xml_of(disk))
    removed_disks.forget(root, name)


def _set_description(root: etree._Element, text: str) -> None:
    for former in root.findall("description"):
        layout.remove(former)
    if text:
        description = etree.Element("description")
        description.text = text
        layout.insert(root, 1, description)


def _set_link(card: etree._Element, link_state: str) -> None:
    for link in card.findall("link"):
        layout.remove(link)
    layout.append(card, etree.Element("link", state=link_state))


def _set_boot_order(root: etree._Element, order: Sequence[str]) -> None:
    """libvirt takes either devices or kinds; only an undo writes kinds."""
    for boot in [*root.findall("os/boot"), *root.findall("devices/*/boot")]:
        layout.remove(boot)
    devices = {**drives.elements(root), **cards(root)}
    for rank, name in enumerate(order, 1):
        if name in BOOT_KINDS:
            layout.append(root.findall("os")[0], etree.Element("boot", dev=name))
        elif name in devices:
            layout.append(devices[name], etree.Element("boot", order=str(rank)))
        else:
            raise Refused(f"the guest no longer has {name}, so it cannot boot from it")
