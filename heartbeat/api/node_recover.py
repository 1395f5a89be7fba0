"""``vmha node-recover``: one round of vmha-recover.timer, on each member."""

from __future__ import annotations

import time

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.notes import Notes
from vmha.heartbeat.cluster import failcounts, services
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo


def node_recover(context: Context) -> list[str]:
    """Retry what has failed, and probe the guests' services; return the problems."""
    if context.is_saved or not context.is_root:
        raise CannotDo("vmha node-recover needs root and a running cluster")
    cib = Configuration(context.cluster.read(context.deadline()))
    problems = []
    try:
        if failcounts.recorded(cib) and _is_dc(context, cib):
            from vmha.heartbeat.recovery import clearing

            clearing.clear(context, Notes("recovery"), time.monotonic())
    except (AgentError, OSError) as error:
        problems.append(f"failures cannot be cleared: {error}")
    try:
        if services.is_in_use(cib):
            _watch_services(context)
    except (AgentError, OSError) as error:
        problems.append(f"the guests' services cannot be watched: {error}")
    return problems


def _watch_services(context: Context) -> None:
    """Each step reads the CIB anew, because the one before may have changed it."""
    from vmha.heartbeat.history import recorder
    from vmha.heartbeat.history.ledger import Ledger
    from vmha.heartbeat.service.look import look

    look(context, Configuration(context.cluster.read(context.deadline())))
    cib = Configuration(context.cluster.read(context.deadline()))
    recorder.keep_services(Ledger(), cib, context.nodes.own, context.now_s())


def _is_dc(context: Context, cib: Configuration) -> bool:
    own = cib.members.get(context.nodes.own)
    return own is not None and own.get("id") == cib.root.get("dc-uuid")
