"""A Configuration as text for ``crm configure load update FILE``.

Pure. crmsh 4 and 5 read it. Entries are in the order of the Configuration.
"""

from __future__ import annotations

from vmha.agents.health.node.published import SCORE as HEALTH
from vmha.heartbeat.render.cib import OPTIONS, score
from vmha.heartbeat.render.configuration import (
    Colocation,
    Configuration,
    Constraint,
    FencingLevel,
    Healthy,
    HostsOnly,
    InGroup,
    Location,
    NodeSettings,
    Primitive,
    Requirement,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

CONTINUED = " \\\n    "


def text(configuration: Configuration) -> str:
    """Return the whole configuration."""
    return "\n".join(entries(configuration)) + "\n"


def entries(configuration: Configuration) -> Iterator[str]:
    """Yield each entry; one may go over several lines."""
    for node in configuration.nodes:
        yield _node(node)
    for resource in configuration.resources:
        yield _resource(resource)
        if resource.clone is not None:
            head = f"clone {resource.clone_id} {resource.id}"
            yield _entry(head, [_part("meta", resource.clone)])
    for constraint in configuration.constraints:
        yield _constraint(constraint)
    if configuration.fencing_levels:
        yield _topology(configuration.fencing_levels)
    for alert in configuration.alerts:
        head = f"alert {alert.id} {_quoted(alert.path)}"
        yield _entry(head, [_part("attributes", alert.options)])
    yield _entry(f"property {OPTIONS}:", _pairs(configuration.properties))


def misread(configuration: Configuration) -> Iterator[str]:
    """Yield the kind and name of each entry that crmsh 4.4 changes or cannot load.

    It stores ü as the text &#252;, and takes a backslash before a quote for an escape
    even if it is escaped itself. Single quotes and its ``xml`` entries do not help.
    """
    for entry in entries(configuration):
        if not entry.isascii() or '\\\\"' in entry:
            yield " ".join(entry.split()[:2])


def _node(node: NodeSettings) -> str:
    parts = [
        _part("attributes", node.attributes),
        _part("utilization", node.utilization),
    ]
    kind = ":remote" if node.is_remote else ""
    return _entry(f"node {node.name}{kind}", parts)


def _resource(resource: Primitive) -> str:
    parts = [
        _part("params", resource.parameters),
        _part("meta", resource.meta),
        _part("utilization", resource.utilization),
    ]
    for operation in resource.operations:
        words = {"interval": operation.interval, **operation.options}
        if operation.timeout_s is not None:
            words["timeout"] = operation.timeout
        pairs = [*_pairs(words), *_pairs(operation.parameters)]
        parts.append(f"op {operation.name} {' '.join(pairs)}")
    return _entry(f"primitive {resource.id} {resource.agent}", parts)


def _constraint(one: Constraint) -> str:
    if isinstance(one, Location):
        where = f"{one.resource} {score(one.score)}: {one.node}"
        return f"location {one.id} {where}"
    if isinstance(one, Colocation):
        pair = f"{one.resource} {one.with_resource}"
        said = f"colocation {one.id} {score(one.score)}: {pair}"
        attribute = one.node_attribute
        return f"{said} node-attribute={attribute}" if attribute else said
    if isinstance(one, Requirement):
        return f"location {one.id} {one.resource} rule -INFINITY: {' '.join(one.ban)}"
    if isinstance(one, HostsOnly):
        rule = f"resource-discovery=never rule -INFINITY: {' '.join(one.ban)}"
        return f"location {one.id} {one.resource} {rule}"
    if isinstance(one, InGroup):
        rule = f"resource-discovery=exclusive rule 0: {' '.join(one.rule)}"
        return f"location {one.id} {one.resource} {rule}"
    if isinstance(one, Healthy):
        rule = f"not_defined {HEALTH} or {HEALTH} gte {one.least}"
        return f"location {one.id} {one.resource} rule {score(one.score)}: {rule}"
    if one.is_of_stops:
        stops = f"{one.first}:stop {one.then}:stop symmetrical=false"
        return f"order {one.id} {one.kind}: {stops}"
    return f"order {one.id} {one.kind}: {one.first} {one.then}"


def _topology(levels: Iterable[FencingLevel]) -> str:
    nodes: dict[str, list[FencingLevel]] = {}
    for level in levels:
        nodes.setdefault(level.node, []).append(level)
    parts = []
    for node, own in nodes.items():
        ranked = sorted(own, key=lambda level: level.index)
        devices = " ".join(",".join(level.devices) for level in ranked)
        parts.append(f"{node}: {devices}")
    return _entry("fencing_topology", parts)


def _entry(head: str, parts: Iterable[str]) -> str:
    return CONTINUED.join([head, *(part for part in parts if part)])


def _part(word: str, pairs: Mapping[str, str]) -> str:
    return f"{word} {' '.join(_pairs(pairs))}" if pairs else ""


def _pairs(pairs: Mapping[str, str]) -> list[str]:
    return [f"{name}={_quoted(value)}" for name, value in sorted(pairs.items())]


def _quoted(value: str) -> str:
    """Quote what crmsh would take apart."""
    if value and all(c.isalnum() or c in "-_./:+@%" for c in value):
        return value
    escaped = value.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
