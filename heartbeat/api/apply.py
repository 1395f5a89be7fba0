"""``vmha apply``: makes the cluster what the file says, in one step, or not at all.

A change of the configuration takes no claim, because it may be the remedy that a
maintenance waits for. Pacemaker refuses it if the CIB is no longer the planned one.
"""

from __future__ import annotations

from abc import abstractmethod
from dataclasses import dataclass
from typing import NamedTuple, Optional

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import STDIN, rewrite
from vmha.heartbeat.api.diff import Scope, compared
from vmha.heartbeat.apply import starts
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.undo import FOLDER, Journal, steps
from vmha.heartbeat.cluster.live import Moved, version
from vmha.heartbeat.clusterfile import reading
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.render.model import ClusterFile
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment

ChangePlan = Plan[Optional[Proposal]]
"""It has no proposal if it is refused before one can be made."""
ChangeOutcome = Outcome[Optional[Proposal], str]
"""Its result is what went wrong after the change, "" for nothing."""


class Limits(NamedTuple):
    """How long Pacemaker's tools may take, and how long its work is waited for."""

    timeout_s: float
    wait_s: float | None = None


def apply(
    context: Context,
    limits: Limits,
    consent: Consent,
    path: str,
    scope: Scope,
    against: str | None = None,
) -> ChangeOutcome:
    """Apply a cluster file; with ``against`` only to that version of the CIB."""
    return runner.run(
        Apply(limits, reading.read(path), scope, against), context, consent
    )


def journal(context: Context) -> Journal:
    """Return where applies are kept: beside a saved CIB, or on this node."""
    saved = context.environ.get("CIB_file")
    return Journal(f"{saved}.undo" if saved else FOLDER)


def planned(proposal: Proposal) -> ChangePlan:
    """Return the plan for a proposal; no flag accepts a conflict as it stands."""
    refusals = [
        Refusal(
            "conflict", c.sentence, facts={"subject": c.subject, "option": c.option}
        )
        for c in proposal.conflicts
    ]
    is_empty = not (proposal.changes or refusals)
    if proposal.changes and not refusals:
        refusals = [Refusal("objection", text, "--force") for text in proposal.reasons]
    facts = proposal.as_json()
    return Plan(proposal, "Make this change?", None, refusals, facts, is_empty)


def editable(path: str) -> tuple[str, ClusterFile]:
    """Return a cluster file's text and content; raises BadClusterFile."""
    if path in STDIN:
        raise CannotDo("standard input cannot be edited: name the file", "--file")
    text = reading.read_text(path)
    return text, reading.parse(text, path)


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

    def execute(self, context: Context, plan: ChangePlan) -> str:
        """Make the change and wait for Pacemaker; a change that was made stays made."""
        proposal, (timeout_s, wait_s) = plan.details, self.limits
        if proposal is None:
            raise Refused("there is no change to make")
        self.change(context, proposal, context.deadline(timeout_s))
        if wait_s is None:
            return ""
        context.progress("waiting until Pacemaker has finished ...")
        problems = []
        if not context.cluster.settle(context.deadline(wait_s)):
            limit = duration(wait_s, exact=True)
            problems.append(f"Pacemaker has not finished within {limit}")
        try:
            now = context.cluster.read(context.deadline(timeout_s))
            problems += starts.failed(proposal.before, now)
        except AgentError as error:
            problems.append(f"its result is unknown: {error}")
        return "; ".join(problems)


@dataclass
class Apply(ConfigurationChange):
    """``edit`` is the file's text before and after, if it changes with the cluster."""

    name = "apply"
    file: ClusterFile
    scope: Scope
    against: str | None = None
    edit: tuple[str, str] | None = None

    def plan(self, context: Context) -> ChangePlan:
        """Compare the file with the cluster."""
        deadline = context.deadline(self.limits.timeout_s)
        live = context.cluster.read(deadline)
        if self.against is not None and self.against != version(live):
            raise Moved(self.against, version(live))
        return planned(compared(context, live, self.file, self.scope, deadline))

    def look_again(self, context: Context, plan: ChangePlan) -> tuple[()]:
        """Refuse to overwrite what somebody has written into the file meanwhile."""
        if self.edit and reading.read_text(self.file.path) != self.edit[0]:
            raise Refused(f"{self.file.path} was edited meanwhile: try again")
        return ()

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Keep what undoes the change, make it, then edit the file."""
        path, applies = self.file.path, journal(context)
        words = {
            "file": path,
            "cluster": self.file.name,
            "time": moment(context.now_s()),
        }
        try:
            kept = applies.write(steps(proposal.before, proposal.after), words)
        except OSError as error:
            why = f"the data for undo cannot be saved: {error}"
            raise CannotDo(f"nothing was changed, because {why}") from error
        try:
            context.cluster.change(proposal.before, proposal.after, deadline)
        except AgentError:
            applies.drop(kept)
            raise
        try:
            if self.edit:
                rewrite(path, self.edit[1])
        except OSError as error:
            text = f"the cluster was changed, but {path} cannot be written"
            remedy = "Make the same change there by hand"
            raise CannotDo(f"{text}: {error.strerror}. {remedy}", "--file") from error
        ways = "To check the cluster: vmha status. To revert the change: vmha undo"
        context.stage(f"Applied {path}. {ways}")
