"""The change that applies a draft, which then becomes the cluster's file.

Called by ``vmha apply`` and ``edit``, and by each command that adds or removes a guest.
"""

from __future__ import annotations

import os
from dataclasses import dataclass, replace

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.files import STDIN, rewrite
from vmha.heartbeat.apply import cluster_file, open_restores, succession, withheld
from vmha.heartbeat.apply.change import (
    ChangePlan,
    ConfigurationChange,
    journal,
    patch,
    planned,
)
from vmha.heartbeat.apply.cluster_file import NAME, Draft
from vmha.heartbeat.apply.comparison import Scope, compared
from vmha.heartbeat.apply.proposal import Proposal
from vmha.heartbeat.apply.undo import KEPT, SHARED, steps, text_of
from vmha.heartbeat.cluster.live import Moved, version
from vmha.heartbeat.clusterfile import comments, reading
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records.revisions import Revision, named
from vmha.heartbeat.text.times import moment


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
        proposal = open_restores.verified(context, proposal)
        plan = planned(proposal, self.limits.may_restart)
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
        path = self.draft.file.path
        applies = journal(context)
        words = {
            "file": path,
            "cluster": self.draft.file.name,
            "time": moment(context.now_s()),
        }
        made = steps(proposal.before, proposal.after)
        revision = None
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
            context.conclude(f"Applied {path}. {ways}")
