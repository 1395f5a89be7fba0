"""Why a guest is where it is. Pure.

Called by explain and status; ``down`` says why one runs nowhere, and what keeps it from
other nodes is in ``forecast.obstacles``.
"""

from __future__ import annotations

from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.forecast import obstacles
from vmha.heartbeat.forecast.obstacles import Scores


class ObservedPlacement(obstacles.ClusterPlacement):
    """The configuration and what the cluster makes of it, by crm_mon."""

    def __init__(
        self, cib: Cib, observed: Observed, scores: Scores | None = None
    ) -> None:
        self.cib = cib
        self.observed = observed
        self._secondaries = {n: observed.unpromoted_on(n) for n in observed.nodes}
        super().__init__(
            cib.places,
            {name: node.word for name, node in observed.nodes.items()},
            {name: state.nodes for name, state in observed.resources.items()},
            scores,
        )

    @property
    def lost(self) -> list[str]:
        """Return the nodes that failed and were not yet proven off."""
        return [name for name, node in self.observed.nodes.items() if node.is_unclean]

    def used(self, node: str, name: str) -> int:
        """Return what the resources on a node take, with the secondaries there."""
        sizes = (
            self.rules.utilization.get(g, {}) for g in self._secondaries.get(node, ())
        )
        return super().used(node, name) + sum(size.get(name, 0) for size in sizes)

    def where(self, resource: str) -> str | None:
        """Return the node on which a resource runs, None if it was only last seen."""
        node = self.observed.where(resource)
        return None if node in (*self.lost, *self.observed.joining) else node


def why_here(guest: str, node: str, now: ObservedPlacement) -> str:
    """Return the reason why a guest is on the node where it runs.

    Who put it there, a person, a failover or a free place, is not written anywhere.
    """
    state = now.observed.resources.get(guest)
    if state is not None and state.pending:
        return f"an operation is under way: {state.pending}"
    if state is not None and not state.is_managed:
        return "it is not managed, so Pacemaker leaves it there"
    if state is not None and state.halves:
        return "its primary is there, and stays until the secondary takes over"
    elsewhere = [name for name in now.nodes if name != node]
    found = {name: now.obstacles(guest, name) for name in elsewhere}
    free = [name for name in elsewhere if not found[name]]
    bound = [one for one in found.values() if {o.code for o in one} == {"together"}]
    if not free:
        return bound[0][0].text if bound else "no other node could run it now"
    score = now.rules.score(guest, node)
    better = [name for name in free if now.rules.score(guest, name) > score]
    if better:
        return f"it prefers {', '.join(better)}, but is left where it runs"
    if score > max((now.rules.score(guest, name) for name in elsewhere), default=0):
        return "it prefers this node"
    return "no rule prefers another node that could run it"
