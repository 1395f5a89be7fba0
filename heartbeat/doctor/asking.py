"""Asks the nodes for their facts: this one in this process, the others over ssh.

Called by ``api.check``. As root, without prompts, known hosts only, all at the same
time, and bounded. There is no daemon of ours: ssh runs ``vmha node-facts`` there. A
node that did not answer is returned with the reason, never left out.
"""

from __future__ import annotations

import os
import time
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.doctor import facts
from vmha.heartbeat.doctor.evidence import Facts, Reading

BOUND_S = 10.0


class NodeFacts(NamedTuple):
    """The facts of the nodes that answered, and why others did not."""

    facts: Mapping[str, Facts]
    unasked: Mapping[str, str]


def ask(nodes: Sequence[str], own: str, environ: Mapping[str, str]) -> NodeFacts:
    """Ask every node for its facts, within BOUND_S for all of them together.

    ``own`` is this node's name, "" where it is none of them.
    """
    from vmha.heartbeat.cluster.parallel import together

    deadline = Deadline(BOUND_S)
    questions = {
        node: partial(_own, node, deadline)
        if node == own
        else partial(_other, node, remote.Nodes(own, environ), deadline)
        for node in nodes
    }
    answers = together(questions, deadline)
    return NodeFacts(
        {n: a for n, a in answers.items() if isinstance(a, Facts)},
        {n: str(a) for n, a in answers.items() if isinstance(a, AgentError)},
    )


def read(text: str, node: str = "") -> Facts:
    """Read facts from JSON; raises Refused for what is none.

    ``node`` is the cluster's name of the node that was asked, "" to believe the facts.
    """
    raw = facts.FORMAT.pairs(text, "the answer")
    if facts.FORMAT.key not in raw:
        raise facts.FORMAT.damaged("the answer", "it does not name its format")
    answer = Reading(raw)
    name = node or answer.text("node")
    if not name:
        raise Refused("the answer does not name its node")
    return Facts(name, answer)


def _own(node: str, deadline: Deadline) -> Facts:
    began_s = time.time()
    answer = Reading(facts.gather(deadline))
    return _timed(Facts(node, answer), began_s)


def _other(node: str, nodes: remote.Nodes, deadline: Deadline) -> Facts:
    began_s = time.time()
    said = nodes.call(node, ["node-facts", "--json"], deadline).stdout
    return _timed(read(said, node), began_s)


def _timed(found: Facts, began_s: float) -> Facts:
    """Compare a node's clock with ours: it read the time somewhere in between."""
    took_s = time.time() - began_s
    clock = found.answer.part("time")
    there_s = clock.number("epoch_s") if clock is not None else None
    if there_s is None:
        return found
    offset_s = there_s - (began_s + took_s / 2)
    return Facts(found.node, found.answer, offset_s, took_s / 2)


def own_name(deadline: Deadline) -> str:
    """Return the cluster's name of this node, "" where it belongs to no cluster."""
    try:
        return facts.own_name(deadline)
    except AgentError:
        return "" if not os.path.exists("/etc/corosync") else os.uname().nodename
