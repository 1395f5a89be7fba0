"""Asks all that must be known before a drill; changes nothing.

The fence devices are asked from this node, each once, by a monitor of their agents: a
drill begins only after fencing was seen to work. They are left alone afterwards.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import BadParameter, Refused
from vmha.fence.protocol import hosts
from vmha.heartbeat.cluster import (
    connections,
    disks,
    fence_agent,
    lockstep,
    site,
    sleepers,
)
from vmha.heartbeat.cluster.lockstep import GuestPair
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.cluster.sleepers import ASLEEP
from vmha.heartbeat.clusterfile.controllers import OF_ONE_SERVER
from vmha.heartbeat.corosync import qdevice, reading, running
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.drill import prediction
from vmha.heartbeat.drill.fault import GUEST, STORAGE, Fault
from vmha.heartbeat.drill.prediction import Prediction
from vmha.heartbeat.drill.refusal import Conditions
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import unproven

ASKS_S = 90.0
SITE_S = 20.0
DEVICES_S = 30.0
ADDRESSES = ("ip", "ipaddr", "fallback_ip")


class DrillPlan(NamedTuple):
    """One drill before it begins; ``ident`` names its repairs on the nodes."""

    fault: Fault
    subject: str
    now: Conditions
    view: ClusterView
    prediction: Prediction
    ident: str
    sla_left_s: Mapping[str, float] = {}
    pairs: tuple[GuestPair, ...] = ()

    @property
    def takeovers(self) -> list[str]:
        """Return the lockstep guests that lose their primary."""
        return [p.guest for p in self.pairs if p.guest in self.prediction.starts]


def look(context: Context, fault: Fault, subject: str) -> DrillPlan:
    """Ask cluster, node and fence devices; raises AgentError where one must answer."""
    view = context.view(ASKS_S)
    nodes = context.nodes
    cib, seen, deadline = view.cib, view.state, view.deadline
    context.require_member("drill", cib)
    if fault.subject != GUEST and subject not in seen.nodes:
        raise unknown("node", subject, seen.nodes)
    node = view.node_of(subject) if fault.subject == GUEST else subject
    sleepers.check_awake([node], seen)
    conf, _ = reading.read_own(deadline, None)
    votes, forecast = view.votes, view.forecast
    is_remote = fault.loses_node and node in cib.remote_hosts
    noticed_s = _remote_s(cib, node) if is_remote else detection_s(votes, deadline)
    residents = tuple(g for g in view.guests if seen.where(g) == node)
    locked = disks.of_guests(cib, residents if fault.loses_node else (), deadline)
    found = prediction.of(fault, subject, node, forecast, seen, noticed_s, locked)
    ways = fencing.own_ways(cib, node)
    devices = _needed(fault, node, cib)
    now = Conditions(
        fault,
        node,
        nodes.own,
        {n: one.word for n, one in seen.nodes.items() if one.word != ASLEEP},
        _ask_site(fault, subject, node, cib, nodes, deadline.part(SITE_S)),
        has_quorum=seen.has_quorum,
        is_idle=context.cluster.is_idle(deadline),
        is_maintained=view.is_maintained,
        shutdown=view.shutdown,
        stays_down=found.stays_down,
        unproven=fence_agent.unproven(cib, devices, deadline.part(DEVICES_S)),
        was_off=node not in unproven.nodes(),
        is_proven=bool(ways) and proof.is_proven(cib, node, ways[0]),
        is_readdressed=proof.is_outdated(cib, node),
        ways=len(ways),
        controllers=_controllers(cib, node, ways[0]) if ways else (),
        has_odd_vote=is_remote or len(seen.members) > 2 or votes.qdevice,
        fences_first=fences_first(cib, residents),
        needs_quorum=cib.options.get("no-quorum-policy") != "ignore",
        residents=(*residents, *seen.unpromoted_on(node)),
        agents=frozenset(cib.agent(guest)[2] for guest in residents),
        restarts_guest=fault.subject != GUEST
        or prediction.is_restarted(fault, subject, cib),
        has_watchdog=fencing.resets_itself(cib, node),
        locked=locked,
        witness_port=qdevice.port(conf) if votes.qdevice else None,
        unvoted=votes.unvoted,
        remote_ports={n: connections.address(cib, n)[1] for n in cib.remote_hosts},
    )
    ident = f"{round(context.now_s())}-{os.getpid()}"
    return DrillPlan(
        fault, subject, now, view, found, ident, {}, lockstep.of(cib, seen)
    )


def detection_s(votes: Quorum, deadline: Deadline) -> float:
    """Return how long the running Corosync takes to give a silent node up."""
    timers = running.timers(running.settings(deadline))
    return timers.detection_ms / 1000 + (qdevice.WAITS_S if votes.qdevice else 0)


def _remote_s(cib: Configuration, host: str) -> float:
    """Return how long a member takes at most to give a silent remote host up."""
    if monitor := connections.monitor(cib, host):
        return sum(monitor)
    raise Refused(
        f"nothing would notice the loss of {host}: its connection has no monitor"
    )


def fences_first(cib: Configuration, guests: Iterable[str]) -> bool:
    """Return whether guests start elsewhere only after their lost node was fenced.

    Source: Pacemaker Explained, meta attribute ``requires``.
    """
    needs = {cib.meta(guest).get("requires", "fencing") for guest in guests}
    return fencing.is_on(cib) and needs.isdisjoint(("nothing", "quorum"))


def _ask_site(
    fault: Fault,
    subject: str,
    node: str,
    cib: Configuration,
    nodes: Nodes,
    deadline: Deadline,
) -> site.Site:
    guest = (cib.parameters(subject) or {}) if fault.subject == GUEST else {}
    guards = cib.of_agents((prediction.GUARD,)) if fault == STORAGE else []
    folders = [(cib.parameters(name) or {}).get("directory", "") for name in guards]
    script = site.question(guest, next(filter(None, folders), ""))
    return site.read(nodes.run(node, script, deadline))


def _needed(fault: Fault, node: str, cib: Configuration) -> list[str]:
    """Return the fence devices that must work.

    If a node goes down, any other one may fail meanwhile. Otherwise only a failed stop
    on this node can need one.
    """
    nodes = connections.hosts(cib) if fault.loses_node else (node,)
    named = [name for n in nodes for way in fencing.ways(cib, n) for name in way]
    return list(dict.fromkeys(named))


def _controllers(
    cib: Configuration, node: str, devices: Iterable[str]
) -> tuple[str, ...]:
    """Return the addresses of a node's own controllers; none of a shared device."""
    found: dict[str, None] = {}
    for name in devices:
        given = cib.parameters(name) or {}
        if cib.agent(name)[2] not in OF_ONE_SERVER:
            return ()
        for host in _hosts(given, node):
            found.update(dict.fromkeys(_resolved(host)))
    return tuple(found)


def _hosts(given: Mapping[str, str], node: str) -> list[str]:
    if given.get(hosts.NAME):
        try:
            return [hosts.address_of(node, hosts.read(given[hosts.NAME]))]
        except BadParameter:
            return []
    return [given[name] for name in ADDRESSES if given.get(name)]


def _resolved(host: str) -> list[str]:
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_DGRAM)
    except OSError:
        return []
    return [str(one[4][0]) for one in found]
