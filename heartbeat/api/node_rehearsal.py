"""``vmha node-rehearsal``: whether guests of this node could move live now."""

from __future__ import annotations

from vmha.heartbeat.nodes.preflight import LONGEST_S, REQUEST, Rehearsed, here
from vmha.heartbeat.operation.context import Context


def rehearse(context: Context, request: str) -> dict[str, Rehearsed]:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    moves = REQUEST.read(request, "standard input")
    return here(context, moves, context.deadline(LONGEST_S))
