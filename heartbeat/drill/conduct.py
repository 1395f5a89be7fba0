"""One drill, from the claim to the record.

Called by ``command.drill`` after consent. The order is the safety: first what repairs,
then what breaks. Ctrl-C repairs at once; a killed command is followed by its guard.
"""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import time

from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import arming, fence_agent, observed, unchanged
from vmha.heartbeat.cluster.failures import refresh
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.drill import record, steps
from vmha.heartbeat.drill.comparison import Result, compare
from vmha.heartbeat.drill.course import BACK, FENCED, LOST, Course
from vmha.heartbeat.drill.fault import POWER
from vmha.heartbeat.drill.record import Record
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.operation import claim
from vmha.heartbeat.records import event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.drill.course import Tell
    from vmha.heartbeat.drill.situation import Known

ARMING_S = 20.0
REPAIR_S = 8.0
OFF_S = 60.0
RECOVERS_S = 300.0
SETTLES_S = 120.0
NOTHING_S = 10.0  # after the end of a fault that nobody has noticed


class Drill:
    """One drill; ``wait_s`` is how long a node may take to come back."""

    def __init__(self, known: Known, nodes: Nodes, wait_s: float, tell: Tell) -> None:
        self._known = known
        self._nodes = nodes
        self._wait_s = wait_s
        self._tell = tell
        self._ident = f"{round(time.time())}-{os.getpid()}"
        self._hold_s = known.prediction.hold_s
        self._steps = steps.of(known.now, self._hold_s)
        self._armed = arming.Armed(nodes, self._ident, self._hold_s)
        self._record = Record(
            known.fault.name,
            known.subject,
            known.now.node,
            time.time(),
            known.prediction._asdict(),
        )

    def conduct(self) -> Record:
        """Do it and return its record; raises Refused if nothing was done."""
        longest_s = self._hold_s + RECOVERS_S + self._wait_s + 2 * SETTLES_S
        begun = [step.node for step in self._steps]
        ending = self._interrupted()
        with claim.held("drill", self._nodes, longest_s, self._ident, begun, ending):
            known = self._known
            unchanged.check(known.cib.root, known.seen, Deadline(ARMING_S))
            self._run()
        return self._record

    def _interrupted(self) -> str:
        """Return the shell command that notes the end of a drill that was killed."""
        fields = {
            "kind": event.DRILLED,
            "subject": self._known.subject,
            "result": record.INTERRUPTED,
            "text": self._known.fault.name,
        }
        rest = shlex.quote(json.dumps(fields, separators=(",", ":"))[1:])
        line = f'printf \'{{"at_s":%s,%s\n\' "$(date +%s.%6N)" {rest}'
        return f"{line} >>{events.PATH}"

    def _run(self) -> None:
        known = self._known
        try:
            record.keep(self._record)
        except OSError as error:
            raise Refused(
                f"cannot write the drill's record: {error}; no fault was made"
            ) from error
        events.add(event.DRILL, known.subject, text=known.fault.name)
        try:
            began_s = self._break()
            course = Course(known.seen, known.now.node, began_s, self._tell)
            limit = Deadline(self._hold_s + RECOVERS_S)
            course.follow(lambda seen: self._is_recovered(seen, limit), limit)
            with uninterrupted():
                self._armed.repair(Deadline(REPAIR_S))
            course.follow(self._is_back, Deadline(self._wait_s))
            self._finish(course)
            self._keep_proof(course)
        finally:
            with uninterrupted():
                self._armed.repair(Deadline(REPAIR_S))
                self._keep_end()

    def _keep_proof(self, course: Course) -> None:
        """Record whether the node, and no other, went down through its own devices."""
        known, node = self._known, self._known.now.node
        if known.fault != POWER:
            return
        fenced = {stage.subject for stage in course.stages if stage.kind == FENCED}
        if not course.has(LOST, node) or fenced - {node}:
            words = proof.revoking(node)
        elif fenced and not known.now.is_proven:  # a node on standby is "lost" too
            words = proof.marking(known.cib, node, fencing.own_ways(known.cib, node)[0])
        else:
            return
        self._nodes.run(self._nodes.own, shlex.join(words), Deadline(ARMING_S))

    def _keep_end(self) -> None:
        ended_s = time.time()
        self._record = self._record._replace(ended_s=ended_s)
        events.add(
            event.DRILLED,
            self._known.subject,
            result=self._record.result,
            text=self._known.fault.name,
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
                self._armed.arm(step, Deadline(ARMING_S))
        if self._known.fault == POWER:
            began_s = time.monotonic()
            switch_off(self._known, Deadline(OFF_S))
        return began_s

    def _is_recovered(self, course: Course, limit: Deadline) -> bool:
        """Return whether the guests run again, or nothing will happen any more."""
        wanted, node = self._known.prediction, self._known.now.node
        is_late = limit.elapsed_s() > self._hold_s + NOTHING_S
        if is_late and (not course.stages or course.has(BACK, node)):
            return True
        if wanted.lost and not course.has(FENCED, node):
            return False
        if not (wanted.lost or wanted.starts):
            return limit.elapsed_s() > self._hold_s
        return wanted.starts.keys() <= course.starts().keys()

    def _is_back(self, course: Course) -> bool:
        node = self._known.now.node
        return course.has(BACK, node) or not course.has(LOST, node)

    def _finish(self, course: Course) -> None:
        """Take away what the fault has left, and compare."""
        known, cluster = self._known, Cluster({})
        cluster.settle(Deadline(SETTLES_S))
        after = observed.look(Deadline(ARMING_S), {})
        if refresh(known.seen, after):
            cluster.settle(Deadline(SETTLES_S))
            after = observed.look(Deadline(ARMING_S), {})
        node = known.now.node
        found = Result(course.starts(), known.seen, after, course.has(FENCED, node))
        guests = known.cib.of_agents(AGENTS)
        differences = compare(known.fault, node, known.prediction, found, guests)
        self._record = self._record._replace(
            result=record.DIFFERENT if differences else record.OK,
            stages=tuple(stage._asdict() for stage in course.stages),
            differences=tuple(one._asdict() for one in differences),
        )


def switch_off(known: Known, deadline: Deadline) -> None:
    """Take a node's power away with its own fence agents; raises Refused.

    Pacemaker is not asked, so it has to notice the loss by itself.
    """
    cib, node = known.cib, known.now.node
    for name in fencing.own_ways(cib, node)[0]:
        answer = fence_agent.switch(cib, name, node, fence_agent.OFF, deadline)
        if answer.exit_code != 0:
            raise Refused(f"{name} does not switch {node} off: {answer.said}")
