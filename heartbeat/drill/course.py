"""What happens after the fault: looks at the cluster until the drill is over.

``seen_in`` is pure; ``follow`` looks twice a second. A look that fails says nothing: a
cluster that has just lost its deciding node does not answer for a moment.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.services import ANSWERS
from vmha.heartbeat.operation.context import Context

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.observed import Observed


LOST, FENCED, STARTED, BACK = "lost", "fenced", "started", "back"
PAUSE_S = 0.5
LOOK_S = 10.0


class Stage(NamedTuple):
    """Something that was seen ``after_s`` the fault: of a node, or of a guest there."""

    kind: str
    subject: str
    node: str
    after_s: float = 0.0


def seen_in(before: Observed, now: Observed, node: str) -> Iterator[Stage]:
    """Yield what has become of the cluster; ``node`` is the one with the fault."""
    state = now.nodes.get(node)
    is_online = state is not None and state.word == "online"
    if not is_online:
        yield Stage(LOST, node, node)
    known = {(one.target, one.when) for one in before.fencings}
    for event in now.fencings:
        is_new = (event.target, event.when) not in known
        if is_new and event.status == "success" and event.action != "on":
            yield Stage(FENCED, event.target, event.target)
    old = {(one.resource, one.node, one.call) for one in before.starts}
    for one in now.starts:
        if (one.resource, one.node, one.call) not in old:
            yield Stage(STARTED, one.resource, one.node)


def _line(stage: Stage) -> str:
    words = {LOST: "is lost", FENCED: "is fenced", BACK: "is back"}.get(stage.kind)
    text = f"{stage.node} {words}" if words else f"{stage.subject} runs on {stage.node}"
    if stage.kind == ANSWERS:
        text = f"the service of {stage.subject} answers"
    return f"{stage.after_s:+7.1f} s  {text}"


class Course:
    """The stages of one drill, each at the moment when it was seen first."""

    def __init__(
        self, context: Context, before: Observed, node: str, began_s: float
    ) -> None:
        self.stages: list[Stage] = []
        self.last = before
        self._before = before
        self._node = node
        self._began_s = began_s
        self._context = context

    def has(self, kind: str, subject: str) -> bool:
        """Return whether this was seen."""
        return any((s.kind, s.subject) == (kind, subject) for s in self.stages)

    def starts(self) -> Mapping[str, tuple[str, float]]:
        """Return where and when each resource was started first."""
        found: dict[str, tuple[str, float]] = {}
        for stage in self.stages:
            if stage.kind == STARTED:
                found.setdefault(stage.subject, (stage.node, stage.after_s))
        return found

    def note(self, now: Observed) -> None:
        """Keep what is new in a look at the cluster."""
        self.last = now
        found = list(seen_in(self._before, now, self._node))
        was_lost = self.has(LOST, self._node)
        is_lost = any(stage.kind == LOST for stage in found)
        if was_lost and not is_lost:
            found.append(Stage(BACK, self._node, self._node))
        known = {stage[:3] for stage in self.stages}
        for stage in found:
            if stage[:3] not in known:
                self.add(stage)

    def add(self, stage: Stage) -> None:
        """Keep and report a stage that is seen now."""
        stage = stage._replace(after_s=round(time.monotonic() - self._began_s, 1))
        self.stages.append(stage)
        self._context.stage(_line(stage), stage)

    def follow(
        self, goal: str, is_over: Callable[[Course], bool], deadline: Deadline
    ) -> bool:
        """Look until it is over; return whether that came about in time."""
        shown_stages = None
        while not deadline.expired():
            if shown_stages != len(self.stages):  # each stage replaces the progress
                shown_stages = len(self.stages)
                self._context.show_wait(goal, deadline)
            try:
                self.note(self._context.state(deadline.part(LOOK_S)))
            except AgentError:
                deadline.sleep(PAUSE_S)
                continue
            if is_over(self):
                return True
            deadline.sleep(PAUSE_S)
        return False
