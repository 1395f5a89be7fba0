"""All that must be known before a guest gets other hardware; changes nothing.

The cluster, the running guest and the definition on every node are asked, then the
forecast. What comes of it is the whole change, or the reasons against it.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Callable, NamedTuple, TypeVar

from lxml import etree

from vmha.agents.cib import Configuration, is_true
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import observed, sleepers
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.guests.resize import (
    asking,
    cards,
    change,
    margin,
    utilization,
)
from vmha.heartbeat.guests.resize.cards import Card, Networks, Wanted
from vmha.heartbeat.guests.resize.change import Asked, Definition, Running
from vmha.heartbeat.guests.resize.definition import KIB
from vmha.heartbeat.guests.resize.journal import Change, Resized
from vmha.heartbeat.operation.refusal import Refusal, of_cluster, unknown
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.forecast.failures import Progress
    from vmha.heartbeat.guests.resize.asking import Nodes
    from vmha.heartbeat.guests.resize.node import Seen

Answer = TypeVar("Answer")
USUAL = "qemu:///system"
ANSWERS_S = 20.0


class Known(NamedTuple):
    """A change before it begins, and what speaks against it.

    ``is_unconfirmed``: the guest gets a memory module, and will not say if it uses it.
    """

    change: Change
    refusals: tuple[Refusal, ...]
    configured: etree._Element
    seen: Observed
    is_unconfirmed: bool = False


class Place(NamedTuple):
    """Where a guest runs, and the parameters that say which it is."""

    node: str
    source: str
    uri: str


def place(guest: str, cib: Configuration, seen: Observed) -> Place:
    """Return where a guest is; raises Refused if it does not run."""
    guests = cib.of_agents(AGENTS)
    if guest not in guests:
        raise unknown("guest", guest, guests)
    node = seen.where(guest)
    if node is None:
        raise Refused(f"{guest} does not run: vmha explain {guest} says why")
    given = cib.parameters(guest) or {}
    source = given.get("domain") or given.get("config", "")
    if not source:
        raise Refused(f"{guest} has neither config nor domain, or rules decide on them")
    return Place(node, source, given.get("hypervisor") or USUAL)


def look(
    guest: str,
    asked: Asked,
    nodes: Nodes,
    tolerate: int,
    deadline: Deadline,
    progress: Progress | None = None,
    plugged: tuple[Wanted, ...] = (),
) -> Known:
    """Ask everything; raises AgentError where somebody does not answer who must.

    ``plugged`` are the network cards that ``asked`` is to get.
    """
    cluster = Cluster({})
    document = cluster.read(deadline)
    cib = Configuration(document)
    seen = sleepers.marked(observed.look(deadline, {}), cib)
    where = place(guest, cib, seen)
    against = list(
        of_cluster(
            "a resize",
            {name: state.word for name, state in seen.nodes.items()},
            seen.has_quorum,
            is_true(cib.options.get("maintenance-mode")),
            cluster.is_idle(deadline),
        )
    )
    sleepers.check_awake(cib.members, seen)  # each has the guest's definition
    found = ask(where, list(cib.members), nodes, deadline.part(ANSWERS_S))
    running = found[where.node].running
    if running is None:
        raise Refused(f"libvirt on {where.node} does not show {guest} as running")
    definitions = {n: s.definition for n, s in found.items() if s.definition}
    if plugged:
        networks = _networks(where, cib, nodes, deadline)
        free = _free_slots(running, definitions)
        against += cards.obstacles(guest, plugged, free, networks, [*definitions])
        asked = asked._replace(added=_made(plugged, free, networks))
    against += _reasons(guest, asked, where.node, running, definitions)
    made = planned(guest, asked, where, running, definitions)
    if not against:
        more_cpu = made.running.after.cpu - running.hardware.cpu
        more_kib = made.running.after.total_kib - running.hardware.total_kib
        values = utilization.changes(document, guest, more_cpu, more_kib // KIB)
        made = made._replace(values=values)
    if made.values:
        more = utilization.changed(document, made.values)[0]
        against += _short(document, more, tolerate, deadline, progress)
    has_module = made.running.after.modules != running.hardware.modules
    is_unconfirmed = has_module and running.spare_kib < 0
    return Known(made, tuple(against), document, seen, is_unconfirmed)


def _short(
    document: etree._Element,
    changed: etree._Element,
    tolerate: int,
    deadline: Deadline,
    progress: Progress | None,
) -> list[Refusal]:
    """Return what Pacemaker's forecast has against the changed configuration."""
    votes = qdevice.own_quorum(deadline)
    now = Forecast(document, votes, deadline)
    return list(margin.objections(now, now.of(changed), tolerate, progress))


def ask(
    where: Place, members: list[str], nodes: Nodes, deadline: Deadline
) -> dict[str, Seen]:
    """Return what each node has of the guest; raises the first AgentError."""
    request = asking.Request(asking.LOOK, where.source, where.uri)
    questions = {n: partial(nodes.look, n, request, deadline) for n in members}
    return _answers("the definition", questions, deadline)


def _answers(
    what: str, questions: Mapping[str, Callable[[], Answer]], deadline: Deadline
) -> dict[str, Answer]:
    found = {}
    for node, answer in together(questions, deadline).items():
        if isinstance(answer, AgentError):
            raise Refused(f"{what} on {node} is unknown: {answer}")
        found[node] = answer
    return found


def _networks(
    where: Place, cib: Configuration, nodes: Nodes, deadline: Deadline
) -> dict[str, Networks]:
    """Return what each node has for network cards."""
    given = (cib.parameters(name) or {} for name in cib.of_agents(AGENTS))
    files = tuple(sorted({one["config"] for one in given if one.get("config")}))
    request = asking.Request(asking.NETWORKS, where.source, where.uri, others=files)
    limit = deadline.part(ANSWERS_S)
    questions = {n: partial(nodes.networks, n, request, limit) for n in cib.members}
    return _answers("the network", questions, limit)


def _free_slots(
    running: Running, definitions: Mapping[str, Definition]
) -> tuple[str, ...]:
    """Return the slots that are free now, and after a start on any node."""
    named = {slot for one in definitions.values() for slot in one.slots}
    return tuple(slot for slot in running.slots if slot not in named)


def _made(
    plugged: tuple[Wanted, ...],
    free: tuple[str, ...],
    networks: Mapping[str, Networks],
) -> tuple[Card, ...]:
    """Return the new cards, each with an address that nobody in the cluster uses."""
    used = {mac for has in networks.values() for mac in has.macs}
    found = []
    for one, slot in zip(plugged, free):
        address = one.mac or cards.new_mac(used, os.urandom)
        used.add(address)
        found.append(cards.made(one, address, slot))
    return tuple(found)


def planned(
    guest: str,
    asked: Asked,
    where: Place,
    running: Running,
    definitions: Mapping[str, Definition],
) -> Change:
    """Return the change, without what Pacemaker counts. Pure but for its name."""
    after = change.running_after(asked, running.hardware)
    return Change(
        guest,
        f"{time.time():.3f}-{os.getpid()}",
        time.time(),
        where.source,
        where.uri,
        where.node,
        Resized.of(running.hardware, after),
        {
            node: Resized.of(
                one.hardware, change.defined_after(asked, one.hardware, after)
            )
            for node, one in sorted(definitions.items())
        },
        {},
        {
            name: (running.disks[name].size_bytes, wanted_bytes)
            for name, wanted_bytes in asked.disks.items()
            if name in running.disks and running.disks[name].size_bytes != wanted_bytes
        },
    )


def _reasons(
    guest: str,
    asked: Asked,
    node: str,
    running: Running,
    definitions: Mapping[str, Definition],
) -> Iterator[Refusal]:
    after = change.running_after(asked, running.hardware)
    found = list(change.obstacles(guest, asked, running))
    defined = {node: one.hardware.cards for node, one in definitions.items()}
    has = running.hardware.cards
    found += cards.unremovable(guest, asked.removed, has, defined)
    yield from found
    if not found:
        yield from change.differences(guest, asked, after, definitions)
        yield from change.small_devices(guest, asked, running.disks, definitions)
    more_kib = after.memory_kib - running.hardware.memory_kib
    if 0 <= running.free_kib < more_kib:
        free_mib = running.free_kib // KIB
        text = f"{node} has only {of_mib(free_mib)} of memory available"
        yield Refusal("host-memory", text, "--force")
