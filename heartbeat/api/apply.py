"""``vmha apply``: makes the cluster what the file says, in one step, or not at all.

A change of the configuration takes no claim, because it may be the remedy that a
maintenance waits for. Pacemaker refuses it if the CIB is no longer the planned one.
"""

from __future__ import annotations

import os
from abc import abstractmethod
from dataclasses import dataclass, replace
from typing import NamedTuple, Optional

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.files import STDIN, rewrite
from vmha.heartbeat.api import cluster_file
from vmha.heartbeat.api.cluster_file import NAME, Draft
from vmha.heartbeat.api.diff import Scope, compared
from vmha.heartbeat.apply import starts, succession, withheld
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.undo import FOLDER, KEPT, SHARED, Journal, steps, text_of
from vmha.heartbeat.cluster import fence_keys
from vmha.heartbeat.cluster.live import Moved, version
from vmha.heartbeat.clusterfile import comments, reading
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.records.revisions import Revision, named, naming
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
    path: str | None,
    scope: Scope,
    against: str | None = None,
) -> ChangeOutcome:
    """Apply a file, or the cluster's; ``against`` is the version the CIB must have."""
    draft = cluster_file.read(context, path)
    if "--overwrite" in consent.overrides:
        draft = draft._replace(is_current=True)
    operation = Apply(limits, draft, scope, against)
    outcome = runner.run(operation, context, consent)
    proposal = outcome.plan.details
    if proposal and outcome.plan.is_empty and not consent.is_dry_run:
        operation.keep_text(context, proposal)
    return outcome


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

    def execute(self, context: Context, plan: ChangePlan) -> str:
        """Make the change and wait for Pacemaker; a change that was made stays made."""
        proposal, (timeout_s, wait_s) = plan.details, self.limits
        if proposal is None:
            raise Refused("there is no change to make")
        self.change(context, proposal, context.deadline(timeout_s))
        _spread_keys(context, proposal)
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
    """Applies a draft, which becomes the cluster's file; ``command`` has edited it."""

    name = "apply"
    draft: Draft
    scope: Scope
    against: str | None = None
    command: str = "add"
    is_announced: bool = True

    def plan(self, context: Context) -> ChangePlan:
        """Compare the file with the cluster."""
        deadline = context.deadline(self.limits.timeout_s)
        live = context.cluster.read(deadline)
        if self.against is not None and self.against != version(live):
            raise Moved(self.against, version(live))
        proposal = compared(context, live, self.draft, self.scope, deadline)
        _, masked = comments.without_secrets(self.draft.text)
        if context.revisions:
            for line in masked:
                context.notice(
                    f"warning: line {line} seems to hold a secret, which "
                    f"is left out of {NAME}"
                )
        plan = planned(proposal)
        is_edit = proposal.file_changes and not self.draft.path
        return replace(plan, is_empty=False) if is_edit else plan

    def look_again(self, context: Context, plan: ChangePlan) -> tuple[()]:
        """Refuse to overwrite what somebody has written into the file meanwhile."""
        path = self.draft.unedited and self.draft.path
        if path and reading.read_text(path) != self.draft.on_disk:
            raise Refused(f"{path} was edited meanwhile: try again")
        return ()

    def keep_text(self, context: Context, proposal: Proposal) -> None:
        """Store a file that changes no configuration: undo does not count that."""
        if context.revisions is None:
            return
        revision = self._revised(context)
        if revision == cluster_file.basis(context, self.draft):
            return
        try:
            checksum = cluster_file.spread(context, revision, proposal.before)
            patch(context, proposal, checksum, context.deadline(self.limits.timeout_s))
        except (AgentError, CannotDo) as error:
            context.notice(f"warning: {NAME} is not updated: {error}")
        else:
            context.notice(f"{self.draft.file.path} is now {NAME}.")

    def _revised(self, context: Context) -> Revision:
        draft = self.draft
        former = cluster_file.basis(context, draft) or Revision("")
        text, _ = comments.without_secrets(draft.text)
        if not draft.path:
            return succession.rewritten(former, text, self.command)
        # No conflict keeps another copy from bringing a removed guest back.
        is_removal = draft.unedited and self.scope.remove
        command = succession.REMOVE_FROM_COPY if is_removal else ""
        revision = succession.rewritten(former, text, command)
        if draft.path in STDIN:  # the next text from there may be anybody's
            return revision
        private = draft.text if draft.unedited else draft.on_disk
        return succession.acknowledged(revision, private, draft.origin(context))

    def _spread(self, context: Context, proposal: Proposal, shared: str) -> str:
        revision = self._revised(context)
        revision = revision._replace(
            node=context.nodes.own,
            at_s=context.now_s(),
            journal=shared,
            earlier=(named(proposal.before), *revision.earlier)[:KEPT],
            amendments=(),
        )
        return cluster_file.spread(context, revision, proposal.before)

    def change(self, context: Context, proposal: Proposal, deadline: Deadline) -> None:
        """Keep what undoes the change, make it, then edit the private copy."""
        path, applies = self.draft.file.path, journal(context)
        words = {
            "file": path,
            "cluster": self.draft.file.name,
            "time": moment(context.now_s()),
        }
        made, revision = steps(proposal.before, proposal.after), None
        if context.revisions:
            words[SHARED] = os.urandom(8).hex()
            shared = text_of(withheld.hidden(made), words)
            revision = self._spread(context, proposal, shared)
        try:
            kept = applies.write(made, words)
        except OSError as error:
            why = f"the data for undo cannot be saved: {error}"
            raise CannotDo(f"nothing was changed, because {why}") from error
        try:
            patch(context, proposal, revision, deadline)
        except Unreachable:  # Pacemaker may have taken the patch
            raise
        except AgentError:
            applies.drop(kept)
            raise
        try:
            if self.draft.unedited and self.draft.path:
                rewrite(path, self.draft.text)
        except OSError as error:
            text = f"the cluster was changed, but {path} cannot be written"
            remedy = "Make the same change there by hand"
            raise CannotDo(f"{text}: {error.strerror}. {remedy}", "--file") from error
        ways = "To check the cluster: vmha status. To revert the change: vmha undo"
        if self.is_announced:
            context.stage(f"Applied {path}. {ways}")
