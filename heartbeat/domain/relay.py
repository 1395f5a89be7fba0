"""An operation on a guest's disks is carried out on the node where the guest runs.

It is planned and confirmed here. The other node gets a command line that every release
understands, and plans again.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple, TypeVar, Union

from vmha.heartbeat.cluster.remote import RELAYED_S
from vmha.heartbeat.forecast.dependents import dependents
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan

ANSWERS_S = 60.0
Result = TypeVar("Result")


class Relayed(NamedTuple):
    """How the command has ended on the other node, and its standard output."""

    exit_code: int
    answer: str


class Route(NamedTuple):
    """The other node and its command line; no ``node`` for work that is done here."""

    node: str
    words: Sequence[str]

    def relay(self, context: Context, *flags: str) -> Relayed:
        """Run the command there for as long as it takes; raises AgentError."""
        words = [*self.words, *flags]
        limit = context.deadline(RELAYED_S)
        try:
            ended = context.nodes.call(self.node, words, limit, progress=context.notice)
        except KeyboardInterrupt:  # ssh passes no signal on
            context.notice(f"warning: the command may still be running on {self.node}")
            raise
        return Relayed(ended.exit_code, ended.stdout)


DiskOutcome = Outcome[Route, Union[Result, Relayed]]


def other_node(context: Context, guest: str) -> str:
    """Return the other node on which the guest runs, "" if it runs here or nowhere."""
    where = context.state(context.deadline(ANSWERS_S)).where(guest)
    return where if where and where != context.nodes.own else ""


@dataclass
class DiskOperation(Operation[Route, Union[Result, Relayed]]):
    """Changes the disks of a guest. ``wants_json`` is the form of a relayed answer.

    Its plan has no claim: a long preparation must not keep maintenance out.
    ``domain.downtime`` holds the claim for as long as the guest is stopped.
    """

    guest: str
    consent: Consent
    wants_json: bool
    accepts_saved = True  # only outside of a cluster: see ``command.offline``

    def run(self, context: Context) -> DiskOutcome[Result]:
        """Hand it to the runner. The disks are real also with a saved CIB."""
        runner.require_root(context, self.name)
        return runner.run(self, context, self.consent)

    def look_again(self, context: Context, plan: Plan[Route]) -> Sequence[Refusal]:
        """Object to nothing: the work checks the disks again before it changes them."""
        return ()

    def execute(self, context: Context, plan: Plan[Route]) -> Result | Relayed:
        """Do the work here, or on the guest's node."""
        if plan.details.node:
            flags = ["--json"] if self.wants_json else []
            return plan.details.relay(context, *flags)
        return self._work(context)

    @abstractmethod
    def _work(self, context: Context) -> Result:
        """Change the disks on this node."""

    @property
    def _is_reviewed(self) -> bool:
        """Return whether somebody reads the plan before anything is done."""
        return self.consent.is_dry_run or "--yes" not in self.consent.overrides

    def _planned(
        self,
        route: Route,
        question: str = "",
        loses: str = "",
        summary: str = "",
        **facts: object,
    ) -> Plan[Route]:
        facts = {"guest": self.guest, "relayed_to": route.node or None, **facts}
        return Plan(route, question, None, facts=facts, loses=loses, summary=summary)

    def _warn_of_stop(self, context: Context, node: str) -> None:
        """Name the resources that Pacemaker stops or moves with the guest."""
        if node and not self._is_reviewed:
            return  # the other node does
        deadline = context.deadline()
        if others := dependents(context.cluster.read(deadline), self.guest, deadline):
            context.notice(
                f"warning: while {self.guest} is stopped, Pacemaker stops or moves "
                f"{', '.join(others)}"
            )
