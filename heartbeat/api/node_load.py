"""``vmha node-load``: this node records its load, or answers another node."""

from __future__ import annotations

from vmha.heartbeat.load.node import CALL, NODE_S, Recorder
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo


def answer(context: Context, request: str) -> object:
    """Answer another node's request; raises AgentError."""
    return CALL.serve(context, request, context.deadline(NODE_S))


def record(context: Context) -> None:
    """Do one round. A lasting problem is logged once; ``vmha load`` keeps naming it."""
    if not context.is_root:
        raise CannotDo("vmha node-load needs root")
    try:
        problem = Recorder(context.deadline(NODE_S)).record(context.now_s())
    except OSError as error:
        raise CannotDo(f"the load cannot be recorded: {error}") from error
    if problem:
        context.notice(f"warning: {context.host_name}: {problem}")
