"""``vmha networks``: the nodes' bridges and libvirt's networks, with guests' cards."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from vmha.agents.hypervisor import virsh
from vmha.agents.network import bridges, vlan
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests.create import choices, hosts
from vmha.heartbeat.guests.create.machine import Card
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo

_STATES = "grep -sH '' /sys/class/net/*/operstate || :"
# The attribute of <source> that names the network, by the type of an interface.
_SOURCES = {"bridge": "bridge", "network": "network", "direct": "dev"}


class GuestCard(NamedTuple):
    """A card as the guest's definition has it."""

    guest: str
    mac: str
    model: str
    vlan: int | None
    is_connected: bool


class ListedNetwork(NamedTuple):
    """``nodes`` have it, each with the state of its ports to the outside.

    The ``missing`` nodes have answered without it. A new card can be on one that
    ``is_offered``. ``is_internal``: on some node, no port leads out of it.
    """

    name: str
    kind: str
    nodes: Mapping[str, Mapping[str, str]]
    missing: Sequence[str]
    is_offered: bool
    is_default: bool
    is_internal: bool
    takes_vlan: bool
    cards: Sequence[GuestCard]


class NetworkList(NamedTuple):
    """``unknown`` says why a node has not answered; ``unread`` guests are left out."""

    networks: list[ListedNetwork]
    unknown: dict[str, str]
    unread: list[str]

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        rows = [
            {**row._asdict(), "cards": [card._asdict() for card in row.cards]}
            for row in self.networks
        ]
        return {**self._asdict(), "networks": rows}


class _NodeNetworks(NamedTuple):
    """``uplinks`` has every device by KIND=NAME: Open vSwitch has no Linux bridge."""

    offered: choices.Networks
    uplinks: dict[str, dict[str, str]]


def networks(context: Context) -> NetworkList:
    """Ask all nodes at once; raises AgentError if the cluster does not answer."""
    view = context.view()
    nodes = view.state.nodes
    unknown = {
        n: f"it is {node.word}" for n, node in nodes.items() if not node.is_online
    }
    questions = {n: partial(_of_node, context, n) for n in nodes if n not in unknown}
    answers = {}
    for node, answer in together(questions, context.deadline()).items():
        if isinstance(answer, AgentError):
            unknown[node] = str(answer)
        else:
            answers[node] = answer
    known, unread = inventory.of_resources(context, view.cib, list(answers))
    existing = {name for own in answers.values() for name in own.offered.names}
    cards: dict[str, list[GuestCard]] = {
        _untagged(name, existing)[0]: []
        for name in existing
        if not name.startswith(choices.OF_LIBVIRT)
    }
    for name, card in _cards(known, existing):
        cards.setdefault(name, []).append(card)
    usual = ""
    if answers:
        by_node = {node: own.offered for node, own in answers.items()}
        with suppress(CannotDo):
            usual = choices.connected([Card("")], 0, by_node, known)[0].network
    order = sorted(cards, key=lambda name: (name != usual, name))
    rows = [_listed(name, answers, name == usual, cards[name]) for name in order]
    return NetworkList(rows, unknown, unread)


def _of_node(context: Context, node: str) -> _NodeNetworks:
    script = virsh.networks() + hosts.BRIDGES + _STATES
    stdout = context.nodes.run(node, "sh -e", context.deadline(), script)
    names, ports, vlans, lines = map(str.strip, stdout.split("\0"))
    states = {line.split("/")[-2]: line.rpartition(":")[2] for line in lines.split()}
    offered = hosts.networks_of(names, ports, vlans)
    devices = (f"{kind}={name}" for kind in ("bridge", "direct") for name in states)
    uplinks: dict[str, dict[str, str]] = {n: {} for n in (*offered.names, *devices)}
    for path in ports.splitlines():
        *_, bridge, _, port = path.split("/")
        if bridges.leads_out(port) and f"bridge={bridge}" in uplinks:
            uplinks[f"bridge={bridge}"][port] = states.get(port, "unknown")
    return _NodeNetworks(offered, uplinks)


def _untagged(network: str, existing: set[str]) -> tuple[str, int | None]:
    """Return the network that carries a VLAN, and the tag."""
    tagged = vlan.of_bridge(network.removeprefix("bridge="))
    if tagged and f"bridge={tagged.parent}" in existing:
        return f"bridge={tagged.parent}", tagged.tag
    return network, None


def _cards(
    known: Sequence[KnownDefinition], existing: set[str]
) -> Iterator[tuple[str, GuestCard]]:
    for guest in sorted(known, key=lambda guest: guest.resource):
        for card in Definition.of(guest.xml).interfaces:
            if card.kind in _SOURCES:
                source = card.source(_SOURCES[card.kind])
                name, tag = _untagged(f"{card.kind}={source}", existing)
                is_up = card.element.find("link[@state='down']") is None
                yield name, GuestCard(guest.resource, card.mac, card.model, tag, is_up)


def _listed(
    network: str,
    answers: Mapping[str, _NodeNetworks],
    is_default: bool,
    cards: Sequence[GuestCard],
) -> ListedNetwork:
    kind, _, name = network.partition("=")
    offers = [own.offered for own in answers.values()]
    is_offered = any(network in own.names for own in offers)
    is_internal = any(network in own.inner for own in offers)
    is_tagged = any(network in own.tagged for own in offers)
    having = {n: a.uplinks[network] for n, a in answers.items() if network in a.uplinks}
    return ListedNetwork(
        name,
        kind,
        having,
        [node for node in answers if node not in having],
        is_offered,
        is_default,
        is_internal or network == choices.LIBVIRT_DEFAULT,
        kind == "bridge" and is_offered and not (is_internal or is_tagged),
        cards,
    )
