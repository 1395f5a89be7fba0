"""A CIB as it would be after one change, for forecasts only. Pure.

Nodes are lost, shut down or put on standby; a guest is added, removed or resized, or
fails. Only ``with_entries`` is ever given to a cluster. Each function returns a copy.
"""

from __future__ import annotations

import copy

from lxml import etree

from vmha.agents.cib import INFINITY, Configuration, number
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.dialect import written
from vmha.heartbeat.forecast.guests import AGENTS, CPU, memory_name, size
from vmha.heartbeat.forecast.state import DOWN, disconnect
from vmha.heartbeat.render.placement import SIZE, STICKINESS
from vmha.heartbeat.render.scores import STICKINESS as OWN_STICKINESS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

MADE_UP = "vmha-whatif"
INTERVAL_MS = 10_000  # of a monitor that fails
EXPECTS_RUNNING = "1:1:0:00000000-0000-0000-0000-000000000000"
"""A transition key. With that of a probe, "not running" would be no failure."""
GONE = ("stop", "migrate_to")  # after these a resource no longer runs there


def lose(cib: etree._Element, nodes: Collection[str], has_quorum: bool) -> bytes:
    """Return a CIB in which these nodes have left without a word, as text.

    Pacemaker then fences them. A remote host is lost when its connection fails. As in
    unpack.c, the configuration says which hosts are remote, and the status does not.
    """
    for host in Configuration(cib).remote_hosts:
        if host in nodes:
            cib = _without_connection(cib, host, nodes)
    states = cib.iterfind("status/node_state")
    lost = [(one, "in_ccm", "false") for one in states if one.get("uname") in nodes]
    return written(cib, [*lost, (cib, "have-quorum", "1" if has_quorum else "0")])


def _without_connection(
    cib: etree._Element, host: str, lost: Collection[str]
) -> etree._Element:
    """Return a CIB in which no member reaches a remote host any more."""
    for history in cib.iterfind(f"status/node_state/lrm/*/lrm_resource[@id='{host}']"):
        member = next(history.iterancestors("node_state")).get("uname")
        if member in lost and _running(history) is not None:
            # The scheduler ignores failures on a lost member, and would move the
            # guests live. Really the start of the connection elsewhere fails.
            made = copy.deepcopy(cib)
            disconnect(made, [host])
            return made
    # Pacemaker finds the monitor's on-fail by its interval.
    monitor = connections.monitor(Configuration(cib), host)
    interval_ms = round(1000 * monitor.interval_s) if monitor else INTERVAL_MS
    return disabled(failed(cib, host, interval_ms), host)


def without_probes(cib: etree._Element) -> etree._Element:
    """Return a CIB without the probes that found nothing; placements stay the same.

    They are most of the scheduler's work with many hosts. Those of connections stay:
    the state of a remote host follows from them.
    """
    made = copy.deepcopy(cib)
    for held in made.findall("status/node_state/lrm/lrm_resources/lrm_resource"):
        results = [
            (op.get("operation"), op.get("interval"), op.get("rc-code")) for op in held
        ]
        if results == [("monitor", "0", "7")] and held.get("type") != "remote":
            _drop(held)
    for options in made.iterfind("configuration/crm_config"):
        off = {"enable-startup-probes": "false"}
        _put(options, "cluster_property_set", f"{MADE_UP}-probes", off)
    return made


def with_entries(cib: etree._Element, nodes: Collection[str]) -> etree._Element:
    """Return a CIB in which these hosts can have permanent attributes.

    A remote host gets its entry with its first one, as by crm_attribute(8).
    """
    made = copy.deepcopy(cib)
    for entries in made.iterfind("configuration/nodes"):
        for name in sorted(set(nodes) - {entry.get("uname") for entry in entries}):
            if name in Configuration(made).remote_hosts:
                etree.SubElement(entries, "node", id=name, uname=name, type="remote")
    return made


def on_standby(cib: etree._Element, nodes: Collection[str]) -> etree._Element:
    """Return a CIB in which these nodes give their guests away; they still vote."""
    made = with_entries(cib, nodes)
    for node in made.iterfind("configuration/nodes/node"):
        if node.get("uname") in nodes:
            ident = f"{MADE_UP}-standby-{node.get('id')}"
            _put(node, "instance_attributes", ident, {"standby": "on"})
    return made


def shut_down(cib: etree._Element, nodes: Collection[str]) -> etree._Element:
    """Return a CIB in which these nodes, which are empty, have left in order."""
    made = copy.deepcopy(cib)
    disconnect(made, nodes)
    for state in made.iterfind("status/node_state"):
        if state.get("uname") in nodes:
            state[:] = []
            for key, value in DOWN.items():
                state.set(key, value)
    return made


def disabled(cib: etree._Element, name: str) -> etree._Element:
    """Return a CIB in which a resource is to be stopped."""
    made = copy.deepcopy(cib)
    guest = Configuration(made).primitives[name]
    _put(guest, "meta_attributes", f"{MADE_UP}-role-{name}", {"target-role": "Stopped"})
    return made


def failed(
    cib: etree._Element, name: str, interval_ms: int = INTERVAL_MS
) -> etree._Element:
    """Return a CIB in which the monitor of a running resource has found it dead.

    Pacemaker writes such a result and counts it; both decide where the guest starts
    again (``migration-threshold``).
    """
    made = copy.deepcopy(cib)
    for state in made.iterfind("status/node_state"):
        held = state.find(f"lrm/lrm_resources/lrm_resource[@id='{name}']")
        ran = _running(held) if held is not None else None
        if held is None or ran is None:
            continue
        key = f"{name}_monitor_{interval_ms}"
        words = {
            # Without a digest no parameter counts as changed since the failure.
            **{str(k): str(v) for k, v in ran.items() if "digest" not in str(k)},
            "id": f"{name}_last_failure_0",
            "operation_key": key,
            "operation": "monitor",
            "interval": str(interval_ms),
            "call-id": str(1 + max(number(str(op.get("call-id"))) for op in held)),
            "rc-code": "7",
            "transition-key": EXPECTS_RUNNING,
            "transition-magic": f"0:7;{EXPECTS_RUNNING}",
        }
        words.pop("last-rc-change", None)  # with the start's time, it may have expired
        for old in held.findall(f"lrm_rsc_op[@id='{words['id']}']"):
            held.remove(old)
        etree.SubElement(held, "lrm_rsc_op", words)
        _count_failure(state, name, interval_ms)
    return made


def _running(held: etree._Element) -> etree._Element | None:
    """Return the operation that left a resource running on a node, None without."""
    once = [op for op in held if op.get("interval", "0") == "0"]
    last = sorted(once, key=lambda op: number(str(op.get("call-id"))))[-1:]
    is_there = [op for op in last if op.get("rc-code") == "0"]
    return next((op for op in is_there if op.get("operation") not in GONE), None)


def _count_failure(state: etree._Element, name: str, interval_ms: int) -> None:
    pairs = state.find("transient_attributes/instance_attributes")
    if pairs is None:
        outer = etree.SubElement(state, "transient_attributes", id=str(state.get("id")))
        ident = f"{MADE_UP}-status-{state.get('id')}"
        pairs = etree.SubElement(outer, "instance_attributes", id=ident)
    key = f"fail-count-{name}#monitor_{interval_ms}"
    found = pairs.find(f"nvpair[@name='{key}']")
    if found is None:
        ident = f"{MADE_UP}-failures-{state.get('id')}"
        found = etree.SubElement(pairs, "nvpair", id=ident, name=key, value="0")
    found.set("value", str(1 + number(str(found.get("value")))))


def with_guests(
    cib: etree._Element, names: Iterable[str], cpu: int, memory_mib: int, priority: int
) -> etree._Element:
    """Return a CIB with more guests, which no constraint names."""
    made = copy.deepcopy(cib)
    resources = made.find("configuration/resources")
    words = {"class": "ocf", "provider": "vmha", "type": AGENTS[0]}
    meta = {"priority": str(priority), STICKINESS: str(OWN_STICKINESS)}
    sizes = {CPU: cpu, memory_name(Configuration(cib)): memory_mib}
    for name in names:
        if resources is None:
            break
        guest = etree.SubElement(resources, "primitive", {"id": name, **words})
        _put(guest, "meta_attributes", f"{MADE_UP}-meta-{name}", meta)
        _resize(guest, sizes)
    return made


def without_guest(cib: etree._Element, name: str) -> etree._Element:
    """Return a CIB without a guest, and without all that names it alone."""
    made = copy.deepcopy(cib)
    heir = _disinherited(made, name)
    for one in made.findall("configuration/constraints/*"):
        for end in ("rsc", "with-rsc", "first", "then"):
            if one.get(end) == name and heir:
                one.set(end, heir)
        ends = [one.get(end) for end in ("rsc", "with-rsc", "first", "then")]
        named = [end for end in ends if end]
        if name in named or len(named) != len(set(named)):
            _drop(one)
    for kind in ("resource_ref", "obj_ref"):
        for ref in [ref for ref in made.iter(kind) if ref.get("id") == name]:
            _drop(ref)
    guest = Configuration(made).primitives[name]
    parent = guest.getparent()
    _drop(guest)
    if (
        parent is not None
        and parent.tag != "resources"
        and not parent.findall("primitive")
    ):
        _drop(parent)
    return made


def resized(
    cib: etree._Element, name: str, cpu: int | None, memory_mib: int | None
) -> etree._Element:
    """Return a CIB in which a guest has another size; None leaves one as it is."""
    made = copy.deepcopy(cib)
    known = Configuration(made)
    had = size(known, name)
    wanted = (
        had[0] if cpu is None else cpu,
        had[1] if memory_mib is None else memory_mib,
    )
    if SIZE in known.meta(name):
        _put(
            known.primitives[name],
            "meta_attributes",
            f"{MADE_UP}-{name}-size",
            {SIZE: f"{wanted[0]},{wanted[1]}"},
        )
    _grow(known, carrier(known, name), wanted[0] - had[0], wanted[1] - had[1])
    return made


def carrier(cib: Configuration, name: str) -> str:
    """Return who has the size of a guest: itself, or the first of its set."""
    if SIZE not in cib.meta(name):
        return name
    for one in cib.root.iterfind("configuration/constraints/rsc_colocation"):
        other = str(one.get("with-rsc"))
        is_bound = number(one.get("score") or "0") >= INFINITY
        if one.get("rsc") == name and is_bound and SIZE in cib.meta(other):
            return other
    return name


def _disinherited(cib: etree._Element, name: str) -> str:
    """Take a guest's size from that of its set; return who carries it now, or ""."""
    known = Configuration(cib)
    if SIZE not in known.meta(name):
        return ""
    first = carrier(known, name)
    cpu, memory_mib = size(known, name)
    if first != name:
        _grow(known, first, -cpu, -memory_mib)
        return ""
    others = [n for n in known.primitives if n != name and carrier(known, n) == name]
    if not others:
        return ""
    whole = _needs(known, name)
    _resize(known.primitives[others[0]], _added(whole, -cpu, -memory_mib))
    return others[0]


def _grow(cib: Configuration, name: str, cpu: int, memory_mib: int) -> None:
    _resize(cib.primitives[name], _added(_needs(cib, name), cpu, memory_mib))


def _needs(cib: Configuration, name: str) -> dict[str, int]:
    """Return what a primitive is said to need: processors, then memory."""
    has = cib.utilization(name) or {}
    return {key: number(has.get(key, "0")) for key in (CPU, memory_name(cib))}


def _added(sizes: Mapping[str, int], *more: int) -> dict[str, int]:
    return {key: size + one for (key, size), one in zip(sizes.items(), more)}


def _resize(primitive: etree._Element, sizes: Mapping[str, int]) -> None:
    ident = f"{MADE_UP}-{primitive.get('id')}"
    words = {name: str(value) for name, value in sizes.items()}
    _put(primitive, "utilization", ident, words)


def _put(owner: etree._Element, tag: str, ident: str, pairs: Mapping[str, str]) -> None:
    """Add pairs that count before those that are there, by their set's score."""
    made = etree.Element(tag, id=ident, score="INFINITY")
    for name, value in pairs.items():
        etree.SubElement(made, "nvpair", id=f"{ident}-{name}", name=name, value=value)
    operations = owner.find("operations")
    if operations is None:
        owner.append(made)
    else:
        operations.addprevious(made)


def _drop(element: etree._Element) -> None:
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)
