"""``vmha node-recover``: one round of vmha-recover.timer, on each member."""

from __future__ import annotations

import time

from vmha.agents import copied
from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.notes import Notes
from vmha.heartbeat.cluster import failcounts, services
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records import live_restores


def node_recover(context: Context) -> list[str]:
    """Retry what has failed, and probe the guests' services; return the problems."""
    if context.is_saved or not context.is_root:
        raise CannotDo("vmha node-recover needs root and a running cluster")
    cib = Configuration(context.cluster.read(context.deadline()))
    problems = _fetch_definitions(context, cib) if copied.revisions(cib) else []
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
    if _is_dc(context, cib):
        for guest in live_restores.of(cib):
            problems += _follow_restore(context, guest)
    if copied.revisions(cib):
        problems += _commit_saved(context, cib)
    return problems


def _commit_saved(context: Context, cib: Configuration) -> list[str]:
    from vmha.heartbeat.storage import guest_files, host_files

    for config in host_files.unpublished(cib):
        try:
            guest_files.commit_saved(context, config)
        except (AgentError, OSError) as error:  # a silent host would delay each one
            return [f"not all hosts have the saved {config}: {error}"]
    return []


def _follow_restore(context: Context, guest: str) -> list[str]:
    from vmha.heartbeat.backup.restore.following import Following

    try:
        Following(context, guest).look(may_wait=False)
    except AgentError as error:
        return [f"the live restore of {guest} cannot be followed: {error}"]
    return []


def _fetch_definitions(context: Context, cib: Configuration) -> list[str]:
    """Get what a probe could not; a retry spares the hosts that lack a definition."""
    from vmha.heartbeat.storage import host_files

    problems = []
    patience = context.deadline(host_files.STEP_S)  # the next round does the rest
    for config in host_files.outdated(cib):
        try:
            host_files.fetch(context, config)
        except AgentError as error:
            problems.append(str(error))
        if patience.expired():
            break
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
