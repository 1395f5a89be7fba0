"""What start, stop, restart and the moves share: the forecast, and its side effects.

It has no subcommand. It is here because it combines ``guests`` and ``nodes``.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.cib.stopped import forgotten_hosts, why_unproven
from vmha.agents.protocol.crashes import worded
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import arming
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.forecast import effects
from vmha.heartbeat.forecast.effects import MIGRATE, RESTART, START, STOP, Effect
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.lifecycle import STARTED, STOPPED, why_down
from vmha.heartbeat.nodes import preflight
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import event
from vmha.heartbeat.render import marks

FORECAST_S = 600.0
FORCE = "--force"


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
        disturbs = any(other.action != START for other in plan.others)
        asks = disturbs or plan.action in (STOP, RESTART)
        facts = {
            "guest": self.guest,
            "action": plan.action or None,
            "source": plan.source,
            "target": plan.target,
            "others": [other._asdict() for other in plan.others],
        }
        question = f"{self.name.capitalize()} {self.guest}?" if asks else ""
        terms = self.terms(plan)
        refusals = plan.refusals
        return Plan(plan, question, terms, refusals, facts, is_empty=not plan.action)

    def look_again(self, context: Context, plan: Plan[GuestPlan]) -> Sequence[Refusal]:
        """Raise Refused if the forecast is no longer the one that was agreed to."""
        anew = self.plan(context)
        if anew.facts != plan.facts and all(r.can_force for r in anew.refusals):
            raise Refused("the cluster has changed since the forecast: try again")
        return anew.refusals

    def execute(self, context: Context, plan: Plan[GuestPlan]) -> GuestResult:
        """Name the command for the history, carry it out, and look at all concerned."""
        began_s = context.now_s()
        details = plan.details
        own = Effect(self.guest, details.action, details.source, details.target)
        self.record(context, details, [own, *details.others])
        problem = self.change(context, details)
        took_s = round(context.now_s() - began_s, 1)
        if not problem and (details.others or details.action == RESTART):
            context.cluster.settle(context.deadline(details.limit_s))
        after = context.state(context.deadline())
        names = [effect.resource for effect in (own, *details.others)]
        for failure in after.failures:
            if failure.resource in names and failure not in details.view.state.failures:
                what = f"{failure.operation} of {failure.resource} failed"
                context.notice(f"{what} on {failure.node}: {worded(failure.reason)}")
        for name in (e.resource for e in (own, *details.others) if e.target):
            if not problem and not lifecycle.has_role(context, name, STARTED):
                problem = f"{name} does not run"
        return GuestResult(after.where(self.guest), took_s, problem)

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


def add_others(context: Context, plan: GuestPlan, stages: Sequence[Forecast]) -> None:
    """Add the effects on others; a migration that would fail is a restart."""
    others = effects.of(plan.view.forecast, stages)
    others.pop(plan.guest, None)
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
        plan.refusals.append(_cannot_stop(guest))
    elif plan.target is None:
        why = why_down(stages[-1], guest)
        plan.refuse("cannot-start", f"{guest} would not start again: {why}")
    else:
        query = {plan.target: {guest: guest_details.query(view.cib, guest, False)}}
        if problem := guest_details.ask(context, query)[guest].problem:
            text = f"{guest} may not start again: {problem}"
            plan.refuse("definition", text, FORCE)
    return stages


def _cannot_stop(guest: str) -> Refusal:
    text = (
        f"Pacemaker would not stop {guest}: a blocked resource depends "
        "on it, or a rule sets its target-role"
    )
    return Refusal("cannot-stop", text)


def require_running(plan: GuestPlan) -> str:
    """Return the guest's node; without one add a refusal and return ""."""
    if plan.source is None:
        text = f"{plan.guest} does not run: start it with vmha start {plan.guest}"
        plan.refuse("not-running", text)
    return plan.source or ""


class StopGuest(GuestOperation):
    """It may run beside any other operation."""

    name = "stop"

    def terms(self, plan: GuestPlan) -> None:
        """Take no claim."""

    def against(self, view: ClusterView) -> list[Refusal]:
        """Allow a stop during the cluster's shutdown: it saves battery."""
        return [r for r in super().against(view) if r.code != "shut-down"]

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Find what depends on the guest."""
        cib = plan.view.cib
        is_down = plan.source is None and not forgotten_hosts(cib, [self.guest])
        if is_down and lifecycle.is_disabled(cib, self.guest):
            return
        step = partial(lifecycle.with_role, guest=self.guest, role=STOPPED)
        (then,) = effects.after_each(plan.view.forecast, [step])
        plan.action = STOP
        if then.now.where(self.guest):
            plan.refusals.append(_cannot_stop(self.guest))
        else:
            add_others(context, plan, [then])

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Set the guest's role; Pacemaker cannot stop it on a host that it forgot."""
        if problem := set_role(context, plan, STOPPED):
            return problem
        cib = Configuration(context.cluster.read(context.deadline(lifecycle.MARGIN_S)))
        if forgotten_hosts(cib, [self.guest]):
            return why_unproven(cib, self.guest)
        return ""


def set_role(context: Context, plan: GuestPlan, role: str) -> str:
    """Give the guest a role and wait for it; return the problem, "" for none."""
    step = partial(lifecycle.with_role, guest=plan.guest, role=role)
    context.cluster.amend(step, context.deadline(lifecycle.MARGIN_S))
    if lifecycle.wait(context, plan.guest, role, plan.limit_s, plan.powers_off):
        return ""
    return f"{plan.guest} has not {role.lower()}"


class RestartGuest(GuestOperation):
    """It needs no journal: see ``guests.lifecycle``."""

    name = "restart"

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Find out whether the guest would start again, and who restarts with it."""
        if node := require_running(plan):
            add_others(context, plan, plan_restart(context, plan, node))

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Stop the guest, and start it on its target."""
        if lifecycle.restart(context, self.guest, str(plan.target), plan.limit_s):
            return ""
        return f"{self.guest} was not seen to stop"
