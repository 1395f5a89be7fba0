"""One change of one guest's hardware, for ``vmha resize`` and ``vmha limit``."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple, Optional

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply import guest_entry
from vmha.heartbeat.guests.resize import journal
from vmha.heartbeat.guests.resize.calls import Nodes
from vmha.heartbeat.guests.resize.cards import NewCard
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.edits import device_plan
from vmha.heartbeat.guests.resize.edits import plan as edits
from vmha.heartbeat.guests.resize.execute import (
    Pacemaker,
    Transaction,
    terms,
)
from vmha.heartbeat.guests.resize.plan import NOW, PLANS_S, ResizePlan, look
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Operation, Plan
from vmha.heartbeat.records.event import COMMAND


class Failure(NamedTuple):
    """Why a change has failed, and what could not be undone."""

    error: str
    not_undone: list[str]


@dataclass
class Resize(Operation[ResizePlan, Optional[Failure]]):
    """One change of one guest; the cluster must survive ``tolerate`` node failures.

    ``interrupted`` is called before Ctrl-C is passed on. ``command`` is the name of the
    change in the history.
    """

    name = "resize"

    guest: str
    asked: HardwareRequest
    tolerate: int = 0
    cards: tuple[NewCard, ...] = ()
    interrupted: Callable[[Failure], None] = lambda _: None
    command: str = name

    def unfinished(self, context: Context) -> str:
        """Name the change that is still in the journal, of whichever guest."""
        return Pacemaker(context).unfinished()

    def plan(self, context: Context) -> Plan[ResizePlan]:
        """Ask the cluster, every node and the forecast."""
        context.progress(f"asking the cluster and its nodes about {self.guest}")
        details = look(context, self.guest, self.asked, self.tolerate, self.cards)
        facts = {**journal.as_json(details.change), **edits.as_json(details.edits)}
        facts |= device_plan.as_json(details.edits)
        if details.when != NOW:
            before, after = details.change.definitions[details.change.node]
            facts["cards"] = {"added": after.macs, "removed": before.macs}
        return Plan(
            details,
            "Make this change?",
            terms(self.guest, context.environ, details.edits),
            details.refusals,
            {**facts, "takes_s": details.takes_s, "when": details.when},
            details.change.is_empty and not details.edits,
        )

    def look_again(self, context: Context, plan: Plan[ResizePlan]) -> list[Refusal]:
        """Raise Refused if the forecast is outdated."""
        context.require_unchanged(plan.details.view, PLANS_S)
        return []

    def execute(self, context: Context, plan: Plan[ResizePlan]) -> Failure | None:
        """Make the change; if a step fails, all are undone."""
        change = plan.details.change
        nodes = Nodes(context)
        transaction = Transaction(
            change, nodes, Pacemaker(context), context.progress, plan.details.edits
        )
        try:
            transaction.run()
        except AgentError as error:
            return Failure(str(error), transaction.left)
        except KeyboardInterrupt:
            self.interrupted(Failure("it was interrupted", transaction.left))
            raise
        context.record(COMMAND, self.guest, text=self.command)
        if change.values:
            guest_entry.update(context, self.guest)
        return None
