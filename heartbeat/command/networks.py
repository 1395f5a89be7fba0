"""``vmha networks``: one line for each network, and one for each card of a guest."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import tables, terminal
from vmha.heartbeat.command.streams import Streams

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.networks import ListedNetwork

DESCRIPTION = """\
List the nodes' bridges and the active networks of libvirt, the nodes that lack one, and
the VLANs that guests use. The cards are those of the guests' definitions.

Exit codes: 0 all was read; 1 something is unknown; 2 the cluster does not answer."""
EXAMPLES = """\
  vmha networks
  vmha networks --cards"""
COLUMNS = ("network", "kind", "nodes", "VLANs", "cards", "remarks")
CARD_COLUMNS = ("network", "VLAN", "guest", "MAC address", "model", "cable")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--cards", action="store_true", help="also list guests' cards")
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """List the networks."""
    from vmha.heartbeat.api.networks import networks

    answer = networks(terminal.context(arguments, streams))
    code = terminal.NO if answer.unknown or answer.unread else 0
    if arguments.json:
        streams.json(answer.as_json())
        return code
    rows = [_cells(network) for network in answer.networks]
    tables.show(streams, tables.Table("", COLUMNS, rows, frozenset({"cards"})))
    if arguments.cards:
        cards = [row for network in answer.networks for row in _cards(network)]
        tables.show(streams, tables.Table("", CARD_COLUMNS, cards))
    if not (rows or code):
        streams.line("No node has a network for guests: see vmha setup --bridge.")
    for node, reason in sorted(answer.unknown.items()):
        streams.say(f"warning: the networks of {node} are unknown: {reason}")
    if answer.unread:
        streams.say(f"warning: the cards of {', '.join(answer.unread)} are unknown")
    return code


def _cells(network: ListedNetwork) -> tuple[str, ...]:
    from vmha.heartbeat.forecast.notes import listed

    remarks = ["the default"] if network.is_default else []
    if network.missing:
        remarks.append(f"missing on {listed(list(network.missing))}")
    if network.is_internal:
        remarks.append("no port to the outside")
    for node, ports in network.nodes.items():
        down = (port for port, state in ports.items() if state.endswith("down"))
        remarks += [f"{port} is down on {node}" for port in down]
    tags = sorted({card.vlan for card in network.cards if card.vlan})
    return (
        network.name,
        network.kind,
        listed(list(network.nodes)) if network.nodes else "-",
        ", ".join(map(str, tags)) or "-",
        str(len(network.cards)),
        "; ".join(remarks),
    )


def _cards(network: ListedNetwork) -> list[tuple[str, ...]]:
    return [
        (
            network.name,
            str(card.vlan or "-"),
            card.guest,
            card.mac or "-",
            card.model or "-",
            "connected" if card.is_connected else "unplugged",
        )
        for card in network.cards
    ]
