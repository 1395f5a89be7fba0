"""What a draft of the cluster file would change, with the objections of the nodes.

Called before ``vmha diff`` prints a change, and before any command makes one.
"""

from __future__ import annotations

from difflib import unified_diff
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.apply import (
    cluster_file,
    guest_nodes,
    outside_group,
    passwords,
    sizes,
    succession,
    watchdog,
)
from vmha.heartbeat.apply.cluster_file import NAME, Draft, Overtaken
from vmha.heartbeat.apply.difference import changes
from vmha.heartbeat.apply.proposal import Proposal, applied, as_it_is, propose
from vmha.heartbeat.clusterfile import comments, sites
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.revisions import Superseded, named

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.heartbeat.apply.proposal import WhenReady


class Scope(NamedTuple):
    """Whether resources of others are taken over, and missing guests removed.

    ``when_ready`` shows the forecast a storage that will be made before the change.
    ``amended`` adds to the CIB what no file says, such as that a new guest is stopped.
    """

    adopt: bool = False
    remove: bool = False
    when_ready: WhenReady = as_it_is
    amended: Callable[[etree._Element], etree._Element] = as_it_is


def compared(
    context: Context,
    live: etree._Element,
    draft: Draft,
    scope: Scope,
    deadline: Deadline,
) -> Proposal:
    """Return what a draft would do to the cluster and its file; raises Overtaken."""
    if draft.revision not in (None, named(live)):
        raise Overtaken
    proposal = _configured(context, live, draft, scope, deadline)
    warnings = [*sites.warnings(draft.file)]
    if draft.unedited is None:  # else a command has written the sizes
        warnings += sizes.warnings(proposal, draft.file)
    for warning in warnings:
        context.notice(f"warning: {warning}")
        proposal = proposal._replace(warnings=(*proposal.warnings, warning))
    if (revision := cluster_file.basis(context, draft)) is None:
        return proposal
    reasons = [*proposal.reasons]
    reverts = []
    if draft.path and not draft.is_current:
        missed = cluster_file.missed_by(context, draft, revision, live)
        if succession.protected(revision, missed):
            reverts = [former.setting for former in missed]
            way = "vmha apply --overwrite reverts them"
            reasons.append(f"{_outdated(draft, missed)}; {way}")
        elif missed:
            warning = _outdated(draft, missed)
            context.notice(f"warning: {warning}")
            proposal = proposal._replace(warnings=(*proposal.warnings, warning))
    if draft.unedited and draft.is_current:  # pcs or an older vmha may have been used
        drift = changes(live, applied(live, draft.unedited, deadline).cib)
        if also := {c.subject for c in drift} & {c.subject for c in proposal.changes}:
            reasons.append(
                f"the cluster differs from its file, so this also changes "
                f"{listed(sorted(also))}: see vmha diff, then vmha edit or vmha apply"
            )
    lines = text_changes(revision.text, comments.without_secrets(draft.text)[0])
    return proposal._replace(
        reasons=tuple(reasons), file_changes=lines, reverts=tuple(reverts)
    )


def _outdated(draft: Draft, missed: list[Superseded]) -> str:
    what = listed([f"{former.setting} (vmha {former.command})" for former in missed])
    return (
        f"{draft.path} would revert changes to {NAME}: {what}. Use vmha edit, or "
        "update your copy from vmha edit --print"
    )


def text_changes(old: str, new: str) -> tuple[str, ...]:
    """Return the hunks of a unified diff."""
    return tuple(unified_diff(old.split("\n"), new.split("\n"), n=0, lineterm=""))[2:]


def _configured(
    context: Context,
    live: etree._Element,
    draft: Draft,
    scope: Scope,
    deadline: Deadline,
) -> Proposal:
    """Return what applying the file would do, with the objections of the nodes.

    A saved CIB may be of another cluster: then the files of this machine do not count.
    """
    completes = draft.unedited is None  # a command for one guest leaves the others
    proposal = propose(live, draft.file, deadline, *scope, context.progress, completes)
    proposal = outside_group.verified(context, proposal)
    proposal = guest_nodes.verified(context, proposal)
    if not context.is_saved and watchdog.is_trusted_more(proposal):
        proposal = watchdog.verified(proposal, context.nodes, deadline)
    before, after = Configuration(proposal.before), Configuration(proposal.after)
    if context.is_saved or not (files := passwords.new_files(before, after)):
        return proposal
    required = passwords.must_answer(Configuration(live), after)
    nodes = context.nodes
    lacking, unasked = passwords.ask(files, before.members, nodes, deadline, required)
    for warning in unasked:
        context.notice(f"warning: {warning}")
    reasons = (*proposal.reasons, *lacking)
    return proposal._replace(reasons=reasons, warnings=tuple(unasked))
