"""The next move, with the consent of Pacemaker's forecast and of both nodes.

Called by ``command.balance`` after each measurement; changes nothing. The decision
names the best move, and is asked again without it if something speaks against it.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, is_true
from vmha.agents.cib.times import seconds
from vmha.heartbeat.cluster import observed, sleepers
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.guests import Guest, meant_to_run
from vmha.heartbeat.operation import refusal
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operations import moves
from vmha.heartbeat.operations.balance import decision, fitness, load, rounds, trial
from vmha.heartbeat.operations.balance.decision import Answer, Limits, Move, Past
from vmha.heartbeat.operations.balance.load import Load
from vmha.heartbeat.operations.balance.trial import Objection
from vmha.heartbeat.records.event import BALANCE, BALANCED, OK, Event
from vmha.heartbeat.render.timeouts import MIGRATE_FROM_S, MIGRATION_LEAST_S, SETTLING_S

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.operations.balance.load import Round

INTERRUPTED = "interrupted"
"""How a move ended that somebody stopped, or that was never begun."""
MIGRATION = ("migrate_to", "migrate_from")
MOST_TRIALS = 12
"""Each costs some runs of the scheduler, and up to a few seconds on the nodes."""
OF_GUEST = (fitness.JOB, fitness.CHANGES)
"""Objections that hold for every target."""


class Known(NamedTuple):
    """The cluster at one moment; ``domains`` has the resource of libvirt's names."""

    document: etree._Element
    cib: Configuration
    seen: Observed
    guests: dict[str, Guest]
    domains: dict[str, str]


class Proposal(NamedTuple):
    """The answer for a load, and the moves that were refused on the way to it."""

    load: Load
    limits: Limits
    answer: Answer
    objections: tuple[Objection, ...] = ()


def look(deadline: Deadline) -> Known:
    """Return the cluster; raises AgentError where it does not answer."""
    document = Cluster({}).read(deadline)
    cib = Configuration(document)
    seen = sleepers.marked(observed.look(deadline, {}), cib)
    guests = meant_to_run(cib)
    return Known(document, cib, seen, guests, rounds.domains(cib, guests, deadline))


def refusals(known: Known, deadline: Deadline) -> list[Refusal]:
    """Return why nothing may be moved now."""
    found = refusal.of_cluster(
        "balancing",
        {name: state.word for name, state in known.seen.nodes.items()},
        known.seen.has_quorum,
        is_true(known.cib.options.get("maintenance-mode")),
        Cluster({}).is_idle(deadline),
    )
    return [*found, *_unfinished(known)]


def _unfinished(known: Known) -> Iterator[Refusal]:
    """Yield a refusal if another operation still needs guests where they are."""
    kept = moves.kept(known.document)
    for guest in sorted(kept.keys() - moves.expired(known.document, time.time())):
        text = (
            f"an unfinished operation keeps {guest} on {kept[guest]}: end it with vmha "
            "maintain --resume or --undo, or wait until its constraint expires"
        )
        yield Refusal("unfinished", text)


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
    known: Known,
    measured: Sequence[Round],
    nodes: Nodes,
    deadline: Deadline,
    is_spread: bool = False,
    progress: Callable[[str], None] = lambda _: None,
) -> Proposal:
    """Return what to do about the load in these rounds."""
    sizes = {name: guest.memory_mib for name, guest in known.guests.items()}
    found = load.of(measured, sizes)
    limits = decision.spreading(found) if is_spread else decision.WAITING
    earlier = past(event for one in measured[-1].values() for event in one.moves)
    held: set[tuple[str, str]] = set()
    objections: list[Objection] = []
    judge: _Judge | None = None
    while True:
        answer = decision.decide(found, earlier, time.time(), held, limits)
        if answer.move is None or len(objections) == MOST_TRIALS:
            break
        progress(f"asking Pacemaker's scheduler about {answer.move.guest}")
        judge = judge or _Judge(known, nodes, deadline)
        against = judge.objection(answer.move)
        if against is None:
            return Proposal(found, limits, answer, tuple(objections))
        objections.append(against)
        is_general = against.code in OF_GUEST
        targets = found.hosts if is_general else (answer.move.target,)
        held.update((answer.move.guest, node) for node in targets)
    if answer.move is not None:
        answer = Answer(None, decision.REFUSED, answer.move.source)
    return Proposal(found, limits, answer, tuple(objections))


class _Judge:
    """Asks the forecast, then the guest's node, whether a move can be made."""

    def __init__(self, known: Known, nodes: Nodes, deadline: Deadline) -> None:
        votes = qdevice.own_quorum(deadline)
        self._known = known
        self._nodes = nodes
        self._deadline = deadline
        self._forecast = Forecast(known.document, votes, deadline)
        self._plan = self._forecast.plan(1)

    def objection(self, move: Move) -> Objection | None:
        """Return what speaks against a move, None for nothing."""
        until_s = time.time() + longest_s(move, self._known.cib)
        against = trial.objection(self._forecast, self._plan, move, until_s)
        if against:
            return against
        domain = next(d for d, g in self._known.domains.items() if g == move.guest)
        return fitness.objection(move, domain, self._nodes, self._deadline)


def longest_s(move: Move, cib: Configuration) -> float:
    """Return how long a migration may take: by its size, or by the guest's timeouts."""
    to_s, from_s = (_timeout_s(cib, move.guest, name) for name in MIGRATION)
    copied_s = max(MIGRATION_LEAST_S, SETTLING_S + move.copied_s, to_s)
    return copied_s + max(MIGRATE_FROM_S, from_s)


def _timeout_s(cib: Configuration, guest: str, operation: str) -> float:
    """Return the longest timeout that may apply, whatever the rules say; 0 for none."""
    sources = [one for one in cib.sources(guest) if one is not None]
    own = [op for s in sources for op in s.iter("op") if op.get("name") == operation]
    written = [
        one.get("value") if one.get("name") == "timeout" else one.get("timeout")
        for owner in (*own, *cib.root.iter("op_defaults"))
        for one in owner.iter()
    ]
    return max((seconds(text) or 0.0 for text in written), default=0.0)
