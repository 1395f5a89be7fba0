"""``vmha node-stop``: this node's part in the shutdown or power-off of a guest."""

from __future__ import annotations

from vmha.heartbeat.domain.power_off import CALL, NODE_S
from vmha.heartbeat.guests import early_shutdown
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context


def power_off(context: Context, request: str) -> object:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    runner.require_root(context, "node-stop")
    return CALL.serve(context, request, context.deadline(NODE_S))


def shut_down(context: Context, request: str) -> object:
    """Do the same for a shutdown before Pacemaker's stop."""
    runner.require_root(context, "node-stop")
    deadline = context.deadline(early_shutdown.NODE_S)
    return early_shutdown.CALL.serve(context, request, deadline)
