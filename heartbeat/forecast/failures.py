"""What Pacemaker does on every failure, and how many failures are survived.

Called by plan, whatif, apply, status and check: this is their one answer. A failure of
K nodes is K nodes lost at once, from the cluster as it is. Pacemaker's scheduler
decides each; what it cannot know is added here: votes, which are Corosync's, and
whether anything can fence the lost node.
"""

from __future__ import annotations

from functools import cached_property
from itertools import combinations
from math import comb
from typing import Union

from lxml import etree

from vmha.agents.cib import Configuration, number
from vmha.agents.cib.constraints import guestless
from vmha.agents.cib.stopped import forgotten_hosts
from vmha.heartbeat.cluster import answers, lockstep
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast import accounting, changes, fencing, notes, reasons
from vmha.heartbeat.forecast.guests import (
    CPU,
    ScheduledGuest,
    meant_to_run,
    memory_name,
)
from vmha.heartbeat.forecast.notes import Note
from vmha.heartbeat.forecast.obstacles import DEFAULT, ClusterPlacement, Rules
from vmha.heartbeat.forecast.outcome import (
    Free,
    Moved,
    Outcome,
    Plan,
    Preempted,
    Unplaced,
)
from vmha.heartbeat.forecast.scheduler import (
    MAINTENANCE,
    ONLINE,
    STANDBY,
    Decision,
    decide,
    decide_all,
)
from vmha.heartbeat.forecast.state import settled
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import (
        Callable,
        Collection,
        Iterable,
        Iterator,
        Mapping,
        Sequence,
    )

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.forecast.reasons import Reason

    Progress = Callable[[int, int], None]

RACK = "rack"
RACKS = ("vmha-rack", "rack")
Failures = Union[int, str]
SHORTEST_LIMIT_S = 600.0
LONGEST_LIMIT_S = 86400.0
PER_NODE_AND_GUEST_S = 0.005
"""Ten times what one run of the scheduler takes with 30 nodes and 3000 guests."""


def loss_count(nodes: int, failures: int) -> int:
    """Return how many sets of lost nodes a plan examines at most."""
    return sum(comb(nodes, lost) for lost in range(1, failures + 1))


def time_limit_s(nodes: int, guests: int, failures: int) -> float:
    """Return a limit that a whole plan keeps on one busy processor, at most a day."""
    needed_s = loss_count(nodes, failures) * nodes * guests * PER_NODE_AND_GUEST_S
    return min(SHORTEST_LIMIT_S + needed_s, LONGEST_LIMIT_S)


class Forecast:
    """One cluster, with what Pacemaker does with it now if nothing fails.

    ``cib`` has a status; ``votes`` are Corosync's; ``earlier`` is what is to be known
    of how the cluster came to this state. Raises as ``scheduler`` does.
    """

    def __init__(
        self,
        cib: etree._Element,
        votes: Quorum,
        deadline: Deadline,
        earlier: Iterable[Note] = (),
    ) -> None:
        self.document = cib
        self.cib = Configuration(cib)
        self.votes = votes
        self._deadline = deadline
        self.guests = meant_to_run(self.cib)
        now = decide(cib, deadline)
        foreign = guestless(self.cib)
        hosts = {name: word for name, word in now.nodes.items() if name not in foreign}
        self.now = now._replace(nodes=hosts)
        self._members = hosts.keys() - self.cib.remote_hosts
        self.earlier = tuple(earlier)

    def of(self, cib: etree._Element, earlier: Iterable[Note] = ()) -> Forecast:
        """Return the forecast of the same cluster with another CIB."""
        return Forecast(cib, self.votes, self._deadline, earlier)

    def settled(self) -> Forecast:
        """Return the forecast of the cluster when Pacemaker has done what it does now.

        What it starts is no news: so does every cluster that comes up.
        """
        if not self.now.actions:
            return self
        known = notes.of_change(self.outcome(self.now))
        earlier = (*self.earlier, *(one for one in known if one.code != "starts"))
        return self.of(settled(self.document, self.now), earlier)

    def without(self, lost: tuple[str, ...]) -> tuple[Forecast, Outcome]:
        """Return the forecast of the cluster without these nodes, and their loss."""
        cib = answers.document(
            changes.lose(self._reachable, lost, self._is_quorate(lost))
        )
        then = self.of(cib)
        outcome = then.outcome(then.now, lost)
        return then, accounting.complete(outcome, self._homes, then.now)

    @cached_property
    def _homes(self) -> dict[ScheduledGuest, tuple[str, ...]]:
        """The nodes on which each guest runs before a failure."""
        return {g: self.now.before.get(name, ()) for name, g in self.guests.items()}

    @cached_property
    def _rules(self) -> Rules:
        return Rules(self.cib)

    @cached_property
    def gone(self) -> frozenset[str]:
        """The hosts that are not there already."""
        there = (ONLINE, STANDBY, MAINTENANCE)
        return frozenset(n for n, word in self.now.nodes.items() if word not in there)

    def promise(self, failures: Failures, progress: Progress | None = None) -> Plan:
        """Return the plan that status and plan show: none holds if fencing fails.

        A change is judged by ``plan``, since it may be the repair of that fencing.
        """
        plan = self.plan(failures, progress)
        why = self._why_no_restart() if plan.tolerates else ""
        return plan._replace(tolerates=0, unknown=why) if why else plan

    def _why_no_restart(self) -> str:
        """Return what prevents restarts that the scheduler would order, or ""."""
        if failing := fencing.known_to_fail(self.cib):
            return (
                f"the fence devices of {notes.listed([*failing])} have failed on the "
                "other nodes, and no guest restarts without fencing (vmha check says "
                "why)"
            )
        forgotten = forgotten_hosts(self.cib, self.guests)
        if hosts := [h for h in forgotten if self.now.nodes.get(h) == "offline"]:
            return (
                "no guest starts while an offline remote host that is not proven off "
                f"may still run it ({notes.listed(hosts)})"
            )
        return ""

    def plan(self, failures: Failures, progress: Progress | None = None) -> Plan:
        """Return what happens on each failure: of one node, of up to N, of a "rack"."""
        losses = self._examined(failures)
        outcomes = self.outcomes([lost for _, lost in losses], progress)
        failed = [
            count for (count, _), one in zip(losses, outcomes) if not self.survives(one)
        ]
        most = max((count for count, _ in losses), default=0)
        tolerates = min(failed) - 1 if failed else most
        gaps = accounting.gaps(self.cib, self.now, self._homes, outcomes)
        unknown = (*self.votes.costs, *gaps)
        if any(not self._is_quorate(one.lost) for one in outcomes):
            unknown += self.votes.gains
        return Plan(
            0 if unknown else tolerates,
            tuple(notes.sentences(_notes(self, outcomes))),
            tuple(outcomes),
            self.headroom(),
            self.reservation(outcomes),
            "; ".join(unknown),
        )

    def _examined(self, failures: Failures) -> list[tuple[int, tuple[str, ...]]]:
        """Return the sets of nodes that are lost, each with what it counts as.

        More nodes than there are cannot be lost; one on standby takes nothing away.
        """
        names = [
            n for n, word in self.now.nodes.items() if word in (ONLINE, MAINTENANCE)
        ]
        if failures == RACK:
            racks: dict[str, list[str]] = {}
            for name in sorted(names):
                racks.setdefault(self.rack(name), []).append(name)
            return [(1, tuple(racks[rack])) for rack in sorted(racks)]
        counts = range(1, min(int(failures), len(names)) + 1)
        return [(n, lost) for n in counts for lost in combinations(sorted(names), n)]

    def rack(self, node: str) -> str:
        """Return a node's rack; one without is a rack of its own."""
        attributes = self._rules.attributes[node]
        return next((attributes[key] for key in RACKS if attributes.get(key)), node)

    def outcomes(
        self, losses: Sequence[tuple[str, ...]], progress: Progress | None = None
    ) -> list[Outcome]:
        """Return what Pacemaker does when each of these sets of nodes is lost."""

        def tell(done: int) -> None:
            if progress:
                progress(done, len(losses))

        tell(0)
        cib = self._reachable
        cib = changes.without_probes(cib) if self.cib.remote_hosts else cib
        cibs = (changes.lose(cib, lost, self._is_quorate(lost)) for lost in losses)
        decisions = decide_all(cibs, self._deadline, tell)
        return [
            accounting.complete(self.outcome(decision, lost), self._homes, decision)
            for decision, lost in zip(decisions, losses)
        ]

    @cached_property
    def _reachable(self) -> etree._Element:
        """The CIB, in which no guest is placed on a remote host that is offline."""
        away = [n for n in self.cib.remote_hosts if self.now.nodes.get(n) == "offline"]
        return changes.shut_down(self.document, away) if away else self.document

    def _is_quorate(self, lost: Collection[str]) -> bool:
        if self.cib.options.get("no-quorum-policy") == "ignore":
            return True
        if not lost and self.document.get("have-quorum") == "0":
            return False
        return self.keeps_quorum(lost)

    def keeps_quorum(self, lost: Collection[str]) -> bool:
        """Return whether the votes are enough without these hosts; members vote."""
        gone = self.gone.union(lost) & self._members
        votes = self.votes.without(gone)
        return not gone or votes.survives(len(self._members), len(gone))

    def outcome(self, decision: Decision, lost: tuple[str, ...] = ()) -> Outcome:
        """Return a decision in terms of guests; ``lost`` nodes give theirs away."""
        then = ClusterPlacement(
            self._rules, decision.nodes, decision.after, decision.scores
        )
        unfenced = {
            node
            for node in lost
            if decision.nodes.get(node) == "unclean"
            and not fencing.can_fence(self.cib, node)
        }
        placed: dict[str, str] = {}
        unplaced: list[Unplaced] = []
        stopped: dict[str, str] = {}
        moved: list[Moved] = []
        taken_over: list[str] = []
        for name, guest in self.guests.items():
            home = decision.before.get(name, (None,))[0]
            target = decision.where(name)
            is_left = home is not None and home not in lost and home not in self.gone
            if home is None and target is None and not guest.is_managed:
                continue  # it is down because somebody wants it so
            if home in unfenced and guest.is_managed:
                unplaced.append(Unplaced(name, *reasons.no_fencing(str(home))))
            elif target is None and is_left and self._is_quorate(lost):
                stopped[name] = str(home)
            elif target is None:
                why = self._why_down(name, decision, then, lost)
                unplaced.append(Unplaced(name, *why))
            elif target != home and is_left:
                moved.append(Moved(name, str(home), target))
            elif target != home:
                placed[name] = target
                if home and lockstep.has_secondary(self.cib, name, home, target):
                    taken_over.append(name)
        found = Outcome(tuple(sorted(lost)), placed, tuple(unplaced), (), tuple(moved))
        came = found.arrivals()
        gone = (Preempted(n, at, self._instead(at, came)) for n, at in stopped.items())
        return found._replace(preempted=tuple(gone), taken_over=tuple(taken_over))

    def _why_down(
        self,
        name: str,
        decision: Decision,
        then: ClusterPlacement,
        lost: Collection[str],
    ) -> Reason:
        if not self.guests[name].is_managed:
            return reasons.not_ha()
        if not self._is_quorate(lost) and self.gone.union(lost) < self.now.nodes.keys():
            return self._no_quorum(lost)
        if name in decision.unmanaged:
            return reasons.unmanaged()
        return reasons.why_down(name, decision, then)

    def _no_quorum(self, lost: Collection[str]) -> Reason:
        nodes, gone = len(self._members), len(self.gone.union(lost) & self._members)
        return reasons.no_quorum(nodes - gone, nodes, self.votes.remedy(nodes, gone))

    def _instead(self, node: str, came: Mapping[str, str]) -> str | None:
        """Return the guest of the highest priority that comes to a node."""
        names = [name for name, target in came.items() if target == node]
        ranked = sorted(names, key=lambda name: (-self.guests[name].priority, name))
        return next(iter(ranked), None)

    def survives(self, outcome: Outcome) -> bool:
        """Return whether every guest that is to be restarted runs, and none had to go.

        A cluster without quorum has survived nothing, even if nothing ran there.
        """
        if outcome.lost and not self._is_quorate(outcome.lost):
            return False
        return not outcome.down()

    def headroom(self) -> dict[str, Free]:
        """Return what is free on each node that takes guests."""
        memory = memory_name(self.cib)
        found = {}
        for node, word in sorted(self.now.nodes.items()):
            if word == ONLINE:
                has = self.cib.capacity(node)
                free = self.now.free.get(node, {})
                sizes = [free.get(key) if key in has else None for key in (CPU, memory)]
                found[node] = Free(*sizes)
        return found

    def reservation(self, outcomes: Iterable[Outcome]) -> dict[str, Free]:
        """Return the most that arrives on each node in any one failure."""
        most = dict.fromkeys(self.now.nodes, (0, 0))
        for outcome in outcomes:
            came = outcome.arrivals()
            for node, known in most.items():
                here = [self.guests[name] for name, at in came.items() if at == node]
                cpu = sum(guest.cpu for guest in here)
                memory_mib = sum(guest.memory_mib for guest in here)
                most[node] = max(known[0], cpu), max(known[1], memory_mib)
        return {node: Free(*sizes) for node, sizes in most.items()}


def _notes(forecast: Forecast, outcomes: Iterable[Outcome]) -> Iterator[Note]:
    """Yield what is to be known about a cluster and its forecast."""
    yield from forecast.earlier or notes.of_change(forecast.outcome(forecast.now))
    for node, word in forecast.now.nodes.items():
        if word != "online":
            kind = word if word in ("standby", "maintenance") else "down"
            yield Note(f"node-{kind}", node)
        elif fencing.has_only_watchdog(forecast.cib, node):
            wait_s = fencing.watchdog_wait_s(forecast.cib)
            yield Note("watchdog", f"{node} (by {wait_s:g} s)" if wait_s else node)
    for name, guest in forecast.guests.items():
        if not guest.is_managed:
            yield Note("not-managed", name)
    yield from _memory_notes(forecast, outcomes)
    for sentence in (*forecast.votes.costs, *forecast.votes.gains):
        yield Note("votes", sentence)
    if forecast.votes.unvoted:
        yield Note("witness", qdevice.problem(forecast.votes.unvoted))


def _memory_notes(forecast: Forecast, outcomes: Iterable[Outcome]) -> Iterator[Note]:
    """Yield whether Pacemaker counts memory, and which nodes hold too much."""
    if not any(guest.memory_mib for guest in forecast.guests.values()):
        return
    strategy = forecast.cib.options.get("placement-strategy", DEFAULT)
    capacities = {node: forecast.cib.capacity(node) for node in forecast.now.nodes}
    needs = [forecast.cib.utilization(name) or {} for name in forecast.guests]
    needed = {key for sizes in needs for key, text in sizes.items() if number(text)}
    without = [node for node, has in capacities.items() if needed - has.keys()]
    for node in without:
        yield Note("no-capacity" if strategy == DEFAULT else "closed", node)
    if strategy == DEFAULT and not without:
        yield Note("strategy", strategy)
    kept = forecast.reservation(outcomes) if strategy == DEFAULT else {}
    for node, (_, free_mib) in forecast.headroom().items():
        comes_mib = kept[node].memory_mib if node in kept else 0
        if free_mib is not None and free_mib < (comes_mib or 0):
            when = "now" if free_mib < 0 else "after a failure"
            over_mib = -free_mib if free_mib < 0 else (comes_mib or 0) - free_mib
            yield Note("over-full", f"{node} by {of_mib(over_mib)} {when}")
