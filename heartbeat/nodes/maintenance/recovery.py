"""Whether a node that was away is really back, and what to do if it is not.

Called by ``execute`` again and again. A node counts as back only if it is a member,
everything runs there that ran on it before, and its health is not "leave": only then
may guests return.
"""

from __future__ import annotations

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.health.node.findings import NO_NEW_GUESTS
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.forecast import scheduler
from vmha.heartbeat.nodes.maintenance import record as records
from vmha.heartbeat.nodes.moves import Halted

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from lxml import etree

    from vmha.agents.protocol.deadline import Deadline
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


def fault(node: str, seen: Observed) -> str:
    """Return the lesser fault of a node that is back, "" if it is healthy."""
    health = seen.nodes[node].health
    return "" if health == GOOD else f"needs repair: its health is {health}"


def withdrawn(
    cib: etree._Element, one: records.Record, why: str, deadline: Deadline
) -> etree._Element:
    """Return a CIB with the node on standby again; raises Halted if it has guests.

    It may have taken them over from a failed node. The standby would stop them, or move
    them without a rehearsal.
    """
    now = scheduler.decide(cib, deadline)
    guests = [
        guest
        for guest in sorted(Configuration(cib).of_agents(GUEST_AGENTS))
        if one.node in (*now.before.get(guest, ()), now.where(guest))
    ]
    if guests:
        raise Halted(
            f"{why}; it is not put on standby, because it runs {listed(guests)}"
        )
    again = records.known(cib, one._replace(phase=records.WORKING, ident=""))
    return records.on_standby(again, one.node, is_on=True)
