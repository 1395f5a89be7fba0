"""``vmha node-copy``: this node copies a guest for a clone on another node."""

from __future__ import annotations

from pathlib import Path

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup.create.dispatch import copy_here
from vmha.heartbeat.backup.selection import configuration, named_guests
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import Created


def copy(context: Context, guest: str, folder: str) -> Created:
    """Return the copy, or why there is none."""
    runner.require_root(context, "node-copy")
    named_guests(configuration(context), [guest])
    try:
        return Created((copy_here(context, guest, Path(folder).absolute()),))
    except AgentError as error:
        return Created((), {guest: str(error)})
