"""Network cards in a guest's XML: read, made, added and removed. Pure.

Source of the format: libvirt's domain XML, "Network interfaces". It is the same for a
definition and for a running guest, but for what libvirt has chosen for this run.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.network import vlan
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain.definition import Definition, Interface
from vmha.heartbeat.guests.resize import layout, slots
from vmha.heartbeat.operation.refusal import Refusal

BRIDGE, NETWORK = "bridge", "network"
KINDS = (BRIDGE, NETWORK)
MODELS = ("virtio", "e1000e")
"""Those that fit into a PCI slot as well as into a PCI Express port."""
OWN_MAC = "52:54:00"  # QEMU's
_OWN_DEVICES = ("vnet", "macvtap")  # libvirt numbers these at each start
NONE_IN_COMMON = "The nodes have no network in common"


class Card(NamedTuple):
    """A card of a guest; ``mac`` is "" in a definition that leaves it to libvirt.

    ``at`` is its place among the cards. It decides on the card's name in the guest.
    """

    mac: str
    xml: str
    at: int = 0


class NewCard(NamedTuple):
    """A card to be added; ``kind`` is one of KINDS, ``mac`` is "" for a new one."""

    kind: str
    name: str
    model: str = MODELS[0]
    mac: str = ""

    @property
    def link(self) -> str:
        """Return what the card is connected to, such as "bridge br0"."""
        return f"{self.kind} {self.name}"

    @property
    def tagged(self) -> vlan.Vlan | None:
        """Return its VLAN, whose bridge a node makes only when a guest needs it."""
        return vlan.of_bridge(self.name) if self.kind == BRIDGE else None


class Networks(NamedTuple):
    """What a node has for cards, and the hardware addresses that are in use there."""

    links: tuple[str, ...]
    macs: tuple[str, ...]


def read(root: etree._Element) -> tuple[Card, ...]:
    """Return the cards of a guest, in their order."""
    found = enumerate(Definition(root).interfaces)
    return tuple(Card(one.mac, _xml(one.element), at) for at, one in found)


def _xml(card: etree._Element) -> str:
    return etree.tostring(card, encoding="unicode", with_tail=False)


def bridge_of(element: etree._Element) -> str:
    """Return a card's Linux bridge; "" if a network, <vlan> or Open vSwitch decides."""
    card = Interface(element)
    is_plain = not element.xpath("source/@network | vlan | virtualport")
    return card.source(BRIDGE) if card.kind == BRIDGE and is_plain else ""


def as_defined(card: Card) -> Card:
    """Return a running guest's card without what libvirt has chosen for this run.

    Only so does libvirt accept it for removing or adding it. A card on a network shows
    the type of that network's connection, such as "bridge" or "direct".
    """
    made = etree.fromstring(card.xml)
    for one in [*made.findall("alias"), *made.findall("target")]:
        if one.tag == "alias" or str(one.get("dev")).startswith(_OWN_DEVICES):
            made.remove(one)
    for source in made.iterfind("source[@network]"):
        made.set("type", NETWORK)
        for name in {*source.attrib} - {"network", "portgroup"}:
            del source.attrib[name]
    return card._replace(xml=_xml(made))


def put(
    root: etree._Element, added: Collection[Card], removed: Collection[str]
) -> None:
    """Add and remove cards in a definition; all others stay untouched."""
    devices = root.find("devices")
    if devices is None:
        return
    definition = Definition(root)
    for one in definition.interfaces:
        if one.mac in removed:
            layout.remove(one.element)
    for card in sorted(added, key=lambda card: card.at):
        if any(one.mac == card.mac for one in definition.interfaces):
            continue
        there = [one.element for one in definition.interfaces]
        if card.at < len(there):
            at = devices.index(there[card.at])
        else:
            at = devices.index(there[-1]) + 1 if there else len(devices)
        layout.insert(devices, at, etree.fromstring(card.xml))


def after(
    now: tuple[Card, ...], added: Collection[Card], removed: Collection[str]
) -> tuple[Card, ...]:
    """Return the cards after a change; the new ones are the last."""
    kept = (one for one in now if one.mac not in removed)
    new = (one._replace(at=len(now) + number) for number, one in enumerate(added))
    return (*kept, *new)


def made(wanted: NewCard, address: str, slot: str) -> Card:
    """Return a new card with this hardware address, in this slot ("BUS:SLOT").

    With the slot in its definition the card has the same name in the guest after a
    restart.
    """
    card = etree.Element("interface", type=wanted.kind)
    etree.SubElement(card, "mac", address=address)
    etree.SubElement(card, "source", {wanted.kind: wanted.name})
    etree.SubElement(card, "model", type=wanted.model)
    slots.put(card, slot)
    return Card(address, _xml(card))


def new_mac(used: Collection[str], draw: Callable[[int], bytes]) -> str:
    """Return a hardware address that nobody uses; ``draw`` returns random bytes."""
    while True:
        found = ":".join([OWN_MAC, *(f"{one:02x}" for one in draw(3))])
        if found not in used:
            return found


def obstacles(
    guest: str,
    wanted: tuple[NewCard, ...],
    slots: Collection[str],
    nodes: Mapping[str, Networks],
    homes: Collection[str],
) -> Iterator[Refusal]:
    """Yield why cards cannot be added.

    ``slots`` are free in the guest. It can run on the nodes ``homes``.
    """
    links = {node: {*nodes[node].links} for node in homes}
    for one in wanted:
        lacking = sorted(node for node, has in links.items() if one.link not in has)
        if lacking and not one.tagged:
            common = set.intersection(*links.values())
            usable = f"All nodes have {listed(common)}" if common else NONE_IN_COMMON
            yield Refusal(
                "no-network",
                f"{one.link} is missing or inactive on {', '.join(lacking)}: {guest} "
                f"could not run there. {usable}",
            )
        users = sorted(n for n, has in nodes.items() if one.mac and one.mac in has.macs)
        if users:
            text = f"{one.mac} is already used on {', '.join(users)}: leave it out"
            yield Refusal("address-used", text)
    if len(wanted) > len(slots):
        yield Refusal(
            "card-needs-restart",
            f"{guest} has no free slot for a network card. Add --next-start, then "
            f"run vmha restart {guest}",
        )


def unremovable(
    guest: str,
    removed: Collection[str],
    running: tuple[Card, ...],
    nodes: Mapping[str, tuple[Card, ...]],
) -> Iterator[Refusal]:
    """Yield why cards cannot be removed from a guest and its definitions."""
    known = [one.mac for one in running]
    for address in removed:
        if address not in known:
            text = f"{guest} has no network card {address} (known: {listed(known)})"
            yield Refusal("no-card", text)
            continue
        macs = {node: [one.mac for one in has] for node, has in nodes.items()}
        unknown = sorted(n for n, m in macs.items() if address not in m and "" in m)
        if unknown:
            yield Refusal(
                "card-unknown",
                f"the definition of {guest} on {', '.join(unknown)} has a network card "
                f"without an address. If it is this one, add <mac address='{address}'/>"
                " to it, so that it is removed there too",
            )
