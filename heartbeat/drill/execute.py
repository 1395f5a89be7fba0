"""One drill, from the fault to the record.

Called by ``api.drill`` after consent. The order is the safety: first what repairs,
then what breaks. Ctrl-C repairs at once; a killed command is followed by its guard.
"""

from __future__ import annotations

import contextlib
import json
import shlex
import time
from collections.abc import Iterator

from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import arming, fence_agent, lockstep
from vmha.heartbeat.cluster.failures import refresh
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.lockstep import GuestPair
from vmha.heartbeat.drill import record, steps, takeover
from vmha.heartbeat.drill.comparison import Difference, Result, compare
from vmha.heartbeat.drill.course import BACK, FENCED, LOST, Course, Stage
from vmha.heartbeat.drill.fault import POWER
from vmha.heartbeat.drill.record import Record
from vmha.heartbeat.drill.services import ServiceWait
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.operation import claim
from vmha.heartbeat.records import event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.drill.plan import DrillPlan
    from vmha.heartbeat.operation.context import Context

ARMING_S = 20.0
REPAIR_S = 8.0
OFF_S = 60.0
RECOVERS_S = 300.0
ANSWERS_S = 600.0
SETTLES_S = 120.0
NOTHING_S = 10.0  # after the end of a fault that nobody has noticed


def terms(plan: DrillPlan, wait_s: float) -> claim.Terms:
    """Return the claim: after a kill its guard repairs the fault, and notes the end."""
    hold_s = plan.prediction.hold_s
    fields = {
        "kind": event.DRILLED,
        "subject": plan.subject,
        "result": record.INTERRUPTED,
        "text": plan.fault.name,
    }
    rest = shlex.quote(json.dumps(fields, separators=(",", ":"))[1:])
    line = f'printf \'{{"at_s":%s,%s\n\' "$(date +%s.%6N)" {rest}'
    waits_s = ANSWERS_S + wait_s * (2 if plan.pairs else 1)
    return claim.Terms(
        hold_s + RECOVERS_S + waits_s + 2 * SETTLES_S,
        plan.ident,
        tuple(step.node for step in steps.of(plan.now, hold_s)),
        f"{line} >>{events.PATH}",
    )


class DrillRun:
    """One drill; ``wait_s`` is how long a node may take to come back."""

    def __init__(self, context: Context, plan: DrillPlan, wait_s: float) -> None:
        self._context = context
        self._plan = plan
        self._nodes = context.nodes
        self._wait_s = wait_s
        self._hold_s = plan.prediction.hold_s
        self._steps = steps.of(plan.now, self._hold_s)
        self._armed = arming.Armed(context.nodes, plan.ident, self._hold_s)
        where = (plan.fault.name, plan.subject, plan.now.node)
        self._record = Record(*where, context.now_s(), plan.prediction._asdict())

    def run(self) -> Record:
        """Do it and return its record; raises Refused if no fault was made."""
        plan = self._plan
        try:
            record.keep(self._record)
        except OSError as error:
            raise Refused(
                f"cannot write the drill's record: {error}; no fault was made"
            ) from error
        self._context.record(event.DRILL, plan.subject, text=plan.fault.name)
        try:
            began_s = self._break()
            course = Course(self._context, plan.view.state, plan.now.node, began_s)
            limit = self._context.deadline(self._hold_s + RECOVERS_S)
            goal = "the cluster has recovered"
            course.follow(goal, lambda seen: self._is_recovered(seen, limit), limit)
            with uninterrupted():
                self._armed.repair(self._context.deadline(REPAIR_S))
            services = ServiceWait(self._context, plan.view.cib, course)
            services.wait(self._context.deadline(ANSWERS_S))
            silent = list(services.differences())
            goal = f"{plan.now.node} is back"
            course.follow(goal, self._is_back, self._context.deadline(self._wait_s))
            self._finish(course, silent)
            self._keep_proof(course)
        finally:
            with uninterrupted():
                self._armed.repair(self._context.deadline(REPAIR_S))
                self._keep_end()
        return self._record

    def _keep_proof(self, course: Course) -> None:
        """Record whether the node, and no other, went down through its own devices."""
        plan = self._plan
        node = self._plan.now.node
        if plan.fault != POWER:
            return
        fenced = {stage.subject for stage in course.stages if stage.kind == FENCED}
        if not course.has(LOST, node) or fenced - {node}:
            words = proof.revoking(node)
        elif fenced and not plan.now.is_proven:  # a node on standby is "lost" too
            words = proof.marking(
                plan.view.cib, node, fencing.own_ways(plan.view.cib, node)[0]
            )
        else:
            return
        self._nodes.run(
            self._nodes.own, shlex.join(words), self._context.deadline(ARMING_S)
        )

    def _keep_end(self) -> None:
        ended_s = self._context.now_s()
        self._record = self._record._replace(ended_s=ended_s)
        self._context.record(
            event.DRILLED,
            self._plan.subject,
            result=self._record.result,
            text=self._plan.fault.name,
            took_s=round(ended_s - self._record.began_s, 1),
        )
        with contextlib.suppress(OSError, BadRecord):  # the event log has the result
            record.keep(self._record)

    def _break(self) -> float:
        """Do what the fault consists of; return when the last of it began."""
        began_s = time.monotonic()
        for step in self._steps:
            began_s = time.monotonic()
            with uninterrupted():
                self._armed.arm(step, self._context.deadline(ARMING_S))
        if self._plan.fault == POWER:
            began_s = time.monotonic()
            goal = f"{self._plan.now.node} is off"
            switch_off(self._plan, self._context.begin_wait(goal, OFF_S))
        return began_s

    def _is_recovered(self, course: Course, limit: Deadline) -> bool:
        """Return whether the guests run again, or nothing will happen any more."""
        wanted = self._plan.prediction
        node = self._plan.now.node
        is_late = limit.elapsed_s() > self._hold_s + NOTHING_S
        if is_late and (not course.stages or course.has(BACK, node)):
            return True
        if wanted.lost and not course.has(FENCED, node):
            return False
        if not (wanted.lost or wanted.starts):
            return limit.elapsed_s() > self._hold_s
        return wanted.starts.keys() <= course.starts().keys()

    def _is_back(self, course: Course) -> bool:
        node = self._plan.now.node
        return course.has(BACK, node) or not course.has(LOST, node)

    def _of_pairs(self, course: Course) -> Iterator[Difference]:
        """Wait until guests are in lockstep again, and tell takeovers from restarts."""
        paired = [pair for pair in self._plan.pairs if pair.secondary]
        now: dict[str, GuestPair] = {}

        def are_paired() -> bool:
            nonlocal now
            view = self._context.view()
            now = {pair.guest: pair for pair in lockstep.of(view.cib, view.state)}
            return all(p.guest in now and now[p.guest].secondary for p in paired)

        if paired and not are_paired():
            goal = "the guests are in lockstep again"
            self._context.begin_wait(goal, self._wait_s).until(are_paired, 1.0)
        for before in paired:
            guest = before.guest
            after = now.get(before.guest)
            yield from takeover.differences(
                before, after, guest in self._plan.takeovers
            )
            if takeover.is_proven(before, after) and guest in course.starts():
                stage = Stage(takeover.TAKEN_OVER, guest, *course.starts()[guest])
                course.stages.append(stage)
                text = f"{guest} was taken over by {stage.node}, without a restart."
                self._context.stage(text, stage)

    def _finish(self, course: Course, silent: list[Difference]) -> None:
        """Take away what the fault has left, and compare."""
        plan = self._plan
        self._context.settle(SETTLES_S)
        after = self._context.state(self._context.deadline(ARMING_S))
        if refresh(plan.view.state, after, self._context.await_migrations):
            self._context.settle(SETTLES_S)
            after = self._context.state(self._context.deadline(ARMING_S))
        node = plan.now.node
        found = Result(
            course.starts(), plan.view.state, after, course.has(FENCED, node)
        )
        guests = plan.view.guests
        differences = compare(plan.fault, node, plan.prediction, found, guests)
        differences += silent
        differences += self._of_pairs(course)
        self._record = self._record._replace(
            result=record.DIFFERENT if differences else record.OK,
            stages=tuple(stage._asdict() for stage in course.stages),
            differences=tuple(one._asdict() for one in differences),
        )


def switch_off(plan: DrillPlan, deadline: Deadline) -> None:
    """Take a node's power away with its own fence agents; raises Refused.

    Pacemaker is not asked, so it has to notice the loss by itself.
    """
    cib = plan.view.cib
    node = plan.now.node
    for name in fencing.own_ways(cib, node)[0]:
        answer = fence_agent.switch(cib, name, node, fence_agent.OFF, deadline)
        if answer.exit_code != 0:
            raise Refused(f"{name} does not switch {node} off: {answer.said}")
