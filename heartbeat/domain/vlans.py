"""Asks the nodes whether they can give a guest its VLANs. Changes nothing."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

from vmha.agents.network import request
from vmha.agents.network.vlan import Vlan
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.context import Context


def obstacles(
    context: Context, nodes: Iterable[str], vlans: Sequence[Vlan]
) -> list[str]:
    """Return "NODE: why not" for each; also for a silent node, or an older vmha."""
    if not vlans:
        return []
    script = request.script(request.CHECK, vlans)
    deadline = context.deadline()
    asked = {node: partial(context.nodes.run, node, script, deadline) for node in nodes}
    sentences = []
    for node, answer in together(asked, deadline).items():
        if isinstance(answer, AgentError):
            sentences.append(f"{node}: {request.unanswered(str(answer))}")
        else:
            sentences += [f"{node}: {line}" for line in answer.splitlines()]
    return sentences
