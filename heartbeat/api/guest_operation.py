"""What start, stop, restart and the moves share: the forecast, and its side effects.

It has no subcommand. It is here because it combines ``guests`` and ``nodes``.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.crashes import worded
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import arming
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.forecast import effects
from vmha.heartbeat.forecast.effects import MIGRATE, RESTART, START, STOP, Effect
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.guests import early_shutdown, lifecycle
from vmha.heartbeat.guests.lifecycle import STARTED, why_down
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Operation, Outcome, Plan
from vmha.heartbeat.operation.turn import Turn
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import event
from vmha.heartbeat.render import marks

FORECAST_S = 600.0
FORCE = "--force"
OUTDATED = "the cluster has changed since the forecast: try again"
RESTART_TURN_S = 15.0
USUAL_SHUTDOWN_S = 20.0


@dataclass
class GuestPlan:
    """What happens to a guest: one of the actions of ``effects``, "" for nothing."""

    view: ClusterView
    guest: str
    source: str | None
    target: str | None = None
    action: str = ""
    others: list[Effect] = field(default_factory=list)
    refusals: list[Refusal] = field(default_factory=list)
    powers_off: bool = False

    @property
    def limit_s(self) -> float:
        """Return how long the stops may take, and the starts."""
        names = [self.guest, *(other.resource for other in self.others)]
        return lifecycle.longest_s(self.view.cib, names)

    @property
    def effects(self) -> list[Effect]:
        """Return what happens to the guest, and to the others."""
        return [Effect(self.guest, self.action, self.source, self.target), *self.others]

    @property
    def disturbs_others(self) -> bool:
        """Return whether another resource stops or moves."""
        return any(other.action != START for other in self.others)

    @property
    def disturbs(self) -> bool:
        """Return whether it needs consent."""
        return self.disturbs_others or self.action in (STOP, RESTART)

    @property
    def facts(self) -> dict[str, object]:
        """Return it for programs."""
        return {
            "guest": self.guest,
            "action": self.action or None,
            "source": self.source,
            "target": self.target,
            "others": [other._asdict() for other in self.others],
        }

    def only_starts(self, former: GuestPlan) -> bool:
        """Return whether a start still disturbs nobody; its node was never promised."""
        return former.action == START and not (self.disturbs or former.disturbs)

    def refuse(self, code: str, text: str, override: str = "") -> None:
        """Add a reason against it."""
        self.refusals.append(Refusal(code, text, override))


class GuestResult(NamedTuple):
    """Where the guest was seen afterwards; ``problem`` is "" if all went as planned."""

    node: str | None
    took_s: float
    problem: str


GuestOutcome = Outcome[GuestPlan, GuestResult]


@dataclass
class GuestOperation(Operation[GuestPlan, GuestResult]):
    """Asks the forecast, changes the configuration, and observes the result."""

    guest: str

    @abstractmethod
    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Fill in the plan."""

    @abstractmethod
    def change(self, context: Context, plan: GuestPlan) -> str:
        """Carry it out and wait; return what went otherwise, "" for nothing."""

    def terms(self, plan: GuestPlan) -> Terms | None:
        """Return the claim, whose guard removes the constraint of a restart."""
        ending = ""
        if plan.action == RESTART:
            ending = arming.removal_when_idle(marks.RESTART + self.guest, plan.limit_s)
        return Terms(3 * plan.limit_s, ending=ending)

    def against(self, view: ClusterView) -> list[Refusal]:
        """Return why no forecast is made."""
        return list(lifecycle.against(view, self.guest))

    def plan(self, context: Context) -> Plan[GuestPlan]:
        """Ask for consent only if the guest goes down, or others are disturbed."""
        view = context.view(FORECAST_S)
        plan = GuestPlan(view, self.guest, view.state.where(self.guest))
        plan.refusals += self.against(view)
        if not plan.refusals:
            self.forecast(context, plan)
        question = f"{self.name.capitalize()} {self.guest}?" if plan.disturbs else ""
        terms = self.terms(plan)
        is_empty = not plan.action
        return Plan(plan, question, terms, plan.refusals, plan.facts, is_empty)

    def look_again(self, context: Context, plan: Plan[GuestPlan]) -> Sequence[Refusal]:
        """Raise Refused if the forecast is no longer the one that was agreed to."""
        anew = self.plan(context)
        is_changed = anew.facts != plan.facts and not anew.details.only_starts(
            plan.details
        )
        if is_changed and all(refusal.can_force for refusal in anew.refusals):
            raise Refused(OUTDATED)
        return anew.refusals

    def execute(self, context: Context, plan: Plan[GuestPlan]) -> GuestResult:
        """Name the command for the history, carry it out, and look at all concerned."""
        began_s = context.now_s()
        self.record(context, plan.details, plan.details.effects)
        problem = self.change(context, plan.details)
        return result_of(context, plan.details, problem, context.now_s() - began_s)

    def record(
        self, context: Context, plan: GuestPlan, expected: Sequence[Effect]
    ) -> None:
        """Make this command the cause of these effects in the history."""
        for effect in expected:
            if effect.resource in plan.view.guests:
                self._record(context, effect)

    def _record(self, context: Context, effect: Effect) -> None:
        record = partial(context.record, event.COMMAND, effect.resource, text=self.name)
        if effect.action == MIGRATE:
            record(result=event.MIGRATE_TO, node=effect.target)
        elif effect.action != START:
            record(result=event.STOP)
        elif effect.resource == self.guest:
            record()


def result_of(
    context: Context, plan: GuestPlan, problem: str, took_s: float
) -> GuestResult:
    """Look at all that a finished change concerns."""
    if not problem and (plan.others or plan.action == RESTART):
        context.settle(plan.limit_s)
    after = context.insist(context.state)
    names = [effect.resource for effect in plan.effects]
    for failure in after.failures:
        if failure.resource in names and failure not in plan.view.state.failures:
            what = f"{failure.operation} of {failure.resource} failed"
            context.notice(f"{what} on {failure.node}: {worded(failure.reason)}")
    for name in (effect.resource for effect in plan.effects if effect.target):
        if not problem and not lifecycle.has_role(context, name, STARTED):
            problem = f"{name} does not run"
    return GuestResult(after.where(plan.guest), round(took_s, 1), problem)


def add_others(
    context: Context,
    plan: GuestPlan,
    stages: Sequence[Forecast],
    named: Sequence[str] = (),
) -> None:
    """Add the effects on all but the ``named``; a failing migration is a restart."""
    others = effects.of(plan.view.forecast, stages)
    for guest in (plan.guest, *named):
        others.pop(guest, None)
    ways = {
        name: (str(other.source), str(other.target))
        for name, other in others.items()
        if other.action == MIGRATE and name in plan.view.guests
    }
    deadline = context.deadline(2 * preflight.LONGEST_S)
    for name, rehearsed in preflight.ask(ways, context, deadline).items():
        if rehearsed.problem:
            others[name] = others[name]._replace(action=RESTART)
    plan.others = list(others.values())
    plan.refusals += _against_others(plan.others)


def _against_others(others: Sequence[Effect]) -> Iterator[Refusal]:
    for action in (STOP, RESTART):
        if names := [other.resource for other in others if other.action == action]:
            text = f"Pacemaker would {action} {listed(names)} for that"
            yield Refusal(f"{action}s-others", text, FORCE, {"resources": names})


def plan_restart(context: Context, plan: GuestPlan, node: str) -> list[Forecast]:
    """Plan a stop and a start on a node; return the forecast of each step."""
    guest, view = plan.guest, plan.view
    steps = lifecycle.restart_steps(guest, node, context.now_s() + FORECAST_S)
    stages = effects.after_each(view.forecast, steps)
    plan.action, plan.target = RESTART, stages[-1].now.where(guest)
    if stages[0].now.where(guest):
        plan.refusals.append(cannot_stop(guest))
    elif plan.target is None:
        why = why_down(stages[-1], guest)
        plan.refuse("cannot-start", f"{guest} would not start again: {why}")
    else:
        query = {plan.target: {guest: guest_details.query(view.cib, guest, False)}}
        if problem := guest_details.ask(context, query)[guest].problem:
            text = f"{guest} may not start again: {problem}"
            plan.refuse("definition", text, FORCE)
    return stages


def cannot_stop(guest: str) -> Refusal:
    """Return the refusal for a guest that still runs in the forecast."""
    text = (
        f"Pacemaker would not stop {guest}: a blocked resource depends "
        "on it, or a rule keeps it running"
    )
    return Refusal("cannot-stop", text)


def require_running(plan: GuestPlan) -> str:
    """Return the guest's node; without one add a refusal and return ""."""
    if plan.source is None:
        text = f"{plan.guest} does not run: start it with vmha start {plan.guest}"
        plan.refuse("not-running", text)
    return plan.source or ""


class RestartGuest(GuestOperation):
    """It needs no journal: see ``guests.lifecycle``."""

    name = "restart"

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Find out whether the guest would start again, and who restarts with it."""
        if node := require_running(plan):
            add_others(context, plan, plan_restart(context, plan, node))

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Stop the guest, and start it on its target."""
        guest = self.guest
        with uninterrupted(), ExitStack() as held:
            powers_off = self._shut_down(context, plan, held)
            target = str(plan.target)
            if lifecycle.restart(context, guest, target, plan.limit_s, powers_off):
                return ""
        return f"{guest} was not seen to stop"

    def _shut_down(self, context: Context, plan: GuestPlan, held: ExitStack) -> bool:
        """Wait for a slow guest without the claim; return whether to power it off.

        If another operation has begun meanwhile, the restart goes on beside it, as a
        recovery would: the guest is down. A move keeps the claim for its target.
        """
        nodes = early_shutdown.candidates(plan.view, [self.guest])
        terms = self.terms(plan)
        if not nodes or terms is None or plan.others:
            return False
        context.await_migrations()
        usual = context.deadline(USUAL_SHUTDOWN_S)
        has_claim = True
        powers_off = False
        for due in early_shutdown.shut_down(context, plan.view.cib, nodes):
            if due:
                powers_off = due[self.guest]
            elif usual.expired() and plan.target == plan.source:
                context.end_claim()
                has_claim = False
        if not has_claim:
            with suppress(AgentError):
                Turn(context, RESTART_TURN_S).take(held, self.name, terms)
        return powers_off
