"""The status section of a CIB, written: which nodes are up and what runs where.

Pure. For forecasts: ``crm_simulate`` gets a configuration together with a state that
nobody has to bring about first. Every resource has its probe's answer on every node, as
in a cluster that has been up for a while. Source: Pacemaker Explained, "Status", and
include/crm/common/xml_names (node_state, lrm_resource, lrm_rsc_op).
"""

from __future__ import annotations

from itertools import cycle

from lxml import etree

from vmha.agents.cib import LOCKSTEP, Configuration, host_groups, times
from vmha.agents.lockstep import published
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.forecast.fencing import ASSUMED
from vmha.heartbeat.render.marks import is_marked

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from vmha.heartbeat.forecast.scheduler import Decision
    from vmha.heartbeat.render.model import ClusterFile

FEATURES = "3.0.14"
UP = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
DOWN = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}
CONNECTED = {"in_ccm": "true", "remote_node": "true"}
OK, NOT_RUNNING, PROMOTED = "0", "7", "8"
DEFAULT_TIMEOUT_MS = 20_000  # of an operation that names none
_TIMEOUT = "CRM_meta_timeout"
_NOBODY = "00000000-0000-0000-0000-000000000000"


def of_file(file: ClusterFile) -> etree._Element:
    """Return the CIB that a cluster file means, with the guests where it says they run.

    Without the orders that wait for what only the running cluster has. A file without
    any fence device gets one for the forecast, which ``fencing`` does not count.
    """
    from dataclasses import replace

    from vmha.heartbeat.render import cib, rendering
    from vmha.heartbeat.render.configuration import Primitive

    made = rendering.configuration(file)
    if not any(node.fencing for node in file.nodes):
        names = " ".join(node.name for node in file.nodes)
        words = {"pcmk_host_list": names}
        device = Primitive(ASSUMED, "stonith:fence_vmha_ipmi", words)
        made = replace(made, resources=(*made.resources, device))
    whole = cib.document(made)
    known = Configuration(whole)
    for order in whole.findall("configuration/constraints/rsc_order"):
        parent = order.getparent()
        if parent is not None and not known.within(str(order.get("first"))):
            parent.remove(order)
    running = {guest.name: guest.runs_on for guest in file.guests if guest.runs_on}
    mirrors = [guest.mirror for guest in file.guests if guest.mirror]
    return in_sync(with_state(whole, running), mirrors)


def in_sync(cib: etree._Element, mirrors: Collection[str]) -> etree._Element:
    """Return the CIB as it is when all nodes have published these mirrors as in sync.

    For a forecast of mirrors that are still to be made; never give it to a cluster.
    """
    if not mirrors:
        return cib
    import copy

    from vmha.agents.mirror.published import CONDITION, CURRENT, DATA, Condition

    whole = copy.deepcopy(cib)
    words = {DATA: CURRENT, CONDITION: Condition.IN_SYNC.value}
    values = {kind + name: word for kind, word in words.items() for name in mirrors}
    for state in whole.iterfind("status/node_state"):
        _publish(state, values)
    return whole


def _publish(state: etree._Element, values: Mapping[str, str]) -> None:
    """Set a node's transient attributes; an empty value removes one."""
    ident = f"status-{state.get('id')}"
    pairs = state
    for tag in ("transient_attributes", "instance_attributes"):
        inner = pairs.find(tag)
        pairs = etree.SubElement(pairs, tag, id=ident) if inner is None else inner
    pairs[:] = [pair for pair in pairs if pair.get("name") not in values]
    for key, word in values.items():
        if word:
            etree.SubElement(pairs, "nvpair", id=f"{ident}-{key}", name=key, value=word)


def _place_halves(
    cib: Configuration, guest: str, primary: str | None, nodes: Collection[str] = ()
) -> None:
    """Write that a lockstep guest runs on ``primary``, with halves on ``nodes``."""
    primitive = cib.primitives[guest]
    for held in cib.root.findall("status/node_state/lrm/lrm_resources"):
        state = next(held.iterancestors("node_state"))
        node = str(state.get("uname"))
        is_here = node == primary or node in nodes
        held[:] = [history for history in held if history.get("id") != guest]
        _history(held, primitive, is_here, node, is_promoted=node == primary)
        score = published.PRIMARY if node == primary else published.SECONDARY
        _publish(state, {published.SCORE + guest: str(score) if is_here else ""})


def with_state(
    cib: etree._Element, running: Mapping[str, str], has_quorum: bool = True
) -> etree._Element:
    """Return the CIB as of a cluster that is whole, with these resources running.

    ``running`` maps ids of resources to names of nodes; the others are stopped. Fence
    devices that it does not name run on the first node, vmha's clone on every node.
    The connections of remote hosts are spread over the members.
    """
    import copy

    whole = copy.deepcopy(cib)
    known = Configuration(whole)
    remote = known.remote_hosts
    closed = host_groups.outside(known)
    nodes = [
        (str(n.get("id")), str(n.get("uname")))
        for n in whole.iterfind("configuration/nodes/node")
        if n.get("uname") not in remote
    ]
    primitives = list(whole.iterfind("configuration/resources/primitive"))
    places = {**dict(zip(remote, cycle(name for _, name in nodes))), **running}
    for primitive in primitives:
        if primitive.get("class") == "stonith" and nodes:
            places.setdefault(str(primitive.get("id")), nodes[0][1])
    for status in whole.findall("status"):
        whole.remove(status)
    cloned = [
        p for p in whole.iterfind("configuration/resources/clone/*") if is_marked(p)
    ]
    status = etree.SubElement(whole, "status")
    for ident, name in (*nodes, *zip(remote, remote)):
        held = _node_state(status, ident, name, name in remote)
        for one in (*primitives, *cloned):
            is_here = one in cloned or places.get(str(one.get("id"))) == name
            if is_here or name not in closed.get(str(one.get("id")), ()):
                _history(held, one, is_here, name)
    for guest in known.of_agents((LOCKSTEP,)):
        _place_halves(known, guest, running.get(guest))
    ownership.assume_granted(whole)
    whole.set("have-quorum", "1" if has_quorum else "0")
    if nodes:
        whole.set("dc-uuid", nodes[0][0])
    return whole


def settled(cib: etree._Element, decision: Decision) -> etree._Element:
    """Return the CIB as it is when Pacemaker has done what it decided.

    Nodes that were lost are down, as after they were fenced. A resource that moves
    takes its history with it. Instances of clones stay, except those of guests.
    """
    import copy

    whole = copy.deepcopy(cib)
    known = Configuration(whole)
    held: dict[str, dict[str, etree._Element]] = {}
    places = {}
    closed = host_groups.outside(known)
    for state in whole.iterfind("status/node_state"):
        node = str(state.get("uname"))
        found = state.find("lrm/lrm_resources")
        if found is not None:
            places[node] = found
            held[node] = {str(one.get("id")): one for one in found}
    for name, primitive in known.primitives.items():
        if any(outer.tag != "group" for outer in known.outer(name)):
            continue
        old = decision.before.get(name, ())
        new = decision.after.get(name, ())
        is_known = any(name in histories for histories in held.values())
        if old == new and is_known:
            continue
        ran = _to_take_along([held[n][name] for n in old if name in held.get(n, ())])
        for node, place in places.items():
            if name in held[node]:
                place.remove(held[node][name])
            if node in new and ran is not None:
                place.append(copy.deepcopy(ran))
            elif node in new or node not in closed.get(name, ()):
                _history(place, primitive, node in new, node)
    for guest in known.of_agents((LOCKSTEP,)):
        if any(a.resource == guest and not a.is_blocked for a in decision.actions):
            nodes = [node for name, node in decision.halves if name == guest]
            _place_halves(known, guest, decision.where(guest), nodes)
    gone = [n for n, word in decision.nodes.items() if word in ("unclean", "offline")]
    _take_down(whole, gone)
    return whole


def _take_down(cib: etree._Element, nodes: Collection[str]) -> None:
    disconnect(cib, nodes)
    for state in cib.iterfind("status/node_state"):
        if state.get("uname") in nodes:
            state[:] = []
            for key, value in DOWN.items():
                state.set(key, value)


def disconnect(cib: etree._Element, nodes: Collection[str]) -> None:
    """Stop the connections of the remote hosts among these nodes, in this CIB itself.

    The scheduler takes for granted that a connection starts, and places guests there.
    """
    for connection in cib.findall("configuration/resources//primitive[@type='remote']"):
        name = str(connection.get("id"))
        ident = f"vmha-whatif-off-{name}"
        if name not in nodes or connection.find(f"*[@id='{ident}']") is not None:
            continue
        meta = etree.SubElement(
            connection, "meta_attributes", id=ident, score="INFINITY"
        )
        etree.SubElement(
            meta, "nvpair", id=f"{ident}-role", name="target-role", value="Stopped"
        )
        for state in cib.iterfind("status/node_state"):
            for held in state.iterfind("lrm/lrm_resources"):
                for former in held.findall(f"*[@id='{name}']"):
                    held.remove(former)
                    _history(held, connection, False, str(state.get("uname")))


def _to_take_along(histories: list[etree._Element]) -> etree._Element | None:
    """Return the first history, but none that says that the guest has migrated away."""
    sent = "lrm_rsc_op[@operation='migrate_to'][@rc-code='0']"
    return next((one for one in histories if one.find(sent) is None), None)


def _node_state(
    status: etree._Element, ident: str, name: str, is_remote: bool
) -> etree._Element:
    """Write a node that is up; return the element for its resources."""
    state = etree.SubElement(status, "node_state", id=ident, uname=name)
    for key, value in (CONNECTED if is_remote else UP).items():
        state.set(key, value)
    lrm = etree.SubElement(state, "lrm", id=ident)
    return etree.SubElement(lrm, "lrm_resources")


def _history(
    held: etree._Element,
    primitive: etree._Element,
    is_here: bool,
    node: str,
    is_promoted: bool = False,
) -> None:
    ident = str(primitive.get("id"))
    resource = etree.SubElement(held, "lrm_resource", id=ident)
    for key in ("type", "class", "provider"):
        if primitive.get(key):
            resource.set(key, str(primitive.get(key)))
    if not is_here:
        _done(resource, ident, "monitor", NOT_RUNNING, node, 1)
        return
    start = _done(resource, ident, "promote" if is_promoted else "start", OK, node, 2)
    start.set("op-digest", _digest(primitive, {}))
    code, other_role = (PROMOTED, "Unpromoted") if is_promoted else (OK, "Promoted")
    for number, op in enumerate(primitive.iterfind("operations/op[@name='monitor']")):
        interval_ms = _milliseconds(str(op.get("interval", "")))
        if interval_ms and op.get("role") != other_role:
            done = _done(
                resource, ident, "monitor", code, node, 3 + number, interval_ms
            )
            timeout_ms = _milliseconds(str(op.get("timeout", ""))) or DEFAULT_TIMEOUT_MS
            done.set("op-digest", _digest(primitive, {_TIMEOUT: str(timeout_ms)}))


def _digest(primitive: etree._Element, more: Mapping[str, str]) -> str:
    """Return the digest by which Pacemaker sees that parameters have changed.

    Without it every resource would count as changed and be restarted. Source:
    calculate_operation_digest in lib/common/digest.c.
    """
    import hashlib

    pairs = dict(more)
    for pair in primitive.iterfind("instance_attributes/nvpair"):
        pairs[str(pair.get("name"))] = str(pair.get("value") or "")
    parameters = etree.Element("parameters")
    for name in sorted(pairs):
        parameters.set(name, pairs[name])
    text = f" {etree.tostring(parameters, encoding='unicode')}\n"
    return hashlib.md5(text.encode(), usedforsecurity=False).hexdigest()


def _milliseconds(text: str) -> int:
    return round(1000 * (times.seconds(text) or 0))


def _done(
    resource: etree._Element,
    ident: str,
    action: str,
    code: str,
    node: str,
    call: int,
    interval_ms: int = 0,
) -> etree._Element:
    key = f"{ident}_last_0" if not interval_ms else f"{ident}_monitor_{interval_ms}"
    operation = etree.SubElement(resource, "lrm_rsc_op", id=key)
    words = {
        "operation_key": f"{ident}_{action}_{interval_ms}",
        "operation": action,
        "crm-debug-origin": "vmha",
        "crm_feature_set": FEATURES,
        "transition-key": f"{call}:1:{code}:{_NOBODY}",
        "transition-magic": f"0:{code};{call}:1:{code}:{_NOBODY}",
        "on_node": node,
        "call-id": str(call),
        "rc-code": code,
        "op-status": "0",
        "interval": str(interval_ms),
    }
    for name, value in words.items():
        operation.set(name, value)
    return operation
