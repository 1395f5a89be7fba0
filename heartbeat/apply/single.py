"""One guest into or out of a cluster that has no cluster file.

The resource gets no mark, so it is like one made with pcs.
"""

from __future__ import annotations

import copy
import os
from collections.abc import Mapping
from dataclasses import replace

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import guards
from vmha.heartbeat.apply.existing import referrer
from vmha.heartbeat.cluster import conventions, lockstep, ownership
from vmha.heartbeat.forecast.guests import AGENTS, CPU, MEMORY
from vmha.heartbeat.render import cib as writing
from vmha.heartbeat.render import (
    guest_nodes,
    health,
    mirror,
    recovery,
    rendering,
    storages,
)
from vmha.heartbeat.render.configuration import (
    Colocation,
    HostsOnly,
    InGroup,
    Location,
    Order,
)
from vmha.heartbeat.render.marks import MARK, PREFIX
from vmha.heartbeat.render.model import GuestEntry
from vmha.heartbeat.render.scores import INFINITY, PREFER

ROUTE = ("migration_user", "migration_network_suffix")


def routed(cib: Configuration, guest: GuestEntry) -> GuestEntry:
    """Return the guest with the way of migrating on which all others agree."""
    others = [cib.parameters(name) or {} for name in cib.of_agents(AGENTS)]
    values = {key: {given.get(key, "") for given in others} for key in ROUTE}
    agreed = {
        key: min(own) for key, own in values.items() if len(own) == 1 and all(own)
    }
    agreed |= recovery.route(guest.options, conventions.transport(cib))
    return replace(guest, options={**agreed, **guest.options})


def added(
    live: etree._Element,
    guest: GuestEntry,
    meta: Mapping[str, str] | None = None,
    delay_s: int = 0,
) -> etree._Element:
    """Return the CIB with the guest, which runs only where its storage is mounted."""
    cib = Configuration(live)
    after = copy.deepcopy(live)
    offered = {key for node in cib.hosts for key in cib.capacity(node)}
    sizes = {CPU: guest.cpu, **dict.fromkeys(MEMORY, guest.memory_mib)}
    needs = {key: str(sizes[key]) for key in sizes if key in offered}
    is_watched = bool(cib.of_agents(("GuestWatch",)))
    primitive = rendering.unmarked(guest, needs, is_watched, delay_s)
    primitive = conventions.with_threshold(cib, primitive)
    primitive = replace(primitive, meta={**primitive.meta, **(meta or {})})
    _section(after, "resources").append(writing.resource_element(primitive))
    if guest_nodes.by_guest(cib):
        ban = HostsOnly(f"{guest.name}-hosts-only", guest.name)
        _section(after, "constraints").append(writing.constraint_element(ban))
    if guest.mirror:
        mirror.add(after, guest.name, guest.mirror)
    if guest.holding:
        storages.add(after, guest.name, guest.holding)
    if guest.host_group:
        rule = InGroup(f"{guest.name}-group", guest.name, guest.host_group)
        _section(after, "constraints").append(writing.constraint_element(rule))
    for rank, node in enumerate(reversed(guest.prefer), start=1):
        home = Location(f"{guest.name}-prefers-{node}", guest.name, node, PREFER * rank)
        _section(after, "constraints").append(writing.constraint_element(home))
    bind_to_mounts(after, cib, guest)
    ownership.enforce(after)
    return after


def bind_to_mounts(
    after: etree._Element, cib: Configuration, guest: GuestEntry
) -> None:
    """Add the constraints and the guards for the file systems of a guest."""
    for mount in guest.after:
        order = Order(f"{guest.name}-after-{mount}", mount, guest.name)
        place = Colocation(f"{guest.name}-with-{mount}", guest.name, mount, INFINITY)
        _section(after, "constraints").extend(
            [writing.constraint_element(order), writing.constraint_element(place)]
        )
    _guard(after, cib, guest)


def _guard(after: etree._Element, cib: Configuration, guest: GuestEntry) -> None:
    """Add a StorageGuard for each shared file system of the guest that has none."""
    clones = guards.needed(cib, [guest], completes=True)
    watched = {os.path.normpath(place) for place in health.guarded(cib)}
    constraints = _section(after, "constraints")
    for marked in health.storage_guards(clones.keys() - watched):
        name = marked.id.removeprefix(PREFIX)
        while name in (*cib.primitives, *cib.hosts, guest.name):
            name += "-guard"
        meta = {key: value for key, value in marked.meta.items() if key != MARK}
        guard = replace(marked, id=name, meta=meta)
        _section(after, "resources").append(writing.resource_element(guard))
        if guest_nodes.by_guest(cib):
            ban = HostsOnly(f"{name}-hosts-only", guard.clone_id)
            constraints.append(writing.constraint_element(ban))
        if mount := clones[guard.parameters[health.DIRECTORY]]:
            order = Order(f"{name}-after-{mount}", mount, guard.clone_id, "Optional")
            constraints.append(writing.constraint_element(order))


def removed(live: etree._Element, name: str) -> etree._Element:
    """Return the CIB without the guest and its own constraints; raises Refused."""
    name = lockstep.placed_as(Configuration(live), name)
    after = copy.deepcopy(live)
    resources = _section(after, "resources")
    constraints = _section(after, "constraints")
    for constraint in list(constraints):
        is_of_storage = constraint.get("id") in (*mirror.ids(name), *storages.ids(name))
        if is_of_storage or name in (constraint.get("rsc"), constraint.get("then")):
            constraints.remove(constraint)
    element = next((e for e in resources if e.get("id") == name), None)
    if element is None:
        raise Refused(f"{name} is in a group or clone: take it out of that first")
    if other := referrer(_section(after, "."), element):
        raise Refused(f"{name} cannot be removed: {other} names it")
    for order in constraints.iterfind("rsc_order"):  # from a file's key ``after``
        if order.get("first") == name:
            raise Refused(
                f"{name} cannot be removed: {order.get('then')} starts after it"
            )
    resources.remove(element)
    return after


def _section(cib: etree._Element, tag: str) -> etree._Element:
    return next(cib.iterfind(f"configuration/{tag}"))
