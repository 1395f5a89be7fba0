"""``vmha node-files``: one step on this host's copy of a guest's definition."""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import host_files


def node_files(context: Context, text: str) -> object:
    """Carry out a request in JSON."""
    _admit(context)
    return host_files.CALL.serve(context, text, context.deadline(host_files.STEP_S))


def fetch(context: Context, config: str) -> None:
    """Get the current revision of a definition, unless this host has it."""
    _admit(context)
    host_files.fetch(context, config)


def _admit(context: Context) -> None:
    if context.is_saved or not context.is_root:
        raise Refused("vmha node-files needs root and a running cluster")
