"""Gives running guests the limits of their classes: one resize after the other."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import read
from vmha.heartbeat.guests.resize import journal
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.execute import Pacemaker
from vmha.heartbeat.guests.resize.operation import Failure, Resize
from vmha.heartbeat.guests.resize.plan import ResizePlan
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.turn import IDLE_S, Turn
from vmha.heartbeat.render.model import ClusterFile, Limits


class LimitReport(NamedTuple):
    """By guest: changes still to make, those made or not needed, reasons of failure."""

    pending: dict[str, journal.Change]
    done: dict[str, journal.Change]
    failed: dict[str, str]

    @property
    def is_done(self) -> bool:
        """Return whether all guests have their limits."""
        return not (self.pending or self.failed)

    def as_json(self) -> dict[str, object]:
        """Return it for ``--json``."""
        guests = [
            {**journal.as_json(change), "done": guest in self.done}
            for guest, change in sorted({**self.pending, **self.done}.items())
        ]
        return {"done": self.is_done, "guests": guests, "failed": self.failed}


def limit(
    context: Context, file: str | None, guests: list[str], consent: Consent
) -> Outcome[LimitReport, LimitReport]:
    """Limit these guests of a cluster file, or else all whose class has limits."""
    resizes = {
        guest: Resize(guest, HardwareRequest(limits=limits), command=Limit.name)
        for guest, limits in _wanted(*_chosen(context, file, guests)).items()
    }
    return runner.run(Limit(resizes, consent.is_dry_run), context, consent)


def _chosen(
    context: Context, path: str | None, guests: list[str]
) -> tuple[ClusterFile, list[str]]:
    """Return file and guests; a first word that names no file may be a guest."""
    if path is None:
        return cluster_file.read(context).file, guests
    own = None
    with suppress(CannotDo, AgentError, BadClusterFile):
        own = cluster_file.read(context).file
    if own and not os.path.isfile(path) and path in (g.name for g in own.guests):
        return own, [path, *guests]
    file = read(path)
    if own and _wanted(own, []) != _wanted(file, []):
        context.notice(f"warning: {path} has other limits than {own.path}")
    return file, guests


def _wanted(file: ClusterFile, names: list[str]) -> dict[str, Limits]:
    """Return the limits by guest; raises Refused for a guest that has none."""
    wanted = {}
    known = [guest.name for guest in file.guests]
    for name in names:
        if name not in known:
            raise unknown("guest", name, known)
    for guest in file.guests:
        of_class = file.classes.get(guest.guest_class or "")
        limits = of_class and of_class.limits
        if limits and (guest.name in names or not names):
            wanted[guest.name] = limits
        elif guest.name in names:
            raise Refused(f"{guest.name} has no class with limits in {file.path}")
    return wanted


@dataclass
class Limit(Operation[LimitReport, LimitReport]):
    """Each resize takes the claim itself, because its guard must know the guest."""

    name = "limit"

    resizes: Mapping[str, Resize]
    is_dry_run: bool = False

    def unfinished(self, context: Context) -> str:
        """Name the change that is still in the journal."""
        return Pacemaker(context).unfinished()

    def plan(self, context: Context) -> Plan[LimitReport]:
        """Plan each guest; one that cannot be limited does not stop the others."""
        if self.resizes and not self.is_dry_run:
            Turn(context).await_pacemaker()  # the runner waits only with a claim
        report = LimitReport({}, {}, {})
        for guest, resize in self.resizes.items():
            if step := _planned(context, resize, report):
                report.pending[guest] = step.details.change
        question = f"Limit {len(report.pending)} guests?"
        return Plan(report, question, None, (), report.as_json(), not report.pending)

    def look_again(self, context: Context, plan: Plan[LimitReport]) -> list[Refusal]:
        """Find nothing: each guest is planned anew just before its change."""
        del context, plan
        return []

    def execute(self, context: Context, plan: Plan[LimitReport]) -> LimitReport:
        """Change one guest after the other."""
        report = LimitReport({}, dict(plan.details.done), dict(plan.details.failed))
        turn = Turn(context)
        is_worth_waiting = True
        for guest in plan.details.pending:
            resize = self.resizes[guest]
            turn.await_holder()
            if is_worth_waiting:  # Pacemaker works on the change of the guest before
                is_worth_waiting = context.settle(IDLE_S)
            if (step := _planned(context, resize, report)) is None:
                continue
            change = partial(_change, resize, step)
            if unfinished := self.unfinished(context):  # it must stay undoable
                report.failed[guest] = unfinished
                continue
            try:
                failure = runner.finish(resize, context, step.claim, change)
            except Refused as error:  # such as by an operation that came in between
                report.failed[guest] = str(error)
                continue
            if failure:
                left = [f"not undone: {part}" for part in failure.not_undone]
                report.failed[guest] = "; ".join([failure.error, *left])
            else:
                report.done[guest] = step.details.change
        return report


def _planned(
    context: Context, resize: Resize, report: LimitReport
) -> Plan[ResizePlan] | None:
    """Return a plan to carry out, or note in the report why there is none."""
    try:
        plan = resize.plan(context)
    except AgentError as error:
        report.failed[resize.guest] = str(error)
        return None
    if plan.refusals:
        report.failed[resize.guest] = "; ".join(why.text for why in plan.refusals)
    elif plan.is_empty:
        report.done[resize.guest] = plan.details.change
    else:
        return plan
    return None


def _change(resize: Resize, plan: Plan[ResizePlan], context: Context) -> Failure | None:
    resize.look_again(context, plan)
    return resize.execute(context, plan)
