"""What Pacemaker says of its nodes and resources now: crm_mon, read.

Called by status, explain, drills and the sender of alerts. Source: ``crm_mon
--output-as=xml`` (crm_mon.rng). It also reads a saved CIB where the environment names
one in CIB_file.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from html import unescape
from typing import NamedTuple

from lxml import etree

from vmha.agents import pacemaker, pending
from vmha.agents.cib import GUEST_AGENTS, LOCKSTEP, number
from vmha.agents.health.node import published
from vmha.agents.health.node.findings import GOOD, PRESSURE, worst
from vmha.agents.protocol import crashes, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.cluster import answers, dialect
from vmha.heartbeat.cluster.live import ENVIRONMENT, Cluster
from vmha.heartbeat.text.times import recorded

CRM_MON = "/usr/sbin/crm_mon"
ATTRIBUTES_S = 5.0
UNDER_WAY = ("Starting", "Migrating", "Stopping", "Promoting", "Demoting")
"""Pacemaker shows these as the role; its attribute ``pending`` is only for monitors."""
STOPPING = "stopping"
RUNS_ELSEWHERE = "vmha_runs_elsewhere"  # added to the answer of crm_mon
PROMOTED = ("Promoted", "Master")
UNPROMOTED = ("Unpromoted", "Slave")
PRIMARY = (*PROMOTED, "Promoting", "Demoting")
HALVES = f"resources//resource[@resource_agent='ocf:vmha:{LOCKSTEP}']"
WORDS = ("--output-as=xml", "--one-shot", "--inactive", "--include=all")


class NodeState(NamedTuple):
    """A host or a guest node as the cluster sees it.

    ``health`` is green, or else NodeHealth's verdict with its reason, or the colour
    yellow or red that Pacemaker has from other agents.
    """

    name: str
    is_online: bool
    is_unclean: bool = False
    is_standby: bool = False
    is_in_maintenance: bool = False
    is_pending: bool = False
    health: str = "green"
    rest: str = ""  # why it is offline on purpose: see ``sleepers``
    is_remote: bool = False  # it runs no Corosync: it neither votes nor fences
    guest: str = ""  # of a guest node: the resource that it runs in

    @property
    def word(self) -> str:
        """Return its state in one word, the gravest first."""
        states = (
            (self.is_unclean, "unclean"),
            (self.is_pending, "joining"),
            (not self.is_online, self.rest or "offline"),
            (self.is_in_maintenance, "maintenance"),
            (self.is_standby, "standby"),
        )
        return next((word for holds, word in states if holds), "online")


class ResourceState(NamedTuple):
    """A primitive as the cluster sees it, and where it runs.

    A lockstep guest is Started where it is promoted, and nowhere else. ``halves`` are
    the nodes of all its instances, ``unpromoted`` those of the healthy other ones.
    ``runs_elsewhere``: its stop is under way, but not on each of its nodes.
    ``shuts_down``: a command waits for its shutdown, and will order its stop then.
    """

    id: str
    role: str
    nodes: tuple[str, ...] = ()
    target_role: str = ""
    pending: str = ""
    is_managed: bool = True
    is_failed: bool = False
    is_blocked: bool = False
    halves: tuple[str, ...] = ()
    unpromoted: tuple[str, ...] = ()
    runs_elsewhere: bool = False
    shuts_down: bool = False

    @property
    def activity(self) -> str:
        """Return what is being done with it now, such as stopping; or ""."""
        if self.shuts_down and not self.pending:
            return STOPPING
        return "migrating" if self.runs_elsewhere else self.pending.lower()


class Failure(NamedTuple):
    """A recorded failed operation."""

    resource: str
    operation: str
    node: str
    reason: str
    when: str

    @property
    def sentence(self) -> str:
        """Return what has failed where, and why."""
        return f"{self.operation} failed on {self.node}: {crashes.worded(self.reason)}"


class Fencing(NamedTuple):
    """One fencing of a node, done, failed or under way."""

    target: str
    action: str
    status: str
    by: str
    when: str
    reason: str


class Start(NamedTuple):
    """The last successful start of a resource on a node.

    ``call`` is new with every start there. ``took_s`` is how long it took.
    """

    resource: str
    node: str
    call: str
    took_s: float


class Observed(NamedTuple):
    """One look at the cluster. ``nodes`` are the hosts: members and remote hosts."""

    dc: str
    version: str
    has_quorum: bool
    nodes: Mapping[str, NodeState]
    resources: Mapping[str, ResourceState]
    failures: tuple[Failure, ...]
    fencings: tuple[Fencing, ...]
    starts: tuple[Start, ...] = ()
    guest_nodes: tuple[NodeState, ...] = ()

    @property
    def members(self) -> dict[str, NodeState]:
        """Return the hosts that vote, fence and send alerts."""
        return {name: node for name, node in self.nodes.items() if not node.is_remote}

    @property
    def joining(self) -> list[str]:
        """Return the members that are back, but have not yet said what they run.

        Until then the cluster keeps what such a node ran before it was lost
        (controld_join_dc.c, do_dc_join_ack).
        """
        return [name for name, node in self.members.items() if node.is_pending]

    def unpromoted_on(self, node: str) -> list[str]:
        """Return the lockstep guests that may have their secondary on a node."""
        return [r.id for r in self.resources.values() if node in r.unpromoted]

    def where(self, resource: str) -> str | None:
        """Return the node on which a resource runs."""
        state = self.resources.get(resource)
        return state.nodes[0] if state and state.nodes else None


def look(deadline: Deadline, environ: Mapping[str, str]) -> Observed:
    """Ask the cluster; raises Refused, NotInstalled or Unreachable.

    A crm_mon that is older than the DC shows all members as offline. It is then asked
    again with a copy of the CIB that it understands, which has no fencing history.
    """
    passed = {name: environ[name] for name in ENVIRONMENT if name in environ}
    seen = _ask(deadline, passed)
    members = seen.members
    surely_online = [members[seen.dc]] if seen.dc in members else members.values()
    if any(node.is_online for node in surely_online):
        return seen
    cib = Cluster(environ).read(deadline)
    if not dialect.has_times(cib):
        return seen
    with dialect.in_memory(dialect.written(cib)) as copy:
        path = f"/proc/{os.getpid()}/fd/{copy.fileno()}"
        return _ask(deadline, {"CIB_file": path})._replace(fencings=seen.fencings)


def _ask(deadline: Deadline, environ: Mapping[str, str]) -> Observed:
    result = process.run([CRM_MON, *WORDS], deadline, environ)
    if "<pacemaker-result" not in result.stdout or result.exit_code != 0:
        raise pacemaker.refusal("crm_mon", result.exit_code, answers.reason(result))
    root = _document(result.stdout, "crm_mon")
    resources = pending.monitored(root)
    if resources or _stopping(root):
        text = pacemaker.answer([*pending.QUERY], deadline, environ)
        histories = _document(text, pending.QUERY[0])
        for resource in resources:
            pending.correct(resource, histories)
        for resource in _stopping(root):
            _locate_stop(resource, root, histories)
    if not environ:  # a saved CIB has no private attributes
        _extend_shutdowns(root, deadline.part(ATTRIBUTES_S))
    return _observed(root)


def _extend_shutdowns(root: etree._Element, deadline: Deadline) -> None:
    """While guests move, a shutdown's time is renewed only outside of the CIB."""
    for node, guest, attribute in _shutdowns(root):
        if not _is_current(attribute):
            name = pacemaker.STILL_STOPPING_ATTRIBUTE + guest
            with suppress(AgentError):  # also if no node has it
                times = pacemaker.Cluster({}).attribute_of_all(name, deadline)
                attribute.set("value", times.get(node, ""))


def _stopping(root: etree._Element) -> list[etree._Element]:
    """Return the guests whose stop is under way; each half of a clone has one node."""
    return [
        resource
        for path in ("resources/resource", "resources/group/resource")
        for resource in root.iterfind(f"{path}[@role='Stopping']")
        if str(resource.get("resource_agent")).endswith(GUEST_AGENTS)
    ]


def _locate_stop(
    resource: etree._Element, root: etree._Element, histories: etree._Element
) -> None:
    """Add where a stop runs; crm_mon has one pending action for all nodes.

    A pending stop replaces the record of the start. Without that of a monitor, crm_mon
    shows the guest on no node. And a migration ends with a stop on its source.
    """
    nodes = map(_node, root.iterfind("nodes/node"))
    may_run = {node.name for node in nodes if node.is_online or node.is_unclean}
    stop = f"lrm/*/*[@id='{resource.get('id')}']/*[@operation='stop'][@op-status='-1']"
    stopping = may_run.intersection(
        history.get("uname")
        for history in histories.iterfind("node_state")
        if history.find(stop) is not None
    )
    shown = {node.get("name") for node in resource.iterfind("node")}
    if not shown:
        for name in sorted(stopping):
            etree.SubElement(resource, "node", name=name)
    elif stopping and shown - stopping:
        resource.set(RUNS_ELSEWHERE, "true")


def parse(text: str) -> Observed:
    """Read crm_mon's XML; raises Unreachable for what is none."""
    return _observed(_document(text, "crm_mon"))


def _document(text: str, tool: str) -> etree._Element:
    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        return answers.document(text.encode(), parser)
    except etree.XMLSyntaxError as error:
        raise Unreachable(f"the answer of {tool} is not XML: {error}") from error


def _observed(root: etree._Element) -> Observed:
    dc = root.find("summary/current_dc")
    said = dict(dc.items()) if dc is not None else {}
    nodes = sorted(
        _node(e) for e in root.iterfind("nodes/node") if not _is(e, "type", "ping")
    )
    resources = [_resource(e) for e in root.iterfind("resources//resource")]
    paired = {_resource(e).id for e in root.iterfind(HALVES)}
    guests = {g: _of_halves([r for r in resources if r.id == g]) for g in paired}
    return Observed(
        str(said.get("name", "")),
        str(said.get("version", "")),
        said.get("with_quorum") == "true",
        {node.name: node for node in nodes if not node.guest},
        _with_shutdowns(root, {**_merged(resources), **guests}),
        tuple(_failure(e) for e in root.iterfind("failures/failure")),
        tuple(sorted(map(_fencing, root.iterfind(".//fence_event")), key=_newest)),
        tuple(_starts(root, paired)),
        tuple(node for node in nodes if node.guest),
    )


def _with_shutdowns(
    root: etree._Element, resources: dict[str, ResourceState]
) -> dict[str, ResourceState]:
    """Mark the guests whose own node says that they shut down."""
    for node, guest, attribute in _shutdowns(root):
        state = resources.get(guest)
        if _is_current(attribute) and state and state.nodes == (node,):
            resources[guest] = state._replace(shuts_down=True)
    return resources


def _shutdowns(root: etree._Element) -> Iterator[tuple[str, str, etree._Element]]:
    """Yield node, guest and attribute of each shutdown, also of an expired one."""
    for node in root.iterfind("node_attributes/node"):
        for attribute in node.iterfind("attribute"):
            name = str(attribute.get("name"))
            if name.startswith(pacemaker.STOPPING_ATTRIBUTE):
                guest = name.removeprefix(pacemaker.STOPPING_ATTRIBUTE)
                yield str(node.get("name")), guest, attribute


def _is_current(shutdown: etree._Element) -> bool:
    until = str(shutdown.get("value"))
    return until.isdecimal() and int(until) > time.time()


def _of_halves(halves: list[ResourceState]) -> ResourceState:
    """Return the state of a lockstep guest, which is that of its primary."""
    primaries = [h for h in halves if h.role in PRIMARY]
    ready = [h for h in halves if h.role in UNPROMOTED and not h.is_failed]
    if primaries:
        (state,) = _merged(primaries).values()
        role = "Started" if state.role in PROMOTED else state.role
    else:
        state = max(halves, key=lambda half: (half.is_blocked, half.pending))
        state = state._replace(nodes=())
        role = "Stopped"
    return state._replace(
        role=role,
        halves=tuple(node for half in halves for node in half.nodes),
        unpromoted=tuple(node for half in ready for node in half.nodes),
    )


def _starts(root: etree._Element, paired: set[str]) -> Iterator[Start]:
    for node in root.iterfind("node_history/node"):
        for resource in node.iterfind("resource_history"):
            name = str(resource.get("id")).partition(":")[0]
            task = "promote" if name in paired else "start"
            for one in resource.iterfind(f"operation_history[@task='{task}'][@rc='0']"):
                yield Start(
                    name,
                    str(node.get("name")),
                    f"{one.get('call')} {one.get('last-rc-change')}",
                    number(str(one.get("exec-time")).removesuffix("ms")) / 1000,
                )


def _newest(event: Fencing) -> tuple[bool, float]:
    return event.status in ("success", "failed"), -recorded(event.when)


def _merged(found: list[ResourceState]) -> dict[str, ResourceState]:
    """Return one state for each id; instances of a clone share one."""
    merged: dict[str, ResourceState] = {}
    for state in found:
        before = merged.get(state.id, ResourceState(state.id, state.role))
        merged[state.id] = state._replace(
            nodes=(*before.nodes, *state.nodes),
            is_failed=before.is_failed or state.is_failed,
            is_blocked=before.is_blocked or state.is_blocked,
        )
    return merged


def _health(node: etree._Element) -> str:
    """Return a node's health.

    Pacemaker shows NodeHealth's finite scores as green (pe_health.c), so its own
    attribute is read. Pressure is left out: it is load, such as that of a boot or of a
    failover, and no fault of the node.
    """
    path = "../../node_attributes/node/attribute"
    texts = [
        one.get("value", "")
        for one in node.iterfind(f"{path}[@name='{published.REASONS}']")
        if next(one.iterancestors()).get("name") == node.get("name")
    ]
    # crm_mon 2.1.5 escapes twice.
    health = published.read(unescape("".join(texts))) or published.Health()
    faults = [f for f in health.findings if f.verdict != GOOD and f.code != PRESSURE]
    if faults:
        return f"{worst(faults)} ({faults[0].text})"
    return str(node.get("health") or "green")


def _node(element: etree._Element) -> NodeState:
    return NodeState(
        str(element.get("name")),
        _is(element, "online"),
        _is(element, "unclean"),
        _is(element, "standby") or _is(element, "standby_onfail"),
        _is(element, "maintenance"),
        _is(element, "pending"),
        _health(element),
        is_remote=_is(element, "type", "remote"),
        guest=str(element.get("id_as_resource") or ""),
    )


def _resource(element: etree._Element) -> ResourceState:
    role = str(element.get("role"))
    return ResourceState(
        str(element.get("id")).partition(":")[0],
        role,
        tuple(str(node.get("name")) for node in element.iterfind("node")),
        str(element.get("target_role") or ""),
        role if role in UNDER_WAY else _pending(element),
        _is(element, "managed"),
        _is(element, "failed"),
        _is(element, "blocked"),
        runs_elsewhere=_is(element, RUNS_ELSEWHERE),
    )


def _failure(element: etree._Element) -> Failure:
    key = str(element.get("op_key")).rpartition("_")[0]
    resource, _, operation = key.rpartition("_")
    if key.endswith(("_migrate_to", "_migrate_from")):
        resource = resource.removesuffix("_migrate")
        operation = f"migrate_{operation}"
    # crm_mon 2.1.5 escapes the reason twice: "libvirt&apos;s state".
    reason = unescape(str(element.get("exitreason") or element.get("exitstatus")))
    when = str(element.get("last-rc-change") or "")
    return Failure(resource, operation, str(element.get("node")), reason, when)


def _fencing(element: etree._Element) -> Fencing:
    return Fencing(
        str(element.get("target") or ""),
        str(element.get("action") or ""),
        str(element.get("status") or ""),
        str(element.get("delegate") or ""),
        str(element.get("completed") or ""),
        str(element.get("exit-reason") or ""),
    )


def _is(element: etree._Element, name: str, wanted: str = "true") -> bool:
    return element.get(name) == wanted


def _pending(element: etree._Element) -> str:
    task = str(element.get("pending") or "")
    return "" if task == pending.MONITORING else task  # it moves nothing
