"""A cluster file's content as YAML that reads back to the same content.

Called by import. What a default supplies is left out; entries are in the order of their
names, short ones on one line, as a person would write them.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Iterator, Mapping

from vmha.heartbeat.clusterfile import flow, guest_nodes, rules, sites, storages
from vmha.heartbeat.clusterfile.entries import DEVICE_KEYS
from vmha.heartbeat.clusterfile.flow import Value
from vmha.heartbeat.clusterfile.secrets import OWN_AGENTS
from vmha.heartbeat.render.model import (
    Backup,
    ClusterFile,
    Device,
    GuestClass,
    GuestEntry,
    Limits,
    Node,
    Policy,
)
from vmha.heartbeat.render.recovery import AUTO

Fields = dict[str, Value]
KEEP = "keep_"
DEEPER = ",\n" + 10 * " "


def text_of(file: ClusterFile) -> str:
    """Return the text of a cluster file."""
    return "\n".join(_lines(file)) + "\n"


def _lines(file: ClusterFile) -> Iterator[str]:
    cluster: Fields = {"name": file.name}
    if file.detection_ms is not None:
        cluster["detection_ms"] = file.detection_ms
    yield from flow.block("cluster", cluster, 0)
    quorum = _quorum(file)
    if quorum:
        yield from flow.block("quorum", quorum, 0)
    if file.watchdog_s:
        yield from flow.block("watchdog", {"timeout_s": file.watchdog_s}, 0)
    yield "nodes:"
    for node in file.nodes:
        entry = list(_node(node))
        yield f"  {flow.scalar(node.name)}:{'' if entry else ' {}'}"
        yield from entry
    named = {name: storages.written(one) for name, one in file.storages.items()}
    yield from _section(storages.SECTION, named)
    yield from _section(
        "guests", {one.name: _guest(one, file.classes) for one in file.guests}
    )
    groups = file.guest_clusters.items()
    yield from _section("guest_clusters", {n: {"keys": [*keys]} for n, keys in groups})
    yield from _section("classes", {n: _class(c) for n, c in file.classes.items()})
    yield from _section("sites", {n: sites.written(s) for n, s in file.sites.items()})
    if file.rules:
        yield "rules:"
        yield from (f"  - {flow.text(rules.fields(rule))}" for rule in file.rules)
    policy = _policy(file.policy)
    if policy:
        yield from flow.block("policy", policy, 0)
    if file.storage:
        yield from flow.block("storage", list(file.storage), 0)
    alerts = {name: value for name, value in vars(file.alerts).items() if value}
    if alerts:
        if file.alerts.mail:
            alerts["mail"] = list(file.alerts.mail)
        yield from flow.block("alerts", alerts, 0)


def guest_lines(file: ClusterFile, names: Iterable[str]) -> dict[str, str]:
    """Return the entries of some guests, each on one line."""
    guests = {guest.name: guest for guest in file.guests}
    return {name: guest_entry(guests[name], file.classes) for name in names}


def guest_entry(guest: GuestEntry, classes: Mapping[str, GuestClass]) -> str:
    """Return a guest's entry on one line."""
    return flow.text({guest.name: _guest(guest, classes)})[1:-1]


def node_entry(node: Node) -> str:
    """Return a node's entry on a few lines that fit into a section of any indent."""
    import yaml

    fields = yaml.safe_load("\n".join(_node(node))) or {}
    parts = [f"{flow.scalar(key)}: {flow.text(value)}" for key, value in fields.items()]
    return f"{flow.scalar(node.name)}: {{{DEEPER.join(parts)}}}"


def _section(name: str, entries: Mapping[str, Mapping[str, Value]]) -> Iterator[str]:
    if entries:
        yield f"{name}:"
    for key, fields in entries.items():
        yield from flow.block(key, fields, 2)


def _class(given: GuestClass) -> Fields:
    found: Fields = {"priority": given.priority}
    if given.replica:
        found[sites.KEY] = sites.written(given.replica)
    if given.recovery != AUTO:
        found["recovery"] = given.recovery
    limits = None
    if given.limits is not None:
        limits = _without_defaults(vars(given.limits), vars(Limits()))
    return found | _given(backup=_backup(given.backup), limits=limits)


def _backup(backup: Backup | None) -> Fields | None:
    """Return how something is backed up, without what a default supplies."""
    if backup is None:
        return None
    kept: Fields = {}
    fields: Fields = {"folder": backup.folder}
    for one in dataclasses.fields(Backup):
        value = getattr(backup, one.name)
        default = one.default
        if one.name != "folder" and value != default:
            into = kept if one.name.startswith(KEEP) else fields
            into[one.name.removeprefix(KEEP)] = value
    return fields | ({"keep": kept} if kept else {})


def _quorum(file: ClusterFile) -> Fields:
    found: Fields = {}
    if file.two_node != (len(file.members) == 2 and file.qdevice is None):
        found["two_node"] = file.two_node
    if file.qdevice is not None:
        found["qdevice"] = _without_defaults(
            {"host": file.qdevice.host, "algorithm": file.qdevice.algorithm},
            {"algorithm": "ffsplit"},
        )
    if file.tie_break_s is not None:
        found["tie_break_s"] = file.tie_break_s
    return found


def _node(node: Node) -> Iterator[str]:
    if node.is_remote:
        yield "    remote: true"
    if node.addresses:
        yield from flow.block("addresses", list(node.addresses), 4)
    if node.has_capacity:
        capacity: Fields = {"cpu": node.cpu, "memory_mib": node.memory_mib}
        yield from flow.block("capacity", capacity, 4)
    reserve = _without_defaults(
        {"cpu": node.reserve_cpu, "memory_mib": node.reserve_memory_mib},
        {"cpu": 0, "memory_mib": 0},
    )
    if reserve:
        yield from flow.block("reserve", reserve, 4)
    if node.cpu_ratio != 1.0:
        yield from flow.block("cpu_ratio", node.cpu_ratio, 4)
    if node.rack is not None:
        yield from flow.block("rack", node.rack, 4)
    if node.host_group:
        yield from flow.block("host_group", node.host_group, 4)
    if node.fencing:
        yield "    fencing:"
    for level in node.fencing:
        marks = ["      - -", *["        -"] * (len(level) - 1)]
        yield from (
            f"{mark} {flow.text(_device(device))}" for mark, device in zip(marks, level)
        )


def _device(device: Device) -> Fields:
    found: Fields = {"agent": device.agent}
    keys = [key for key in DEVICE_KEYS if key in device.options]
    if not device.agent.startswith(OWN_AGENTS) and "password_file" in keys:
        keys.remove("password_file")  # to another's agent it is one more parameter
    found |= {key: device.options[key] for key in keys}
    if device.plug:
        found["plug"] = device.plug
    if device.cib_secret:
        found["cib_secret"] = True
    others = {k: v for k, v in device.options.items() if k not in keys}
    if others:
        found["options"] = others
    return found


def _guest(guest: GuestEntry, classes: Mapping[str, GuestClass]) -> Fields:
    known = GuestClass(0)
    if guest.guest_class is not None:
        known = classes[guest.guest_class]
    found = _given(
        config=guest.config,
        domain=guest.domain,
        hypervisor=guest.hypervisor,
        mirror=guest.mirror,
        lockstep=guest.lockstep or None,
        cluster_node=guest_nodes.written(guest),
        guest_cluster=guest.guest_cluster,
    )
    if guest.holding:
        found[guest.holding.kind] = guest.holding.value
    if guest.guest_class is not None:
        found["class"] = guest.guest_class
    if guest.priority != known.priority:
        found["priority"] = guest.priority
    found |= {"cpu": guest.cpu, "memory_mib": guest.memory_mib}
    if not guest.ha:
        found["ha"] = False
    found |= _given(
        host_group=guest.host_group,
        runs_on=guest.runs_on,
        prefer=list(guest.prefer) or None,
        after=list(guest.after) or None,
        start=_given(order=guest.start_order, delay_s=guest.start_delay_s or None)
        or None,
        recovery=None if guest.recovery == known.recovery else guest.recovery,
        answers=guest.answers,
        tags=list(guest.tags) or None,
        options=guest.options or None,
        backup=None if guest.backup == known.backup else _backup(guest.backup),
    )
    if guest.replica != known.replica:
        found[sites.KEY] = sites.written(guest.replica)
    return found


def _policy(policy: Policy) -> Fields:
    given = _given(
        tolerate=policy.tolerate,
        preemption=policy.preemption,
        migration_limit=policy.migration_limit,
        guest_overhead_mib=policy.guest_overhead_mib,
        health=policy.health,
        load_threshold_percent=policy.load_threshold_percent,
        node_action_limit=policy.node_action_limit,
        batch_limit=policy.batch_limit,
    )
    default = Policy()
    return {k: v for k, v in given.items() if v != getattr(default, k)}


def _given(**fields: Value | None) -> Fields:
    return {key: value for key, value in fields.items() if value is not None}


def _without_defaults(fields: Fields, defaults: Fields) -> Fields:
    return {k: v for k, v in fields.items() if v != defaults.get(k)}
