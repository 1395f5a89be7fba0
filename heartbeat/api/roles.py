"""Starts and stops: changes of the target-role, of one guest or of several at once.

It has no subcommand. A stop takes no claim: it only frees capacity, and must not wait
for hours of maintenance. A start needs room that another operation may have counted on.
It has the claim until the role is set; from then on each forecast includes the guest.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Sequence

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.stopped import forgotten_hosts, why_unproven
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.guest_operation import (
    GuestOperation,
    GuestPlan,
    add_others,
    cannot_stop,
)
from vmha.heartbeat.cluster import pauses
from vmha.heartbeat.domain.power_off import PowerOff, is_stopping, obstacle
from vmha.heartbeat.forecast.effects import START, STOP
from vmha.heartbeat.guests import early_shutdown, lifecycle
from vmha.heartbeat.guests.lifecycle import STARTED, STOPPED, why_down
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.view import ClusterView

POWER_OFF_S = 45.0


class RoleChange(GuestOperation):
    """One guest is the case of several with a single plan."""

    @classmethod
    @abstractmethod
    def forecast_all(cls, context: Context, plans: Sequence[GuestPlan]) -> None:
        """Fill in the plans; the first one with an action has the side effects."""

    @classmethod
    @abstractmethod
    def change_all(cls, context: Context, plans: Sequence[GuestPlan]) -> list[str]:
        """Carry them out side by side; return the problem of each, "" for none."""

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Fill in the plan."""
        self.forecast_all(context, [plan])

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Carry it out and wait."""
        return self.change_all(context, [plan])[0]


class StartGuest(RoleChange):
    """Earlier failures of a guest that is down are forgotten: it is tried anew."""

    name = "start"

    @classmethod
    def forecast_all(cls, context: Context, plans: Sequence[GuestPlan]) -> None:
        """Find the nodes, and who would have to make room."""
        view = plans[0].view
        due = []
        for plan in plans:
            if not _is_started(context, plan):
                due.append(plan)
                continue
            plan.target = plan.source
            if pause := pauses.of(view.cib, view.state).get(plan.guest):
                plan.refuse(
                    "paused", f"{plan.guest} is started, but paused: {pause.why}"
                )
        if not due:
            return
        cib = view.document
        for plan in filter(_has_failed, due):
            cib = lifecycle.without_failures(cib, plan.guest)
        then = view.forecast.of(_with_roles(cib, _guests(due), STARTED))
        for plan in due:
            plan.action = START
            plan.target = then.now.where(plan.guest)
            if plan.target is None:
                why = why_down(then, plan.guest)
                plan.refuse("cannot-start", f"{plan.guest} cannot start: {why}")
        if all(plan.target for plan in due):
            add_others(context, due[0], [then], _guests(due))

    @classmethod
    def change_all(cls, context: Context, plans: Sequence[GuestPlan]) -> list[str]:
        """Take the stops back."""
        for plan in filter(_has_failed, plans):
            lifecycle.forget_failures(context, plan.guest)
        _set_roles(context, _guests(plans), STARTED)
        if not any(plan.disturbs_others for plan in plans):
            context.end_claim()
        return _await_roles(context, plans, STARTED)


class StopGuest(RoleChange):
    """It may run beside any other operation."""

    name = "stop"

    def terms(self, plan: GuestPlan) -> None:
        """Take no claim."""

    def against(self, view: ClusterView) -> list[Refusal]:
        """Return the reasons that hold for a stop too."""
        return against_stop(super().against(view))

    @classmethod
    def forecast_all(cls, context: Context, plans: Sequence[GuestPlan]) -> None:
        """Find what depends on the guests."""
        view = plans[0].view
        due = [plan for plan in plans if not is_stopped(plan)]
        if not due:
            return
        then = view.forecast.of(_with_roles(view.document, _guests(due), STOPPED))
        for plan in due:
            plan.action = STOP
            if then.now.where(plan.guest):
                plan.refusals.append(cannot_stop(plan.guest))
        if not any(plan.refusals for plan in due):
            add_others(context, due[0], [then], _guests(due))

    @classmethod
    def change_all(cls, context: Context, plans: Sequence[GuestPlan]) -> list[str]:
        """Set the roles; Pacemaker cannot stop a guest on a host that it forgot."""
        if any(plan.disturbs_others or plan.powers_off for plan in plans):
            _set_roles(context, _guests(plans), STOPPED)
        else:
            _stop_after_shutdown(context, plans)
        problems = _await_roles(context, plans, STOPPED)
        cib = Configuration(context.cluster.read(context.deadline(lifecycle.MARGIN_S)))
        for index, plan in enumerate(plans):
            if not problems[index] and forgotten_hosts(cib, [plan.guest]):
                problems[index] = why_unproven(cib, plan.guest)
        return problems


def against_stop(refusals: Sequence[Refusal]) -> list[Refusal]:
    """Allow a second stop, and one during the cluster's shutdown, on battery."""
    return [r for r in refusals if r.code not in ("stopping", "shut-down")]


def against_power_off(
    view: ClusterView, guest: str, general: Sequence[Refusal]
) -> list[Refusal]:
    """Ask nothing of Pacemaker for a stop that it has begun."""
    refusals = against_stop(general)
    if is_stopping(view.state, guest):
        refusals = [refusal for refusal in refusals if refusal.code == "node-lost"]
    if sentence := obstacle(view.cib, guest):
        refusals.append(Refusal("cannot-power-off", sentence))
    return refusals


def _stop_after_shutdown(context: Context, plans: Sequence[GuestPlan]) -> None:
    """Order each stop when its guest has shut down; after Ctrl-C, all at once."""
    view = plans[0].view
    left = _guests(plans)
    refused: dict[str, str] = {}
    nodes = early_shutdown.candidates(view, left)
    if nodes:  # until then Ctrl-C changes nothing
        context.await_migrations()
    try:
        for due in early_shutdown.shut_down(context, view.cib, nodes):
            refused |= _stop_each(context, due)
            left = [guest for guest in left if guest not in due]
            _power_off(context, [guest for guest in due if due[guest]])
    finally:
        refused |= _stop_each(context, left)
    if refused:
        raise Refused("; ".join(refused.values()))


def _stop_each(context: Context, guests: Collection[str]) -> dict[str, str]:
    """Order the stops; return the refused ones, which must keep no other up."""
    refused: dict[str, str] = {}

    def stopped(cib: etree._Element) -> etree._Element:
        refused.clear()
        for guest in guests:
            try:
                cib = lifecycle.with_role(cib, guest, STOPPED)
            except Refused as error:
                refused[guest] = str(error)
        return cib

    if guests:
        context.cluster.amend(stopped, context.deadline(lifecycle.MARGIN_S))
    return refused


def _power_off(context: Context, guests: Sequence[str]) -> None:
    """Cut the stops of these guests short; other guests wait, so not for long.

    It does not insist on an answer: the marks of their shutdowns would expire.
    """
    switches = {guest: PowerOff(context, guest) for guest in guests}
    deadline = context.deadline(POWER_OFF_S)
    while switches and not deadline.expired():
        observed = context.state(context.deadline())
        switches = {name: switches[name] for name in switches if observed.where(name)}
        for guest, switch in switches.items():
            switch.request(observed.resources[guest].nodes)
        deadline.sleep(lifecycle.POLL_S)


def _guests(plans: Sequence[GuestPlan]) -> list[str]:
    return [plan.guest for plan in plans]


def _is_started(context: Context, plan: GuestPlan) -> bool:
    if plan.source is None or lifecycle.is_disabled(plan.view.cib, plan.guest):
        return False
    return lifecycle.has_role(context, plan.guest, STARTED)


def is_stopped(plan: GuestPlan) -> bool:
    """Return whether a stop would have nothing to do."""
    cib = plan.view.cib
    is_down = plan.source is None and not forgotten_hosts(cib, [plan.guest])
    return is_down and lifecycle.is_disabled(cib, plan.guest)


def _has_failed(plan: GuestPlan) -> bool:
    failed = (failure.resource for failure in plan.view.state.failures)
    return plan.source is None and plan.guest in failed


def _with_roles(
    cib: etree._Element, guests: Collection[str], role: str
) -> etree._Element:
    for guest in guests:
        cib = lifecycle.with_role(cib, guest, role)
    return cib


def _set_roles(context: Context, guests: Collection[str], role: str) -> None:
    deadline = context.deadline(lifecycle.MARGIN_S)
    context.cluster.amend(lambda cib: _with_roles(cib, guests, role), deadline)


def _await_roles(context: Context, plans: Sequence[GuestPlan], role: str) -> list[str]:
    resources = [effect.resource for plan in plans for effect in plan.effects]
    deadline = context.deadline(lifecycle.longest_s(plans[0].view.cib, resources))
    problems = []
    for plan in plans:
        limit_s = deadline.remaining_s()
        if lifecycle.wait(context, plan.guest, role, limit_s, plan.powers_off):
            problems.append("")
        else:
            problems.append(f"{plan.guest} has not {role.lower()}")
    return problems
