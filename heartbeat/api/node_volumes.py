"""``vmha node-volumes``: one step on this node's side of a mirror."""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import local_mirror


def node_volumes(context: Context, text: str) -> object:
    """Carry out a request in JSON; a refusal of the step is part of the reply."""
    if context.is_saved:
        raise Refused("vmha node-volumes does not work on a saved CIB: unset CIB_file")
    return local_mirror.CALL.serve(context, text, context.deadline(local_mirror.STEP_S))
