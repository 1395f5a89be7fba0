"""One patch of the CIB as an operation, with the journal from which it is undone.

It takes no claim, because it may be the remedy that a maintenance waits for. Pacemaker
refuses it if the CIB is no longer the planned one. The status changes by itself, so the
change is then planned again, and made if that plan is the same.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Optional

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.apply import cluster_file, starts
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.target import Conflict
from vmha.heartbeat.apply.undo import FOLDER, Journal
from vmha.heartbeat.cluster import fence_keys
from vmha.heartbeat.cluster.live import Moved
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Operation, Outcome, Plan
from vmha.heartbeat.records.revisions import named, naming
from vmha.heartbeat.text.durations import duration

TRIES = 5

ChangePlan = Plan[Optional[Proposal]]
"""It has no proposal if it is refused before one can be made."""
ChangeOutcome = Outcome[Optional[Proposal], str]
"""Its result is what went wrong after the change, "" for nothing."""


class Limits(NamedTuple):
    """How long Pacemaker's tools may take, and how long its work is waited for.

    Unless it ``may_restart``, a change that would restart a guest is a conflict.
    """

    timeout_s: float
    wait_s: float | None = None
    may_restart: bool = True


def journal(context: Context) -> Journal:
    """Return where applies are kept: beside a saved CIB, or on this node."""
    saved = context.environ.get("CIB_file")
    return Journal(f"{saved}.undo" if saved else FOLDER)


def _restarts(proposal: Proposal) -> Iterator[Conflict]:
    """Pacemaker's "move" is a stop and a start; a live one is called "migrate"."""
    for action in proposal.actions:
        if action.kind in ("restart", "move"):
            text = f"{action.resource} would be restarted, which --no-restart forbids"
            yield Conflict(f"resource {action.resource}", text)


def planned(proposal: Proposal, may_restart: bool = True) -> ChangePlan:
    """Return the plan for a proposal; no flag accepts a conflict as it stands."""
    if not may_restart:
        conflicts = (*proposal.conflicts, *_restarts(proposal))
        proposal = proposal._replace(conflicts=conflicts)
    refusals = [
        Refusal(
            "conflict", c.sentence, facts={"subject": c.subject, "option": c.option}
        )
        for c in proposal.conflicts
    ]
    is_empty = not (proposal.changes or proposal.reasons or refusals)
    if not refusals:
        refusals = [Refusal("objection", text, "--force") for text in proposal.reasons]
    facts = proposal.as_json()
    return Plan(proposal, "Make this change?", None, refusals, facts, is_empty)


def patch(
    context: Context, proposal: Proposal, revision: str | None, deadline: Deadline
) -> None:
    """Change the configuration, and in the same step the file's current revision."""
    before, after = proposal.before, proposal.after
    if revision is None:
        context.cluster.change(before, after, deadline)
    elif proposal.changes:
        context.cluster.change(before, naming(after, revision), deadline)
    else:
        cluster_file.switch(context, named(before), revision, deadline)


def _spread_keys(context: Context, proposal: Proposal) -> None:
    """Bring new keys of guest clusters to the hosts now, not with their timers."""
    if not context.is_root or context.is_saved:
        return
    before, after = Configuration(proposal.before), Configuration(proposal.after)
    keys = fence_keys.configured(after)
    has_new_hosts = keys and {*after.hosts} - {*before.hosts}
    if has_new_hosts or keys != fence_keys.configured(before):
        for problem in fence_keys.spread(after, context.nodes, context.deadline()):
            context.notice(f"warning: {problem}")


@dataclass
class ConfigurationChange(Operation[Optional[Proposal], str]):
    """One patch of the CIB, which Pacemaker's own group may make too."""

    needs_root = False
    accepts_saved = True
    limits: Limits

    @abstractmethod
    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Patch the CIB, and keep the journal."""

    def look_again(self, context: Context, plan: ChangePlan) -> tuple[()]:
        """Leave that to Pacemaker: the patch carries the version of the CIB."""
        return ()

    def execute(
        self,
        context: Context,
        plan: ChangePlan,
        objections: Callable[[], Sequence[Refusal]] = tuple,
    ) -> str:
        """Make the change and wait for Pacemaker; a change that was made stays made.

        ``objections`` repeats the caller's own checks, after a change of the status.
        """
        proposal = plan.details
        timeout_s, wait_s, _ = self.limits
        if proposal is None:
            raise Refused("there is no change to make")
        proposal = self._changed(context, proposal, objections)
        _spread_keys(context, proposal)
        if wait_s is None:
            return ""
        problems = []
        if not context.settle(wait_s, "Pacemaker has finished"):
            limit = duration(wait_s, exact=True)
            problems.append(f"Pacemaker has not finished within {limit}")
        try:
            now = context.cluster.read(context.deadline(timeout_s))
            problems += starts.failed(proposal.before, now)
        except AgentError as error:
            problems.append(f"its result is unknown: {error}")
        return "; ".join(problems)

    def _changed(
        self,
        context: Context,
        agreed: Proposal,
        objections: Callable[[], Sequence[Refusal]],
    ) -> Proposal:
        """Patch the CIB; return the proposal that Pacemaker has taken."""
        proposal = agreed
        for _ in range(TRIES - 1):
            try:
                self.change(context, proposal, context.deadline(self.limits.timeout_s))
            except Moved as moved:
                if not moved.is_status:
                    raise
                context.progress("the cluster's status has changed: planning again")
                again = self.plan(context)
                if not (again.details and again.details.is_same(agreed)):
                    raise
                self.look_again(context, again)
                if objections():
                    raise
                proposal = again.details
            else:
                return proposal
        self.change(context, proposal, context.deadline(self.limits.timeout_s))
        return proposal
