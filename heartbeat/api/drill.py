"""``vmha drill``: a failure on purpose, compared with its forecast."""

from __future__ import annotations

from dataclasses import dataclass

from vmha.heartbeat.cluster import lockstep
from vmha.heartbeat.clusterfile.guesses import Guesser
from vmha.heartbeat.drill import execute, record, refusal, takeover
from vmha.heartbeat.drill import plan as planning
from vmha.heartbeat.drill.fault import FAULTS, NODE, Fault
from vmha.heartbeat.drill.plan import DrillPlan
from vmha.heartbeat.drill.record import Record
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.history import sla
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.storage import redundancy

CRASHED = "The memory of {}, with all that is not yet on disk, as in a power cut."


def drill(
    context: Context, fault: str, subject: str, wait_s: float, consent: Consent
) -> Outcome[DrillPlan, Record]:
    """Cause a fault; without a subject, on the node that was drilled least recently."""
    known = ", ".join(FAULTS)
    if not fault:
        raise BadUsage(f"name a fault: {known}", "FAULT")
    if fault not in FAULTS:
        guess = Guesser().meant(fault, FAULTS)
        raise BadUsage(f"there is no fault {fault}{guess} (known: {known})", "FAULT")
    if not subject and FAULTS[fault].subject != NODE:
        raise BadUsage(f"name the guest: vmha drill {fault} GUEST", "GUEST")
    return runner.run(Drill(FAULTS[fault], subject, wait_s), context, consent)


def earlier(context: Context) -> list[Record]:
    """Return the drills that were done from this node, the newest first."""
    return record.kept(context.notice)


@dataclass
class Drill(Operation[DrillPlan, Record]):
    """``wait_s`` is how long the node may take to come back."""

    name = "drill"
    moves_any_guest = True
    fault: Fault
    subject: str
    wait_s: float

    def plan(self, context: Context) -> Plan[DrillPlan]:
        """Forecast the fault, and ask every fence device that it may need."""
        subject = self.subject or _next_node(context)
        context.progress("asking the cluster, its nodes and the fence devices")
        details = planning.look(context, self.fault, subject)
        if down := details.prediction.outage_s:
            accounts = sla.accounts(Ledger().read(), context.now_s())
            left_s = {a.guest: a.left_s for a in accounts if a.guest in down}
            details = details._replace(sla_left_s=left_s)
        crashed = sorted({*down} - {*details.takeovers})
        return Plan(
            details,
            self.fault.question.format(subject),
            execute.terms(details, self.wait_s),
            [
                *redundancy.refusals(context, details.view.cib),
                *takeover.refusals(details.pairs, details.takeovers),
                *refusal.reasons(details.now),
            ],
            {"subject": subject, "forecast": details.prediction._asdict()},
            loses=CRASHED.format(listed(crashed)) if crashed else "",
            summary=self.fault.summary.format(subject),
        )

    def look_again(self, context: Context, plan: Plan[DrillPlan]) -> list[Refusal]:
        """Refuse if the forecast is outdated; the fence devices are left alone."""
        context.require_unchanged(plan.details.view)
        refusals = redundancy.refusals(context, plan.details.view.cib)
        if hit := plan.details.takeovers:
            view = context.view()
            refusals += takeover.refusals(lockstep.of(view.cib, view.state), hit)
        return refusals

    def execute(self, context: Context, plan: Plan[DrillPlan]) -> Record:
        """Break, watch, repair, compare."""
        return execute.DrillRun(context, plan.details, self.wait_s).run()


def _next_node(context: Context) -> str:
    nodes = context.view().state.nodes.values()
    others = {node.name for node in nodes if node.is_online} - {context.nodes.own}
    if not others:
        raise CannotDo("there is no other node to drill")
    return record.longest_ago(others, earlier(context))
