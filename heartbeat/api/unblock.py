"""``vmha unblock``: lets the cluster go on without nodes that do not come back."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.guests.moving import journal
from vmha.heartbeat.nodes.unblock import Blocked, execute, look, refusals
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.storage import redundancy

FRESH_S = 0.2  # consent that comes so soon was given in advance


def unblock(
    context: Context, seen_off: Collection[str], consent: Consent
) -> Outcome[Blocked, str]:
    """Go on without the absent nodes; a person has seen ``seen_off`` without power.

    The result says what is still missing, "" for nothing.
    """
    operation = Unblock(seen_off)
    outcome = runner.run(operation, context, consent)
    return replace(outcome, plan=replace(outcome.plan, details=operation.blocked))


class Unblock(Operation[Blocked, str]):
    """It takes no claim: an operation that waits for quorum may be holding it."""

    name = "unblock"

    def __init__(self, seen_off: Collection[str]) -> None:
        self._seen_off = seen_off

    def plan(self, context: Context) -> Plan[Blocked]:
        """Ask for the power of the absent nodes."""
        context.require_member(self.name)
        context.progress("asking the fence devices of the absent nodes")
        blocked = look(context)
        if blocked.has_quorum and not blocked.absent:
            blocked = blocked._replace(stranded=redundancy.stranded(context, wait_s=0))
        self.blocked = blocked
        self._fresh = context.deadline(FRESH_S)
        against = refusals(blocked, self._seen_off)
        question = "" if against else f"Go on without {self._absent()}?"
        facts = {"absent": [node._asdict() for node in blocked.absent]}
        summary = question and f"The cluster will go on without {self._absent()}."
        return Plan(blocked, question, None, against, facts, summary=summary)

    def look_again(self, context: Context, plan: Plan[Blocked]) -> Sequence[Refusal]:
        """Ask again after a question only: guests are down, and devices are slow."""
        against = self.plan(context).refusals if self._fresh.expired() else ()
        if self.blocked.has_quorum and not plan.details.has_quorum:  # nodes return
            return refusals(self.blocked._replace(absent=()), ())
        return against

    def execute(self, context: Context, plan: Plan[Blocked]) -> str:
        """Act on the latest answers of the devices."""
        if not self.blocked.has_quorum:
            for sentence in journal.hold(context):
                context.notice(f"warning: {sentence}")
        if execute(context, self.blocked):
            self.blocked = self.blocked._replace(stranded=redundancy.stranded(context))
            return ""
        return f"{self._absent()} is not yet proven off: see vmha status"

    def _absent(self) -> str:
        return listed([node.name for node in self.blocked.absent])
