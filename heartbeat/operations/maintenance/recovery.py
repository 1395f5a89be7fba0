"""Whether a node that was away is really back. Pure.

Called by ``conduct`` again and again. A node counts as back only if it is a member,
everything runs there that ran on it before, and its health is good: only then may
guests return.
"""

from __future__ import annotations

from vmha.agents.health.node.findings import NO_NEW_GUESTS
from vmha.heartbeat.clusterfile.guesses import listed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.heartbeat.cluster.observed import Observed

HERE = ("online", "standby")
GOOD = "green"


def absence(node: str, seen: Observed) -> str:
    """Return why a node is no working member of the cluster, "" if it is one."""
    state = seen.nodes.get(node)
    if state is None:
        return "the cluster no longer knows it"
    return "" if state.word in HERE else f"it is {state.word}"


def lacking(node: str, others: Iterable[str], seen: Observed) -> str:
    """Return what a member still lacks to take guests, "" for nothing.

    ``others`` are the resources that ran there before, such as storage.
    """
    why = absence(node, seen)
    if why:
        return why
    # With a lesser fault it still takes over if another node fails; standby would not.
    if not seen.nodes[node].health.startswith((GOOD, NO_NEW_GUESTS)):
        return f"its health is {seen.nodes[node].health}"
    states = {name: seen.resources.get(name) for name in others}
    down = [n for n, one in states.items() if one is None or node not in one.nodes]
    return f"{listed(down)} does not run there" if down else ""
