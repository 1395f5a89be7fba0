"""The administrator's options for a new guest, and what is evident without them. Pure.

Each function raises CannotDo, and names the option that helps.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import devices
from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.network import vlan
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests.create.machine import Card, Machine, NewDisk, mac
from vmha.heartbeat.guests.create.source import Offer
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.render.health import DIRECTORY
from vmha.heartbeat.text.sizes import size

NO_NETWORK = "none"
LIBVIRT_DEFAULT = "network=default"
OF_LIBVIRT = "bridge=virbr"  # each of its networks has such a bridge
KINDS = ("bridge", "network")
_NOT_IN_XML = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


class Options(NamedTuple):
    """What is not given stays as the source has it.

    ``disks`` are sizes in bytes. The n-th size or network is for the n-th disk or card,
    which is added if it is missing. ``address`` is where the guest is expected.
    ``node`` is the one that it prefers.
    """

    name: str
    cpu: int | None = None
    memory_mib: int | None = None
    disks: tuple[int, ...] = ()
    networks: tuple[str, ...] = ()
    storage: str = ""
    firmware: str = ""
    has_tpm: bool | None = None
    description: str = ""
    guest_class: str | None = None
    file: str | None = None
    address: str = ""
    host_group: str | None = None
    answers: str | None = None
    node: str = ""
    starts: bool = True


def adjusted(offer: Offer, options: Options) -> Machine:
    """Return the offered machine with the options."""
    machine = offer.machine
    description = options.description or machine.description
    if _NOT_IN_XML.search(description + options.storage + machine.iso):
        raise CannotDo("a path or the description has a character that XML forbids")
    if re.search(r"[\t\n\r]", options.storage):
        text = "the storage's path has a line break or a tab: Pacemaker cannot keep it"
        raise CannotDo(text, "--storage")
    return machine._replace(
        cpu=options.cpu or machine.cpu,
        memory_mib=options.memory_mib or machine.memory_mib,
        disks=_disks(offer, options.disks),
        cards=_cards(machine, options.networks),
        firmware=options.firmware or machine.firmware,
        has_tpm=machine.has_tpm if options.has_tpm is None else options.has_tpm,
        description=description,
    )


def _disks(offer: Offer, sizes: Sequence[int]) -> tuple[NewDisk, ...]:
    disks = list(offer.machine.disks)
    for number, size_bytes in enumerate(sizes):
        if number == len(disks):
            bus = "sata" if disks[0].bus == "ide" else disks[0].bus
            disks.append(NewDisk(size_bytes, bus, boot_rank=1 if offer.is_blank else 0))
        if size_bytes < disks[number].size_bytes and not offer.is_blank:
            least = size(disks[number].size_bytes, exact=True)
            text = (
                f"a disk cannot shrink: give --disk at least {least}, or leave it out"
            )
            raise CannotDo(text, "--disk")
        disks[number] = disks[number]._replace(size_bytes=size_bytes)
    return tuple(disks)


def _cards(machine: Machine, networks: Sequence[str]) -> tuple[Card, ...]:
    if list(networks) == [NO_NETWORK]:
        return ()
    cards = list(machine.cards)
    for number, network in enumerate(networks):
        if number == len(cards):
            model = cards[0].model if cards else "virtio"
            cards.append(Card(mac(machine.uuid, number), model))
        name, tag = _name_and_tag(network)
        cards[number] = cards[number]._replace(network=name, vlan=tag)
    return tuple(cards)


def _name_and_tag(network: str) -> tuple[str, int | None]:
    """Read NAME, NAME,vlan=TAG or NAME,vlan=none."""
    name, has_tag, tag = network.partition(",vlan=")
    if not has_tag:
        return network, None
    if name in ("", NO_NETWORK):
        raise CannotDo("a VLAN needs a bridge, as in br0,vlan=20", "--network")
    try:
        return name, 0 if tag == "none" else vlan.tag_of(tag)
    except ValueError as error:
        raise CannotDo(str(error), "--network") from error


def with_free_macs(machine: Machine, known: Sequence[KnownDefinition]) -> Machine:
    """Give a new address to each card that may change its own, if a guest has that."""
    taken = {c.mac for other in known for c in Definition.of(other.xml).interfaces}
    cards = list(machine.cards)
    for number, card in enumerate(cards):
        if card.may_change_mac and card.mac in taken:
            cards[number] = card._replace(mac=mac(machine.uuid, number))
    return machine._replace(cards=tuple(cards))


def require_new(machine: Machine, known: Sequence[KnownDefinition]) -> None:
    """Refuse a name, UUID or MAC address that a guest on any node has."""
    macs = {card.mac.lower() for card in machine.cards}
    for other in known:
        who = f"the guest {other.resource or other.name} on {other.node}"
        if other.name == machine.name:
            raise CannotDo(f"{who} has that name already: choose another one", "NAME")
        if other.uuid == machine.uuid.lower():
            raise CannotDo(f"{who} has the UUID {other.uuid} already")
        for card in Definition.of(other.xml).interfaces:
            if card.mac and card.mac in macs:
                raise CannotDo(f"{who} has the MAC address {card.mac} already")


def disk_folders(known: Sequence[KnownDefinition]) -> list[str]:
    """Return the folder of each image that a guest of the cluster writes to."""
    return [
        os.path.dirname(disk.path)
        for guest in known
        for disk in devices.disks(guest.xml)
        if guest.resource and disk.kind == "file" and disk.is_written
    ]


def mounted(cib: Configuration) -> set[str]:
    """Return the folders that the cluster mounts on all nodes."""
    return {
        os.path.normpath((cib.parameters(name) or {}).get("directory", ""))
        for name in cib.of_agents(("Filesystem",))
        if any(outer.tag == "clone" for outer in cib.outer(name))
    } - {TPM_FOLDER, "."}


def watched(cib: Configuration) -> set[str]:
    """Return the folders that have a StorageGuard."""
    return {
        os.path.normpath((cib.parameters(name) or {}).get(DIRECTORY, ""))
        for name in cib.of_agents(("StorageGuard",))
    } - {TPM_FOLDER, "."}


def storage(cib: Configuration, known: Sequence[KnownDefinition]) -> str:
    """Return the one folder of all guests' disks, or else the cluster's one storage."""
    candidates = set()
    for folders in (set(disk_folders(known)), mounted(cib), watched(cib)):
        if len(folders) == 1:
            return folders.pop()
        candidates |= folders
    in_use = f" (in use: {listed(candidates)})" if candidates else ""
    text = f"name a folder that all nodes share with --storage{in_use}"
    raise CannotDo(text, "--storage")


class Networks(NamedTuple):
    """One node's networks as KIND=NAME; the ``inner`` bridges end inside it.

    The port of a ``tagged`` bridge is a VLAN device.
    """

    names: set[str]
    inner: set[str]
    tagged: frozenset[str] = frozenset()


def connected(
    cards: Sequence[Card],
    named: int,
    by_node: Mapping[str, Networks],
    known: Sequence[KnownDefinition],
) -> tuple[Card, ...]:
    """Return the cards, each with KIND=NAME of a network that all nodes have.

    The administrator has chosen the networks of the first ``named`` cards. No other
    card joins one that it was apart from: they may be the two sides of a firewall.
    """
    placed = []
    for number, card in enumerate(cards):
        # Proxmox's name for the bridge of a VLAN: the administrator may have made it.
        by_hand = {f"{kind}={card.former}" for kind in KINDS}
        by_hand = by_hand.intersection(*(own.names for own in by_node.values()))
        if card.former_vlan and number >= named and by_hand:
            placed.append(card._replace(network=min(by_hand), vlan=0))
        else:
            network = _network(card, by_node, known)
            placed.append(_tagged(card, network, by_node, number < named))
    for number, card in enumerate(placed[named:], named + 1):
        for other in placed:
            is_same = (other.network, other.vlan) == (card.network, card.vlan)
            if is_same and other.former != card.former:
                raise CannotDo(
                    f"card {number} would share {card.network} with a card that was "
                    "on another network: give --network once for each card",
                    "--network",
                )
    return tuple(placed)


def _tagged(
    card: Card, network: str, by_node: Mapping[str, Networks], is_named: bool
) -> Card:
    """Return the card on a network, with the tag that vmha adds there.

    It keeps its former tag, unless the administrator has named a network that adds
    one. A network of libvirt may do that too, which vmha cannot see.
    """
    kind, _, name = network.partition("=")
    tag = card.vlan
    if tag is None:
        adds_tag = kind != "bridge" or name == card.former
        adds_tag |= all(network in own.tagged for own in by_node.values())
        tag = 0 if is_named and adds_tag else card.former_vlan
    if tag and kind != "bridge":
        text = f"VLAN {tag} needs a bridge, and {name} is a network of libvirt"
        raise CannotDo(f"{text}: give --network BRIDGE,vlan={tag}", "--network")
    if tag:
        try:
            vlan.on(name, tag)
        except ValueError as error:
            raise CannotDo(str(error), "--network") from error
    return card._replace(network=network, vlan=tag)


def _network(
    card: Card, by_node: Mapping[str, Networks], known: Sequence[KnownDefinition]
) -> str:
    """Return the network that the card names, or else the evident one.

    That is the one of its former name, else the one that all guests use, else the only
    bridge with a port to the outside, else the only network of any kind.
    """
    common = set.intersection(*(own.names for own in by_node.values()))
    of_vlans = {name for name in common if vlan.of_bridge(name.removeprefix("bridge="))}
    if not card.network:  # they come and go with their guests, so none is evident
        common -= of_vlans
    outer = common.difference(of_vlans, *(own.inner for own in by_node.values()))
    remedy = f"name one with --network (all nodes have: {listed(outer)})"
    if not outer:
        remedy = "make a bridge with vmha setup --bridge, or give --network none"
    wanted = card.network or card.former
    if card.former_vlan and not card.network:
        wanted = card.former.removesuffix(f"v{card.former_vlan}")
    names = [wanted, *(f"{kind}={wanted}" for kind in KINDS)]
    # A former name never chooses a network that ends inside a node.
    allowed = common if card.network else outer - {LIBVIRT_DEFAULT}
    for name in names:
        if name in allowed:
            return name
    if card.network:
        if re.search(r",|\.v?\d+$", wanted):
            remedy += "; for a VLAN give BRIDGE,vlan=TAG"
        lacking = [node for node, own in by_node.items() if own.names.isdisjoint(names)]
        text = f"there is no network {wanted} on {listed(lacking or by_node)}: {remedy}"
        raise CannotDo(text, "--network")
    used = {
        f"{other.kind}={other.source(other.kind)}"
        for guest in known
        if guest.resource
        for other in Definition.of(guest.xml).interfaces
        if other.kind in KINDS and other.source(other.kind)
    }
    used = {_parent(name) for name in used}
    bridges = {name for name in outer if name.startswith("bridge=")}
    for candidates in (used, bridges):
        if len(candidates) == 1 and candidates <= common:
            return min(candidates)
    if inner := {name for name in common - outer if not name.startswith(OF_LIBVIRT)}:
        # A routed bridge has no port to the outside either, and may be the one meant.
        remedy += f"; no port leads out of {listed(inner)}"
    elif len(outer) == 1:
        return min(outer)
    raise CannotDo(f"the guest needs a network: {remedy}", "--network")


def _parent(network: str) -> str:
    """Return the bridge that carries a VLAN, and any other network as it is."""
    tagged = vlan.of_bridge(network.removeprefix("bridge="))
    return f"bridge={tagged.parent}" if tagged else network
