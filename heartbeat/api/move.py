"""``vmha move``: one guest to another node, live, and no constraint stays.

The migration is that of ``vmha balance``. A guest that cannot migrate is restarted on
the target, with consent; no migration is begun that is known to fail.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from vmha.heartbeat.api import guest_operation
from vmha.heartbeat.api.guest_operation import GuestOutcome, GuestPlan, GuestResult
from vmha.heartbeat.cluster import site
from vmha.heartbeat.domain import running
from vmha.heartbeat.forecast import effects
from vmha.heartbeat.forecast.effects import MIGRATE, RESTART
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.nodes import moves, preflight
from vmha.heartbeat.nodes.balance import fitness, moving, trial
from vmha.heartbeat.nodes.balance.decision import Move
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import IDLE, Context
from vmha.heartbeat.operation.refusal import of_cluster, unknown
from vmha.heartbeat.operation.runner import Consent, Plan
from vmha.heartbeat.render.timeouts import LINK_MIB_PER_S, PASSES
from vmha.heartbeat.storage import redundancy


def move(context: Context, guest: str, node: str, consent: Consent) -> GuestOutcome:
    """Move a guest to a node; for "" Pacemaker chooses it."""
    return runner.run(MoveGuest(guest, node), context, consent)


@dataclass
class MoveGuest(guest_operation.RestartGuest):
    """A cold move is a restart with another target."""

    name = "move"

    node: str

    def plan(self, context: Context) -> Plan[GuestPlan]:
        """Give Pacemaker a moment to finish what the last command has begun."""
        deadline = context.begin_wait(IDLE)
        deadline.until(lambda: context.cluster.is_idle(deadline), lifecycle.POLL_S)
        return super().plan(context)

    def forecast(self, context: Context, plan: GuestPlan) -> None:
        """Find out whether the guest arrives, how, and whether it stays."""
        guest = self.guest
        view = plan.view
        if self.node and self.node not in view.state.nodes:
            raise unknown("node", self.node, view.state.nodes)
        is_idle = context.cluster.is_idle(context.deadline())
        plan.refusals += of_cluster("", {}, True, False, is_idle)
        if plan.refusals or not guest_operation.require_running(plan):
            return
        if self.node != plan.source:
            plan.refusals += lifecycle.against_move(view, guest)
            source = str(plan.source)
            plan.refusals += redundancy.refusals(context, view.cib, source, guest)
        if plan.refusals:
            return
        until_s = context.now_s() + guest_operation.FORECAST_S
        target = plan.target = self.node or self._chosen(plan, until_s)
        if target is None or target == plan.source:
            return
        place = partial(moves.placed, moves={guest: target}, until_s=until_s)
        release = partial(moves.released, guests=[guest])
        stages = effects.after_each(view.forecast, [place, release])
        if not self._stays(plan, stages, target):
            return
        plan.action = MIGRATE
        if why := self._why_not_live(context, plan, stages):
            text = f"{guest} cannot move live, and would be restarted: {why}"
            plan.refuse("not-live", text, "--allow-restart")
            stages = guest_operation.plan_restart(context, plan, target)
            self._stays(plan, stages[1:], target)
        elif running.find(context, guest).is_busy:
            plan.refuse("guest-busy", f"{guest} {site.BUSY}")
        guest_operation.add_others(context, plan, stages)
        if stopped := [o.resource for o in plan.others if o.source and not o.target]:
            plan.refusals = [r for r in plan.refusals if r.code != "stops-others"]
            plan.refuse("displaces", f"the move would stop {listed(stopped)}")
        elif why := trial.less_safe(view.forecast.plan(1), stages[-1].plan(1)):
            plan.refuse("uncovered", f"afterwards {why}", "--uncovered")

    def _chosen(self, plan: GuestPlan, until_s: float) -> str | None:
        """Return where Pacemaker puts the guest if it has to leave its node."""
        guest = self.guest
        view = plan.view
        source = str(plan.source)
        cib = lifecycle.scored(view.document, guest, source, lifecycle.BAN, until_s)
        target = view.forecast.of(cib).now.where(guest)
        if target in (None, source):
            nodes = [node for node in view.state.nodes if node != source]
            why = effects.obstacles(view.forecast, guest, nodes) or "none is allowed"
            plan.refuse("no-target", f"no other node can run {guest} ({why})")
        return target

    def _stays(self, plan: GuestPlan, stages: Sequence[Forecast], target: str) -> bool:
        """Return whether the guest goes there and stays; else add the refusal."""
        guest = self.guest
        during, after = (stage.now.where(guest) for stage in stages)
        if during != target:
            why = effects.obstacles(stages[0], guest, [target])
            why = why or f"{target}: a constraint or its stickiness keeps it in place"
            plan.refuse("forbidden", f"{guest} cannot move to {why}")
        elif after != target:
            text = (
                f"Pacemaker would at once move {guest} from {target} to "
                f"{after or 'no node'}: change its preferred nodes, or raise its "
                "resource-stickiness"
            )
            plan.refuse("returns", text)
        return during == after == target

    def _why_not_live(
        self, context: Context, plan: GuestPlan, stages: Sequence[Forecast]
    ) -> str:
        way = {self.guest: (str(plan.source), str(plan.target))}
        deadline = context.deadline(2 * preflight.LONGEST_S)
        rehearsed = preflight.ask(way, context, deadline)[self.guest]
        if rehearsed.problem:
            return rehearsed.problem
        own = {a.kind for a in stages[0].now.actions if a.resource == self.guest}
        if own != {MIGRATE}:
            return "it lacks allow-migrate=true, or needs a resource that has to stop"
        if risks := fitness.risks(rehearsed, _migration(plan), context.nodes, deadline):
            why = "; ".join(risks)
            text = f"the migration may fail, and {self.guest} would then restart: {why}"
            plan.refuse("maybe-not-live", text, "--allow-restart")
        return ""

    def terms(self, plan: GuestPlan) -> Terms | None:
        """Return the claim, whose guard removes the constraints."""
        if plan.action != MIGRATE:
            return super().terms(plan)
        return moving.terms(_migration(plan), plan.view.cib, _along(plan))

    def change(self, context: Context, plan: GuestPlan) -> str:
        """Migrate the guest, or restart it on the target."""
        if plan.action == RESTART:
            return super().change(context, plan)
        context.progress(f"moving {self.guest} to {plan.target}")
        cold = [other.resource for other in plan.others if other.action == RESTART]
        migration = _migration(plan)
        cib = plan.view.cib
        return moving.carry_out(context, migration, cib, _along(plan), cold)

    def execute(self, context: Context, plan: Plan[GuestPlan]) -> GuestResult:
        """Only the target counts: after a failed start Pacemaker tries other nodes."""
        result = super().execute(context, plan)
        target = plan.details.target
        if result.problem or result.node == target:
            return result
        problem = f"{self.guest} runs on {result.node}, not on {target}"
        return result._replace(problem=problem)


def _along(plan: GuestPlan) -> dict[str, str]:
    """Return the other running guests that are affected, with their targets."""
    return {
        other.resource: other.target
        for other in plan.others
        if other.source and other.target and other.resource in plan.view.guests
    }


def _migration(plan: GuestPlan) -> Move:
    guests = (plan.guest, *_along(plan))
    memory_mib = sum(size(plan.view.cib, guest)[1] for guest in guests)
    copied_s = PASSES * memory_mib / LINK_MIB_PER_S
    return Move(plan.guest, str(plan.source), str(plan.target), 0.0, 0.0, copied_s)
