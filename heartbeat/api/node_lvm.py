"""``vmha node-lvm``: one step on this node's volumes of a shared volume group."""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import lvm_group


def node_lvm(context: Context, text: str) -> object:
    """Carry out a request in JSON; a refusal of the step is part of the reply."""
    if context.is_saved:
        raise Refused("vmha node-lvm does not work on a saved CIB: unset CIB_file")
    return lvm_group.CALL.serve(context, text, context.deadline(lvm_group.STEP_S))
