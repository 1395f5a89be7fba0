"""``vmha diff``: what applying a cluster file would change; changes nothing."""

from __future__ import annotations

from vmha.heartbeat.apply import (
    cluster_file,
)
from vmha.heartbeat.apply.comparison import (
    Scope,
    compared,
)
from vmha.heartbeat.apply.proposal import Proposal, propose
from vmha.heartbeat.cluster import saved
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.clusterfile import reading
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage


def diff(
    context: Context, path: str | None, scope: Scope, cib: str | None, timeout_s: float
) -> Proposal:
    """Compare a cluster file with the cluster, or with the saved CIB ``cib``."""
    if cib is None:
        draft = cluster_file.read(context, path)
        deadline = context.deadline(timeout_s)
        return compared(context, context.cluster.read(deadline), draft, scope, deadline)
    if path is None:
        raise BadUsage("a saved CIB has no cluster file: name one", "FILE")
    file = reading.read(path)
    deadline = context.deadline(timeout_s)
    document = parsed(saved.text(cib, deadline), cib)
    return propose(document, file, deadline, *scope, context.progress)
