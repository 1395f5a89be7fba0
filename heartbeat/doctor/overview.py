"""The cluster on one screen: nodes, guests, fencing, margin, last failovers. Pure.

Called by ``vmha status`` with what was read; it asks nothing itself.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import number, stopped
from vmha.agents.health.node.findings import LEAVE, NO_NEW_GUESTS
from vmha.heartbeat.cluster import lockstep, ownership, pauses, services, shutdown
from vmha.heartbeat.cluster.lockstep import GuestPair
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.cluster.observed import Fencing, Observed
from vmha.heartbeat.cluster.services import SILENT, Service
from vmha.heartbeat.cluster.shutdown import Shutdown
from vmha.heartbeat.cluster.sleepers import OFF_ON_PURPOSE
from vmha.heartbeat.doctor import (
    devices,
    frozen,
    given_up,
    guest_nodes,
    pools,
    unchecked,
    verdict,
)
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.doctor.down import is_stopped, why_down, why_held
from vmha.heartbeat.doctor.frozen import FrozenGuest
from vmha.heartbeat.doctor.guest_nodes import GuestNodeRow
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.doctor.placement import ObservedPlacement, why_here
from vmha.heartbeat.doctor.restarts import why_restarted
from vmha.heartbeat.doctor.tiebreak import Parting
from vmha.heartbeat.doctor.unchecked import UncheckedStart
from vmha.heartbeat.doctor.unproven import Unproven
from vmha.heartbeat.doctor.verdict import Verdict
from vmha.heartbeat.forecast.guests import CPU, priority_of
from vmha.heartbeat.operation.refusal import ONLINE
from vmha.heartbeat.records import live_restores
from vmha.heartbeat.records.lags import Lag
from vmha.heartbeat.records.protection import Protection
from vmha.heartbeat.render.marks import MAINTENANCE, MARK, MARKED
from vmha.heartbeat.render.scores import is_former_scale, written_priority

RUNS, DOWN, STOPPED, MOVING = "running", "down", "stopped", "moving"
PAUSED = "paused"
NOT_RUNNING = "not running"


class NodeRow(NamedTuple):
    """A node: its state, and what its guests take of its capacity, None: not known.

    ``leaving`` is how many guests are still to move, because the node is sick.
    ``is_maintained``: ``vmha maintain`` or ``vmha power`` has a record of it.
    """

    name: str
    state: str
    guests: int
    cpu_used: int
    cpu: int | None
    memory_used_mib: int
    memory_mib: int | None
    health: Verdict = Verdict()
    leaving: int = 0
    is_maintained: bool = False

    @property
    def is_as_wanted(self) -> bool:
        """Return whether it is there, or sleeps to save power."""
        return self.state in (ONLINE, *OFF_ON_PURPOSE)

    @property
    def is_sick(self) -> bool:
        """Return whether its hardware asks for somebody."""
        return self.health.word in (LEAVE, NO_NEW_GUESTS)


class GuestRow(NamedTuple):
    """A guest: where it is, or why it is nowhere. ``guest_class`` may be "".

    The state MOVING is any action of Pacemaker, as programs know it from the releases.
    ``activity`` then says which one, such as stopping; people are shown that.
    """

    name: str
    guest_class: str
    priority: int
    state: str
    node: str | None
    why: str
    activity: str | None = None


class DeviceRow(NamedTuple):
    """A fence device: whom it fences, and how its last monitor went."""

    name: str
    agent: str
    targets: tuple[str, ...]
    is_well: bool
    answer: str


class OpenWork(NamedTuple):
    """An operation with a journal in the CIB. It still runs, or it was killed.

    ``subject`` is its node or guest. ``remedy`` names the command that ends it.
    """

    operation: str
    subject: str
    remedy: str
    lead: str = ""  # what is said before the remedy, if it only waits for a person


class Overview(NamedTuple):
    """All of it; ``margin`` is None where it could not be computed.

    ``protected`` has the guests that are backed up, as of ``now_s``. ``parting`` is
    None where no two nodes could fence each other. ``banned`` are guests that still
    run although the agent would refuse their next start, each with the reason.
    ``unvoted`` are the nodes that lack the vote of the witness.
    """

    dc: str
    version: str
    has_quorum: bool
    nodes: tuple[NodeRow, ...]
    guests: tuple[GuestRow, ...]
    devices: tuple[DeviceRow, ...]
    unfenced: tuple[str, ...]
    margin: Margin | None
    fencings: tuple[Fencing, ...]
    unproven: tuple[Unproven, ...] = ()
    cluster: str = ""
    protected: tuple[Protection, ...] = ()
    now_s: float = 0.0
    parting: Parting | None = None
    frozen: tuple[FrozenGuest, ...] = ()
    restoring: Mapping[str, live_restores.LiveRestore] = {}
    unchecked: tuple[UncheckedStart, ...] = ()
    banned: tuple[tuple[str, str], ...] = ()
    restarted: tuple[tuple[str, str], ...] = ()  # why, and which guest
    outgrown: tuple[tuple[str, str], ...] = ()  # larger than the forecast assumes
    unvoted: tuple[str, ...] = ()
    watchdogs: tuple[str, ...] = ()  # the nodes that reset themselves
    alerts: tuple[str, ...] = ()  # why messages may not arrive
    shutdown: Shutdown | None = None
    supplies: Mapping[str, str] = {}  # of nodes whose UPS does not report mains power
    remote_hosts: Mapping[str, str | None] = {}  # each with its connection's member
    mirrors: tuple[GuestMirror, ...] = ()
    replicas: tuple[Lag, ...] = ()
    guest_nodes: tuple[GuestNodeRow, ...] = ()
    lockstep: tuple[GuestPair, ...] = ()
    forgotten: Mapping[str, list[str]] = {}  # offline hosts, and what they may run
    mounts: given_up.Reasons = ()  # storage that has failed
    withheld: given_up.Reasons = ()  # failed, and a retry would disturb others
    deleted: tuple[str, ...] = ()  # guests of the cluster's file that the CIB lacks
    services: tuple[Service, ...] = ()
    unfinished: tuple[OpenWork, ...] = ()
    starting: tuple[GuestRow, ...] = ()  # they may wait for storage, and do not run yet

    @property
    def silent(self) -> list[Service]:
        """Return the services of running guests that do not answer, or not yet."""
        return [one for one in self.services if one.run and one.state == SILENT]

    @property
    def lacks_backups(self) -> bool:
        """Return whether a backup is too old or damaged, or cannot be judged."""
        return not all(one.is_well(self.now_s) for one in self.protected)

    @property
    def is_well(self) -> bool:
        """Return whether nothing of it asks for somebody."""
        return (
            self.has_quorum
            and not self.shutdown
            and not self.supplies
            and not self.unvoted
            and not self.forgotten
            and all(node.is_as_wanted for node in self.nodes)
            and not any(node.is_sick for node in self.nodes)
            and not any(guest.state in (DOWN, PAUSED) for guest in self.guests)
            and not self.starting
            and all(device.is_well for device in self.devices)
            and not self.unfenced
            and not self.frozen
            and not self.restoring
            and all(mirror.is_protected for mirror in self.mirrors)
            and not any(node.problem for node in self.guest_nodes)
            and all(pair.secondary for pair in self.lockstep)
            and not self.banned
            and not self.silent
            and not self.mounts
            and not self.withheld
            and not self.deleted
            and not self.outgrown
            and not self.restarted
            and not self.lacks_backups
            and all(lag.is_current for lag in self.replicas)
            and not self.alerts
            and (self.margin is None or self.margin.holds)
        )

    def could_relieve(self, name: str) -> bool:
        """Return whether an empty node of a healthy cluster could take guests."""
        guests = {n.name: n.guests for n in self.nodes if n.state == ONLINE}
        return self.is_well and guests.get(name) == 0 and max(guests.values()) > 1

    def as_json(self) -> dict[str, object]:
        """Return the overview for programs; docs/reference/doctor.md describes it."""
        margin = self.margin
        replicas = [lag.as_json() for lag in self.replicas]
        pairs = [pair.as_json() for pair in self.lockstep]
        served = [{"guest": one.guest, **one.as_json()} for one in self.services]
        inside = [node._asdict() for node in self.guest_nodes]
        unfinished = [
            {
                "operation": work.operation,
                "subject": work.subject,
                "remedy": work.remedy,
            }
            for work in self.unfinished
        ]
        return {
            "well": self.is_well,
            "cluster": self.cluster,
            "dc": self.dc,
            "version": self.version,
            "quorum": self.has_quorum,
            "shutdown": self.shutdown and self.shutdown._asdict(),
            "unvoted": list(self.unvoted),
            "nodes": [
                {**node._asdict(), "health": node.health._asdict()}
                for node in self.nodes
            ],
            "guests": [guest._asdict() for guest in self.guests],
            "fencing": [{**row._asdict(), "said": row.answer} for row in self.devices],
            "unfenced": list(self.unfenced),
            **({"remote_hosts": dict(self.remote_hosts)} if self.remote_hosts else {}),
            **({"watchdogs": list(self.watchdogs)} if self.watchdogs else {}),
            **({"guest_nodes": inside} if inside else {}),
            **({"replicas": replicas} if replicas else {}),
            **({"lockstep": pairs} if pairs else {}),
            **({"services": served} if served else {}),
            **({"unfinished": unfinished} if unfinished else {}),
            "unproven": [one.as_json() for one in self.unproven],
            "margin": margin and {**margin._asdict(), "holds": margin.holds},
            "fencings": [event._asdict() for event in self.fencings],
            "backups": [one.as_json(self.now_s) for one in self.protected],
            "alerts": list(self.alerts),
            "restarted": [{"guest": g, "why": why} for why, g in self.restarted],
            "outgrown": [{"guest": g, "why": why} for why, g in self.outgrown],
            "parting": self.parting and self.parting._asdict(),
            "unchecked": [one._asdict() for one in self.unchecked],
            "frozen": [one._asdict() for one in self.frozen],
            "mirrors": [mirror.as_json() for mirror in self.mirrors],
        }


def of(
    cib: Cib,
    observed: Observed,
    margin: Margin | None,
    classes: Mapping[str, str],
    unproven: Sequence[Unproven] = (),
) -> Overview:
    """Put the overview together; ``classes`` names guests' classes where known."""
    observed = _with_unconnected(observed)
    now = ObservedPlacement(cib, observed)
    rows = [_device(device, observed) for device in cib.devices]
    covered = {target for row in rows for target in row.targets}
    tells_itself = any(devices.targets(d) is None for d in cib.devices)
    watchdogs = tuple(node for node in cib.nodes if devices.resets_itself(cib, node))
    bare = [] if tells_itself else [n for n in cib.nodes if n not in watchdogs]
    paused = pauses.of(cib.configuration, observed)
    is_former = is_former_scale(guest.meta for guest in cib.guests)
    guests = [
        _guest(guest, now, classes.get(guest.id, ""), paused.get(guest.id), is_former)
        for guest in cib.guests
    ]
    return Overview(
        observed.dc,
        observed.version,
        observed.has_quorum,
        tuple(_node(name, now) for name in observed.nodes),
        tuple(guests),
        tuple(rows),
        tuple(node for node in bare if node not in covered),
        margin,
        observed.fencings,
        tuple(unproven),
        shutdown=shutdown.read(cib.configuration),
        supplies=shutdown.supplies(cib.configuration),
        watchdogs=watchdogs,
        guest_nodes=tuple(guest_nodes.rows(observed, {g.name for g in guests})),
        lockstep=lockstep.of(cib.configuration, observed),
        forgotten=_forgotten(cib, observed),
        mounts=(
            *given_up.mounts(cib.configuration, observed),
            *pools.failing(cib.configuration, observed),
        ),
        services=tuple(services.of(cib.configuration).values()),
        frozen=frozen.of(cib),
        restoring=live_restores.of(cib.configuration),
        unchecked=unchecked.of(cib),
        restarted=tuple(
            (why, g.id) for g in cib.guests if (why := why_restarted(g.id, now))
        ),
        banned=_banned(cib, observed),
        starting=tuple(guest for guest in guests if _is_starting(guest, observed)),
    )


def _is_starting(guest: GuestRow, observed: Observed) -> bool:
    state = observed.resources.get(guest.name)
    return guest.state == MOVING and state is not None and state.pending == "Starting"


def _with_unconnected(observed: Observed) -> Observed:
    """crm_mon calls a remote host online while a member only tries to reach it."""
    nodes = dict(observed.nodes)
    for name, node in observed.nodes.items():
        connection = observed.resources.get(name)
        if node.is_remote and connection and connection.pending == "Starting":
            nodes[name] = node._replace(is_online=False, is_pending=True)
    return observed._replace(nodes=nodes)


def _banned(cib: Cib, observed: Observed) -> tuple[tuple[str, str], ...]:
    return tuple(
        (why, g.id)
        for g in cib.guests
        if observed.where(g.id)
        and (why := why_held(g) or ownership.problem(cib.configuration, g.id, True))
    )


def _forgotten(cib: Cib, observed: Observed) -> dict[str, list[str]]:
    """Return the remote hosts that may run guests, although Pacemaker ignores them."""
    hosts = stopped.forgotten_hosts(cib.configuration, [g.id for g in cib.guests])
    seen = {
        n for n, node in observed.nodes.items() if node.is_online or node.is_unclean
    }
    return {host: guests for host, guests in hosts.items() if host not in seen}


def _node(name: str, now: ObservedPlacement) -> NodeRow:
    offered = now.cib.configuration.capacity(name)
    memory = now.rules.memory_name
    guests = [g for g in now.cib.guests if now.observed.where(g.id) == name]
    state = now.observed.nodes[name]
    # What a node has published stays for a while after it is lost.
    found = verdict.of(now.cib.node_attributes(name)) if state.is_online else Verdict()
    managed = [g for g in guests if now.observed.resources[g.id].is_managed]
    return NodeRow(
        name,
        state.word,
        len(guests),
        now.used(name, CPU),
        number(offered[CPU]) if CPU in offered else None,
        now.used(name, memory),
        number(offered[memory]) if memory in offered else None,
        found,
        len(managed) if found.word == LEAVE else 0,
        bool(now.cib.node_attributes(name).get(MAINTENANCE)),
    )


def _guest(
    guest: Resource,
    now: ObservedPlacement,
    guest_class: str,
    pause: pauses.Pause | None,
    is_former: bool,
) -> GuestRow:
    node = now.where(guest.id)
    state = now.observed.resources.get(guest.id)
    priority = priority_of(now.cib.configuration, guest.id)
    if guest.meta.get(MARK) == MARKED:
        priority = written_priority(priority, is_former)
    if node is None:
        word = STOPPED if is_stopped(guest, now) else DOWN
        return GuestRow(
            guest.id, guest_class, priority, word, None, why_down(guest, now)
        )
    if state is not None and state.is_failed:
        why = _failure(guest.id, now.observed) or "an operation of it failed"
        return GuestRow(guest.id, guest_class, priority, DOWN, node, why)
    if pause is not None:
        return GuestRow(guest.id, guest_class, priority, PAUSED, node, pause.why)
    why = why_here(guest.id, node, now)
    row = GuestRow(guest.id, guest_class, priority, RUNS, node, why)
    if state is not None and state.activity:
        return row._replace(state=MOVING, activity=state.activity)
    return row


def _device(device: Resource, observed: Observed) -> DeviceRow:
    state = observed.resources.get(device.id)
    runs = state is not None and bool(state.nodes) and not state.is_failed
    failure = _failure(device.id, observed)
    said = failure or ("" if runs else NOT_RUNNING)
    if runs and not failure and state is not None:
        said = f"monitored by {state.nodes[0]}"
    targets = tuple(sorted(devices.targets(device) or ()))
    kind = devices.kind(device)
    return DeviceRow(device.id, kind, targets, runs and not failure, said)


def _failure(resource: str, observed: Observed) -> str:
    """Return the words of a resource's last recorded failure, "" without one."""
    failures = [f for f in observed.failures if f.resource == resource]
    if not failures:
        return ""
    return failures[-1].sentence
