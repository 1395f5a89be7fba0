"""Asks all that must be known before a node is emptied; changes nothing.

Called for all nodes before the first guest moves, and for each node again when its turn
has come.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import lockstep, site
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.shutdown import Shutdown
from vmha.heartbeat.cluster.site import Site
from vmha.heartbeat.nodes import moves, preflight
from vmha.heartbeat.nodes.maintenance import prediction
from vmha.heartbeat.nodes.maintenance.prediction import Prediction
from vmha.heartbeat.nodes.preflight import Rehearsed
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal, unknown
from vmha.heartbeat.storage import redundancy

ASKS_S = 120.0
SITE_S = 20.0


class NodePlan(NamedTuple):
    """What is known before a node is emptied; the defaults are those of a good cluster.

    ``nodes`` has a word for each member. ``residents`` are the cluster's guests on the
    node, ``others`` are further resources there. ``rehearsed`` is what their nodes say
    about a live move. ``at_once`` guests move together. ``unvoted`` are the nodes that
    lack the vote of the witness. ``halves`` are the lockstep guests with an instance on
    the node, each with the step that takes it away.
    """

    node: str
    nodes: Mapping[str, str]
    site: Site
    prediction: Prediction
    residents: tuple[str, ...] = ()
    others: tuple[str, ...] = ()
    rehearsed: Mapping[str, Rehearsed] = {}
    has_quorum: bool = True
    is_idle: bool = True
    is_maintained: bool = False
    at_once: int = moves.AT_ONCE
    unvoted: tuple[str, ...] = ()
    shutdown: Shutdown | None = None
    storage_needs: tuple[Refusal, ...] = ()
    halves: Mapping[str, str] = {}

    def unable(self) -> dict[str, str]:
        """Return the guests that cannot move live, each with the reason."""
        told = {n: one.problem for n, one in self.rehearsed.items() if one.problem}
        return {**self.prediction.restarts, **told}


def check_names(wanted: Iterable[str], seen: Observed) -> None:
    """Raise Refused for a node that the cluster does not have."""
    for name in wanted:
        if name not in seen.nodes:
            raise unknown("node", name, seen.nodes)


def look(context: Context, node: str, limit_s: float = ASKS_S) -> NodePlan:
    """Ask the cluster about one node, and its guests' nodes; raises AgentError."""
    view = context.view(limit_s)
    deadline = view.deadline
    resources = view.state.resources
    predicted = prediction.of(node, view.forecast)
    here = tuple(name for name, state in resources.items() if node in state.nodes)
    asked = {guest: (node, target) for guest, target in predicted.targets.items()}
    script = site.question({}, "")
    return NodePlan(
        node,
        view.node_states,
        site.read(context.nodes.run(node, script, deadline.part(SITE_S))),
        predicted,
        residents=tuple(sorted({*view.guests} & {*here})),
        others=tuple(sorted(_clones(view.cib, here))),
        rehearsed=preflight.ask(asked, context, deadline.part(preflight.LONGEST_S)),
        has_quorum=view.state.has_quorum,
        is_idle=context.cluster.is_idle(deadline),
        is_maintained=view.is_maintained,
        shutdown=view.shutdown,
        storage_needs=tuple(redundancy.refusals(context, view.cib, node)),
        halves={
            guest: lockstep.how_to_vacate(view.cib, view.state, guest, node)
            for guest, state in resources.items()
            if node in state.halves
        },
        at_once=moves.limit(view.cib.options),
        unvoted=view.votes.unvoted,
    )


def _clones(cib: Configuration, resources: tuple[str, ...]) -> list[str]:
    """Return the resources that run on many nodes, and must be there again later."""
    return [
        name
        for name in resources
        if any(one.tag in ("clone", "master") for one in cib.outer(name))
    ]
