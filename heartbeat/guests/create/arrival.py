"""Waits until a new guest runs, and until it answers. Reports only what it has seen."""

from __future__ import annotations

import shlex
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.operation.context import Context

STARTS_S = 300.0
POLL_S = 2.0


class Arrival(NamedTuple):
    """Where it runs, or the ``problem``; ``answered_s`` counts from its start."""

    node: str = ""
    problem: str = ""
    address: str = ""
    answered_s: float | None = None


def started(context: Context, name: str) -> Arrival:
    """Wait until the guest runs, or Pacemaker has nothing left to try."""
    deadline = context.begin_wait(f"{name} has started", STARTS_S)
    while True:
        try:
            is_over = context.cluster.settle(deadline.part(10.0)) or deadline.expired()
            state = context.state(context.deadline())
        except AgentError as error:  # the start may keep this node busy
            if deadline.expired():
                return Arrival(problem=f"its state is unknown: {error}")
            deadline.sleep(POLL_S)
            continue
        own = state.resources.get(name)
        if own and own.role == "Started" and own.nodes and not own.is_failed:
            return Arrival(own.nodes[0])
        if is_over:
            why = (
                f"{f.node}: {f.reason}" for f in state.failures if f.resource == name
            )
            return Arrival(problem=next(why, "Pacemaker has not started it"))


def answered(
    context: Context, name: str, node: str, expected: str, limit_s: float
) -> Arrival:
    """Wait until an address of the guest answers a ping from its node.

    Another machine may answer at the ``expected`` one. So that ping only fills the
    node's neighbour table, in which libvirt looks for the guest's MAC address.
    """
    cib = Configuration(context.cluster.read(context.deadline()))
    deadline = context.begin_wait(f"{name} answers on {node}", limit_s)
    began_s = context.now_s()
    address = ""
    while not deadline.expired():
        if expected:
            _answers(context, node, expected)
        if addresses := guest_details.of_running(context, cib, name, node).addresses:
            address = addresses[0]
            if _answers(context, node, address):
                return Arrival(node, "", address, round(context.now_s() - began_s, 1))
        deadline.sleep(POLL_S)
    return started(context, name)._replace(address=address)


def _answers(context: Context, node: str, address: str) -> bool:
    try:
        context.nodes.run(
            node, f"ping -c1 -W1 {shlex.quote(address)}", context.deadline()
        )
    except AgentError:
        return False
    return True
