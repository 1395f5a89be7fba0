"""What the sender asks Pacemaker: the news of all nodes, and the state of the cluster.

News are private node attributes: Pacemaker keeps them out of the CIB, and they
disappear when a node leaves the cluster.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents import pacemaker
from vmha.agents.cib import INFINITY, Configuration, guest_nodes, membership, number
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import (
    connections,
    failcounts,
    live,
    lockstep,
    mirrors,
    observed,
    pauses,
    services,
    shutdown,
    sleepers,
)
from vmha.heartbeat.cluster.lockstep import GuestPair
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.cluster.services import Service
from vmha.heartbeat.cluster.shutdown import Shutdown
from vmha.heartbeat.forecast.guests import meant_to_run
from vmha.heartbeat.history.alerts import news
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records import lags
from vmha.heartbeat.render import alerts
from vmha.heartbeat.render.marks import MAINTENANCE
from vmha.heartbeat.render.model import Alerts

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.history.alerts.news import News

ATTRIBUTE = "vmha-alerts"
ANSWERS_S = 10.0


class State(NamedTuple):
    """The cluster as this node sees it; ``dc`` is "" if Pacemaker does not answer.

    ``down`` are guests that are meant to run and do not, ``blocked`` those that
    Pacemaker does not touch any more after a failure. Nodes that are ``asleep`` are
    not ``offline``: vmha power has switched them off. ``failures`` have the agents'
    reasons, which Pacemaker's alerts lack. vmha tries the failed starts of the
    ``retried`` resources again; ``running`` has each resource with its node.
    ``connected`` are the remote hosts to which a member has a connection.
    """

    alerts: Alerts = Alerts()
    name: str = ""
    dc: str = ""
    has_quorum: bool = False
    is_busy: bool = False
    guests: frozenset[str] = frozenset()
    down: tuple[str, ...] = ()
    blocked: tuple[str, ...] = ()
    offline: tuple[str, ...] = ()
    unclean: tuple[str, ...] = ()
    asleep: tuple[str, ...] = ()
    guest_nodes: frozenset[str] = frozenset()
    connected: frozenset[str] = frozenset()
    failures: tuple[observed.Failure, ...] = ()
    paused: tuple[pauses.Pause, ...] = ()
    shutdown: Shutdown | None = None
    mirrors: tuple[GuestMirror, ...] = ()
    has_maintenance: bool = False  # vmha maintain works on a node
    replicas: tuple[lags.Lag, ...] = ()
    lockstep: tuple[GuestPair, ...] = ()
    lockstep_guests: frozenset[str] = frozenset()  # also those that are down
    retried: frozenset[str] = frozenset()
    clones: frozenset[str] = frozenset()
    with_threshold: frozenset[str] = frozenset()  # guests that crashes move
    running: frozenset[tuple[str, str]] = frozenset()
    services: tuple[Service, ...] = ()

    def runs(self, resource: str, node: str = "") -> bool:
        """Return whether a resource runs on a node, or on any."""
        return any(name == resource and node in ("", at) for name, at in self.running)

    def reason(self, event: kinds.Event) -> str:
        """Return the agent's reason for a failed operation, if Pacemaker has it."""
        task = kinds.MONITOR if event.kind == kinds.DEGRADED else event.kind
        wanted = event.subject, task, event.node
        for one in reversed(self.failures):
            if (one.resource, one.operation, one.node) == wanted:
                return one.reason
        return ""


class Cluster:
    """This node's Pacemaker. Each method raises AgentError if it does not answer."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        self._environ = environ
        self._tools = pacemaker.Cluster(environ)

    def publish(self, own: News) -> None:
        """Let the other nodes know this node's news."""
        deadline = Deadline(ANSWERS_S)
        self._tools.set_private_attribute(ATTRIBUTE, news.text(own), deadline)

    def published(self) -> dict[str, News]:
        """Return the news of each node that has published some."""
        found = self._tools.attribute_of_all(ATTRIBUTE, Deadline(ANSWERS_S))
        return {node: news.parsed(value) for node, value in found.items()}

    def state(self) -> State:
        """Return the state of the cluster, and who is to get messages.

        A guest that has just been allowed to start is down, and nothing is pending yet.
        So it counts as left down only if it still is after Pacemaker has reacted.
        """
        first = self._read()
        if first.is_busy or not first.down:
            return first
        Deadline(live.REACTION_S).sleep(live.REACTION_S)
        second = self._read()
        is_moving = not set(second.down) <= set(first.down)
        return second._replace(is_busy=second.is_busy or is_moving)

    def _read(self) -> State:
        deadline = Deadline(ANSWERS_S)
        cib = live.Cluster(self._environ).read(deadline)
        known = Configuration(cib)
        guests = {n for n, one in meant_to_run(known).items() if one.is_managed}
        seen = sleepers.marked(observed.look(deadline, self._environ), known)
        paused = pauses.of(known, seen).values()
        state = of(
            State(
                alerts.configured(cib),
                known.options.get("cluster-name", ""),
                guests=frozenset(guests),
                shutdown=shutdown.read(known),
                mirrors=mirrors.look(known, self._tools),
                replicas=lags.of(known, lags.read()),
                lockstep=lockstep.of(known, seen),
                lockstep_guests=frozenset(filter(known.is_lockstep, guests)),
                has_maintenance=any(
                    known.node_attributes(n).get(MAINTENANCE) for n in known.hosts
                ),
                guest_nodes=guest_nodes.of(cib),
                connected=frozenset(membership.connected(known)),
                paused=tuple(one for one in paused if one.guest in guests),
            ),
            seen,
        )
        return with_recovery(state, known)


def with_recovery(state: State, cib: Configuration) -> State:
    """Return the state with what the CIB says of retries and services; pure."""
    retried = {
        name
        for name in failcounts.retried(cib)
        if cib.meta(name).get("target-role", "").lower() != "stopped"
    }
    clones = cib.root.iterfind("configuration/resources/clone//primitive")
    thresholds = {g: cib.meta(g).get("migration-threshold", "") for g in state.guests}
    return state._replace(
        retried=frozenset(retried),
        clones=frozenset(str(primitive.get("id")) for primitive in clones),
        with_threshold=frozenset(
            guest for guest, text in thresholds.items() if 0 < number(text) < INFINITY
        ),
        running=frozenset(_running(cib)),
        services=tuple(s for s in services.of(cib).values() if s.guest in state.guests),
    )


def _running(cib: Configuration) -> Iterator[tuple[str, str]]:
    """Yield resource and node; crm_mon has a node also for a start that will fail."""
    online = set(connections.online(cib))
    for state in cib.root.iterfind("status/node_state"):
        node = state.get("uname", "")
        for history in state.iterfind("lrm/lrm_resources/lrm_resource[lrm_rsc_op]"):
            newest = max(history, key=lambda action: number(action.get("call-id", "")))
            has_left = newest.get("operation") in (kinds.STOP, kinds.MIGRATE_TO)
            is_well = newest.get("rc-code") in kinds.SUCCESSES
            if node in online and is_well and not has_left:
                yield history.get("id", "").partition(":")[0], node


def of(state: State, seen: Observed) -> State:
    """Return the state with what crm_mon shows; pure."""
    resources = seen.resources
    held = state.shutdown.held if state.shutdown else ()
    nodes = seen.nodes.values()
    unclean = tuple(node.name for node in nodes if node.is_unclean)
    away = [node for node in nodes if not (node.is_online or node.is_unclean)]
    unconfirmed = [
        name
        for name in state.guests
        if seen.where(name) in seen.joining and resources[name].is_managed
    ]
    return state._replace(
        dc=seen.dc,
        has_quorum=seen.has_quorum,
        is_busy=bool(unclean or unconfirmed)
        or any(one.pending in observed.UNDER_WAY for one in resources.values()),
        down=tuple(
            name
            for name in sorted(state.guests.difference(held))
            if (name in unconfirmed or not seen.where(name))
            and (name not in resources or resources[name].is_managed)
        ),
        blocked=tuple(
            name
            for name in sorted(state.guests)
            if name in resources and resources[name].is_blocked
        ),
        offline=tuple(n.name for n in away if not n.rest),
        unclean=unclean,
        failures=seen.failures,
        asleep=tuple(n.name for n in away if n.rest),
    )
