"""Why a guest stays down: the codes, all of them, and their sentences. Pure.

The schema of the command's output lists the same codes. What keeps a guest from each
node comes from ``obstacles``; what those do not explain, from Pacemaker's own words.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import is_true, number
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.forecast.guests import CPU
from vmha.heartbeat.forecast.obstacles import CAPACITY as OF_CAPACITY
from vmha.heartbeat.forecast.outcome import NOT_HA
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.forecast.obstacles import ClusterPlacement
    from vmha.heartbeat.forecast.scheduler import Decision

CAPACITY = "capacity"
RULE = "rule"
NO_QUORUM = "no-quorum"
NO_NODE = "no-node"
NO_FENCING = "no-fencing"
UNMANAGED = "unmanaged"
STOPPED = "stopped"
WAITING = "waiting"
UNKNOWN = "unknown"

REASONS = (
    CAPACITY,
    RULE,
    NO_QUORUM,
    NO_NODE,
    NO_FENCING,
    NOT_HA,
    UNMANAGED,
    STOPPED,
    WAITING,
    UNKNOWN,
)


class Reason(NamedTuple):
    """A code for programs and a sentence for people."""

    code: str
    text: str


def not_ha() -> Reason:
    """It is not restarted because nobody asked for it."""
    return Reason(NOT_HA, "The guest has ha: false, so it is not restarted.")


def unmanaged() -> Reason:
    """It is meant to run, but Pacemaker may not touch it."""
    text = "Pacemaker does not manage it now (maintenance), so it is not restarted."
    return Reason(UNMANAGED, text)


def no_quorum(left: int, nodes: int, remedy: str) -> Reason:
    """The nodes that are left may not run anything."""
    verb = "is" if left == 1 else "are"
    return Reason(
        NO_QUORUM,
        f"{left} of {nodes} nodes {verb} too few for quorum; {remedy} would change "
        "that.",
    )


def no_fencing(node: str) -> Reason:
    """The lost node is never proven off, so its guests are not restarted."""
    return Reason(
        NO_FENCING,
        f"{node} has no fence device, and Pacemaker restarts guests of a lost node "
        "only after it is fenced.",
    )


def unnoticed(node: str) -> Reason:
    """The scheduler's answer does not say what becomes of a lost node's guest."""
    return Reason(
        UNKNOWN,
        f"Pacemaker's scheduler does not treat {node} as lost, so a restart is not "
        "certain.",
    )


def why_down(name: str, decision: Decision, then: ClusterPlacement) -> Reason:
    """Return why Pacemaker leaves a guest down; ``then`` is the cluster afterwards."""
    cib = then.rules.cib
    if is_true(cib.options.get("stop-all-resources")):
        text = "The option stop-all-resources is set: Pacemaker stops everything."
        return Reason(STOPPED, text)
    if held := ownership.why_held(cib, name):
        return Reason(WAITING, f"Pacemaker cannot start it: {held}.")
    if fencing.starts_nothing(cib):
        text = "There is no fence device, and Pacemaker starts nothing without one."
        return Reason(NO_FENCING, text)
    left = [node for node, word in then.nodes.items() if word == "online"]
    if not left:
        return Reason(NO_NODE, "No node is left.")
    actions = [one for one in decision.actions if one.resource == name]
    for action in actions:
        if action.is_blocked and action.target:
            why = action.reason or "something that it needs does not run"
            return Reason(WAITING, f"Pacemaker cannot start it: {why}.")
    found = {node: then.obstacles(name, node) for node in left}
    allowed = [
        node for node in left if {one.code for one in found[node]} == {OF_CAPACITY}
    ]
    if allowed:
        return Reason(CAPACITY, _capacity(name, allowed, then))
    if all(found.values()):
        causes: dict[str, list[str]] = {}
        for node, obstacles in found.items():
            causes.setdefault(obstacles[0].text, []).append(node)
        each = "; ".join(f"{', '.join(nodes)}: {why}" for why, nodes in causes.items())
        return Reason(RULE, f"None of the remaining nodes can run it: {each}.")
    why = next((one.reason for one in actions if one.reason), "no reason is given")
    return Reason(RULE, f"Pacemaker's scheduler does not start it on any node ({why}).")


def _capacity(name: str, allowed: list[str], then: ClusterPlacement) -> str:
    """Say what a guest needs, and the most that is free where it may run."""
    needs = then.rules.utilization[name]
    memory = then.rules.memory_name
    for key in (memory, CPU, *needs):
        free = {node: max(0, then.free(node, key)) for node in allowed}
        if needs.get(key, 0) > max(free.values()):
            node = max(free, key=lambda one: (free[one], one))
            unit = "CPUs" if key == CPU else key
            needed, most = (
                of_mib(amount) if key == memory else f"{amount} {unit}"
                for amount in (needs[key], free[node])
            )
            return (
                f"It needs {needed}, but no allowed node has more than "
                f"{most} free ({node})."
            )
    sizes = " and ".join(f"{number(str(v))} {k}" for k, v in sorted(needs.items()))
    each = ", ".join(
        f"{node} has "
        + " and ".join(f"{then.free(node, k)} {k}" for k in sorted(needs))
        for node in allowed
    )
    return f"It needs {sizes}, but no allowed node has all of that free: {each}."
