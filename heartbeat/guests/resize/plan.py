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

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import connections, ownership, sleepers
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain import vlans
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.forecast.guests import size as counted_size
from vmha.heartbeat.guests import users
from vmha.heartbeat.guests.lifecycle import why_held
from vmha.heartbeat.guests.resize import (
    calls,
    cards,
    change,
    container,
    margin,
    utilization,
    volumes,
)
from vmha.heartbeat.guests.resize.calls import Nodes
from vmha.heartbeat.guests.resize.cards import Card, Networks, NewCard
from vmha.heartbeat.guests.resize.change import (
    DefinedHardware,
    HardwareRequest,
    Running,
)
from vmha.heartbeat.guests.resize.definition import KIB, Hardware
from vmha.heartbeat.guests.resize.edits import size
from vmha.heartbeat.guests.resize.edits.device_plan import DevicePlanner
from vmha.heartbeat.guests.resize.edits.edit import (
    ATTACHMENT,
    BRIDGE,
    LOOK,
    Edit,
    EditReply,
    EditRequest,
)
from vmha.heartbeat.guests.resize.edits.plan import (
    Planner,
    against_definition,
    against_later,
    distinct,
)
from vmha.heartbeat.guests.resize.journal import CLUSTER_S, NODE_S, Change, Resized
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.render import guest_nodes
from vmha.heartbeat.render.marks import why_restoring
from vmha.heartbeat.storage.images import is_on_network
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.guests.resize.change import Presence
    from vmha.heartbeat.storage.interface import Storage

Reply = TypeVar("Reply")
PLANS_S = 120.0
ANSWERS_S = 20.0
NOW, NEXT_START, STOPPED = "now", "next-start", "stopped"
NO_EDITS = (
    "{} is a container: vmha resizes it only while it runs, and changes none of its "
    "devices"
)


class ResizePlan(NamedTuple):
    """A change before it begins, and what speaks against it.

    ``is_unconfirmed``: the guest gets a memory module, and will not say if it uses it.
    """

    change: Change
    refusals: tuple[Refusal, ...]
    view: ClusterView
    is_unconfirmed: bool = False
    edits: tuple[Edit, ...] = ()
    when: str = NOW

    @property
    def takes_s(self) -> int:
        """Return about how long it takes, with the edits."""
        least_s = CLUSTER_S if self.edits else 0
        least_s += volumes.zeroed_bytes(self.edits) / volumes.USUAL_BYTES_S
        return round(max(self.change.takes_s, least_s) + NODE_S * len(self.edits))


class Place(NamedTuple):
    """Where a guest runs, and the parameters that say which it is."""

    node: str
    source: str
    uri: str


class Subject(NamedTuple):
    """The guest that is resized; a stopped one has a node with its definition."""

    guest: str
    where: Place
    running: Running | None
    definitions: Mapping[str, DefinedHardware]
    room: volumes.Room | None = None

    @property
    def defined(self) -> Hardware:
        """Return the hardware in the definition on its node."""
        return self.definitions[self.where.node].hardware


def place(guest: str, view: ClusterView, may_be_stopped: bool = False) -> Place:
    """Return where a guest is, without a node if it is stopped; raises Refused."""
    ownership.require_own_disks(view.cib, guest)
    known = Guest.of(view.cib, guest)
    known.require(Feature.RESIZE)
    if why := why_restoring(view.cib.meta(guest)):
        raise Refused(f"{guest}: {why}")
    if why := storage_moves.why_copying(view.cib.meta(guest)):
        raise Refused(why)
    is_stopped = guest in view.guests and view.state.where(guest) is None
    node = "" if is_stopped and may_be_stopped else view.node_of(guest)
    if is_stopped and (why := why_held(view.cib, guest)):
        raise Refused(why)
    source = known.parameters.get("domain") or known.parameters.get("config", "")
    if not source:
        raise Refused(f"{guest} has neither config nor domain, or rules decide on them")
    return Place(node, source, known.uri)


def look(
    context: Context,
    guest: str,
    asked: HardwareRequest,
    tolerate: int,
    plugged: tuple[NewCard, ...] = (),
) -> ResizePlan:
    """Ask everything; raises AgentError where somebody does not answer who must.

    ``plugged`` are the network cards that ``asked`` is to get.
    """
    nodes = Nodes(context)
    view = context.view(PLANS_S)
    cib, deadline = view.cib, view.deadline
    where = place(guest, view, may_be_stopped=asked.limits is None)
    against = view.refusals("a resize", context.cluster.is_idle(deadline))
    sleepers.check_awake(connections.hosts(cib), view.state)  # each has the definition
    storage = Guest.of(cib, guest).storage(context)
    volumes.require_resizable(storage, cib, view.state, guest, asked)
    presences = ask(where, connections.hosts(cib), nodes, deadline.part(ANSWERS_S))
    running = _running(guest, where, presences)
    definitions = {n: s.definition for n, s in presences.items() if s.definition}
    where = where._replace(node=where.node or min(definitions))
    room = volumes.room(storage, cib, guest, asked, definitions)
    subject = Subject(guest, where, running, definitions, room)
    asked = asked.absolute(running.disks) if running else asked._replace(is_later=True)
    if asked.is_only_boot and not plugged:  # QEMU takes it only when it starts
        asked = asked._replace(is_later=True)
    live = None if asked.is_later else running
    devices = len(plugged) + len(asked.new_disks)
    free = _free_slots(live, definitions) if live else ("",) * devices
    if plugged:
        networks = _networks(where, cib, nodes, deadline)
        against += _against_cards(context, subject, plugged, free, networks)
        asked = asked._replace(added=_made(plugged, free, networks))
    if live:
        against += _reasons(guest, asked, where.node, live, definitions)
        made = planned(guest, asked, where, live, definitions)
        for sentence in container.unmet(guest, asked, live):
            context.notice(f"warning: {sentence}")
    else:
        against += against_later(guest, asked, running, definitions, cib)
        made = _planned_later(subject, asked)
    edits: tuple[Edit, ...] = ()
    if room or asked.needs_edits:
        replies = _drives(subject, asked, nodes)
        planner = _edits(subject, asked, free[len(plugged) :], replies)
        first, refusals = _device_edits(subject, asked, replies, cib, storage)
        edits = (*first, *planner.edits)  # a disk's growth is last: it cannot be undone
        refusals += _other_users(context, cib, subject, first)
        against = planner.objections(against) + refusals
    if moved := tuple(NewCard(cards.BRIDGE, e.after) for e in distinct(edits, BRIDGE)):
        networks = _networks(where, cib, nodes, deadline)
        against += _against_cards(context, subject, moved, ("",) * len(moved), networks)
    if all(refusal.override for refusal in against):
        made = made._replace(values=_counted(subject, asked, made, view))
    if made.values:
        against += _objections(context, view, made, tolerate)
    has_module = made.running.after.modules != made.running.before.modules
    is_unconfirmed = has_module and live is not None and live.spare_kib < 0
    when = NOW if live else NEXT_START if running else STOPPED
    return ResizePlan(made, tuple(against), view, is_unconfirmed, edits, when)


def _objections(
    context: Context, view: ClusterView, change: Change, tolerate: int
) -> list[Refusal]:
    """Return what the forecast says against the new size."""
    then = view.forecast.of(utilization.changed(view.document, change.values)[0])
    return [
        *margin.objections(view.forecast, then, tolerate, context.forecast_progress)
    ]


def _running(
    guest: str, where: Place, presences: Mapping[str, Presence]
) -> Running | None:
    """Return the guest if it runs; raises Refused if libvirt and Pacemaker disagree."""
    if where.node:
        if presences[where.node].running is None:
            raise Refused(f"libvirt on {where.node} does not show {guest} as running")
        return presences[where.node].running
    for node, presence in presences.items():
        if presence.running:
            raise Refused(
                f"{guest} runs on {node}, but not for Pacemaker: see vmha check"
            )
    if not any(presence.definition for presence in presences.values()):
        raise Refused(f"no node has the definition of {guest}: {where.source}")
    return None


def _planned_later(subject: Subject, asked: HardwareRequest) -> Change:
    """Return the change of the definitions' network cards; all else needs edits."""
    guest, where, _, definitions, _ = subject
    only_cards = HardwareRequest(added=asked.added, removed=asked.removed)
    has = subject.defined
    made = planned(
        guest, only_cards, where, Running(has, 0, False, {}, -1), definitions
    )
    return made._replace(running=Resized.of(has, has))


def _next_size(subject: Subject, asked: HardwareRequest) -> Hardware | None:
    """Return the size that is asked for the next start, if any."""
    if asked.is_later and (asked.cpu or asked.memory_mib):
        return size.after(subject.defined, asked.cpu, asked.memory_mib)
    return None


def _drives(
    subject: Subject, asked: HardwareRequest, nodes: Nodes
) -> dict[str, EditReply]:
    """Ask the guest's nodes for what the plan of the edits needs."""
    guest, where, running, definitions, _ = subject
    if subject.defined.is_container:
        raise Refused(NO_EDITS.format(guest))
    after = _next_size(subject, asked)
    request = EditRequest(
        LOOK,
        where.source,
        where.uri,
        iso=asked.iso or "",
        size=size.of(after) if after else "",
        disks=() if running else tuple(asked.disks),
        unplugged=() if asked.is_later else asked.devices.removed_disks,
        attached=asked.devices.attached_disks,
    )
    limit = nodes.deadline(ANSWERS_S)
    questions = {n: partial(nodes.edit, n, request, limit) for n in definitions}
    return _answers("the hardware", questions, limit)


def _device_edits(
    subject: Subject,
    asked: HardwareRequest,
    replies: Mapping[str, EditReply],
    cib: Configuration,
    storage: Storage,
) -> tuple[list[Edit], list[Refusal]]:
    """Plan the edits of removed disks, links and the boot order."""
    if asked.devices.is_empty:
        return [], []
    guest = subject.guest

    def user_of(path: str) -> str:
        own = storage.volumes
        if is_on_network(path) and not (own and own.is_volume(path)):
            return "another storage"
        if own and own.find_lost(path):
            raise Refused(f"{path} no longer exists")
        if own and own.is_volume(path) and own.find(path) is None:
            return f"another {own.noun}"
        return disks_of_others(cib, guest).get(os.path.realpath(path), "")

    planner = DevicePlanner(guest, replies, subject.where.node, not asked.is_later)
    planner.plan(asked.devices, asked.removed, user_of)
    refusals = planner.refusals
    if asked.devices.boot and not asked.is_later:
        refusals += against_definition(guest, True, cib)
    if asked.devices.disconnected and guest in guest_nodes.by_guest(cib):
        text = f"{guest} is a guest node: Pacemaker restarts it if it cannot reach it"
        refusals.append(Refusal("guest-node", text, "--force"))
    return planner.edits, refusals


def _other_users(
    context: Context, cib: Configuration, subject: Subject, edits: list[Edit]
) -> Iterator[Refusal]:
    """Yield who may have begun to use a returning disk, also as a backing file."""
    paths = [e.after for e in distinct(edits, ATTACHMENT) if os.path.isabs(e.after)]
    files = users.GuestFiles(subject.guest, "", paths)
    by_path, unknown = users.of_files(context, cib, [*subject.definitions], files)
    for path, user in by_path.items():
        text = f"{user} uses {path} or builds on it, so a write would damage its data"
        yield Refusal("disk-shared", text, "--force")
    if unknown:
        text = f"another guest may use the disk by now, because {unknown}"
        yield Refusal("unknown-users", text, "--force")


def _edits(
    subject: Subject,
    asked: HardwareRequest,
    free: tuple[str, ...],
    replies: Mapping[str, EditReply],
) -> Planner:
    """Plan the edits of new and larger disks, the ISO, and the next start's size."""
    guest, where, running, definitions, room = subject
    planner = Planner(guest, replies, where.node, not asked.is_later, room)
    if after := _next_size(subject, asked):
        planner.resize({n: has.hardware for n, has in definitions.items()}, after)
    if asked.iso is not None:
        planner.load(asked.iso)
    if asked.new_disks:
        planner.add(asked.new_disks, free, subject.defined)
    if running:
        planner.extend(asked.disks)
    else:
        planner.grow(asked)
    return planner


def _counted(
    subject: Subject, asked: HardwareRequest, made: Change, view: ClusterView
) -> dict[str, utilization.Value]:
    """Return what Pacemaker must count: a failover gives the size of the next start."""
    defined = subject.defined
    after = made.running.after
    now = subject.running.hardware if subject.running else Hardware(0, 0, 0, 0)
    if asked.is_later:
        after = size.after(defined, asked.cpu, asked.memory_mib)
    cpu, memory_mib = counted_size(view.cib, subject.guest)
    more_cpu = after.cpu - utilization.included(cpu, now.cpu, defined.cpu)
    had_kib = utilization.included(memory_mib * KIB, now.total_kib, defined.total_kib)
    return utilization.changes(
        view.document,
        subject.guest,
        more_cpu if asked.cpu else 0,
        (after.total_kib - had_kib) // KIB if asked.memory_mib else 0,
    )


def ask(
    where: Place, members: list[str], nodes: Nodes, deadline: Deadline
) -> dict[str, Presence]:
    """Return what each node has of the guest; raises the first AgentError."""
    request = calls.Request(calls.LOOK, where.source, where.uri)
    questions = {n: partial(nodes.look, n, request, deadline) for n in members}
    return _answers("the definition", questions, deadline)


def _answers(
    what: str, questions: Mapping[str, Callable[[], Reply]], deadline: Deadline
) -> dict[str, Reply]:
    replies = {}
    for node, answer in together(questions, deadline).items():
        if isinstance(answer, AgentError):
            raise Refused(f"{what} on {node} is unknown: {answer}")
        replies[node] = answer
    return replies


def _networks(
    where: Place, cib: Configuration, nodes: Nodes, deadline: Deadline
) -> dict[str, Networks]:
    """Return what each node has for network cards."""
    given = (cib.parameters(name) or {} for name in cib.of_agents(AGENTS))
    files = tuple(
        sorted({values["config"] for values in given if values.get("config")})
    )
    request = calls.Request(calls.NETWORKS, where.source, where.uri, others=files)
    limit = deadline.part(ANSWERS_S)
    questions = {
        n: partial(nodes.networks, n, request, limit) for n in connections.hosts(cib)
    }
    return _answers("the network", questions, limit)


def _against_cards(
    context: Context,
    subject: Subject,
    wanted: tuple[NewCard, ...],
    free: tuple[str, ...],
    networks: Mapping[str, Networks],
) -> Iterator[Refusal]:
    """Yield why the guest could not run with these cards on one of its nodes."""
    homes = [*subject.definitions]
    yield from cards.obstacles(subject.guest, wanted, free, networks, homes)
    tagged = sorted({card.tagged for card in wanted if card.tagged})
    for sentence in vlans.obstacles(context, homes, tagged):
        yield Refusal("no-vlan", sentence)


def _free_slots(
    running: Running, definitions: Mapping[str, DefinedHardware]
) -> tuple[str, ...]:
    """Return the slots that are free now, and after a start on any node."""
    named = {slot for defined in definitions.values() for slot in defined.slots}
    return tuple(slot for slot in running.slots if slot not in named)


def _made(
    plugged: tuple[NewCard, ...],
    free: tuple[str, ...],
    networks: Mapping[str, Networks],
) -> tuple[Card, ...]:
    """Return the new cards, each with an address that nobody in the cluster uses."""
    used = {mac for has in networks.values() for mac in has.macs}
    added = []
    for wanted, slot in zip(plugged, free):
        address = wanted.mac or cards.new_mac(used, os.urandom)
        used.add(address)
        added.append(cards.made(wanted, address, slot))
    return tuple(added)


def planned(
    guest: str,
    asked: HardwareRequest,
    where: Place,
    running: Running,
    definitions: Mapping[str, DefinedHardware],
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
                definition.hardware,
                change.defined_after(asked, definition.hardware, after),
            )
            for node, definition in sorted(definitions.items())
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
    asked: HardwareRequest,
    node: str,
    running: Running,
    definitions: Mapping[str, DefinedHardware],
) -> Iterator[Refusal]:
    after = change.running_after(asked, running.hardware)
    reasons = container.obstacles if after.is_container else _against_machine
    yield from reasons(guest, asked, running, definitions)
    more_kib = after.memory_kib - running.hardware.memory_kib
    if 0 <= running.free_kib < more_kib:
        free_mib = running.free_kib // KIB
        text = f"{node} has only {of_mib(free_mib)} of memory available"
        yield Refusal("host-memory", text, "--force")


def _against_machine(
    guest: str,
    asked: HardwareRequest,
    running: Running,
    definitions: Mapping[str, DefinedHardware],
) -> Iterator[Refusal]:
    after = change.running_after(asked, running.hardware)
    refusals = list(change.obstacles(guest, asked, running))
    defined = {
        node: definition.hardware.cards for node, definition in definitions.items()
    }
    has = running.hardware.cards
    refusals += cards.unremovable(guest, asked.removed, has, defined)
    yield from refusals
    if not refusals:
        yield from change.differences(guest, asked, after, definitions)
        yield from change.small_devices(guest, asked, running.disks, definitions)
