"""``vmha start``, ``stop`` and ``restart``.

A stop takes no claim: it is one change that only frees capacity, and must not wait for
hours of maintenance. A start needs room that another operation may have counted on.
"""

from __future__ import annotations

from lxml import etree

from vmha.heartbeat.api.guest_operation import (
    GuestOperation,
    GuestOutcome,
    GuestPlan,
    RestartGuest,
    StopGuest,
    add_others,
    set_role,
)
from vmha.heartbeat.cluster import pauses
from vmha.heartbeat.forecast import effects
from vmha.heartbeat.forecast.effects import START
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.lifecycle import STARTED, why_down
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import Consent

__all__ = ["GuestOutcome", "GuestPlan", "restart", "start", "stop"]


def start(context: Context, guest: str, consent: Consent) -> GuestOutcome:
    """Start a guest where Pacemaker places it."""
    return runner.run(StartGuest(guest), context, consent)


def stop(context: Context, guest: str, consent: Consent) -> GuestOutcome:
    """Stop a guest until it is started again."""
    return runner.run(StopGuest(guest), context, consent)


def restart(context: Context, guest: str, consent: Consent) -> GuestOutcome:
    """Stop a guest, and start it on its node from its present definition."""
    return runner.run(RestartGuest(guest), context, consent)


class StartGuest(GuestOperation):
    """Earlier failures of a guest that is down are forgotten: it is tried anew."""

    name = "start"

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Find the node, and who would have to make room."""
        guest = self.guest
        view = plan.view
        is_enabled = not lifecycle.is_disabled(view.cib, guest)
        if is_enabled and plan.source and lifecycle.has_role(context, guest, STARTED):
            plan.target = plan.source
            if pause := pauses.of(view.cib, view.state).get(guest):
                plan.refuse("paused", f"{guest} is started, but paused: {pause.why}")
            return

        def started(cib: etree._Element) -> etree._Element:
            if self._has_failed(plan):
                cib = lifecycle.without_failures(cib, guest)
            return lifecycle.with_role(cib, guest, STARTED)

        (then,) = effects.after_each(view.forecast, [started])
        plan.action, plan.target = START, then.now.where(guest)
        if plan.target is None:
            why = why_down(then, guest)
            plan.refuse("cannot-start", f"{guest} cannot start: {why}")
        else:
            add_others(context, plan, [then])

    def _has_failed(self, plan: GuestPlan) -> bool:
        failed = (failure.resource for failure in plan.view.state.failures)
        return plan.source is None and self.guest in failed

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Take the stop back."""
        if self._has_failed(plan):
            lifecycle.forget_failures(context, self.guest)
        return set_role(context, plan, STARTED)
