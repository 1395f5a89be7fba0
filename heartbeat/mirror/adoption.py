"""Gives a node the mirrors that only its peer knows, as after a new installation.

Called by ``vmha mirror rebuild``, and by ``vmha setup`` outside the cluster. The new
half has blank metadata, so DRBD can only make it the target of a full resync. The peer
is only read, and may have an older vmha. Functions raise AgentError.
"""

from __future__ import annotations

import shlex

from vmha.agents.mirror import resource
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.mirror import steps
from vmha.heartbeat.mirror.steps import Reply, Request
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage import local_mirror
from vmha.heartbeat.storage.mirror_status import MirrorStatus


def ask(nodes: Nodes, node: str, request: Request) -> Reply:
    """Let a node take a step."""
    text = steps.REQUEST.text(request)
    deadline = Deadline(steps.LOOK_S + steps.STEP_S)
    answer = nodes.run(node, "vmha node-mirror", deadline, text)
    reply = steps.REPLY.read(answer, f"the answer of {node}")
    if reply.refused:
        raise Refused(f"{node}: {reply.refused}")
    return reply


def against_source(peer: str, name: str, side: MirrorStatus) -> Refusal | None:
    """Return why the peer's copy must not be the source.

    Beside a blank half, DRBD would also call a copy current that may be old. That is a
    person's decision.
    """
    if side.state.is_up_to_date and not side.is_split:
        return None
    text = (
        f"the copy of {name} on {peer} is not known to be up to date "
        f"({side.problem or side.state}): vmha mirror on {peer} shows the way out"
    )
    return Refusal("no-source", text)


def adopt(nodes: Nodes, node: str, peer: str, name: str) -> None:
    """Make a node's half of a mirror, with the files that go with it."""
    side = ask(nodes, peer, Request(steps.LOOK)).side(name)
    if refusal := against_source(peer, name, side):
        raise Refused(refusal.text)
    local_files.copy(nodes, peer, node, local_mirror.files(name))
    path = shlex.quote(resource.path_of(name))
    peer_file = nodes.run(peer, f"cat {path}", Deadline(steps.LOOK_S))
    parts = ask(nodes, peer, Request(steps.PARTS)).parts
    ask(nodes, node, Request(steps.ADOPT, name, parts, peer_file))
