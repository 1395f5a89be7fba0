"""``vmha power``: switches hosts off that are not needed, and on before they are.

The result of each operation is the problem at which it has stopped, "" for none.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.sleepers import WAKING, check_awake
from vmha.heartbeat.nodes.balance import rounds
from vmha.heartbeat.nodes.maintenance import estimate, plan
from vmha.heartbeat.nodes.maintenance.execute import CLAIM
from vmha.heartbeat.nodes.moves import Halted, Unfit
from vmha.heartbeat.nodes.power import boot, decision, proposal, shutdown
from vmha.heartbeat.nodes.power.proposal import PowerProposal
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Claimed, Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Details, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView

ASKS_S = 300.0
MEASURES_S = 10.0
TURN_S = 300.0  # for which a woken host waits until another operation has ended
EVERY_S = 290.0
"""How often the timer, which runs each minute, measures and asks for a forecast."""
PATH = "/var/lib/vmha/power.json"


def propose(context: Context) -> PowerProposal:
    """Measure the hosts, and return what the timer would do next."""
    runner.admit(PowerStep(), context)
    view = context.view(ASKS_S)
    return proposal.propose(context, view, rounds.measure(context, view, MEASURES_S))


def sleep(context: Context, node: str, consent: Consent) -> Outcome[float, str]:
    """Switch a host off; the plan has the seconds that its guests need to leave."""
    return runner.run(Sleep(node), context, consent)


def wake(context: Context, node: str, consent: Consent) -> Outcome[ClusterView, str]:
    """Switch a host on, and wait until it can take guests."""
    return runner.run(Wake(node), context, consent)


def step(context: Context, consent: Consent) -> str | None:
    """Take the timer's next step, on the DC only; None if nothing was done."""
    runner.admit(PowerStep(), context)
    if context.nodes.own != context.state(context.deadline(ASKS_S)).dc:
        return None
    view = context.view(ASKS_S)
    if view.shutdown and view.shutdown.is_whole:  # nodes that leave now are not lost
        return None
    for node, state in view.node_states.items():
        if state == WAKING and not consent.is_dry_run:
            boot.urge(context, node)
    try:
        return runner.run(PowerStep(), context, consent).result
    except Claimed as other:  # that only delays the timer
        context.notice(str(other))
        return None


class Power(Operation[Details, str]):
    """Its journal is the maintenance record of the host, which ``wake`` ends."""

    name = "power"

    def look_again(self, context: Context, plan: object) -> Sequence[Refusal]:
        """Return nothing: a host is checked before it is emptied and before it goes."""
        return ()

    def execute(self, context: Context, plan: Plan[Details]) -> str:
        """Return the problem at which it has stopped."""
        try:
            self._switch(context, plan.details)
        except (Halted, Unfit) as problem:
            return str(problem)
        return ""

    @abstractmethod
    def _switch(self, context: Context, details: Details, /) -> None: ...


@dataclass
class Sleep(Power[float]):
    """A person switches a host off."""

    node: str
    moves_any_guest = True
    plans_after_wait = True

    def plan(self, context: Context) -> Plan[float]:
        """Ask the forecast, the host and its fence device."""
        node = self.node
        view = context.view(ASKS_S)
        context.require_member("power sleep", view.cib)
        plan.check_names([node], view.state)
        check_awake([node], view.state)
        context.progress(f"asking the cluster, and {node} about its guests")
        if refusals := list(proposal.objections(context, view, node)):
            return Plan(0.0, "", CLAIM, refusals, {"node": node})
        moving_s = estimate.moving_s(plan.look(context, node), returns=False)
        question = f"Switch {node} off?"
        summary = f"The guests of {node} will move away, and it will be switched off."
        return Plan(moving_s, question, CLAIM, (), {"node": node}, summary=summary)

    def _switch(self, context: Context, _: float) -> None:
        shutdown.put_to_sleep(context, self.node)


@dataclass
class Wake(Power[ClusterView]):
    """A person switches a host on. Only the end of its standby needs the claim."""

    node: str

    def plan(self, context: Context) -> Plan[ClusterView]:
        """Refuse a host that is not asleep."""
        view = context.view(ASKS_S)
        facts = {"node": self.node}
        plan.check_names([self.node], view.state)
        awake = Refusal("not-asleep", f"{self.node} is not asleep", facts=facts)
        is_asleep = proposal.hosts(view)[self.node].needs_admission
        return Plan(view, "", None, [] if is_asleep else [awake], facts)

    def _switch(self, context: Context, view: ClusterView) -> None:
        node = self.node
        if not view.state.nodes[node].is_online:
            until_s = context.now_s() + decision.RESTLESS_S
            context.progress(f"switching {node} on")
            boot.order(context, {node: until_s}, view.state.has_quorum)
            boot.await_member(context, node)
        turn = context.deadline(TURN_S)
        while proposal.hosts(context.view(ASKS_S))[node].needs_admission:
            try:
                with context.claim(self.name, CLAIM):
                    boot.admit(context, node)
                return
            except Claimed:  # perhaps by the timer, which admits the host itself
                if turn.expired():
                    raise
            turn.sleep(shutdown.PAUSE_S)


class PowerStep(Power[PowerProposal]):
    """One step of the timer. After the loss of a node no claim delays a wake-up."""

    def plan(self, context: Context) -> Plan[PowerProposal]:
        """Decide first what is urgent: that needs no answer of any node."""
        view = context.view(ASKS_S)
        facts = proposal.known(context, view)
        proposed = PowerProposal(view, facts, decision.decide(facts))
        if not proposed.answer.what and rounds.age_s(PATH) >= EVERY_S:
            try:
                texts = rounds.keep(rounds.ask(context, view), PATH)
                proposed = proposal.propose(context, view, texts)
                if proposed.answer.reason == decision.REFUSED:
                    rounds.forget(PATH)  # asking again costs more than measuring
            except AgentError as error:
                context.notice(f"no node goes to sleep: {error}")
        answer = proposed.answer
        waking = None if answer.reason == decision.NODE_LOST else Terms(boot.ORDER_S)
        claim = {decision.WAKE: waking, decision.GIVE_UP: None}.get(answer.what, CLAIM)
        return Plan(proposed, "", claim, (), answer._asdict(), is_empty=not answer.what)

    def _switch(self, context: Context, proposed: PowerProposal) -> None:
        (what, hosts, _) = proposed.answer
        now_s = proposed.facts.now_s
        if what == decision.SLEEP:
            shutdown.put_to_sleep(context, hosts[0])
        elif what == decision.ADMIT:
            boot.admit(context, hosts[0])
        elif what == decision.GIVE_UP:
            boot.give_up(context, hosts[0], boot.LATE)
        else:
            rests = {name: proposed.facts.hosts[name].rest for name in hosts}
            until_s = {n: now_s + decision.pause_s(r, now_s) for n, r in rests.items()}
            boot.order(context, until_s, proposed.view.state.has_quorum)
