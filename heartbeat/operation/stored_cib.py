"""Waits until a change of the CIB can no longer be lost.

Pacemaker confirms a patch before it writes it, and also on a node that has just been
cut off. The other nodes' CIB may replace that one later. So a command waits here before
it does to files what only the changed CIB explains.
"""

from __future__ import annotations

from functools import partial

from vmha.agents.cib import stored
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import shutdown
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.context import Context

STORES_S = 90.0  # a member that is lost meanwhile must be fenced
ANSWERS_S = 15.0
AGAIN_S = 0.5


def await_text(context: Context, text: str, subject: str) -> set[str]:
    """Wait until each member that is not proven off has a CIB with this text on disk.

    Returns them. They have quorum, so no nodes get quorum without one of them. Raises
    AgentError, whose sentence calls the change ``subject``.
    """
    deadline = context.deadline(STORES_S)
    members: set[str] = set()
    while problem := _why_unstored(context, text, members, deadline):
        if deadline.remaining_s() < ANSWERS_S:
            raise Refused(f"{subject} would not survive a power cut: {problem}")
        context.show_wait("each member has stored the configuration", deadline)
        deadline.sleep(AGAIN_S)
    return members


def await_attribute(context: Context, name: str, value: str, subject: str) -> None:
    """Do the same for an XML attribute whose value needs no escaping."""
    if not context.is_saved:  # the tools write a saved CIB themselves
        await_text(context, f' {name}="{value}"', subject)


def _why_unstored(
    context: Context, text: str, members: set[str], deadline: Deadline
) -> str:
    limit = deadline.part(ANSWERS_S)
    state = context.state(limit)
    if not state.has_quorum:
        return "the cluster has no quorum"
    script = stored.awaiting_text(shutdown.STORED_CIB, text)
    questions = {
        name: partial(context.nodes.run, name, script, limit)
        for name, node in state.nodes.items()
        if (node.is_online or node.is_unclean) and not node.is_remote
        if name not in members
    }
    problem = ""
    for name, answer in together(questions, limit).items():
        if isinstance(answer, AgentError):
            problem = f"{name}: {answer}"
        else:
            members.add(name)
    return problem
