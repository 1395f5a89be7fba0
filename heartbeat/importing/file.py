"""A cluster file from a CIB: what of an existing cluster can be said in one.

Pure, but for guests' XML files, which are read for sizes that the CIB does not have.
Called by ``vmha import``. Whatever has no words in a cluster file is listed, never
dropped silently; no secret is taken over.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import (
    Configuration,
    guest_clusters,
    is_false,
    number,
    storages,
    times,
)
from vmha.heartbeat.clusterfile import writing
from vmha.heartbeat.clusterfile.schema import refused_guest_name
from vmha.heartbeat.clusterfile.sizes import NoSize
from vmha.heartbeat.corosync import reading as corosync
from vmha.heartbeat.importing import acceptable, fencing, remains, rules
from vmha.heartbeat.importing import corosync as imported_corosync
from vmha.heartbeat.importing.cluster import Live
from vmha.heartbeat.importing.sizes import Sizes
from vmha.heartbeat.render import (
    alerts,
    backup,
    guest_nodes,
    health,
    marks,
    recovery,
    replica,
    throttle,
    tiebreak,
)
from vmha.heartbeat.render.marks import MARK, MARKED, check_format, is_marked
from vmha.heartbeat.render.model import ClusterFile, GuestEntry, Node, Policy
from vmha.heartbeat.render.scores import (
    UNMANAGED_PRIORITY,
    is_former_scale,
    written_priority,
)
from vmha.heartbeat.render.start_order import AFTER, DELAY, FORMER_ORDER, ORDER
from vmha.heartbeat.storage import kinds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

NAME = "vmha.yaml"
MOST_PRIORITY = 999_999
"""Of a cluster file; Pacemaker's INFINITY is one more."""
NOT_IN_USE = ("snapshot", "backingfile", "stateless", "copyindirs")
_FOUND = ("config", "domain", "hypervisor")


class Import(NamedTuple):
    """The file, what of the cluster is not in it, and what is to be filled in."""

    file: ClusterFile
    left_out: tuple[str, ...]


def imported(
    cib: etree._Element,
    live: Live,
    conf: corosync.Section,
    capacity: tuple[int, int] | None = None,
    sizes: Sizes | None = None,
) -> Import:
    """Return the cluster file of a cluster, which reads back without an error.

    ``capacity`` is (processors, MiB) for nodes of which the CIB says none; ``sizes`` is
    where those of guests are looked for, without it in their files. Raises Unacceptable
    where no file can be made of it, such as without a node.
    """
    check_format(cib)
    asked = Configuration(cib)
    fences, devices_left_out = fencing.levels(cib)
    left_out = [*live.unread, *devices_left_out]
    ids = {str(node.get("id")): name for name, node in asked.members.items()}
    addresses = imported_corosync.addresses(conf, ids, left_out)
    nodes = tuple(
        _node(node, addresses, fences, capacity, left_out) for node in live.nodes
    )
    orders = rules.orders(cib, {g.name for g in live.guests})
    is_former = is_former_scale(asked.meta(guest.name) for guest in live.guests)
    guests = tuple(
        _guest(guest, asked, is_former, orders, sizes or Sizes(), left_out)
        for guest in live.guests
    )
    options = asked.options
    memory = {guest.name: guest.memory_mib for guest in guests}
    left_out += [*orders.left_out, *remains.settings(cib, memory)]
    file = ClusterFile(
        path=NAME,
        name=options.get("cluster-name") or _name(conf),
        nodes=nodes,
        guests=guests,
        rules=rules.merged(live.rules, {node.name for node in nodes}),
        policy=_policy(asked, left_out),
        detection_ms=imported_corosync.detection_ms(conf),
        two_node=imported_corosync.two_node(conf, len(ids), left_out),
        qdevice=imported_corosync.qdevice(conf),
        storage=tuple(sorted(health.guarded(asked).keys() - health.implied(asked))),
        alerts=alerts.configured(cib),
        guest_clusters=_guest_clusters(asked, left_out),
        sites=replica.sites(asked),
        storages=storages.configured(asked),
    )
    wait_s = _tie_break_s(options) if tiebreak.is_needed(file) else None
    file = fencing.with_watchdog(replace(file, tie_break_s=wait_s), asked, left_out)
    file, refused = acceptable.accepted(_sized(file, left_out))
    refused += imported_corosync.not_rendered(conf, file)
    return Import(file, tuple(dict.fromkeys([*left_out, *refused])))


def _policy(asked: Configuration, left_out: list[str]) -> Policy:
    options = asked.options
    limit = options.get("migration-limit", "")
    return Policy(
        migration_limit=int(limit) if limit.isdigit() else None,
        health=_health(asked, left_out),
        load_threshold_percent=throttle.chosen(options, throttle.LOAD),
        node_action_limit=throttle.chosen(options, throttle.NODE_LIMIT),
        batch_limit=throttle.chosen(options, throttle.BATCH_LIMIT),
    )


def _guest_clusters(
    cib: Configuration, left_out: list[str]
) -> dict[str, tuple[str, ...]]:
    """Return the keys of each guest cluster; none gains a right by the import."""
    groups = {}
    for name, guests in guest_clusters.groups(cib).items():
        each = [{*guest_clusters.keys(cib, guest)} for guest in guests]
        groups[name] = tuple(sorted(set.intersection(*each)))
        if any(keys != each[0] for keys in each):
            left_out.append(f"guest cluster {name}: keys that only some guests have")
    return groups


def _tie_break_s(options: Mapping[str, str]) -> int | None:
    """Return how long the less important of two nodes waits, None for the default."""
    found = round(times.seconds(options.get(tiebreak.OPTION)) or 0)
    return found if 0 < found != tiebreak.UNMEASURED_S else None


def _sized(file: ClusterFile, left_out: list[str]) -> ClusterFile:
    """Leave out guests whose memory is not known, with the entry to be filled in.

    Any number in its place would be planned with, and given to Pacemaker.
    """
    unknown = [
        guest.name
        for guest in file.guests
        if not (guest.memory_mib or refused_guest_name(guest.name))
    ]
    if not unknown:
        return file
    entries = writing.guest_lines(file, unknown)
    left_out += [
        f"guest {name} is left out, because its memory is unknown; to add it: "
        f"{entries[name]}"
        for name in unknown
    ]
    return acceptable.left_out(file, unknown, left_out)


def _health(cib: Configuration, left_out: list[str]) -> bool:
    """Return whether guests are to leave sick nodes.

    A cluster that vmha has configured has NodeHealth, or its file refuses it.
    """
    why = health.obstacle(cib)
    if why:
        left_out.append(f"the health of nodes, so the file has health: false: {why}")
        return False
    marked = {name for name, element in cib.primitives.items() if is_marked(element)}
    is_ours = marked - kinds.helpers().keys()  # a cluster without a file has them too
    return not is_ours or bool(cib.of_agents(health.AGENT.split(":")[2:]))


def _name(conf: corosync.Section) -> str:
    return conf.first("totem").words.get("cluster_name") or "cluster"


def _node(
    node: Node,
    addresses: Mapping[str, tuple[str, ...]],
    fences: fencing.Levels,
    capacity: tuple[int, int] | None,
    left_out: list[str],
) -> Node:
    cpu, memory_mib = node.cpu, node.memory_mib
    if not (cpu and memory_mib) and capacity is not None:
        cpu = cpu or capacity[0]
        memory_mib = memory_mib or capacity[1]
    if not (cpu and memory_mib):
        left_out.append(
            f"node {node.name}: the cluster does not have its capacity (cpu, "
            "hv_memory); add it, otherwise the sizes of guests are not used"
        )
    return replace(
        node,
        addresses=addresses.get(node.name, node.addresses),
        cpu=cpu,
        memory_mib=memory_mib,
        fencing=fences.get(node.name, ()),
        has_capacity=bool(cpu and memory_mib),
    )


def _guest(
    guest: GuestEntry,
    asked: Configuration,
    is_former: bool,
    orders: rules.Orders,
    sizes: Sizes,
    left_out: list[str],
) -> GuestEntry:
    name = guest.name
    meta = asked.meta(guest.name)
    parameters = asked.parameters(name)
    if parameters is None:
        left_out.append(f"guest {name}: its parameters depend on a rule")
        parameters = {}
    if meta.get(MARK) == MARKED and not guest.lockstep:
        parameters = recovery.without_defaults(parameters, recovery.policy(meta))
    cpu, memory_mib = _size(guest, parameters, sizes, left_out)
    priority = _priority(guest, meta, is_former, left_out)
    order, after = meta.get(ORDER, meta.get(FORMER_ORDER, "")), meta.get(AFTER, "")
    delay_s = orders.delay_s.get(name, 0)
    if order or after:  # what the start is held back for both, and for its own sake
        delay_s = number(meta.get(DELAY, "0"))
    return replace(
        kinds.entered(guest, parameters),
        cpu=cpu,
        memory_mib=memory_mib,
        config=parameters.get("config"),
        domain=parameters.get("domain"),
        hypervisor=parameters.get("hypervisor"),
        guest_cluster=meta.get(guest_clusters.NAME) or None,
        priority=priority,
        after=tuple(
            sorted({*orders.after.get(name, ()), *filter(None, after.split(","))})
        ),
        start_order=number(order) if order else None,
        start_delay_s=delay_s,
        options=_parameters(name, parameters, left_out),
        backup=backup.configured(meta),
        replica=replica.configured(meta),
        cluster_node=guest_nodes.configured(meta),
        recovery=recovery.policy(meta),
        answers=meta.get(recovery.ANSWERS) or None,
        tags=marks.tags(meta),
    )


def _priority(
    guest: GuestEntry, meta: Mapping[str, str], is_former: bool, left_out: list[str]
) -> int:
    """Return the priority as a file has it; what vmha added for itself is taken off."""
    is_marked = meta.get(MARK) == MARKED
    is_written = is_marked and guest.priority == UNMANAGED_PRIORITY
    if not guest.ha and not is_written:
        said = "it is not managed, so it has ha: false"
        left_out.append(f"guest {guest.name}: {said}")
    if is_marked:
        return written_priority(guest.priority, is_former)
    if abs(guest.priority) > MOST_PRIORITY:
        kept = MOST_PRIORITY if guest.priority > 0 else -MOST_PRIORITY
        left_out.append(
            f"guest {guest.name}: its priority {meta.get('priority')} is higher than "
            f"a cluster file allows; it is replaced by {kept}"
        )
        return kept
    return guest.priority


def _parameters(
    name: str, parameters: Mapping[str, str], left_out: list[str]
) -> dict[str, str]:
    """Return the further parameters; accounting is the file's and no parameter."""
    kept = {}
    own_keys = {*_FOUND, *kinds.parameter_names()}
    for key, value in sorted(parameters.items()):
        if key in own_keys or key.startswith(("autoset_utilization", "unset_util")):
            continue
        if key in NOT_IN_USE and value and not is_false(value):
            left_out.append(f"guest {name}: parameter {key}, which vmha does not have")
        elif key not in NOT_IN_USE:
            kept[key] = value
    return kept


def _size(
    guest: GuestEntry,
    parameters: Mapping[str, str],
    sizes: Sizes,
    left_out: list[str],
) -> tuple[int, int]:
    """Return the guest's size: by the cluster, else by its XML or libvirt."""
    cpu, memory_mib = guest.cpu, guest.memory_mib
    if cpu and memory_mib:
        return cpu, memory_mib
    try:
        found = sizes.size(guest.name, parameters)
        return cpu or found.cpu, memory_mib or found.memory_mib
    except NoSize as error:
        reason = str(error)
    advice = "; add its cpu" if memory_mib else ""
    left_out.append(f"guest {guest.name}: its size is unknown ({reason}){advice}")
    return cpu, memory_mib
