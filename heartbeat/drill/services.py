"""The last stage of a drill: the services of the restarted guests answer again."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.services import ANSWERS
from vmha.heartbeat.drill.comparison import Difference
from vmha.heartbeat.drill.course import LOOK_S, Course, Stage
from vmha.heartbeat.operation.context import Context

POLL_S = 1.0


class ServiceWait:
    """Follows the services that the CIB named ``before`` the fault."""

    def __init__(self, context: Context, before: Configuration, course: Course) -> None:
        self._context = context
        self._course = course
        self._before = services.of(before)
        self._now: dict[str, services.Service] = {}

    def wait(self, deadline: Deadline) -> None:
        """Add a stage for each answer; only what answered before is waited for."""
        expected = {g for g in self._open() if self._before[g].state == ANSWERS}
        if expected:
            self._context.show_wait("the services answer", deadline)
        if self._open():
            deadline.until(lambda: self._have_answered(expected), POLL_S)

    def differences(self) -> Iterator[Difference]:
        """Yield the restarted guests whose service was not seen to answer."""
        for guest in self._open():
            before = self._before[guest]
            now = self._now.get(guest)
            text = f"was started, but {before.answers} was not seen to answer"
            if before.state != ANSWERS:
                text += ", as before the drill"
            if now and now.why:
                text += f": {now.why}"
            yield Difference("silent", guest, text)

    def _open(self) -> list[str]:
        restarted = sorted(self._before.keys() & self._course.starts().keys())
        return [guest for guest in restarted if not self._course.has(ANSWERS, guest)]

    def _have_answered(self, expected: Collection[str]) -> bool:
        context = self._context
        with suppress(AgentError):
            self._course.note(context.state(context.deadline(LOOK_S)))
            cib = Configuration(context.cluster.read(context.deadline(LOOK_S)))
            self._now = services.of(cib)
        for guest in self._open():
            now = self._now.get(guest)
            if now is None or now.run is None or now.run == self._before[guest].run:
                continue
            if now.state == ANSWERS:
                self._course.add(Stage(ANSWERS, guest, now.run.node))
        return not any(guest in expected for guest in self._open())
