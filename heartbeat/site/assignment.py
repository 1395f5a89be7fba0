"""Which node sends each guest's replica, and one cycle on that node.

Called by ``vmha site send``, and by a move for its last cycles.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.domain.relay import Route
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import sender
from vmha.heartbeat.site.cycle import Sent
from vmha.heartbeat.site.sender import Outgoing
from vmha.heartbeat.text.record import Record


class SendReport(NamedTuple):
    """The answer of ``--json``."""

    cycles: tuple[Sent, ...]
    failures: Mapping[str, str]


REPORT = Record("report of cycles", SendReport)


class Assignment(NamedTuple):
    """A guest, and the other ``node`` that sends it; "" for this one."""

    outgoing: Outgoing
    node: str


def assignments(context: Context, guests: Sequence[str] = ()) -> dict[str, Assignment]:
    """Return these guests, or all that this site may send; raises AgentError."""
    servers = [paired for paired in replicas.pairings().values() if paired.is_single]
    if servers:
        owned = [own for paired in servers for own in sender.of_server(context, paired)]
        known = {own.guest: Assignment(own, "") for own in owned}
        held = {}
    else:
        cib = Configuration(context.cluster.read(context.deadline()))
        known = _of_cluster(context, cib)
        held = {guest: ownership.why_held(cib, guest) for guest in known}
    for guest in guests:
        if guest not in known:
            raise Refused(
                f"this site sends no replica of {guest}: see vmha site status"
            )
        if held.get(guest):
            raise Refused(f"{guest} is not sent: {held[guest]}")
    return {guest: known[guest] for guest in guests or known if not held.get(guest)}


def _of_cluster(context: Context, cib: Configuration) -> dict[str, Assignment]:
    if not (replicated := sender.of_cluster(cib)):
        return {}
    state = context.state(context.deadline())
    known = {}
    for outgoing in replicated:
        node = sender.sending_node(cib, state, outgoing.guest)
        is_here = not node or node == context.nodes.own
        known[outgoing.guest] = Assignment(outgoing, "" if is_here else node)
    return known


def send_now(context: Context, guest: str, verify: bool = False) -> Sent:
    """Send a guest from its node; ``verify`` proves equal disks. Raises AgentError."""
    outgoing, node = assignments(context, [guest])[guest]
    if not node:
        return sender.send_here(context, outgoing, False, verify)
    words = ["site", "send", "--json"]
    if verify:
        words.append("--verify")
    words.append(guest)
    answer = Route(node, words).relay(context).answer
    if not answer.strip():
        raise Refused(f"the cycle on {node} gave no answer")
    report = REPORT.read(answer, f"the answer of {node}", cycles=(), failures={})
    if not report.cycles:
        raise Refused(report.failures.get(guest, f"the cycle on {node} has failed"))
    return report.cycles[0]
