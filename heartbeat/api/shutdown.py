"""``vmha shutdown`` and ``vmha startup``: the whole cluster.

Each of them continues, or takes back, whatever the record in the CIB says. Both also
work on a node whose Pacemaker has already ended.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.cib import stopped
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import shutdown as record
from vmha.heartbeat.cluster.live import ShutDown
from vmha.heartbeat.domain.waiting import WaitProgress
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.forecast.guests import meant_to_run
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.nodes.shutdown import guests, hosts, order, ups
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.storage import redundancy

FORCE = "--force"
READ_S = 120.0
PAUSE_S = 1.0


class Schedule(NamedTuple):
    """The guests of each step, their nodes, and the nodes to switch off or on."""

    steps: Sequence[Sequence[str]] = ()
    homes: Mapping[str, str] = {}
    nodes: Sequence[str] = ()


class Started(NamedTuple):
    """Guests that ran before the shutdown, and are now down or on another node."""

    down: Sequence[str] = ()
    elsewhere: Mapping[str, str] = {}


def shutdown(
    context: Context, powers_off: bool, limit_s: float, consent: Consent
) -> Outcome[Schedule, None]:
    """Stop all guests, and with ``powers_off`` the nodes."""
    return runner.run(ClusterShutdown(powers_off, limit_s), context, consent)


def startup(
    context: Context, limit_s: float, consent: Consent
) -> Outcome[Schedule, Started]:
    """Bring the nodes back, and start the guests where they ran."""
    operation = ClusterStartup(FORCE in consent.overrides, limit_s)
    return runner.run(operation, context, consent)


@dataclass
class ClusterShutdown(Operation[Schedule, None]):
    """A plan without a claim was made without Pacemaker: only the nodes are left."""

    name = "shutdown"

    powers_off: bool
    limit_s: float

    def plan(self, context: Context) -> Plan[Schedule]:
        """Find the order, and ask the forecast whether all guests would stop."""
        schedule = Schedule()
        claim = None
        refusals = []
        try:
            view = context.view(READ_S)
        except ShutDown as down:
            if not (self.powers_off and down.shutdown.phase == record.DOWN):
                raise
            hosts.name_own(context, down.cib)
            nodes = set(down.shutdown.nodes)
            present = hosts.members(context)
        else:
            if self.powers_off:
                context.require_member("shutdown --power-off", view.cib)
            homes = guests.running(view.cib, view.state)
            schedule = Schedule(order.steps(order.ranks(view.cib, homes), homes), homes)
            claim = Terms(self.limit_s)
            refusals = list(self._refusals(view))
            for lack in redundancy.refusals(context, view.cib):
                context.notice(f"warning: {lack.text}")
            present = _online(view)
            nodes = present | _missing(view)
        if self.powers_off:
            silent = hosts.run_on(context, nodes, "true")
            schedule = schedule._replace(nodes=sorted(nodes - silent.keys()))
            for node, why in silent.items():
                text = f"{node} cannot be switched off from here: {why}"
                if node in present:
                    refusals.append(Refusal("unreachable", text, facts={"node": node}))
                else:
                    context.notice(text)
        question = "Stop all guests?"
        if self.powers_off:
            question = "Stop all guests and switch the nodes off?"
        return Plan(schedule, question, claim, refusals, schedule._asdict())

    def _refusals(self, view: ClusterView) -> Iterator[Refusal]:
        former = record.read(view.cib) or record.Shutdown(record.STOPPING)
        if former.problem:
            yield Refusal("unreadable", former.problem)
            return
        if not view.state.has_quorum:
            yield Refusal("no-quorum", "the cluster has no quorum: vmha check says why")
            return
        active = guests.running(view.cib, view.state)
        held = guests.holding(former, view.cib, view.guests, active)
        decision = scheduler.decide(guests.written(view.document, held), view.deadline)
        if stuck := [guest for guest in active if decision.where(guest)]:
            text = (
                f"Pacemaker would not stop {listed(stuck)}: end the maintenance mode, "
                "or repair what vmha status shows"
            )
            yield Refusal("would-not-stop", text, facts={"guests": stuck})
        for host, there in stopped.forgotten_hosts(view.cib, view.guests).items():
            text = (
                f"{host} is offline and may still run {listed(there)}, which Pacemaker "
                f"cannot stop there: {stopped.REMEDY}"
            )
            yield Refusal("unproven", text, FORCE, {"node": host})
        awake = {name for name, node in view.state.nodes.items() if not node.rest}
        away = sorted(awake - _online(view) - hosts.awaited(view.cib))
        if away and self.powers_off:
            text = (
                f"the cluster lacks {listed(away)}, and Pacemaker fences a node that "
                "is missing at its next start"
            )
            yield Refusal("not-whole", text, FORCE, {"nodes": away})

    def look_again(self, context: Context, plan: Plan[Schedule]) -> list[Refusal]:
        """Ask the forecast again; a node that has joined would be left running."""
        if plan.claim is None:
            return []
        view = context.view(READ_S)
        if self.powers_off and _online(view).difference(plan.details.nodes):
            raise Refused("a node has joined the cluster since the plan: try again")
        return list(self._refusals(view))

    def execute(self, context: Context, plan: Plan[Schedule]) -> None:
        """Stop the guests; raises Refused, with all nodes on, if one still runs."""
        nodes = set(plan.details.nodes)
        if plan.claim is not None:
            guests.begin(context, record.STOPPING, by_ups=False)
            limit = context.deadline(self.limit_s)
            progress = WaitProgress(context, "all guests have stopped", limit)
            limit.until(lambda: guests.step_down(context, progress=progress), PAUSE_S)
            view = context.view(READ_S)
            if left := sorted(guests.running(view.cib, view.state)):
                raise Refused(
                    f"Pacemaker has not stopped {listed(left)}: see vmha status; vmha "
                    "shutdown continues, vmha startup takes it back"
                )
            nodes -= hosts.run_on(context, nodes - _online(view), "true").keys()
        if self.powers_off:
            hosts.power_off(context, nodes, record.stored_cib().remote_hosts)


@dataclass
class ClusterStartup(Operation[Schedule, Started]):
    """With ``is_forced`` it does not wait for missing nodes."""

    name = "startup"

    is_forced: bool
    limit_s: float

    def plan(self, context: Context) -> Plan[Schedule]:
        """Read the record, from this node's disk if Pacemaker does not run."""
        try:
            view = context.view(READ_S)
        except ShutDown as down:
            hosts.name_own(context, down.cib)
            cib = down.cib
            claim = None
            missing = hosts.awaited(down.cib)
        else:
            cib = view.cib
            claim = Terms(self.limit_s)
            missing = _missing(view)
        former = record.read(cib)
        if former is None:
            return Plan(Schedule(), "", None, (), Schedule()._asdict(), is_empty=True)
        wanted = meant_to_run(cib)
        homes = {guest: node for guest, node in former.homes.items() if guest in wanted}
        steps = order.steps(order.ranks(cib, former.homes), homes.keys() & former.held)
        schedule = Schedule(steps[::-1], homes, sorted(missing))
        refusals = []
        if former.problem:
            refusals.append(Refusal("unreadable", former.problem, FORCE))
        if nodes := ups.on_battery(cib):
            text = (
                f"the UPS of {listed(nodes)} is on battery: wait for mains power, or "
                "run systemctl stop vmha-ups there"
            )
            refusals.append(Refusal("on-battery", text, facts={"nodes": nodes}))
        if self.is_forced and missing:
            for warning in redundancy.warnings_without_nodes(cib):
                context.notice(warning)
        question = "Start the guests?"
        summary = "The shutdown of the cluster will end."
        if self.is_forced:
            question = "Start the guests, and let Pacemaker fence missing nodes?"
            summary += " Missing nodes will be fenced."
        facts = schedule._asdict()
        return Plan(schedule, question, claim, refusals, facts, summary=summary)

    def look_again(self, context: Context, plan: Plan[Schedule]) -> Sequence[Refusal]:
        """The power may have failed meanwhile."""
        return self.plan(context).refusals

    def execute(self, context: Context, plan: Plan[Schedule]) -> Started:
        """Wait for the nodes, start the guests, and read back where they run."""
        cib = self._await_nodes(context).cib
        former = record.read(cib)
        if not self.is_forced:  # a guest whose storage is not up would lose its turn
            for text in redundancy.await_connections(context, cib):
                context.notice(f"warning: {text}")
        if former and former.problem and self.is_forced:
            context.cluster.amend(lambda c: guests.written(c, None), context.deadline())
        guests.turn_round(context, by_ups=False)
        limit = context.deadline(self.limit_s)

        def have_started() -> bool:
            context.show_wait("all guests have started", limit)
            return guests.step_up(context)

        if not limit.until(have_started, PAUSE_S):
            raise Refused("the guests are still starting: vmha startup continues that")
        view = context.view(READ_S)
        homes = plan.details.homes
        active = guests.running(view.cib, view.state)
        states = view.state.resources
        up = {
            g for g in active if states[g].role == "Started" and not states[g].is_failed
        }
        moved = {g: active[g] for g in homes if g in up and active[g] != homes[g]}
        return Started(sorted(homes.keys() - up), moved)

    def _await_nodes(self, context: Context) -> ClusterView:
        limit, pause = context.deadline(self.limit_s), context.deadline(0)
        own = context.nodes.own
        while True:
            try:
                view = context.view(READ_S)
            except AgentError:
                cib = record.stored_cib()
                missing = hosts.awaited(cib) | {own}
                if self.is_forced:
                    missing = hosts.members(context) | {own}
                    context.nodes.run(own, hosts.END_WAIT, context.deadline())
            else:
                cib, missing = view.cib, _missing(view)
                if view.state.has_quorum and (self.is_forced or not missing):
                    return view
                if self.is_forced:
                    missing = set()  # vmha unblock refuses a node that is on
                if self.is_forced and view.state.dc:
                    raise Refused(
                        "too few nodes are there for quorum: run vmha unblock, then "
                        "vmha startup --force again"
                    )
            names = listed(sorted(missing - hosts.present(context, cib) or missing))
            if limit.expired():
                raise Refused(
                    f"the cluster still lacks {names or 'quorum'}: look at the "
                    "console, or go on with vmha startup --force"
                )
            if pause.expired():
                goal = f"the cluster has {names or 'quorum'}"
                context.show_wait(goal, limit)
                for node, why in hosts.bring_back(context, cib, missing).items():
                    context.notice(f"switch {node} on by hand: {why}")
                    context.show_wait(goal, limit)  # the notice has replaced it
                pause = context.deadline(hosts.ASKS_S)
            limit.sleep(PAUSE_S)


def _online(view: ClusterView) -> set[str]:
    nodes = view.state.nodes.values()
    return {node.name for node in nodes if node.is_online and not node.is_pending}


def _missing(view: ClusterView) -> set[str]:
    """Return the nodes that were online at the shutdown, and are not now."""
    former = record.read(view.cib)
    return (view.state.nodes.keys() & (former.nodes if former else ())) - _online(view)
