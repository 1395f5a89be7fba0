"""Maintenance, step by step: each step reads the record, acts, and writes the next one.

Called with the claim. One node at a time, and between two steps Pacemaker must be
idle: where a clone stops on one node while it starts on another, Pacemaker restarts
guests instead of migrating them (Pacemaker Explained, "Migrating Resources"). At the
first problem everything stays as it is: ``resume`` goes on, ``undo`` takes it back.
"""

from __future__ import annotations

import contextlib
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import site
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.forecast.obstacles import Rules
from vmha.heartbeat.nodes import moves, preflight
from vmha.heartbeat.nodes.maintenance import job, plan, recovery, refusal, standstill
from vmha.heartbeat.nodes.maintenance import record as records
from vmha.heartbeat.nodes.maintenance.record import (
    CHECKING,
    EMPTY,
    EMPTYING,
    RETURNING,
    WAITING,
    WORKING,
    Record,
)
from vmha.heartbeat.nodes.maintenance.work import Failed, Work
from vmha.heartbeat.nodes.moves import Halted, Mover, Unfit
from vmha.heartbeat.operation import claim
from vmha.heartbeat.records import event
from vmha.heartbeat.storage import redundancy
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from lxml import etree

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.nodes.moves import Make
    from vmha.heartbeat.operation.context import Context

CLAIM = claim.Terms(86_400.0)  # so long nobody else begins, if even the guard has died
KEPT_S = 3_600.0  # for which guests are kept at their places, if this is killed
PAUSE_S = 1.0

MOVED, EMPTIED, WORKED, BACK, RETURNED = "moved", "empty", "worked", "back", "returned"
DONE, BY_HAND, OWN = "done", "by-hand", "own"


class Stage(NamedTuple):
    """How far a node is, ``after_s`` the last stage; ``done`` of ``total`` guests."""

    node: str
    kind: str
    after_s: float = 0.0
    done: int = 0
    total: int = 0
    text: str = ""

    def sentence(self) -> str:
        """Say how far the node is."""
        if self.kind == MOVED:
            return f"{self.node}  {self.done} of {self.total} guests moved"
        states = {EMPTIED: "empty", WORKED: "a member again", RETURNED: "done"}
        state = states.get(self.kind, "back" if self.text else "healthy")
        remark = f"\n{self.node}  {self.text}" if self.text else ""
        return f"{self.node}  is {state}, after {duration(self.after_s)}{remark}"


class End(NamedTuple):
    """Why nothing further is done: all is DONE, or a node waits.

    BY_HAND: it is empty, and the administrator works there. OWN: this command runs on
    it, and would not survive its reboot. With DONE, ``node`` stays on standby: its
    maintenance was taken back while it was away.
    """

    kind: str
    node: str = ""


class Maintenance:
    """The maintenance of some nodes; ``wait_s`` is how long each may be away.

    With ``sleeper`` it is only that of a node which ``vmha power`` switches off.
    """

    def __init__(self, context: Context, wait_s: float, sleeper: str = "") -> None:
        self._context = context
        self._nodes = context.nodes
        self._wait_s = wait_s
        self.stages: list[Stage] = []
        self._sleeper = sleeper
        self._cluster = context.cluster
        self._stopwatch = self._limit()
        self._steps = {
            WAITING: self._empty,
            EMPTYING: self._empty,
            EMPTY: self._work,
            WORKING: self._await,
            CHECKING: self._check,
            RETURNING: self._return,
        }

    def begin(self, planned: Sequence[Record]) -> End:
        """Do what is planned; raises Halted if something went otherwise than forecast.

        Raises Refused while other maintenance has not ended.
        """
        return self._carry_out(lambda cib: records.begun(cib, planned))

    def resume(self) -> End:
        """Go on with what has begun."""
        return self._carry_out(lambda cib: cib)

    def undo(self) -> End:
        """Begin nothing new, and bring the node back that is being worked on."""
        away = ""

        def make(cib: etree._Element) -> etree._Element:
            nonlocal away
            found = records.records(cib, self._sleeper)
            away = found[0].node if self._is_away(found) else ""
            return records.taken_back(cib, bool(away), self._sleeper)

        end = self._carry_out(make)
        return End(DONE, away) if away else end

    def _is_away(self, found: Sequence[Record]) -> bool:
        """Return whether the first node is offline; raises Refused if its job runs."""
        if not found or found[0].phase != WORKING:
            return False
        node = found[0].node
        if recovery.absence(node, self._context.state(self._limit())):
            return True
        script = job.asked(found[0].ident)
        answer = job.read(self._nodes.run(node, script, self._limit()))
        if answer.state is job.State.RUNNING:
            raise Refused(f"the command still runs on {node}: end it there first")
        return False

    def _carry_out(self, make: Make) -> End:
        if not self._context.settle(moves.SETTLES_S):
            why = standstill.awaited(self._context) or "see crm_mon"
            raise Halted(f"Pacemaker is still busy: {why}")
        self._cluster.amend(make, self._limit())
        self._note("")
        while left := records.records(self._cluster.read(self._limit()), self._sleeper):
            if (end := self._step(left[0])) is not None:
                return end
        return End(DONE)

    def _limit(self) -> Deadline:
        return self._context.deadline(plan.ASKS_S)

    def _step(self, record: Record) -> End | None:
        """Take a step; keep why it fails, because it may run in the background."""
        try:
            return self._steps[record.phase](record)
        except AgentError as error:
            # The output of a command may hold secrets, so it stays on its node.
            failed = f"the command has failed: see {job.FOLDER} there"
            with contextlib.suppress(AgentError):
                if self._cluster.is_idle(self._limit()):  # no change in a migration
                    self._note(failed if isinstance(error, Failed) else str(error))
            raise

    def _note(self, problem: str) -> None:
        self._cluster.amend(
            lambda cib: records.stopped(cib, problem, self._sleeper), self._limit()
        )

    def _reach(self, record: Record, kind: str, text: str = "") -> None:
        after_s = round(self._stopwatch.elapsed_s(), 1)
        self._tell(Stage(record.node, kind, after_s, text=text))
        self._stopwatch = self._limit()

    def _tell(self, stage: Stage) -> None:
        self.stages.append(stage)
        if stage.kind == MOVED:
            facts = {"node": stage.node, "done": stage.done, "total": stage.total}
            self._context.progress(stage.sentence(), **facts)
        elif not self._sleeper:
            self._context.stage(stage.sentence(), stage)

    def _keep(self, record: Record) -> None:
        """Write the record of a node; raises Halted if somebody has deleted it."""
        self._cluster.amend(lambda cib: records.known(cib, record), self._limit())

    def _mover(self, restarted: Sequence[str] = ()) -> Mover:
        cib = Configuration(self._cluster.read(self._limit()))
        return Mover(self._context, cib.of_agents(AGENTS), restarted)

    def _empty(self, record: Record) -> End | None:
        """Check the node and its guests again, and move them away."""
        if record.command and record.node == self._nodes.own:
            return End(OWN, record.node)
        self._context.settle(plan.ASKS_S)  # the record itself was a change
        self._stopwatch = self._limit()
        now = plan.look(self._context, record.node)
        accepted = refusal.Accepted(record.restarts, record.uncovered)
        against = [r.text for r in refusal.reasons(now) if not accepted.covers(r)]
        if against:
            raise Halted(f"{record.node} is not emptied: {'; '.join(against)}")
        record = record._replace(
            phase=EMPTYING,
            guests={**record.guests, **dict.fromkeys(now.residents, "")},
            others=tuple(sorted({*record.others, *now.others})),
        )
        self._keep(record)
        command = "power" if self._sleeper else "maintain"
        self._context.record(
            event.STANDBY, record.node, node=record.node, result="on", text=command
        )
        mover = self._mover(tuple(now.unable()))
        self._move(mover, now.prediction.targets, record.node, now.at_once)
        self._put_on_standby(record, mover)
        self._reach(record, EMPTIED)
        return None

    def _put_on_standby(self, record: Record, mover: Mover) -> None:
        """Take the node out; guests that would not leave before leave now."""
        cib = Configuration(self._cluster.read(self._limit()))
        if needs := redundancy.refusals(self._context, cib, record.node):
            raise Halted(f"{record.node} is not put on standby: {needs[0].text}")
        state = self._context.state(self._limit())
        places = {guest: state.where(guest) or "" for guest in record.guests}
        left = {guest: "" for guest, place in places.items() if place == record.node}
        empty = record._replace(phase=EMPTY, guests={**places, **left})

        def make(cib: etree._Element) -> etree._Element:
            there = records.known(moves.released(cib), empty)
            return records.on_standby(there, record.node, is_on=True)

        mover.change(make, left)

    def _move(self, mover: Mover, wanted: moves.Moves, node: str, at_once: int) -> None:
        """Move guests in small groups, as far as a constraint can move them."""
        rules = Rules(Configuration(self._cluster.read(self._limit())))
        until_s = self._context.now_s() + KEPT_S
        able = mover.willing(wanted, until_s)
        together = {
            guest: {other for other, _ in rules.together.get(guest, ())}
            for guest in able
        }
        groups = moves.batches(able, together, at_once)

        def tell(done: int, count: int) -> None:
            self._tell(Stage(node, MOVED, done=done, total=count))

        mover.carry_out(groups, until_s, tell)

    def _check_spare(self, record: Record) -> None:
        """Raise Halted unless the node is empty, and the cluster can do without it."""
        view = self._context.view(plan.ASKS_S)
        if why := refusal.needed(record.node, view.state, view.votes):
            raise Halted(why)
        script = site.question({}, "")
        found = site.read(self._nodes.run(record.node, script, self._limit()))
        if found.domains or found.is_silent:
            names = ", ".join(found.domains) or "guests that libvirt does not name"
            raise Halted(f"{record.node} is not empty: it still runs {names}")

    def _work(self, record: Record) -> End | None:
        """Begin the work, once the node is proven empty."""
        self._check_spare(record)
        if not record.command:
            self._keep(record._replace(phase=WORKING))
            return End(BY_HAND, record.node)
        ident = f"{int(self._context.now_s() * 1000)}-{record.turn}"
        self._keep(record._replace(phase=WORKING, ident=ident))
        return None

    def _await(self, record: Record) -> End | None:
        """Wait until the node is back, and end its standby."""
        try:
            work = Work(self._context, record, self._check_spare)
            goal = f"the work on {record.node} has ended and it is back"
            work.wait(self._context.begin_wait(goal, self._wait_s))
        except Failed:
            # It is run again by --resume, with another ident.
            self._keep(record._replace(phase=EMPTY, ident=""))
            raise
        if record.ident:
            took_s = self._context.now_s() - int(record.ident.partition("-")[0]) / 1000
            self._context.record(
                event.MAINTAINED, record.node, node=record.node, took_s=took_s
            )
        self._reach(record, WORKED)
        state = self._context.state(self._limit())
        places = {guest: state.where(guest) or "" for guest in record.guests}
        held = {guest: n for guest, n in places.items() if n not in ("", record.node)}

        def make(cib: etree._Element) -> etree._Element:
            if not records.is_on_standby(cib, record.node) and record.ident:
                raise Halted(f"somebody has ended the standby of {record.node}")
            there = records.known(cib, record._replace(phase=CHECKING))
            kept = moves.placed(
                there, held, self._context.now_s() + self._wait_s + KEPT_S
            )
            return records.on_standby(kept, record.node, is_on=False)

        # Guests that belong here by INFINITY come back at once.
        self._mover().change(make, dict.fromkeys(held, moves.ANYWHERE))
        return None

    def _check(self, record: Record) -> End | None:
        """Wait until everything else runs there again; else put it on standby again."""
        limit = self._context.begin_wait(f"{record.node} is healthy", self._wait_s)
        why = "it was not asked yet"
        while why and not limit.expired():
            limit.sleep(PAUSE_S)
            why = self._lacking(record)
        if why:
            why = f"{record.node} is back, but {why}"
            self._cluster.amend(
                lambda cib: recovery.withdrawn(cib, record, why, self._limit()),
                self._limit(),
            )
            raise Halted(f"{why}; it is on standby again")
        state = self._context.state(self._limit())
        self._keep(record._replace(phase=RETURNING))
        self._reach(record, BACK, recovery.fault(record.node, state))
        return None

    def _lacking(self, record: Record) -> str:
        try:
            state = self._context.state(self._limit())
        except AgentError as error:
            return str(error)
        why = recovery.lacking(record.node, record.others, state)
        is_idle = self._cluster.is_idle(self._limit())
        return why or ("" if is_idle else "Pacemaker is still busy")

    def _return(self, record: Record) -> End | None:
        """Let guests come back that are where they were put, and forget the node."""
        # A storage that does not recover stops the next node, not the end of this one.
        cib = Configuration(self._cluster.read(self._limit()))
        late = redundancy.await_copies(self._context, cib)
        if redundancy.is_used(cib):  # the placement follows the nodes' reports
            self._context.settle(moves.SETTLES_S)
        state = self._context.state(self._limit())
        places = {guest: state.where(guest) for guest in record.guests}
        away = {guest: n for guest, n in places.items() if n not in (None, record.node)}
        there = {g: str(n) for g, n in away.items() if record.guests[g] in ("", n)}
        left = [
            f"{guest} stays on {node}, where somebody else has moved it"
            for guest, node in away.items()
            if guest not in there
        ]
        left += late
        if record.returns:
            left += self._bring_back(record.node, there)
        if not record.restarts:
            standstill.check_release(self._context, self._cluster.read(self._limit()))

        def make(cib: etree._Element) -> etree._Element:
            return records.erased(moves.released(cib), record.node)

        self._cluster.amend(make, self._limit())
        self._context.settle(moves.SETTLES_S)
        self._context.record(event.STANDBY, record.node, node=record.node, result="off")
        if record.ident:
            script = job.forgotten(record.ident)
            self._nodes.run(record.node, script, self._limit())
        self._reach(record, RETURNED, "; ".join(left))
        return None

    def _bring_back(self, node: str, away: moves.Moves) -> list[str]:
        """Move guests back to their node; return why some of them stay away."""
        cib = Configuration(self._cluster.read(self._limit()))
        asked = {guest: (place, node) for guest, place in away.items()}
        answers = preflight.ask(
            asked, self._context, self._context.deadline(preflight.LONGEST_S)
        )
        able = {guest: node for guest in away if not answers[guest].problem}
        left = [f"{g} stays away: {answers[g].problem}" for g in away if g not in able]
        try:
            self._move(self._mover(), able, node, moves.limit(cib.options))
        except Unfit as unfit:
            left.append(f"not all guests return: {unfit}")
        return left
