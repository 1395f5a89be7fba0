"""The next move, with the consent of Pacemaker's forecast and of both nodes.

Called by ``api.balance`` after each measurement; changes nothing. The decision
names the best move, and is asked again without it if something speaks against it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import Configuration, host_groups
from vmha.agents.cib.times import timeout_s
from vmha.heartbeat.forecast.guests import meant_to_run
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.balance import decision, fitness, load, trial
from vmha.heartbeat.nodes.balance.decision import BalanceDecision, Limits, Move, Past
from vmha.heartbeat.nodes.balance.load import Load
from vmha.heartbeat.nodes.balance.trial import Objection
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.records.event import BALANCE, BALANCED, OK, Event
from vmha.heartbeat.render.timeouts import MIGRATE_FROM_S, MIGRATION_LEAST_S, SETTLING_S
from vmha.heartbeat.storage import redundancy

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.nodes.balance.load import Round
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.view import ClusterView

INTERRUPTED = "interrupted"
"""How a move ended that somebody stopped, or that was never begun."""
MIGRATION = ("migrate_to", "migrate_from")
MOST_TRIALS = 12
"""Each costs some runs of the scheduler, and up to a few seconds on the nodes."""
OF_GUEST = (fitness.JOB, fitness.CHANGES)
"""Objections that hold for every target."""


class Proposal(NamedTuple):
    """The answer for a load, and the moves that were refused on the way to it."""

    load: Load
    limits: Limits
    answer: BalanceDecision
    objections: tuple[Objection, ...] = ()

    def as_json(self) -> dict[str, object]:
        """Return it for programs; shares are of 1."""
        return {
            "proposal": self.answer.move._asdict() if self.answer.move else None,
            "reason": self.answer.reason,
            "subject": self.answer.subject,
            "objections": [
                {"guest": move.guest, "target": move.target, "code": code, "text": text}
                for move, code, text in self.objections
            ],
            "hosts": {
                name: {
                    "processors": round(host.shares.cpu, 3),
                    "memory": round(host.shares.memory, 3),
                    "waits_for_processors": round(host.waits.cpu, 3),
                    "waits_for_memory": round(host.waits.memory, 3),
                }
                for name, host in sorted(self.load.hosts.items())
            },
            "measured_s": round(self.load.measured_s),
        }


def refusals(context: Context, view: ClusterView) -> Iterator[Refusal]:
    """Yield why nothing may be moved now."""
    yield from view.refusals("balancing", context.cluster.is_idle(view.deadline))
    yield from redundancy.refusals(context, view.cib)
    kept = moves.kept(view.document)
    for guest in sorted(kept.keys() - moves.expired(view.document, context.now_s())):
        text = (
            f"an unfinished operation keeps {guest} on {kept[guest]}: end it with vmha "
            "maintain --resume or --undo, or wait until its constraint expires"
        )
        yield Refusal("unfinished", text, facts={"guest": guest})


def past(events: Iterable[Event]) -> list[Past]:
    """Return the earlier moves; one whose end is not recorded was interrupted."""
    known = sorted(events)
    found = []
    for begun in known:
        if begun.kind == BALANCE:
            ends = (
                end.result
                for end in known
                if (end.kind, end.subject) == (BALANCED, begun.subject)
                and end.at_s >= begun.at_s
            )
            has_failed = next(ends, INTERRUPTED) not in (OK, INTERRUPTED)
            found.append(Past(begun.at_s, begun.subject, has_failed))
    return found


def propose(
    context: Context,
    view: ClusterView,
    measured: Sequence[Round],
    domains: Mapping[str, str],
    is_spread: bool,
) -> Proposal:
    """Return what to do about the load in these rounds; see ``rounds.domains``."""
    sizes = {name: guest.memory_mib for name, guest in meant_to_run(view.cib).items()}
    current = load.of(measured, sizes)
    limits = decision.spreading(current) if is_spread else decision.WAITING
    earlier = past(event for node in measured[-1].values() for event in node.moves)
    closed = host_groups.outside(view.cib)  # such moves would use up the trials
    held = {(guest, host) for guest, hosts in closed.items() for host in hosts}
    objections: list[Objection] = []
    cover = None
    while True:
        answer = decision.decide(current, earlier, context.now_s(), held, limits)
        if (move := answer.move) is None:
            break
        if len(objections) == MOST_TRIALS:
            answer = BalanceDecision(None, decision.REFUSED, move.source)
            break
        context.progress(f"asking Pacemaker's scheduler about {move.guest}")
        cover = cover or view.forecast.plan(1)
        until_s = context.now_s() + longest_s(move, view.cib)
        domain = next(name for name, guest in domains.items() if guest == move.guest)
        against = trial.objection(view.forecast, cover, move, until_s)
        against = against or fitness.objection(move, domain, context, view.deadline)
        if against is None:
            break
        objections.append(against)
        targets = current.hosts if against.code in OF_GUEST else (move.target,)
        held.update((move.guest, node) for node in targets)
    return Proposal(current, limits, answer, tuple(objections))


def longest_s(move: Move, cib: Configuration) -> float:
    """Return how long a migration may take: by its size, or by the guest's timeouts."""
    to_s, from_s = (timeout_s(cib, move.guest, name) for name in MIGRATION)
    copied_s = max(MIGRATION_LEAST_S, SETTLING_S + move.copied_s, to_s)
    return copied_s + max(MIGRATE_FROM_S, from_s)
