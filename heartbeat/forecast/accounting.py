"""A forecast accounts for every guest of a lost node, or says that it cannot. Pure.

Called by ``failures`` for each failure. A loss is written into a copy of the CIB, and
the scheduler may not see it there. It then changes nothing, or moves the guests off a
node that it takes for alive. Either would read as an all-clear.
"""

from __future__ import annotations

from vmha.heartbeat.cluster import connections
from vmha.heartbeat.forecast import reasons
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.forecast.outcome import Outcome, Unplaced
from vmha.heartbeat.forecast.scheduler import LOST

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.forecast.guests import ScheduledGuest
    from vmha.heartbeat.forecast.scheduler import Decision

    Homes = Mapping[ScheduledGuest, tuple[str, ...]]


def complete(outcome: Outcome, homes: Homes, decision: Decision) -> Outcome:
    """Return an outcome in which each guest on a lost node is recovered, or is down.

    ``homes`` has where the guests ran before. A guest is recovered only if the
    scheduler knows that its node is lost, and has it on another node afterwards. The
    same holds for a guest that was about to start on a lost node.
    """
    alive = {node for node in outcome.lost if decision.nodes.get(node) not in LOST}
    down = {*outcome.down(), *(entry.guest for entry in outcome.unplaced)}
    unknown: dict[str, Unplaced] = {}
    for guest, before in homes.items():
        after = decision.after.get(guest.name, ())
        lost = [node for node in (*before, *after) if node in outcome.lost]
        if not lost or guest.name in down:
            continue
        if not after or alive.intersection(lost):
            why = reasons.unnoticed(lost[0]) if guest.is_managed else reasons.not_ha()
            unknown[guest.name] = Unplaced(guest.name, *why)
    return outcome._replace(
        placed={g: node for g, node in outcome.placed.items() if g not in unknown},
        unplaced=(*outcome.unplaced, *unknown.values()),
        moved=tuple(move for move in outcome.moved if move.guest not in unknown),
        taken_over=tuple(name for name in outcome.taken_over if name not in unknown),
    )


def gaps(
    cib: Configuration, now: Decision, homes: Homes, outcomes: Sequence[Outcome]
) -> list[str]:
    """Name the hosts of guests whose loss is not examined, or never noticed."""
    hosts = {node for before in homes.values() for node in before}
    hosts.update(node for guest in homes for node in now.after.get(guest.name, ()))
    hosts.update(node for one in outcomes for node in one.arrivals().values())
    remote = hosts.intersection(cib.remote_hosts)
    unwatched = {host for host in remote if not connections.monitor(cib, host)}
    ignored = _ignored(outcomes, homes) - unwatched
    texts = {
        "vmha does not model the loss of guest nodes": hosts - now.nodes.keys(),
        "no monitor notices the loss of remote nodes": unwatched,
        "Pacemaker's scheduler ignores the loss of nodes": ignored,
    }
    return [
        f"{text} that host guests ({listed(sorted(names))})"
        for text, names in texts.items()
        if names
    ]


def _ignored(outcomes: Iterable[Outcome], homes: Homes) -> set[str]:
    """Return the hosts for whose guests ``complete`` has found no answer."""
    nodes = {guest.name: before for guest, before in homes.items()}
    return {
        node
        for outcome in outcomes
        for entry in outcome.unplaced
        if entry.reason == reasons.UNKNOWN
        for node in nodes[entry.guest]
        if node in outcome.lost
    }
