"""Asks all that must be known before a node is emptied; changes nothing.

Called for all nodes before the first guest moves, and for each node again when its turn
has come.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.cib import Configuration, is_true
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import observed, site, sleepers
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.cluster.site import Site
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.operations import moves, rehearsal
from vmha.heartbeat.operations.maintenance import prediction
from vmha.heartbeat.operations.maintenance.prediction import Prediction
from vmha.heartbeat.operations.rehearsal import Rehearsed

SITE_S = 20.0


class Situation(NamedTuple):
    """What is known before a node is emptied; the defaults are those of a good cluster.

    ``nodes`` has a word for each member. ``residents`` are the cluster's guests on the
    node, ``others`` are further resources there. ``rehearsed`` is what their nodes say
    about a live move. ``at_once`` guests move together. ``unvoted`` are the nodes that
    lack the vote of the witness.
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

    def unable(self) -> dict[str, str]:
        """Return the guests that cannot move live, each with the reason."""
        told = {n: one.problem for n, one in self.rehearsed.items() if one.problem}
        return {**self.prediction.restarts, **told}


def check_names(wanted: list[str], seen: Observed) -> None:
    """Raise Refused for a node that the cluster does not have."""
    for name in wanted:
        if name not in seen.nodes:
            raise unknown("node", name, seen.nodes)


def look(node: str, nodes: Nodes, deadline: Deadline) -> Situation:
    """Ask the cluster about one node, and its guests' nodes; raises AgentError."""
    cluster = Cluster({})
    document = cluster.read(deadline)
    cib = Configuration(document)
    seen = sleepers.marked(observed.look(deadline, {}), cib)
    votes = qdevice.own_quorum(deadline)
    found = prediction.of(node, Forecast(document, votes, deadline))
    here = tuple(name for name, one in seen.resources.items() if node in one.nodes)
    guests = set(cib.of_agents(AGENTS))
    asked = {guest: (node, target) for guest, target in found.targets.items()}
    script = site.question({}, "")
    return Situation(
        node,
        {name: state.word for name, state in seen.nodes.items()},
        site.read(nodes.run(node, script, deadline.part(SITE_S))),
        found,
        residents=tuple(sorted(guests.intersection(here))),
        others=tuple(sorted(_clones(cib, here))),
        rehearsed=rehearsal.ask(asked, nodes, deadline.part(rehearsal.LONGEST_S)),
        has_quorum=seen.has_quorum,
        is_idle=cluster.is_idle(deadline),
        is_maintained=is_true(cib.options.get("maintenance-mode")),
        at_once=moves.limit(cib.options),
        unvoted=votes.unvoted,
    )


def _clones(cib: Configuration, resources: tuple[str, ...]) -> list[str]:
    """Return the resources that run on many nodes, and must be there again later."""
    return [
        name
        for name in resources
        if any(one.tag in ("clone", "master") for one in cib.outer(name))
    ]
