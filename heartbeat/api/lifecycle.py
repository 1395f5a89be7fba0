"""``vmha start``, ``stop`` and ``restart``."""

from __future__ import annotations

from collections.abc import Sequence

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.guest_operation import (
    FORECAST_S,
    OUTDATED,
    GuestOutcome,
    GuestPlan,
    GuestResult,
    RestartGuest,
    result_of,
)
from vmha.heartbeat.api.roles import RoleChange, StartGuest, StopGuest
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan

__all__ = [
    "GuestOutcome",
    "GuestPlan",
    "restart",
    "start",
    "start_all",
    "stop",
    "stop_all",
]


def start(context: Context, guest: str, consent: Consent) -> GuestOutcome:
    """Start a guest where Pacemaker places it."""
    return runner.run(StartGuest(guest), context, consent)


def stop(context: Context, guest: str, consent: Consent) -> GuestOutcome:
    """Stop a guest until it is started again."""
    return runner.run(StopGuest(guest), context, consent)


def restart(context: Context, guest: str, consent: Consent) -> GuestOutcome:
    """Stop a guest, and start it on its node from its present definition."""
    return runner.run(RestartGuest(guest), context, consent)


def start_all(
    context: Context, guests: Sequence[str], consent: Consent
) -> list[GuestOutcome]:
    """Start guests side by side."""
    return _each(runner.run(SeveralGuests(StartGuest, guests), context, consent))


def stop_all(
    context: Context, guests: Sequence[str], consent: Consent
) -> list[GuestOutcome]:
    """Stop guests side by side."""
    return _each(runner.run(SeveralGuests(StopGuest, guests), context, consent))


def _each(
    whole: Outcome[list[GuestPlan], dict[str, GuestResult]],
) -> list[GuestOutcome]:
    """Return each guest's part; what is refused for one is refused for all."""
    results = whole.result or {}
    outcomes = []
    for own in whole.plan.details:
        plan = Plan(own, "", None, own.refusals, own.facts, is_empty=not own.action)
        outcomes.append(
            Outcome(whole.state, plan, whole.refusals, results.get(own.guest))
        )
    return outcomes


class SeveralGuests(Operation[list[GuestPlan], dict[str, GuestResult]]):
    """One forecast and one question for all of them."""

    def __init__(self, kind: type[RoleChange], guests: Sequence[str]) -> None:
        self.name = kind.name
        self._kind = kind
        self._guests = guests

    def plan(self, context: Context) -> Plan[list[GuestPlan]]:
        """Plan nothing if one of them is refused."""
        view = context.view(FORECAST_S)
        plans = [GuestPlan(view, name, view.state.where(name)) for name in self._guests]
        for plan in plans:
            plan.refusals += self._kind(plan.guest).against(view)
        if not any(plan.refusals for plan in plans):
            self._kind.forecast_all(context, plans)
        due = [plan.guest for plan in plans if plan.action]
        question = ""
        if any(plan.disturbs for plan in plans):
            question = f"{self.name.capitalize()} {listed(due)}?"
        each = [self._kind(plan.guest).terms(plan) for plan in plans]
        longest_s = sum(terms.longest_s for terms in each if terms)
        return Plan(
            plans,
            question,
            Terms(longest_s) if longest_s else None,
            [refusal for plan in plans for refusal in plan.refusals],
            {"guests": [plan.facts for plan in plans]},
            is_empty=not due,
        )

    def look_again(
        self, context: Context, plan: Plan[list[GuestPlan]]
    ) -> Sequence[Refusal]:
        """Raise Refused if the forecast is no longer the one that was agreed to."""
        anew = self.plan(context)
        is_changed = any(
            now.facts != former.facts and not now.only_starts(former)
            for now, former in zip(anew.details, plan.details)
        )
        if is_changed and all(refusal.can_force for refusal in anew.refusals):
            raise Refused(OUTDATED)
        return anew.refusals

    def execute(
        self, context: Context, plan: Plan[list[GuestPlan]]
    ) -> dict[str, GuestResult]:
        """Change those that need it."""
        began_s = context.now_s()
        due = [own for own in plan.details if own.action]
        for own in due:
            self._kind(own.guest).record(context, own, own.effects)
        problems = self._kind.change_all(context, due)
        took_s = context.now_s() - began_s
        return {
            own.guest: result_of(context, own, problem, took_s)
            for own, problem in zip(due, problems)
        }
