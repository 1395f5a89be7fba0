"""``vmha switch``: running resources get vmha's agents, or their former ones."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Plan
from vmha.heartbeat.switch import agents
from vmha.heartbeat.switch.plan import planned

CLAIM = Terms(6 * 3600.0)
ADVICE = (
    "migrate a guest once before you change its parameters, or Pacemaker can restart it"
)
Switches = list[tuple[agents.Resource, str]]


class SwitchResult(NamedTuple):
    """How it has ended: the exit code, one or two words, and a sentence."""

    exit_code: int
    result: str
    text: str


def switch(
    context: Context, names: list[str], is_back: bool, consent: Consent
) -> SwitchResult:
    """Switch all of these resources, or none."""
    operation = Switch(names, is_back)
    operation.needs_root = not consent.is_dry_run
    try:
        outcome = runner.run(operation, context, consent)
    except (agents.Unfit, Refused) as error:
        return SwitchResult(2, "refused", str(error))
    except agents.Failure as error:
        return SwitchResult(1, "put back", str(error))
    except agents.Afterwards as error:
        return SwitchResult(1, "switched", str(error))
    if outcome.refusals:
        return SwitchResult(2, "refused", outcome.refusals[0].text)
    lines = [f"{old}: {old.agent} -> {new}" for old, new in outcome.plan.details]
    if any(agent.startswith("ocf:vmha:") for _, agent in outcome.plan.details):
        lines.append(ADVICE)
    word = "would be switched" if consent.is_dry_run else "switched"
    return SwitchResult(0, word, "; ".join(lines) or "nothing to do")


def undo(context: Context) -> SwitchResult:
    """Take back a switch that was killed."""

    def put_back(_: Context) -> SwitchResult:
        journal = agents.interrupted()
        if journal is None:
            return SwitchResult(0, "put back", "nothing to do")
        agents.undo(journal)
        return SwitchResult(0, "put back", ", ".join(journal.agents))

    try:
        return runner.finish(Switch([], False), context, CLAIM, put_back)
    except agents.Failure as error:
        return SwitchResult(1, "not put back", str(error))


@dataclass
class Switch(Operation[Switches, None]):
    """It asks no question, because no guest notices it."""

    name = "switch"
    names: list[str]
    is_back: bool

    def unfinished(self, context: Context) -> str:
        """Name a switch that has left Pacemaker in maintenance mode."""
        text = "another switch has not ended; if it was killed: vmha switch --undo"
        return text if agents.interrupted() else ""

    def plan(self, context: Context) -> Plan[Switches]:
        """Check each resource's parameters against its new agent."""
        try:
            wanted = planned(agents.query(), self.names, self.is_back)
        except agents.Unfit as error:
            return Plan([], "", CLAIM, [Refusal("unfit", str(error))])
        facts = {"agents": {resource.name: agent for resource, agent in wanted}}
        names = ", ".join(resource.name for resource, _ in wanted)
        summary = f"The agent of {names} will be replaced. No guest stops."
        return Plan(wanted, "", CLAIM, (), facts, not wanted, summary=summary)

    def look_again(self, context: Context, plan: Plan[Switches]) -> Sequence[Refusal]:
        """Refuse a resource that has failed, is unmanaged or is busy."""
        context.await_migrations()
        try:
            for resource, _ in plan.details:
                agents.whereabouts(resource)
        except agents.Unfit as error:
            return [Refusal("not-well", str(error))]
        return []

    def execute(self, context: Context, plan: Plan[Switches]) -> None:
        """Change the agents in maintenance mode."""
        context.progress("switching in maintenance mode")
        agents.carry_out(plan.details)
