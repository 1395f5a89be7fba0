"""A Configuration as ``pcs`` commands, one a line, for a cluster that has none of it.

Pure. The commands are those of pcs 0.11 and 0.12. Each line is a word for word argument
list as well, so that tests and ``vmha render`` use the same.
"""

from __future__ import annotations

from math import ceil

from lxml import etree

from vmha.agents.health.node.published import SCORE as HEALTH
from vmha.heartbeat.render import connections, guest_nodes, watchdog
from vmha.heartbeat.render.cib import operation_element, score
from vmha.heartbeat.render.configuration import (
    Colocation,
    Configuration,
    Constraint,
    Healthy,
    HostsOnly,
    InGroup,
    Location,
    NodeSettings,
    Primitive,
    Requirement,
)
from vmha.heartbeat.render.marks import PREFIX

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

Words = list[str]


def text(configuration: Configuration) -> str:
    """Return the commands as lines of shell."""
    import shlex

    lines = [shlex.join(words) for words in commands(configuration)]
    return "\n".join(lines) + "\n"


def commands(configuration: Configuration) -> Iterator[Words]:
    """Yield each command; in this order every one finds what it names."""
    properties = configuration.properties
    forced = {
        name: text
        for name, text in properties.items()
        if text.endswith("ms") or name.startswith(PREFIX)
    }
    plain = {name: properties[name] for name in properties if name not in forced}
    yield ["pcs", "property", "set", *_pairs(plain)]
    if forced:  # pcs refuses milliseconds and unknown names, which Pacemaker takes
        yield ["pcs", "property", "set", "--force", *_pairs(forced)]
    for resource in configuration.resources:
        if resource.agent == connections.AGENT:  # pcs prefers its own add-remote
            yield from ([*words, "--force"] for words in _resource(resource))
            yield from _milliseconds(resource)
    for node in configuration.nodes:
        yield from _node(node)
    for resource in configuration.resources:
        if resource.agent != connections.AGENT:
            yield from _resource(resource)
    for constraint in configuration.constraints:
        yield _constraint(constraint)
    for level in configuration.fencing_levels:
        words = ["pcs", "stonith", "level", "add", str(level.index), level.node]
        words += level.devices
        if watchdog.DEVICE in level.devices:  # built in, but pcs expects a resource
            words.append("--force")
        yield words
    for alert in configuration.alerts:
        words = ["pcs", "alert", "create", f"path={alert.path}", f"id={alert.id}"]
        yield [*words, "options", *_pairs(alert.options)]


def _node(node: NodeSettings) -> Iterator[Words]:
    if node.attributes:
        yield ["pcs", "node", "attribute", node.name, *_pairs(node.attributes)]
    if node.utilization:
        yield ["pcs", "node", "utilization", node.name, *_pairs(node.utilization)]


def _resource(resource: Primitive) -> Iterator[Words]:
    is_device = resource.agent.startswith("stonith:")
    kind = "stonith" if is_device else "resource"
    agent = resource.agent.removeprefix("stonith:")
    words = ["pcs", kind, "create", resource.id, agent, *_pairs(resource.parameters)]
    for operation in resource.operations:
        words += ["op", operation.name, f"interval={ceil(operation.interval_s)}s"]
        if operation.timeout_s is not None:
            words.append(f"timeout={ceil(operation.timeout_s)}s")
        if operation.interval_s % 1:
            words.append(f"id={operation_element(resource.id, operation).get('id')}")
        words += _pairs({**operation.options, **operation.parameters})
    if resource.meta:
        words += ["meta", *_pairs(resource.meta)]
    if guest_nodes.NAME in resource.meta:  # pcs's own way needs pcsd in the guest
        words.append("--force")
    if resource.clone is not None:
        words += ["clone", *_pairs(resource.clone)]
    yield words if is_device else [*words, "--no-default-ops"]
    if resource.utilization:
        pairs = _pairs(resource.utilization)
        yield ["pcs", "resource", "utilization", resource.id, *pairs]


def _milliseconds(resource: Primitive) -> Iterator[Words]:
    """Correct the rounded times: pcs 0.12 refuses "ms" here, even with --force."""
    for operation in resource.operations:
        if operation.interval_s % 1:
            exact = etree.tostring(operation_element(resource.id, operation)).decode()
            yield ["cibadmin", "--modify", "--scope", "resources", "--xml-text", exact]


def _constraint(one: Constraint) -> Words:
    words = ["pcs", "constraint"]
    if isinstance(one, Location):
        place = [one.id, one.resource, one.node, score(one.score)]
        return [*words, "location", "add", *place]
    if isinstance(one, Colocation):
        said = [one.resource, "with", one.with_resource, f"score={score(one.score)}"]
        if one.node_attribute:
            said.append(f"node-attribute={one.node_attribute}")
        return [*words, "colocation", "add", *said, f"id={one.id}"]
    if isinstance(one, (Requirement, HostsOnly)):
        rule = ["rule", f"id={one.id}-rule", f"constraint-id={one.id}"]
        if isinstance(one, HostsOnly):
            rule.append("resource-discovery=never")
        return [*words, "location", one.resource, *rule, "score=-INFINITY", *one.ban]
    if isinstance(one, InGroup):
        rule = ["rule", f"id={one.id}-rule", f"constraint-id={one.id}"]
        rule += ["resource-discovery=exclusive", "score=0"]
        return [*words, "location", one.resource, *rule, *one.rule]
    if isinstance(one, Healthy):
        rule = ["rule", f"id={one.id}-rule", f"constraint-id={one.id}"]
        least = ["not_defined", HEALTH, "or", HEALTH, "gte", str(one.least)]
        return [
            *(*words, "location", one.resource, *rule),
            *(f"score={score(one.score)}", *least),
        ]
    said = [one.first, "then", one.then, f"kind={one.kind}", f"id={one.id}"]
    if one.is_of_stops:
        said = ["stop", *said[:2], "stop", *said[2:], "symmetrical=false"]
    return [*words, "order", *said]


def _pairs(pairs: Mapping[str, str]) -> Words:
    return [f"{name}={value}" for name, value in sorted(pairs.items())]
