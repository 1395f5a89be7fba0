"""``vmha diff``: what applying a cluster file would change; changes nothing."""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.apply import passwords
from vmha.heartbeat.apply.proposal import Proposal, propose
from vmha.heartbeat.cluster import saved
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.clusterfile import reading
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render.model import ClusterFile


class Scope(NamedTuple):
    """Whether resources of others are taken over, and missing guests removed."""

    adopt: bool = False
    remove: bool = False


def diff(
    context: Context, path: str, scope: Scope, cib: str | None, timeout_s: float
) -> Proposal:
    """Compare a cluster file with the cluster, or with the saved CIB ``cib``."""
    file, deadline = reading.read(path), context.deadline(timeout_s)
    if cib is None:
        return compared(context, context.cluster.read(deadline), file, scope, deadline)
    document = parsed(saved.text(cib, deadline), cib)
    return propose(document, file, deadline, *scope, context.progress)


def compared(
    context: Context,
    live: etree._Element,
    file: ClusterFile,
    scope: Scope,
    deadline: Deadline,
) -> Proposal:
    """Return what applying the file would do, with the objections of the nodes.

    A saved CIB may be of another cluster: then the files of this machine do not count.
    """
    proposal = propose(live, file, deadline, *scope, context.progress)
    before, after = Configuration(proposal.before), Configuration(proposal.after)
    if context.is_saved or not (files := passwords.new_files(before, after)):
        return proposal
    required, nodes = passwords.must_answer(Configuration(live), after), context.nodes
    lacking, unasked = passwords.ask(files, before.members, nodes, deadline, required)
    for warning in unasked:
        context.notice(f"warning: {warning}")
    reasons = (*proposal.reasons, *lacking)
    return proposal._replace(reasons=reasons, warnings=tuple(unasked))
