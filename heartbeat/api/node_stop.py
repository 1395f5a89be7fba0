"""``vmha node-stop``: this node's part in the power-off of a guest."""

from __future__ import annotations

from vmha.heartbeat.domain.power_off import CALL, NODE_S
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context


def power_off(context: Context, request: str) -> object:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    runner.require_root(context, "node-stop")
    return CALL.serve(context, request, context.deadline(NODE_S))
