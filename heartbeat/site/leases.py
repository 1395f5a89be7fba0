"""When the end of the other site's lease proves that its guests have stopped.

A person may resume a guest without its lease while this site is off. So this site
relies on a lease only if it has been up ever since the answer that promised it. A
ticket records that, because a cluster loses its tickets with its last node.
"""

from __future__ import annotations

from functools import partial

from vmha.agents.cib import Configuration, tickets
from vmha.heartbeat.cluster import ownership, transition
from vmha.heartbeat.cluster.ownership import HEARD, Ownership, PeerStatus
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.site import booth


def note_answer(
    context: Context, cib: Configuration, peer: str, peer_status: PeerStatus
) -> None:
    """Grant the ticket if the records rely on just what this answer promises."""
    relied_on = {
        guest: record.stop_s
        for guest, record in ownership.read(cib).items()
        if record.site == peer and record.stop_s
    }
    promised = {guest: record.stop_s for guest, record in peer_status.guests.items()}
    is_current = bool(relied_on) and relied_on.items() <= promised.items()
    if is_current and HEARD + peer not in tickets.granted(cib):
        noted = partial(ownership.with_ticket, ticket=HEARD + peer)
        with transition.at_once(transition.Urgent.OWNERSHIP):
            context.cluster.amend(noted, context.deadline())


def against_proof(context: Context, cib: Configuration, record: Ownership) -> str:
    """Say why the other site's lease is no proof for a guest; else ""."""
    if not booth.holds(context, cib, record.peer):
        return "booth has not ended its lease"
    if not record.stop_s:
        return "it was in maintenance, had no fencing, or was giving up its lease"
    if booth.acquire_after_s(record.peer) < record.stop_s:
        needed = f"acquire-after = {record.stop_s} at that ticket in {booth.CONFIG}"
        return f"its expired lease is proof only with {needed}"
    if HEARD + record.peer not in tickets.granted(cib):
        return (
            "it may have resumed its guests without its lease while this site was off"
        )
    return ""
