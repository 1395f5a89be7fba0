"""Pacemaker's configuration in neutral words, before it is XML, pcs or crm.

Made by ``rendering``; written by ``cib``, ``pcs`` and ``crm``. Ids of
everything made here begin with "vmha-" or are a guest's own name, and carry the mark by
which ``diff`` knows what it may touch.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Union

from vmha.agents.cib import host_groups

INFINITY = 1_000_000
"""Pacemaker's score for "always" (Pacemaker Explained, "Scores")."""


@dataclass(frozen=True)
class Operation:
    """One ``<op>``; times in seconds. The agent gets its ``parameters``."""

    name: str
    interval_s: float = 0
    timeout_s: float | None = None
    options: Mapping[str, str] = field(default_factory=dict)
    parameters: Mapping[str, str] = field(default_factory=dict)

    @property
    def interval(self) -> str:
        """Return the interval as Pacemaker reads it."""
        return _time(self.interval_s)

    @property
    def timeout(self) -> str:
        """Return the timeout likewise; only for an operation that has one."""
        return _time(self.timeout_s or 0)


def _time(seconds: float) -> str:
    """Pacemaker ignores a fraction."""
    return f"{seconds * 1000:.0f}ms" if seconds % 1 else f"{seconds:.0f}s"


@dataclass(frozen=True)
class Primitive:
    """A resource or a fence device; ``agent`` is ``ocf:vmha:VirtualMachine`` or so.

    ``clone`` has the meta attributes of its clone; None if it is not cloned.
    """

    id: str
    agent: str
    parameters: Mapping[str, str] = field(default_factory=dict)
    meta: Mapping[str, str] = field(default_factory=dict)
    utilization: Mapping[str, str] = field(default_factory=dict)
    operations: tuple[Operation, ...] = ()
    clone: Mapping[str, str] | None = None

    @property
    def clone_id(self) -> str:
        """Return the id of its clone, as pcs would name it."""
        return f"{self.id}-clone"


@dataclass(frozen=True)
class Location:
    """A resource's score on one node."""

    id: str
    resource: str
    node: str
    score: int


@dataclass(frozen=True)
class Colocation:
    """``resource`` is placed by where ``with_resource`` is."""

    id: str
    resource: str
    with_resource: str
    score: int
    node_attribute: str | None = None


@dataclass(frozen=True)
class Order:
    """``then`` starts after ``first`` has started; optional ones only if both start.

    One that ``is_of_stops`` orders their stops instead, and nothing else.
    """

    id: str
    first: str
    then: str
    kind: str = "Mandatory"
    is_of_stops: bool = False


@dataclass(frozen=True)
class Healthy:
    """A resource's additional score on each node with at least this health.

    ``least`` is compared with the node attribute ``#health-vmha``; a node without it is
    healthy.
    """

    id: str
    resource: str
    score: int
    least: int


@dataclass(frozen=True)
class Requirement:
    """A resource runs only on nodes where an attribute has this value."""

    id: str
    resource: str
    attribute: str
    value: str

    @property
    def ban(self) -> list[str]:
        """Return the rule that matches the other nodes, as pcs and crm write it."""
        return ["not_defined", self.attribute, "or", self.attribute, "ne", self.value]


@dataclass(frozen=True)
class HostsOnly:
    """A resource is neither placed nor probed on guest nodes."""

    id: str
    resource: str

    ban = ("#kind", "eq", "container")


@dataclass(frozen=True)
class InGroup:
    """A guest runs, and is probed, only on the hosts of a group."""

    id: str
    resource: str
    group: str

    @property
    def rule(self) -> list[str]:
        """Return the rule that matches these hosts, as pcs and crm write it."""
        return [host_groups.ATTRIBUTE, "eq", self.group]


Constraint = Union[
    InGroup, Location, Colocation, Order, Healthy, HostsOnly, Requirement
]


@dataclass(frozen=True)
class NodeSettings:
    """What a node offers, and its attributes (its rack)."""

    name: str
    utilization: Mapping[str, str] = field(default_factory=dict)
    attributes: Mapping[str, str] = field(default_factory=dict)
    is_remote: bool = False


@dataclass(frozen=True)
class FencingLevel:
    """The devices that must all succeed at one level, for one node."""

    id: str
    node: str
    index: int
    devices: tuple[str, ...]


@dataclass(frozen=True)
class Alert:
    """A program that Pacemaker starts for each event, with what it is configured."""

    id: str
    path: str
    options: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Configuration:
    """A whole configuration; each tuple sorted by id, since order changes placement.

    ``defaults`` names the properties for which a running cluster keeps its own value.
    """

    properties: Mapping[str, str]
    nodes: tuple[NodeSettings, ...]
    resources: tuple[Primitive, ...]
    constraints: tuple[Constraint, ...] = ()
    fencing_levels: tuple[FencingLevel, ...] = ()
    alerts: tuple[Alert, ...] = ()
    defaults: frozenset[str] = frozenset()
