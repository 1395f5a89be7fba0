"""``vmha node-guests``: what this node knows of some guests."""

from __future__ import annotations

from vmha.heartbeat.domain.guest_details import CALL, NODE_S
from vmha.heartbeat.operation.context import Context


def describe(context: Context, request: str) -> object:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    return CALL.serve(context, request, context.deadline(NODE_S))
