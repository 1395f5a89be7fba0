"""A Configuration as CIB XML, for ``crm_verify``, ``cibadmin`` and ``crm_simulate``.

Pure. Everything is written in the order of the Configuration, because the order of
nodes and resources changes where Pacemaker places guests. Source of the format:
Pacemaker Explained and the schemas of pacemaker-3.0 and later; ``crm_verify`` judges.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.health.node.published import SCORE as HEALTH
from vmha.heartbeat.render.configuration import (
    INFINITY,
    Alert,
    Colocation,
    Configuration,
    Constraint,
    FencingLevel,
    Healthy,
    HostsOnly,
    InGroup,
    Location,
    NodeSettings,
    Operation,
    Order,
    Primitive,
    Requirement,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SCHEMA = "pacemaker-3.0"
"""The oldest schema that has all that is written here; Pacemaker upgrades it."""
ROLES_SCHEMA = "pacemaker-3.7"
"""The same with a promotable clone: older ones lack the role Promoted."""

OPTIONS = "cib-bootstrap-options"
"""The set that pcs, crm and Pacemaker itself keep the cluster's options in."""


def text(configuration: Configuration) -> str:
    """Return a whole CIB without status."""
    return etree.tostring(
        document(configuration), encoding="unicode", pretty_print=True
    )


def document(configuration: Configuration) -> etree._Element:
    """Return a whole CIB without status, as an element."""
    cib = etree.Element("cib")
    for name, value in _HEAD.items():
        cib.set(name, value)
    if any("promotable" in (r.clone or ()) for r in configuration.resources):
        cib.set("validate-with", ROLES_SCHEMA)
    root = _child(cib, "configuration")
    options = _child(_child(root, "crm_config"), "cluster_property_set", id=OPTIONS)
    for name, value in sorted(configuration.properties.items()):
        options.append(option_element(name, value))
    nodes = _child(root, "nodes")
    members_first = sorted(configuration.nodes, key=lambda node: node.is_remote)
    for number, node in enumerate(members_first, 1):
        nodes.append(node_element(node, str(number)))
    resources = _child(root, "resources")
    for resource in configuration.resources:
        resources.append(resource_element(resource))
    constraints = _child(root, "constraints")
    for constraint in configuration.constraints:
        constraints.append(constraint_element(constraint))
    if configuration.fencing_levels:
        topology = _child(root, "fencing-topology")
        for level in configuration.fencing_levels:
            topology.append(level_element(level))
    if configuration.alerts:
        alerts = _child(root, "alerts")
        for alert in configuration.alerts:
            alerts.append(alert_element(alert))
    _child(cib, "status")
    return cib


_HEAD = {
    "validate-with": SCHEMA,
    "crm_feature_set": "3.0.14",
    "admin_epoch": "0",
    "epoch": "1",
    "num_updates": "0",
}


def option_element(name: str, value: str) -> etree._Element:
    """Return the ``<nvpair>`` of one of the cluster's options."""
    return _element("nvpair", f"vmha-option-{name}", {"name": name, "value": value})


def node_element(node: NodeSettings, number: str) -> etree._Element:
    """Return a ``<node>``; ``number`` is a member's id, Corosync's nodeid."""
    element = etree.Element("node", id=number, uname=node.name)
    if node.is_remote:
        element.attrib.update({"id": node.name, "type": "remote"})
    for tag, pairs in node_pairs(node).items():
        _pairs(element, tag, set_id("node", node.name, tag), pairs)
    return element


def node_pairs(node: NodeSettings) -> dict[str, Mapping[str, str]]:
    """Return what a node's element holds, by the tag of each set."""
    return {
        "instance_attributes": node.attributes,
        "utilization": node.utilization,
    }


def primitive_pairs(primitive: Primitive) -> dict[str, Mapping[str, str]]:
    """Return what a primitive's element holds, by the tag of each set."""
    return {
        "instance_attributes": primitive.parameters,
        "meta_attributes": primitive.meta,
        "utilization": primitive.utilization,
    }


def set_id(kind: str, owner: str, tag: str) -> str:
    """Return how the ids of our pairs in a set begin; that tells them from others'."""
    return f"vmha-{kind}-{owner}-{tag}"


def container_id(pairs_id: str) -> str:
    """Return the id of the set itself, which must not begin with "vmha-".

    pcs adds a pair to the first set, and makes its id from the id of that set.
    """
    return f"by-{pairs_id}"


def resource_element(primitive: Primitive) -> etree._Element:
    """Return a ``<primitive>``, in a ``<clone>`` if it is cloned."""
    if primitive.clone is None:
        return _primitive(primitive)
    clone = etree.Element("clone", id=primitive.clone_id)
    tag = "meta_attributes"
    _pairs(clone, tag, set_id("clone", primitive.id, tag), primitive.clone)
    clone.append(_primitive(primitive))
    return clone


def _primitive(primitive: Primitive) -> etree._Element:
    element = etree.Element("primitive", id=primitive.id)
    for name, value in agent_words(primitive.agent).items():
        element.set(name, value)
    for tag, pairs in primitive_pairs(primitive).items():
        _pairs(element, tag, set_id("resource", primitive.id, tag), pairs)
    if primitive.operations:
        operations = _child(element, "operations")
        for operation in primitive.operations:
            operations.append(operation_element(primitive.id, operation))
    return element


def agent_words(agent: str) -> dict[str, str]:
    """Split ``ocf:vmha:VirtualMachine`` or ``stonith:fence_vmha_ipmi``."""
    words = agent.split(":")
    names = ("class", "type") if len(words) == 2 else ("class", "provider", "type")
    return dict(zip(names, words))


def operation_element(owner: str, operation: Operation) -> etree._Element:
    """Return an ``<op>``."""
    interval = operation.interval
    ident = f"vmha-resource-{owner}-{operation.name}-{interval}"
    element = etree.Element("op", id=ident)
    element.set("name", operation.name)
    element.set("interval", interval)
    if operation.timeout_s is not None:
        element.set("timeout", operation.timeout)
    for name, value in sorted(operation.options.items()):
        element.set(name, value)
    _pairs(element, "instance_attributes", f"{ident}-parameters", operation.parameters)
    return element


def constraint_element(constraint: Constraint) -> etree._Element:
    """Return the element of one constraint."""
    if isinstance(constraint, Location):
        return _location(constraint)
    if isinstance(constraint, Colocation):
        return _colocation(constraint)
    if isinstance(constraint, Healthy):
        least = str(constraint.least)
        return _rule(constraint, constraint.score, HEALTH, "gte", least, "least")
    if isinstance(constraint, Requirement):
        name, value = constraint.attribute, constraint.value
        return _rule(constraint, -INFINITY, name, "ne", value, "other")
    if isinstance(constraint, HostsOnly):
        return _discovery(constraint, "never", -INFINITY, constraint.ban)
    if isinstance(constraint, InGroup):
        return _discovery(constraint, "exclusive", 0, constraint.rule)
    return _order(constraint)


def _discovery(
    only: HostsOnly | InGroup, mode: str, points: int, expression: Sequence[str]
) -> etree._Element:
    words = {"rsc": only.resource, "resource-discovery": mode}
    element = _element("rsc_location", only.id, words)
    rule = _child(element, "rule", id=f"{only.id}-rule", score=score(points))
    words = dict(zip(("attribute", "operation", "value"), expression))
    _child(rule, "expression", id=f"{only.id}-kind", **words)
    return element


def _location(one: Location) -> etree._Element:
    words = {"rsc": one.resource, "node": one.node, "score": score(one.score)}
    return _element("rsc_location", one.id, words)


def _colocation(one: Colocation) -> etree._Element:
    words = {"rsc": one.resource, "with-rsc": one.with_resource}
    element = _element("rsc_colocation", one.id, words)
    element.set("score", score(one.score))
    if one.node_attribute:
        element.set("node-attribute", one.node_attribute)
    return element


def _rule(
    one: Healthy | Requirement,
    points: int,
    attribute: str,
    operation: str,
    value: str,
    suffix: str,
) -> etree._Element:
    """Return a score for nodes that lack the attribute, or match the comparison."""
    element = _element("rsc_location", one.id, {"rsc": one.resource})
    words = {"id": f"{one.id}-rule", "boolean-op": "or", "score": score(points)}
    rule = _child(element, "rule", **words)
    name = {"attribute": attribute}
    _child(rule, "expression", id=f"{one.id}-unset", operation="not_defined", **name)
    words = {"id": f"{one.id}-{suffix}", "operation": operation, "value": value}
    _child(rule, "expression", **words, **name)
    return element


def _order(one: Order) -> etree._Element:
    words = {"first": one.first, "then": one.then, "kind": one.kind}
    if one.is_of_stops:
        words |= {"first-action": "stop", "then-action": "stop", "symmetrical": "false"}
    return _element("rsc_order", one.id, words)


def level_element(level: FencingLevel) -> etree._Element:
    """Return a ``<fencing-level>``."""
    words = {"target": level.node, "index": str(level.index)}
    return _element(
        "fencing-level", level.id, {**words, "devices": ",".join(level.devices)}
    )


def alert_element(alert: Alert) -> etree._Element:
    """Return an ``<alert>``."""
    element = _element("alert", alert.id, {"path": alert.path})
    tag = "instance_attributes"
    _pairs(element, tag, f"{alert.id}-{tag}", alert.options)
    return element


def score(value: int) -> str:
    """Write a score as Pacemaker does."""
    if abs(value) >= INFINITY:
        return "-INFINITY" if value < 0 else "INFINITY"
    return str(value)


def _pairs(
    parent: etree._Element, tag: str, ident: str, pairs: Mapping[str, str]
) -> None:
    if not pairs:
        return
    one = _child(parent, tag, id=container_id(ident))
    for name, value in sorted(pairs.items()):
        _child(one, "nvpair", id=f"{ident}-{name}", name=name, value=value)


def _element(tag: str, ident: str, words: Mapping[str, str]) -> etree._Element:
    element = etree.Element(tag, id=ident)
    for name, value in words.items():
        element.set(name, value)
    return element


def _child(parent: etree._Element, tag: str, **words: str) -> etree._Element:
    element = etree.SubElement(parent, tag)
    for name, value in words.items():
        element.set(name, value)
    return element
