"""``vmha power-off``: a stop that does not wait for the guest's shutdown.

A stop that is under way is only cut short. The configuration then stays as it is, so a
restart, a restore or the cluster's shutdown goes on, and starts the guest as planned.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from vmha.heartbeat.api.guest_operation import GuestOutcome, GuestPlan
from vmha.heartbeat.api.roles import StopGuest, against_power_off
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.domain.power_off import PowerOff, is_stopping
from vmha.heartbeat.domain.waiting import WaitProgress
from vmha.heartbeat.forecast.effects import STOP, Effect
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import event


def power_off(
    context: Context, guest: str, consent: Consent, only_if_stopping: bool = False
) -> GuestOutcome:
    """Switch a guest off; those that stop with it still shut down."""
    return runner.run(PowerOffGuest(guest, only_if_stopping), context, consent)


@dataclass
class PowerOffGuest(StopGuest):
    """If it is killed, the guest shuts down as in any stop."""

    name = "power-off"

    only_if_stopping: bool = False

    def against(self, view: ClusterView) -> list[Refusal]:
        """Return the reasons that hold for a power-off."""
        return against_power_off(view, self.guest, super().against(view))

    def _is_stopping(self, observed: Observed) -> bool:
        return is_stopping(observed, self.guest)

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Plan a stop, unless there is one."""
        guest = self.guest
        plan.powers_off = True
        if self._is_stopping(plan.view.state):
            plan.action = STOP
        elif self.only_if_stopping:
            text = f"{guest} is not shutting down, so it is left as it is"
            plan.refuse("not-stopping", text)
        elif plan.source is None and not lifecycle.is_disabled(plan.view.cib, guest):
            text = f"{guest} does not run; to keep it from starting: vmha stop {guest}"
            plan.refuse("not-running", text)
        else:
            super().forecast(context, plan)

    def plan(self, context: Context) -> Plan[GuestPlan]:
        """Add what is lost, and whether the guest may start again."""
        plan = super().plan(context)
        is_stopping = self._is_stopping(plan.details.view.state)
        facts = {**plan.facts, "was_stopping": is_stopping}
        loses = f"{self.guest} loses what it has not yet written to its disks."
        if is_stopping:
            loses += " Whatever is stopping it goes on, and may start it again."
        else:
            loses += " It stays stopped until vmha start."
        question = f"Power off {self.guest}?"
        return replace(plan, question=question, facts=facts, loses=loses)

    def record(
        self, context: Context, plan: GuestPlan, expected: Sequence[Effect]
    ) -> None:
        """A stop under way keeps its cause, which may be a failure."""
        if self._is_stopping(plan.view.state):
            context.record(event.COMMAND, self.guest, text=self.name)
        else:
            super().record(context, plan, expected)

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Stop the guest, or cut its stop short."""
        if self._is_stopping(plan.view.state):
            return self._cut_short(context, plan)
        return super().change(context, plan)

    def _cut_short(self, context: Context, plan: GuestPlan) -> str:
        """Wait for this stop to end: the guest may start again between two looks."""
        guest = self.guest
        node = str(plan.source)
        deadline = context.deadline(plan.limit_s)
        progress = WaitProgress(context, f"{guest} has stopped", deadline)
        switch = PowerOff(context, guest)
        observed = context.state(context.deadline())
        while self._is_stopping(observed) and not deadline.expired():
            progress.show(observed, powered_off=guest)
            switch.request(observed.resources[guest].nodes)
            deadline.sleep(lifecycle.POLL_S)
            observed = context.insist(context.state)
        has_failed = any(
            (failure.resource, failure.operation) == (guest, STOP)
            for failure in observed.failures
            if failure not in plan.view.state.failures
        )
        host = observed.nodes.get(node)
        # An offline host is not thereby fenced: Pacemaker may forget a remote one.
        is_node_lost = host is None or host.is_unclean or not host.is_online
        if has_failed or is_node_lost or self._is_stopping(observed):
            return f"{guest} was not seen to stop"
        if _runs_on(plan.view.state, observed, guest):
            return (
                f"the command that was stopping {guest} has ended, so repeat this one"
            )
        return ""


def _runs_on(before: Observed, after: Observed, guest: str) -> bool:
    """Return whether no stop has followed the wait for a guest's shutdown."""
    state = after.resources.get(guest)
    if state is None or state.activity == "starting":
        return False
    has_restarted = any(
        start.resource == guest and start not in before.starts for start in after.starts
    )
    was_waited_for = before.resources[guest].shuts_down
    return was_waited_for and bool(after.where(guest)) and not has_restarted
