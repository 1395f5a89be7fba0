"""A whole cluster file as records: one for a node, one for a guest, one for a rule.

Made by ``clusterfile.reading`` from a file, complete and checked, and by import from a
CIB. ``rendering`` makes Pacemaker's configuration of them. Names and sizes are as the
administrator wrote them; what guests may use, and what they need, is computed here.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Union

from vmha.agents.cib.storages import Holding, NamedStorage
from vmha.heartbeat.render.places import Places
from vmha.heartbeat.render.recovery import AUTO

HOST = "host"
RACK = "rack"
BY_CLASS = "by-class"
NONE = "none"
DAY_H = 24


@dataclass(frozen=True)
class Device:
    """One fence device: its agent and its parameters, without pcmk_host_*.

    A secret is never here: parameters name a file, or the CIB secret ``password`` is
    said to be with ``cib_secret: true``. ``plug`` is the outlet, port or name by which
    the device knows the node that it stands under, "" where that is the node's name.
    """

    agent: str
    options: Mapping[str, str] = field(default_factory=dict)
    cib_secret: bool = False
    plug: str = ""


@dataclass(frozen=True)
class Node:
    """A node: ring addresses, sizes as bought, its levels of fence devices.

    Without ``has_capacity`` its sizes are not known, which is not the same as 0.
    """

    name: str
    addresses: tuple[str, ...] = ()
    cpu: int = 0
    memory_mib: int = 0
    reserve_cpu: int = 0
    reserve_memory_mib: int = 0
    cpu_ratio: float = 1.0
    rack: str | None = None
    fencing: tuple[tuple[Device, ...], ...] = ()
    has_capacity: bool = True
    host_group: str | None = None
    is_remote: bool = False

    @property
    def usable_cpu(self) -> int:
        """The processors that guests may use.

        The ratio counts as it is written: 100 times 1.15 is 115, though not for floats.
        """
        return int((self.cpu - self.reserve_cpu) * Fraction(repr(self.cpu_ratio)))

    @property
    def usable_memory_mib(self) -> int:
        """The memory that guests may use."""
        return self.memory_mib - self.reserve_memory_mib


@dataclass(frozen=True)
class Backup:
    """How often a guest is copied to which folder, and which copies are kept.

    ``folder`` is the same storage on every node. ``rpo_h`` is the greatest age that the
    newest verified copy may have (recovery point objective). ``offsite_file`` has
    restic's settings; without it no copy leaves the site. ``compression`` is "none" or
    "zstd". ``at`` is a local time of day as HH:MM, from which the intervals count.
    """

    folder: str
    every_h: int = 24
    keep_last: int = 3
    keep_daily: int = 7
    keep_weekly: int = 4
    keep_monthly: int = 0
    rpo_h: int = 0
    offsite_file: str = ""
    compression: str = "none"
    at: str = ""

    @property
    def interval_h(self) -> int:
        """The interval that is kept: at a time of day, a long one has whole days."""
        if self.at and self.every_h > DAY_H:
            return self.every_h - self.every_h % DAY_H
        return self.every_h

    @property
    def allowed_age_s(self) -> float:
        """The greatest age of the newest verified copy: twice the interval by default.

        So a single failed backup is no alarm yet.
        """
        return 3600.0 * (self.rpo_h or 2 * self.interval_h)


@dataclass(frozen=True)
class Replication:
    """To which site a guest's changes travel, and how often."""

    site: str
    every_s: int = 300
    rpo_s: int = 0

    @property
    def allowed_lag_s(self) -> int:
        """The greatest lag: by default three intervals, and at least 15 minutes."""
        return self.rpo_s or max(3 * self.every_s, 900)


@dataclass(frozen=True)
class OtherSite:
    """Another cluster or a single server. A bandwidth of 0 is no limit.

    ``networks`` maps a bridge or libvirt network here to its name there.
    ``controllers`` has for each host the "agent" that reads its power, with parameters.
    """

    hosts: tuple[str, ...] = ()
    bandwidth_mbit_s: int = 0
    networks: Mapping[str, str] = field(default_factory=dict)
    controllers: Mapping[str, Mapping[str, str]] = field(default_factory=dict)


@dataclass(frozen=True)
class GuestNode:
    """A guest as a node of the cluster; the timeout has to cover its boot."""

    name: str
    address: str
    port: int = 3121
    connect_timeout_s: int = 180


@dataclass(frozen=True)
class GuestEntry:
    """A guest: how the agent finds it, how it counts, where it would rather be.

    ``cpu`` and ``memory_mib`` are from the file or from the XML; with its overhead it
    needs ``ClusterFile.needed_mib``. A higher priority is kept longer. ``runs_on`` is
    None for a guest that runs nowhere yet. ``prefer`` is in order of preference and
    never costs a start. ``options`` are further parameters of ocf:vmha:VirtualMachine.
    """

    name: str
    cpu: int
    memory_mib: int
    priority: int = 0
    ha: bool = True
    runs_on: str | None = None
    prefer: tuple[str, ...] = ()
    config: str | None = None
    domain: str | None = None
    hypervisor: str | None = None
    guest_class: str | None = None
    after: tuple[str, ...] = ()
    start_order: int | None = None
    start_delay_s: int = 0
    options: Mapping[str, str] = field(default_factory=dict)
    backup: Backup | None = None
    mirror: str | None = None
    guest_cluster: str | None = None
    host_group: str | None = None
    cluster_node: GuestNode | None = None
    replica: Replication | None = None
    lockstep: bool = False
    recovery: str = AUTO
    answers: str | None = None
    tags: tuple[str, ...] = ()
    holding: Holding | None = None  # its key lvm or rbd


@dataclass(frozen=True)
class Spread:
    """These guests never (hard) or rather not (soft) share a host or a rack."""

    guests: tuple[str, ...]
    across: str = HOST
    hard: bool = True


@dataclass(frozen=True)
class Together:
    """These guests share a node; the first named leads."""

    guests: tuple[str, ...]
    hard: bool = True


@dataclass(frozen=True)
class Pin:
    """Each guest runs on one of these nodes or racks (``rack:NAME``)."""

    guests: tuple[str, ...]
    nodes: tuple[str, ...]
    hard: bool = True


@dataclass(frozen=True)
class Avoid:
    """Each guest runs on none of these nodes or racks (``rack:NAME``)."""

    guests: tuple[str, ...]
    nodes: tuple[str, ...]
    hard: bool = True


Rule = Union[Spread, Together, Pin, Avoid]


@dataclass(frozen=True)
class Policy:
    """What the administrator asks of the whole."""

    tolerate: int = 1
    preemption: str = BY_CLASS
    migration_limit: int | None = None
    guest_overhead_mib: int = 0
    health: bool = True
    load_threshold_percent: int | None = None
    node_action_limit: int | None = None
    batch_limit: int | None = None


@dataclass(frozen=True)
class QDevice:
    """Corosync's arbiter on a host outside of the cluster."""

    host: str
    algorithm: str = "ffsplit"


@dataclass(frozen=True)
class Alerts:
    """Who gets messages about failures; what is empty is not used.

    Secrets are in the files on each node, never here.
    """

    mail: tuple[str, ...] = ()
    mail_from: str = ""
    mail_server: str = ""
    mail_login_file: str = ""
    webhook_file: str = ""
    command: str = ""

    @property
    def are_wanted(self) -> bool:
        """Return whether anybody gets messages."""
        return bool(self.mail or self.webhook_file or self.command)


@dataclass(frozen=True)
class Limits:
    """How much of its host a guest may use; 0 is no limit.

    ``cpu_percent`` is that of one processor of the host, for each virtual one. If
    processors are short, guests get them in the ratio of their ``cpu_weight``. The
    limits of disks and network hold for each disk, and for each card and direction.
    """

    cpu_percent: int = 0
    cpu_weight: int = 100
    disk_mib_s: int = 0
    disk_iops: int = 0
    network_mbit_s: int = 0


@dataclass(frozen=True)
class GuestClass:
    """What the guests of a class have in common; without ``limits`` they stay."""

    priority: int
    backup: Backup | None = None
    limits: Limits | None = None
    replica: Replication | None = None
    recovery: str = AUTO


@dataclass(frozen=True)
class ClusterFile:
    """A whole cluster file. All tuples are sorted by name, rules by what they say.

    ``storage`` has the mount points and volume groups that the nodes watch, and
    ``storages`` the places for guests' disks, by name.
    """

    path: str
    name: str
    nodes: tuple[Node, ...]
    guests: tuple[GuestEntry, ...] = ()
    classes: Mapping[str, GuestClass] = field(default_factory=dict)
    rules: tuple[Rule, ...] = ()
    policy: Policy = field(default_factory=Policy)
    detection_ms: int | None = None
    two_node: bool = False
    qdevice: QDevice | None = None
    tie_break_s: int | None = None
    storage: tuple[str, ...] = ()
    alerts: Alerts = field(default_factory=Alerts)
    warnings: tuple[str, ...] = ()
    watchdog_s: int | None = None
    guest_clusters: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # keys
    sites: Mapping[str, OtherSite] = field(default_factory=dict)
    storages: Mapping[str, NamedStorage] = field(default_factory=dict)

    @property
    def members(self) -> tuple[Node, ...]:
        """The nodes that run Corosync: all but the remote hosts."""
        return tuple(node for node in self.nodes if not node.is_remote)

    def needed_mib(self, guest: GuestEntry) -> int:
        """Return a guest's memory with the overhead that the policy adds to each.

        In lockstep either half may be the secondary, which holds the memory twice.
        """
        copies = 2 if guest.lockstep else 1
        return copies * (guest.memory_mib + self.policy.guest_overhead_mib)

    def hosts_of(self, guest: GuestEntry) -> list[str]:
        """Return the nodes of a guest's host group; all if it has none."""
        return [n.name for n in self.nodes if guest.host_group in (None, n.host_group)]

    def places(self) -> Places:
        """Return the nodes by name and by rack."""
        return Places({node.name: node.rack for node in self.nodes})
