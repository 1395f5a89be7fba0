"""What a command shows while it waits for Pacemaker to stop or start guests.

Pacemaker begins no new transition while an action runs. So the stop of a guest that
ignores the power button delays the commands for all others, and each of them names it.
"""

from __future__ import annotations

from vmha.agents.cib import Configuration, times
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.observed import STOPPING, Observed
from vmha.heartbeat.domain import power_off
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.text.durations import at_most, duration

SLOW_S = 30.0
"""After a shutdown of this length the power-off is offered."""
READ_S = 5.0


class WaitProgress:
    """Reports each change of what Pacemaker does; ``goal`` is "web1 has stopped"."""

    def __init__(self, context: Context, goal: str, deadline: Deadline) -> None:
        self._context = context
        self._goal = goal
        self._deadline = deadline
        self._shown: str | None = None
        self._stopping_since_s: dict[str, float] = {}
        self._named: set[str] = set()

    def show(self, observed: Observed, powered_off: str = "") -> None:
        """Report a look at the cluster; the guest ``powered_off`` needs no hint."""
        activities = {
            name: state.activity
            for name, state in sorted(observed.resources.items())
            if state.activity
        }
        work = _summary(activities)
        if work != self._shown:
            self._shown = work
            left_s = round(self._deadline.remaining_s())
            text = f"waiting until {self._goal}, at most {at_most(left_s)}{work}"
            self._context.progress(text, limit_s=left_s)
        now_s = self._deadline.elapsed_s()
        self._stopping_since_s = {
            name: self._stopping_since_s.get(name, now_s)
            for name, activity in activities.items()
            if activity == STOPPING and name != powered_off
        }
        slow = {n for n, s in self._stopping_since_s.items() if now_s - s >= SLOW_S}
        if slow - self._named:
            self._offer_power_off(sorted(slow - self._named))
            self._named |= slow

    def _offer_power_off(self, resources: list[str]) -> None:
        context = self._context
        try:
            cib = Configuration(context.cluster.read(context.deadline(READ_S)))
        except AgentError:  # a hint must not end the wait
            return
        for name in resources:
            if name in cib.primitives and not power_off.obstacle(cib, name):
                timeout_s = times.timeout_s(cib, name, "stop")
                limit = f", and may take {duration(timeout_s)}" if timeout_s else ""
                context.notice(
                    f"{name} is still shutting down{limit}. If it hangs, type in "
                    f"another terminal: vmha power-off {name} --if-stopping"
                )


def _summary(activities: dict[str, str]) -> str:
    """Name only the first, so that the progress fits on one line of a terminal."""
    if not activities:
        return ""
    name, activity = next(iter(activities.items()))
    more = f", {len(activities) - 1} more" if len(activities) > 1 else ""
    return f" ({activity} {name}{more})"
