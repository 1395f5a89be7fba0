"""What differs between two CIBs, for a person: their meaning, not their ids.

Pure. Called by diff, apply and the tests, which compare what pcs and crm made of a
configuration with what ``cib`` writes. Status and versions are not looked at.
"""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents import cib as reading
from vmha.agents.cib.times import seconds
from vmha.heartbeat.cluster.options import spellings
from vmha.heartbeat.clusterfile.secrets import is_secret, may_tell

Facts = dict[str, str]
ADDED, REMOVED, CHANGED = "added", "removed", "changed"

# Written by Pacemaker and the tools themselves; no configuration of anybody's.
_BY_PACEMAKER = (
    "have-watchdog",
    "dc-version",
    "cluster-infrastructure",
    "cluster-name",
    "last-lrm-refresh",
)


# What an order means where it says nothing.
_ORDERS = {"symmetrical": "true", "first-action": "start", "then-action": "start"}
# The node itself belongs to Corosync; what is added or removed is what it carries.
_OF_NODE = "attributes of node "


class Change(NamedTuple):
    """One thing that differs; ``details`` has a line for each fact of it."""

    kind: str
    subject: str
    details: tuple[str, ...] = ()


def changes(before: etree._Element, after: etree._Element) -> tuple[Change, ...]:
    """Return what differs, sorted by subject."""
    old, new = meaning(before), meaning(after)
    found = []
    for subject in sorted(old.keys() | new.keys()):
        if subject not in old:
            found.append(Change(ADDED, subject, _lines({}, new[subject])))
        elif subject not in new:
            gone = _lines(old[subject], {}) if subject.startswith(_OF_NODE) else ()
            found.append(Change(REMOVED, subject, gone))
        elif old[subject] != new[subject]:
            lines = _lines(old[subject], new[subject])
            found.append(Change(CHANGED, subject, lines))
    return tuple(found)


def differing(before: etree._Element, after: etree._Element) -> set[tuple[str, str]]:
    """Return the subject and name of each fact that differs."""
    old, new = (
        {(s, *fact) for s, facts in meaning(cib).items() for fact in facts.items()}
        for cib in (before, after)
    )
    return {(subject, name) for subject, name, _ in old ^ new}


def hides(fact: str, *values: str) -> bool:
    """Return whether a fact's values are shown to nobody."""
    name = fact.rpartition(" ")[2]
    return is_secret(name) or any(may_tell(name, value) for value in values)


def _lines(old: Facts, new: Facts) -> tuple[str, ...]:
    lines = []
    for name in sorted(old.keys() | new.keys()):
        was = old.get(name)
        becomes = new.get(name)
        if was == becomes:
            continue
        if hides(name, was or "", becomes or ""):
            lines.append(f"{name} (another secret)")
        elif was is None:
            lines.append(f"{name} {becomes}")
        elif becomes is None:
            lines.append(f"{name} {was} -> (none)")
        else:
            lines.append(f"{name} {was} -> {becomes}")
    return tuple(lines)


def meaning(cib: etree._Element) -> dict[str, Facts]:
    """Return everything that a CIB configures, as facts by subject."""
    root = cib.find("configuration")
    found: dict[str, Facts] = {}
    if root is None:
        return found
    found.update(_options(root))
    for node in root.iterfind("nodes/node"):
        facts = {
            **_pairs(node, "instance_attributes", "attribute"),
            **_pairs(node, "utilization", "utilization"),
        }
        if facts:
            found[f"{_OF_NODE}{node.get('uname')}"] = facts
    for one in root.iterfind("resources/*"):
        found.update(_resource(one, {}))
    for one in root.iterfind("constraints/*"):
        found[f"constraint {one.get('id')}"] = _constraint(one)
    for one in root.iterfind("fencing-topology/fencing-level"):
        place = f"{one.get('target') or one.get('target-pattern')} {one.get('index')}"
        devices = str(one.get("devices"))
        found[f"fencing level {place}"] = {"devices": devices}
    for one in root.iterfind("alerts/alert"):
        facts = {f"recipient {r.get('value')}": "yes" for r in one.iter("recipient")}
        options = _pairs(one, "instance_attributes", "option")
        found[f"alert {one.get('id')}"] = {"path": str(one.get("path"))} | options
        found[f"alert {one.get('id')}"] |= facts
    for tag in ("rsc_defaults", "op_defaults"):
        facts = {}
        for owner in root.iterfind(tag):
            facts.update(_pairs(owner, "meta_attributes", "default"))
        if facts:
            found[tag] = facts
    return found


def _options(root: etree._Element) -> dict[str, Facts]:
    found: dict[str, Facts] = {}
    for one in reversed(root.findall("crm_config/cluster_property_set")):
        for pair in one.iterfind("nvpair"):
            name = str(pair.get("name"))
            if name not in _BY_PACEMAKER:
                subject = f"option {spellings(name)[-1]}"
                found[subject] = {"value": str(pair.get("value"))}
    return found


def _resource(element: etree._Element, within: Facts) -> dict[str, Facts]:
    ident = str(element.get("id"))
    facts = dict(within)
    facts.update(_pairs(element, "meta_attributes", "meta"))
    if element.tag != "primitive":
        found = {f"{element.tag} {ident}": facts}
        for child in element:
            if child.tag in ("primitive", "group"):
                found.update(_resource(child, {"in": f"{element.tag} {ident}"}))
        return found
    words = (element.get(name) for name in ("class", "provider", "type"))
    facts["agent"] = ":".join(word for word in words if word)
    facts.update(_pairs(element, "instance_attributes", "parameter"))
    facts.update(_pairs(element, "utilization", "utilization"))
    facts.update(_operations(element))
    return {f"resource {ident}": facts}


def _operations(element: etree._Element) -> Facts:
    facts: Facts = {}
    for op in element.iterfind("operations/op"):
        interval = seconds(op.get("interval")) or 0
        name = f"operation {op.get('name')}"
        if interval:
            facts[f"{name} interval"] = f"{interval:g} s"
        for key, value in op.attrib.items():
            if key not in ("id", "name", "interval"):
                facts[f"{name} {key!s}"] = _time(str(value))
        facts.update(_pairs(op, "instance_attributes", name))
    return facts


def _time(text: str) -> str:
    length = seconds(text)
    return text if length is None else f"{length:g} s"


def _constraint(element: etree._Element) -> Facts:
    """Return a constraint's facts; sets and rules are shown as their text."""
    facts = {str(n): str(v) for n, v in element.attrib.items() if n != "id"}
    if element.tag == "rsc_order":
        for name, default in _ORDERS.items():
            if facts.get(name) == default:
                del facts[name]
    if facts.get("score"):
        facts["score"] = str(reading.number(facts["score"]))
    for number, child in enumerate(element.iterfind("*"), 1):
        said = {str(n): str(v) for n, v in child.attrib.items() if n != "id"}
        if said.get("boolean-op") == "and":  # the default, which pcs 0.12 writes out
            del said["boolean-op"]
        inner = [_said(one) for one in child.iterfind("*")]
        shown = " ".join(f"{n}={v}" for n, v in sorted(said.items()))
        facts[f"{child.tag} {number}"] = f"{shown}: {', '.join(inner)}"
    return {"kind of constraint": element.tag, **facts}


def _said(element: etree._Element) -> str:
    if element.tag == "resource_ref":
        return str(element.get("id"))
    words = {str(n): str(v) for n, v in element.attrib.items() if n != "id"}
    return " ".join(f"{n}={v}" for n, v in sorted(words.items()))


def _pairs(owner: etree._Element, tag: str, kind: str) -> Facts:
    return {
        f"{kind} {pair.get('name')}": str(pair.get("value") or "")
        for one in reversed(owner.findall(tag))
        for pair in one.iterfind("nvpair")
    }
