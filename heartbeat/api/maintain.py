"""``vmha maintain``: works on nodes one after the other, while their guests run on."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from vmha.heartbeat.cluster import sleepers
from vmha.heartbeat.nodes.maintenance import (
    estimate,
    job,
    plan,
    record,
    refusal,
    standstill,
)
from vmha.heartbeat.nodes.maintenance.execute import (
    CLAIM,
    OWN,
    End,
    Maintenance,
    Stage,
)
from vmha.heartbeat.nodes.maintenance.plan import ASKS_S, NodePlan
from vmha.heartbeat.nodes.maintenance.record import Record
from vmha.heartbeat.nodes.moves import Halted, Unfit
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan

WAYS_ON = "To go on: vmha maintain --resume. To bring the node back: --undo"


class MaintenanceOptions(NamedTuple):
    """``command`` is "" for work by hand; ``wait_s`` is how long a node may be away.

    ``is_asked``: a person reads the forecast, so consent also accepts missing cover.
    """

    nodes: Sequence[str] = ()
    command: str = ""
    wait_s: float = sleepers.BOOT_S
    returns: bool = True
    is_asked: bool = False


class MaintenancePlan(NamedTuple):
    """``away_s`` is how long a node was away the last time, if that is known."""

    nodes: Sequence[NodePlan]
    records: Sequence[Record]
    uncovered: Sequence[Refusal]
    moving_s: float
    away_s: float | None


class MaintenanceResult(NamedTuple):
    """Without an ``end`` it has stopped at ``problem``; the node ``by`` continues."""

    stages: Sequence[Stage]
    end: End | None
    problem: str = ""
    by: str = ""


def unfinished(context: Context) -> list[Record]:
    """Return the nodes whose maintenance has not ended."""
    return record.records(context.cluster.read(context.deadline(ASKS_S)))


def awaited(context: Context, records: Sequence[Record]) -> str:
    """Return what Pacemaker is doing while maintenance waits for it."""
    return standstill.awaited(context) if records and not records[0].problem else ""


def begin(
    context: Context, options: MaintenanceOptions, consent: Consent
) -> Outcome[MaintenancePlan, MaintenanceResult]:
    """Check all nodes, then work on one after the other."""
    operation = Maintain(options, consent.overrides)
    outcome = runner.run(operation, context, consent)
    if outcome.result is None:
        return outcome
    return replace(outcome, result=operation.handed_over(context, outcome.result))


def finish(context: Context, wait_s: float, is_undo: bool) -> MaintenanceResult:
    """Go on with what has begun, or bring its node back and begin no other."""
    operation = Maintain(MaintenanceOptions(wait_s=wait_s))
    way = Maintenance.undo if is_undo else Maintenance.resume
    result = runner.finish(operation, context, CLAIM, lambda c: operation.work(c, way))
    return operation.handed_over(context, result)


@dataclass
class Maintain(Operation[MaintenancePlan, MaintenanceResult]):
    """Its journal is an attribute of each node, which also keeps the ``overrides``."""

    options: MaintenanceOptions
    overrides: Collection[str] = ()
    name = "maintain"
    moves_any_guest = True

    def unfinished(self, context: Context) -> str:
        """Name the nodes of an earlier maintenance."""
        former = unfinished(context)
        return record.unfinished(former) if former else ""

    def plan(self, context: Context) -> Plan[MaintenancePlan]:
        """Check every node and guest before the first one moves."""
        options = self.options
        own = context.nodes.own
        names = sorted(dict.fromkeys(options.nodes), key=lambda name: name == own)
        state = context.view(ASKS_S).state
        plan.check_names(names, state)
        sleepers.check_awake(names, state)
        nodes = []
        for name in names:
            context.progress(f"asking the cluster, and {name} about its guests")
            nodes.append(plan.look(context, name))
        reasons = [reason for node in nodes for reason in refusal.reasons(node)]
        uncovered = [reason for reason in reasons if reason.code == refusal.UNCOVERED]
        asked = uncovered if options.is_asked else []
        flags = {*self.overrides, *(reason.override for reason in asked)}
        records = record.planned(
            names,
            own,
            options.command,
            options.returns,
            restarts=refusal.ACCEPTED_BY[refusal.NOT_LIVE] in flags,
            uncovered=refusal.ACCEPTED_BY[refusal.UNCOVERED] in flags,
        )
        moving_s = sum(estimate.moving_s(node, options.returns) for node in nodes)
        away_s = estimate.away_s(names) if options.command else None
        return Plan(
            MaintenancePlan(nodes, records, uncovered, moving_s, away_s),
            f"Begin with {names[0]}?",
            CLAIM,
            [reason for reason in reasons if reason not in asked],
            {"forecast": {node.node: node.prediction._asdict() for node in nodes}},
            summary=_summary(nodes, options),
        )

    def look_again(self, context: Context, plan: object) -> Sequence[Refusal]:
        """Return nothing: each node is checked again when its turn has come."""
        return ()

    def execute(
        self, context: Context, plan: Plan[MaintenancePlan]
    ) -> MaintenanceResult:
        """Write the journal and work through it."""
        return self.work(context, lambda work: work.begin(plan.details.records))

    def work(
        self, context: Context, way: Callable[[Maintenance], End]
    ) -> MaintenanceResult:
        """Take steps until the end or the first problem."""
        work = Maintenance(context, self.options.wait_s)
        try:
            end = way(work)
        except (Halted, Unfit) as problem:
            return MaintenanceResult(work.stages, None, str(problem))
        except KeyboardInterrupt:
            context.notice(f"stopped half-way. {WAYS_ON}")
            raise
        return MaintenanceResult(work.stages, end)

    def handed_over(
        self, context: Context, result: MaintenanceResult
    ) -> MaintenanceResult:
        """Let another node go on with this one; the claim must be free for it."""
        if result.end is not None and result.end.kind == OWN:
            for name, node in context.state(context.deadline(ASKS_S)).members.items():
                if name != context.nodes.own and node.is_online:
                    script = job.resumed(self.options.wait_s, context.user)
                    context.nodes.run(name, script, context.deadline(ASKS_S))
                    return result._replace(by=name)
        return result


def _summary(nodes: Sequence[NodePlan], options: MaintenanceOptions) -> str:
    lines = []
    for node in nodes:
        lines.append(f"{node.node} will be emptied.")
        unable = node.unable()
        ways: dict[str, list[str]] = {}
        for guest, target in sorted(node.prediction.targets.items()):
            way = "restarted on" if guest in unable else "moved live to"
            ways.setdefault(f"{way} {target}", []).append(guest)
        lines += [f"  {way}: {', '.join(guests)}" for way, guests in ways.items()]
    if len(nodes) > 1:
        lines.append("Only one node is out of service at a time.")
    if options.command:
        lines.append(f"The empty node then runs: {options.command}")
    else:
        lines.append("The empty node then waits until you resume the maintenance.")
    if options.returns:
        lines.append("Afterwards its guests move back.")
    return "\n".join(lines)
