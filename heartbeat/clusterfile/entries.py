"""The parts of a sound document as the records of ``render.model``.

Called by ``reading`` after nothing was found wrong with the document; only a guest's
XML may still be missing.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from vmha.heartbeat.clusterfile import guest_nodes, sites, storages
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.exclusions import member_count, written_options
from vmha.heartbeat.clusterfile.sizes import Configs, NoSize, Size
from vmha.heartbeat.render.model import (
    Alerts,
    Backup,
    Device,
    GuestClass,
    GuestEntry,
    Limits,
    Node,
    Policy,
    QDevice,
)
from vmha.heartbeat.render.recovery import AUTO

DEVICE_KEYS = ("ip", "username", "password_file")


def nodes(root: Section) -> tuple[Node, ...]:
    """Return the nodes, sorted by name."""
    return tuple(_node(name, node) for name, node in _sorted(root.section("nodes")))


def _node(name: str, node: Section) -> Node:
    capacity, reserve = node.section("capacity"), node.section("reserve")
    return Node(
        name,
        addresses=tuple(node.get("addresses", ())),
        cpu=capacity.get("cpu", 0),
        memory_mib=capacity.get("memory_mib", 0),
        reserve_cpu=reserve.get("cpu", 0),
        reserve_memory_mib=reserve.get("memory_mib", 0),
        cpu_ratio=float(node.get("cpu_ratio", 1.0)),
        rack=node.get("rack"),
        host_group=node.get("host_group"),
        fencing=tuple(
            tuple(_device(device) for device in level)
            for level in node.get("fencing", ())
        ),
        has_capacity="capacity" in node,
        is_remote=node.get("remote", False),
    )


def _device(device: Section) -> Device:
    own = {key: device[key] for key in DEVICE_KEYS if key in device}
    options = {**own, **written_options(device.section("options"))}
    return Device(
        device["agent"],
        dict(sorted(options.items())),
        cib_secret=device.get("cib_secret", False),
        plug=str(device.get("plug", "")),
    )


def classes(root: Section) -> dict[str, GuestClass]:
    """Return the classes, sorted by name."""
    return {
        name: GuestClass(
            one["priority"],
            _backup(one),
            _limits(one),
            sites.replica(one),
            one.get("recovery", AUTO),
        )
        for name, one in _sorted(root.section("classes"))
    }


def _limits(entry: Section) -> Limits | None:
    """Return the limits of a class, None if the entry has none."""
    return Limits(**entry.section("limits")) if "limits" in entry else None


def _backup(entry: Section) -> Backup | None:
    """Return how a guest or a class is backed up, None if the entry does not say."""
    if "backup" not in entry:
        return None
    given: dict[str, Any] = dict(entry.section("backup"))
    kept = entry.section("backup").section("keep")
    given.pop("keep", None)
    return Backup(**given, **{f"keep_{name}": count for name, count in kept.items()})


def guests(root: Section) -> tuple[tuple[GuestEntry, ...], list[Problem]]:
    """Return the guests, sorted by name, and those whose size is not to be had."""
    known_classes = classes(root)
    sizes, problems = _sizes(root)
    known = [one for one in _sorted(root.section("guests")) if one[0] in sizes]
    entries = (_guest(name, guest, sizes[name], known_classes) for name, guest in known)
    return tuple(entries), problems


def sizes_missing(root: Section) -> list[Problem]:
    """Return the guests whose size is not to be had, in a document with errors."""
    return _sizes(root)[1]


def _sizes(root: Section) -> tuple[dict[str, Size], list[Problem]]:
    sizes: dict[str, Size] = {}
    problems: list[Problem] = []
    configs = Configs()
    for name, guest in root.section("guests").items():
        if isinstance(guest, Section):
            try:
                sizes[name] = _size(guest, configs)
            except NoSize as error:
                problems.append(_no_size(name, guest, error))
    return sizes, problems


def _size(guest: Section, configs: Configs) -> Size:
    cpu, memory_mib = guest.get("cpu"), guest.get("memory_mib")
    if cpu is not None and memory_mib is not None:
        return Size(cpu, memory_mib)
    config = guest.get("config")
    if not isinstance(config, str):
        raise NoSize("there is no config to read it from")
    size = configs.size(config)
    return Size(
        size.cpu if cpu is None else cpu,
        size.memory_mib if memory_mib is None else memory_mib,
    )


def _no_size(name: str, guest: Section, error: NoSize) -> Problem:
    missing = [key for key in ("cpu", "memory_mib") if guest.get(key) is None]
    what = " and ".join(missing)
    verb = "is" if len(missing) == 1 else "are"
    advice = f"give {what}, or config as the path of the XML"
    sentence = f"{what} {verb} missing: {error}; {advice}"
    return Problem(guest.line, f"guests.{name}.{missing[0]}", sentence)


def _guest(
    name: str, guest: Section, size: Size, known: Mapping[str, GuestClass]
) -> GuestEntry:
    start = guest.section("start")
    guest_class = guest.get("class")
    of_class = known[guest_class] if guest_class is not None else GuestClass(0)
    return GuestEntry(
        name,
        size.cpu,
        size.memory_mib,
        config=guest.get("config"),
        domain=guest.get("domain"),
        hypervisor=guest.get("hypervisor"),
        mirror=guest.get("mirror"),
        holding=storages.holding(guest),
        lockstep=guest.get("lockstep", False),
        cluster_node=guest_nodes.read(name, guest),
        guest_cluster=guest.get("guest_cluster"),
        host_group=guest.get("host_group"),
        guest_class=guest_class,
        priority=guest.get("priority", of_class.priority),
        ha=guest.get("ha", True),
        runs_on=guest.get("runs_on"),
        prefer=tuple(guest.get("prefer", ())),
        after=tuple(sorted(guest.get("after", ()))),
        start_order=start.get("order"),
        start_delay_s=start.get("delay_s", 0),
        options=dict(sorted(written_options(guest.section("options")).items())),
        backup=_backup(guest) or of_class.backup,
        replica=sites.replica(guest, of_class.replica),
        recovery=guest.get("recovery", of_class.recovery),
        answers=guest.get("answers"),
        tags=tuple(guest.get("tags", ())),
    )


def policy(root: Section) -> Policy:
    """Return the policy, with what it leaves out."""
    given: dict[str, Any] = dict(root.section("policy"))
    return Policy(**given)


def alerts(root: Section) -> Alerts:
    """Return who gets messages; nobody if the section is absent."""
    given: dict[str, Any] = dict(root.section("alerts"))
    return Alerts(tuple(sorted(set(given.pop("mail", ())))), **given)


def qdevice(root: Section) -> QDevice | None:
    """Return the arbiter, if there is one."""
    quorum = root.section("quorum")
    return QDevice(**quorum["qdevice"]) if "qdevice" in quorum else None


def two_node(root: Section) -> bool:
    """Resolve votequorum's two_node: auto is for two nodes without a qdevice."""
    quorum = root.section("quorum")
    given = quorum.get("two_node", "auto")
    if isinstance(given, bool):
        return given
    return member_count(root) == 2 and "qdevice" not in quorum


def _sorted(section: Section) -> list[tuple[str, Section]]:
    return sorted(section.sections())
