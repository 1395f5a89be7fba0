"""A cluster file as Pacemaker's configuration.

Pure. Called by the commands, the forecast and the doctor. What decides over placement
comes from ``render.placement``; here the rest is added: agents, their parameters and
times, fencing, orders.

Nothing here applies to resources of others: what Pacemaker calls resource defaults is
written into each guest, and each resource carries the mark by which ``difference``
knows it.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace

from vmha.agents.cib import guest_clusters, host_groups
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.heartbeat.render import (
    alerts,
    backup,
    connections,
    fencing,
    guest_nodes,
    health,
    listener,
    lockstep,
    marks,
    mirror,
    recovery,
    replica,
    scores,
    start_order,
    storages,
    throttle,
    timeouts,
)
from vmha.heartbeat.render.configuration import (
    Configuration,
    Constraint,
    InGroup,
    NodeSettings,
    Operation,
    Order,
    Primitive,
)
from vmha.heartbeat.render.marks import MARK, MARKED, PREFIX
from vmha.heartbeat.render.placement import STICKINESS, placement
from vmha.heartbeat.render.scores import CPU, MEMORY, RACK_ATTRIBUTE

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from vmha.heartbeat.render.model import ClusterFile, GuestEntry, Node
    from vmha.heartbeat.render.placement import Placement

AGENT = "ocf:vmha:VirtualMachine"
FENCING_ENABLED = "stonith-enabled"
TRANSITION_DELAY = "100ms"
"""How long Pacemaker waits for more news before it decides.

Without it the controller asks for the configuration while its own updates are still
under way, and then pauses for a whole second in many failures
(docs/explanation/failover.md).
"""
MANY_GUESTS = 100
MANY_GUESTS_DELAY = "500ms"
"""With remote hosts and more guests, one update of the CIB can outlast that delay. A
lost host causes three for each of its guests, and the controller would fetch the whole
CIB after each one.
"""

# The agent would else write what libvirt says over what the file says.
FIXED_SIZE = {
    f"autoset_utilization_{name}": "false"
    for name in ("cpu", "host_memory", "hv_memory", "guests")
}
_UNMOVABLE = ("lxc:", "vbox:", "vmware")


def configuration(file: ClusterFile) -> Configuration:
    """Return the whole configuration of a file."""
    placed = placement(file)
    defaults = {STICKINESS: str(scores.STICKINESS)}
    fences = fencing.of(file)
    delays_s = start_order.delays_s(file)
    kept = start_order.attributes(file)
    guests = [
        _guest(
            guest,
            placed,
            {**defaults, **kept[guest.name], **_settings(file, guest)},
            _operations(
                file.needed_mib(guest), delays_s[guest.name], _interval_s(guest)
            ),
        )
        for guest in file.guests
    ]
    is_judged = health.is_wanted(file)
    exempt = {health.EXEMPT: "true"} if is_judged else {}
    marked = [_marked(device, {**defaults, **exempt}) for device in fences.devices]
    marked += [*health.resources(file), *connections.resources(file)]
    if any(_interval_s(guest) == timeouts.WATCHED_INTERVAL_S for guest in file.guests):
        marked.append(listener.resource())
    mirrors = {guest.name: guest.mirror for guest in file.guests if guest.mirror}
    marked += [mirror.resource()] if mirrors else []
    marked += storages.resources(file.storages)
    constraints: list[Constraint] = [
        *storages.constraints(file),
        *mirror.constraints(mirrors),
        *placed.locations,
        *_host_groups(file),
        *placed.colocations,
        *_orders(file),
        *health.orders(marked, awaited(file)),
    ]
    if any(guest.cluster_node for guest in file.guests):
        constraints += guest_nodes.bans([*guests, *marked])
    if is_judged:
        constraints += health.compensation(placed)
    return Configuration(
        properties={**_properties(file), **fences.properties},
        nodes=tuple(_node(node) for node in sorted(file.nodes, key=lambda n: n.name)),
        resources=tuple(sorted([*guests, *marked], key=lambda r: r.id)),
        constraints=unique(lockstep.on_clones(constraints, guests)),
        fencing_levels=fences.levels,
        alerts=alerts.rendered(file.alerts),
        defaults=frozenset(
            throttle.DEFAULTS.keys() - throttle.given(file.policy)
        ).union(connections.properties(file)),
    )


def _settings(file: ClusterFile, guest: GuestEntry) -> dict[str, str]:
    """Return the meta attributes for a guest's copies, recovery, node and cluster."""
    meta = backup.attributes(guest.backup) | guest_nodes.attributes(guest.cluster_node)
    meta |= replica.attributes(guest.replica)
    meta |= recovery.attributes(guest.recovery, guest.answers)
    if guest.tags:
        meta[marks.TAGS] = ",".join(guest.tags)
    if name := guest.guest_cluster:
        meta[guest_clusters.NAME] = name
        if keys := file.guest_clusters.get(name):
            meta[guest_clusters.KEYS] = ",".join(keys)
    return meta


def _node(node: Node) -> NodeSettings:
    """Return what a node offers, if that is known, and its rack."""
    offers = {CPU: str(node.usable_cpu), MEMORY: str(node.usable_memory_mib)}
    group = {host_groups.ATTRIBUTE: node.host_group} if node.host_group else {}
    return NodeSettings(
        node.name,
        offers if node.has_capacity else {},
        {RACK_ATTRIBUTE: node.rack or node.name, **group},
        is_remote=node.is_remote,
    )


def unique(found: Iterable[Constraint]) -> tuple[Constraint, ...]:
    """Sort by id; ids of names with dashes can collide, and then get a number."""
    seen: defaultdict[str, int] = defaultdict(int)
    unequal: list[Constraint] = []
    for one in sorted(set(found), key=lambda c: (c.id, repr(c))):
        seen[one.id] += 1
        number = seen[one.id]
        unequal.append(one if number == 1 else replace(one, id=f"{one.id}.{number}"))
    return tuple(sorted(unequal, key=lambda c: c.id))


def _properties(file: ClusterFile) -> dict[str, str]:
    """Return what the cluster as a whole must do for guests to be safe.

    Fencing is enabled also where the file names no device: Pacemaker then starts
    nothing and says why, which is better than two copies of a guest.
    """
    properties = {
        FENCING_ENABLED: "true",
        "no-quorum-policy": "stop",
        "concurrent-fencing": "true",
        "transition-delay": TRANSITION_DELAY,
        **connections.properties(file),
        **replica.properties(file.sites),
        **storages.properties(file),
        **throttle.DEFAULTS,
        **throttle.given(file.policy),
    }
    if len(file.guests) > MANY_GUESTS and any(node.is_remote for node in file.nodes):
        properties["transition-delay"] = MANY_GUESTS_DELAY
    limit = file.policy.migration_limit
    if health.is_wanted(file):
        properties.update(health.properties())
        limit = health.MIGRATION_LIMIT if limit is None else limit
    if limit is not None:
        properties["migration-limit"] = str(limit)
    # Where sizes count, a node without known capacity gets no guest.
    is_known = all(node.has_capacity for node in file.nodes)
    properties["placement-strategy"] = scores.STRATEGY if is_known else "default"
    return properties


def _guest(
    guest: GuestEntry,
    placed: Placement,
    defaults: Mapping[str, str],
    operations: tuple[Operation, ...],
) -> Primitive:
    parameters = {**FIXED_SIZE, **_options(guest)}
    if guest.config is not None:
        parameters["config"] = guest.config
    else:
        parameters["domain"] = guest.domain or guest.name
    if guest.hypervisor is not None:
        parameters["hypervisor"] = guest.hypervisor
    can_move = not parameters.get("hypervisor", "").startswith(_UNMOVABLE)
    meta = {"allow-migrate": "true" if can_move else "false"}
    plain = Primitive(
        guest.name,
        AGENT,
        parameters,
        {**meta, **defaults, **placed.meta[guest.name], MARK: MARKED},
        placed.utilization[guest.name],
        operations,
    )
    return lockstep.resource(plain) if guest.lockstep else recovery.with_defaults(plain)


def unmarked(
    guest: GuestEntry, needs: Mapping[str, str], is_watched: bool, delay_s: int = 0
) -> Primitive:
    """Return the resource of a guest that no file describes."""
    interval_s = _interval_s(guest) if is_watched else timeouts.MONITOR_INTERVAL_S
    parameters = {**_options(guest), "config": str(guest.config)}
    operations = _operations(guest.memory_mib, delay_s, interval_s)
    meta = {"allow-migrate": "true"}
    meta |= recovery.attributes(guest.recovery, guest.answers)
    plain = Primitive(guest.name, AGENT, parameters, meta, needs, operations)
    return recovery.with_defaults(plain)


def _options(guest: GuestEntry) -> dict[str, str]:
    options = dict(guest.options)
    if guest.mirror:
        options[mirror.PARAMETER] = guest.mirror
    if guest.holding:
        options[guest.holding.kind] = guest.holding.value
    return options


def _interval_s(guest: GuestEntry) -> int:
    """Return the interval of a guest's monitor; it is long if the listener watches."""
    uri = guest.hypervisor or guest.options.get("hypervisor", SYSTEM)
    is_watched = uri == SYSTEM
    return timeouts.WATCHED_INTERVAL_S if is_watched else timeouts.MONITOR_INTERVAL_S


def _operations(
    memory_mib: int, start_delay_s: int, interval_s: int
) -> tuple[Operation, ...]:
    delay = {"start-delay": f"{start_delay_s}s"} if start_delay_s else {}
    return (
        Operation("migrate_from", 0, timeouts.MIGRATE_FROM_S),
        Operation("migrate_to", 0, timeouts.migrate_to_s(memory_mib)),
        Operation("monitor", interval_s, timeouts.MONITOR_S),
        Operation("start", 0, timeouts.START_S, delay),
        Operation("stop", 0, timeouts.stop_s(memory_mib)),
    )


def _marked(device: Primitive, defaults: Mapping[str, str]) -> Primitive:
    """Mark a fence device; it stays where it runs, as guests do, also if it is sick."""
    return replace(device, meta={**device.meta, **defaults, MARK: MARKED})


def _host_groups(file: ClusterFile) -> list[InGroup]:
    return [
        InGroup(f"{PREFIX}group-{guest.name}", guest.name, guest.host_group)
        for guest in file.guests
        if guest.host_group
    ]


def _orders(file: ClusterFile) -> list[Constraint]:
    """Return which resources of others a guest waits for.

    Without what they provide (a file system) a guest cannot run: mandatory. Guests do
    not wait for guests (``start_order``).
    """
    names = {guest.name for guest in file.guests}
    return [
        Order(f"{PREFIX}after-{first}-{guest.name}", first, guest.name, "Mandatory")
        for guest in file.guests
        for first in guest.after
        if first not in names
    ]


def awaited(file: ClusterFile) -> dict[str, list[str]]:
    """Return the resources of others that guests wait for, with those guests."""
    names = {guest.name for guest in file.guests}
    found: defaultdict[str, list[str]] = defaultdict(list)
    for guest in file.guests:
        for first in guest.after:
            if first not in names:
                found[first].append(guest.name)
    return dict(found)
