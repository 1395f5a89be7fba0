"""One step of a resize on this node, for the node that holds the claim."""

from __future__ import annotations

from vmha.heartbeat.guests.resize import calls
from vmha.heartbeat.operation.context import Context


def node_hardware(context: Context, request: str, is_edit: bool = False) -> object:
    """Carry out a request in JSON; a refusal is part of the reply."""
    if is_edit:
        return calls.EDIT_CALL.serve(context, request, context.deadline())
    return calls.served(context, request)
