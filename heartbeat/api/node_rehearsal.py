"""``vmha node-rehearsal``: whether guests of this node could move live now."""

from __future__ import annotations

from vmha.heartbeat.nodes.preflight import CALL, LONGEST_S
from vmha.heartbeat.operation.context import Context


def rehearse(context: Context, request: str) -> object:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    return CALL.serve(context, request, context.deadline(LONGEST_S))
