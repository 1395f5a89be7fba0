"""The CIB as it is to be: a live one, with a Configuration worked into it.

Pure. Called by diff and apply. Only what vmha wrote (``render.marks``) is changed or
removed. Where something of others stands in the way, that is a Conflict, and the
administrator decides.
"""

from __future__ import annotations

import copy
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import LOCKSTEP, storages
from vmha.agents.cib.guest_clusters import HOLD
from vmha.agents.cib.times import seconds
from vmha.heartbeat.apply import lockstep
from vmha.heartbeat.apply.existing import named, referrer, twin
from vmha.heartbeat.apply.pairs import Pairs
from vmha.heartbeat.apply.row import Row
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.options import spellings
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.render import cib as writing
from vmha.heartbeat.render import connections
from vmha.heartbeat.render.configuration import Order, Primitive
from vmha.heartbeat.render.marks import check_format, is_marked, is_own

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.heartbeat.render.configuration import Configuration

ADOPT, REMOVE = "--adopt", "--remove"
RESOURCES = ("primitive", "group", "clone", "master", "bundle")


class Conflict(NamedTuple):
    """What stands in the way, and the option that says that it may go: "" for none."""

    subject: str
    sentence: str
    option: str = ""


class Target(NamedTuple):
    """The CIB as it is to be, what keeps it from being so, what is left as it is."""

    cib: etree._Element
    conflicts: tuple[Conflict, ...]
    kept: tuple[str, ...]


def target(
    live: etree._Element,
    configuration: Configuration,
    adopt: bool = False,
    remove: bool = False,
) -> Target:
    """Return the live CIB with the configuration worked in.

    ``adopt``: what others have set to another value is taken over. ``remove``: guests
    of vmha's that the configuration no longer has are removed, which stops them.
    """
    check_format(live)
    work = _Work(live, adopt, remove)
    work.options(configuration)
    work.nodes(configuration)
    work.resources(configuration)
    work.constraints(configuration)
    work.levels(configuration)
    work.alerts(configuration)
    ownership.enforce(work.cib)
    return Target(work.cib, tuple(work.conflicts), tuple(work.kept))


class _Work:
    """One working in; every method changes ``cib`` and notes what stands in the way."""

    def __init__(self, live: etree._Element, adopt: bool, remove: bool) -> None:
        self.cib = copy.deepcopy(live)
        self.conflicts: list[Conflict] = []
        self.kept: list[str] = []
        self._adopt = adopt
        self._remove = remove
        self._root = _part(self.cib, "configuration")

    def options(self, wanted: Configuration) -> None:
        """Set the cluster's options, whichever spelling they have there."""
        container = _part(self._root, "crm_config")
        sets = container.findall("cluster_property_set")
        found = {
            str(pair.get("name")): pair
            for one in reversed(sets)
            for pair in one.iterfind("nvpair")
            if one.find("rule") is None
        }
        for name, value in sorted(wanted.properties.items()):
            present = [found[s] for s in spellings(name) if s in found]
            if not present:
                own = _set(container, "cluster_property_set", writing.OPTIONS)
                own.append(writing.option_element(name, value))
            elif storages.is_property(name):  # in names and paths, the case counts
                present[0].set("value", value)
            elif not _is_same(str(present[0].get("value")), value):
                self._take(present[0], f"option {name}", value)
        known = {s for name in wanted.properties for s in spellings(name)}
        for name, pair in found.items():
            if (is_own(pair) or storages.is_property(name)) and name not in known:
                _drop(pair)

    def _take(self, pair: etree._Element, subject: str, value: str) -> None:
        if is_own(pair) or self._adopt:
            pair.set("value", value)
            return
        said = (
            f"{subject} is {pair.get('value')!r}, which vmha did not set; the file "
            f"has {value!r}"
        )
        self.conflicts.append(Conflict(subject, said, ADOPT))

    def nodes(self, wanted: Configuration) -> None:
        """Give each node its capacity and its rack."""
        container = _part(self._root, "nodes")
        present = {str(node.get("uname")): node for node in container.iterfind("node")}
        for node in wanted.nodes:
            element = present.get(node.name)
            if element is None and node.is_remote:
                container.append(writing.node_element(node, node.name))
                continue
            if element is None:
                said = f"node {node.name} is in the file, but not in the cluster"
                self.conflicts.append(Conflict(f"node {node.name}", said))
                continue
            if node.is_remote and element.get("type") != "remote":
                said = f"node {node.name} is a member, and the file has remote: true"
                self.conflicts.append(Conflict(f"node {node.name}", said))
            for tag, values in writing.node_pairs(node).items():
                own = writing.set_id("node", node.name, tag)
                pairs = Pairs(element, tag, own, may_take=self._adopt)
                refused = pairs.become(values)
                for name, seen in refused.items():
                    said = (
                        f"node {node.name}: {name} is {seen}, which vmha did not "
                        f"set; the file has {values[name]}"
                    )
                    subject = f"node {node.name} {name}"
                    self.conflicts.append(Conflict(subject, said, ADOPT))
        for name in sorted(set(present) - {node.name for node in wanted.nodes}):
            self.kept.append(f"node {name} is not in the file; it is left as it is")

    def resources(self, wanted: Configuration) -> None:
        """Add, change and remove guests and fence devices."""
        container = _part(self._root, "resources")
        present = {str(p.get("id")): p for p in container.iter("primitive")}
        taken = {str(e.get("id")) for e in self._root.iter() if e.get("id")}
        taken -= {node.name for node in wanted.nodes if node.is_remote}
        row = Row(container, _is_ours)
        for primitive in wanted.resources:
            element = present.get(primitive.id)
            is_service = primitive.clone and not primitive.agent.endswith(LOCKSTEP)
            other = twin(present, primitive) if is_service else None
            if other is not None:
                self.kept.append(
                    f"resource {other} already does what {primitive.id} would"
                )
            elif element is not None:
                self._resource(element, primitive)
            elif primitive.id in taken:
                said = (
                    f"the id {primitive.id} is already used by something that is "
                    "not a guest"
                )
                self.conflicts.append(Conflict(primitive.id, said))
            else:
                row.insert(writing.resource_element(primitive))
        names = {primitive.id for primitive in wanted.resources}
        for ident, element in present.items():
            if ident not in names and is_marked(element):
                self._dropped(element)

    def _resource(self, element: etree._Element, primitive: Primitive) -> None:
        subject = f"resource {primitive.id}"
        if not is_marked(element):
            kinds = ("remote",) if primitive.agent == connections.AGENT else AGENTS
            if element.get("type") not in kinds and primitive.id[:5] != "vmha-":
                said = f"{subject} exists with another agent: {element.get('type')}"
                self.conflicts.append(Conflict(subject, said))
                return
            if not self._adopt:
                said = f"{subject} exists and was not written by vmha"
                self.conflicts.append(Conflict(subject, said, ADOPT))
                return
        words = writing.agent_words(primitive.agent)
        is_lockstep = LOCKSTEP in (words["type"], element.get("type"))
        if is_lockstep and (why := lockstep.reshape(self._root, element, primitive)):
            said = f"the file cannot set lockstep for {primitive.id}: {why}"
            self.conflicts.append(Conflict(subject, said))
            return
        for name in ("class", "provider", "type"):
            if name in words:
                element.set(name, words[name])
            elif name in element.attrib:
                del element.attrib[name]
        for tag, values in writing.primitive_pairs(primitive).items():
            own = writing.set_id("resource", primitive.id, tag)
            pairs = Pairs(element, tag, own, may_take=True)
            # A need that nodes do not offer would leave the guest without a node.
            pairs.become(values, alone=tag == "utilization")
            self.kept += [
                f"{subject}: {tag} {n} was not written by vmha" for n in pairs.others
            ]
        _operations(element, primitive)

    def _dropped(self, element: etree._Element) -> None:
        ident = str(element.get("id"))
        if element.get("type") == "remote":
            said = (
                f"{ident} is a remote host, but not in the file: add it with remote: "
                f"true, or run vmha setup --leave {ident}"
            )
            self.conflicts.append(Conflict(f"node {ident}", said))
            return
        if element.get("type") in AGENTS and not self._remove:
            said = f"guest {ident} is no longer in the file: it would be stopped"
            self.conflicts.append(Conflict(f"resource {ident}", said, REMOVE))
            return
        parent = element.getparent()
        is_only = parent is not None and len(parent.findall("primitive")) == 1
        if is_only and parent is not None and parent.tag in ("group", "clone"):
            element = parent
        for hold in self._root.findall(f"constraints/*[@id='{HOLD}{ident}']"):
            _drop(hold)
        other = referrer(self._root, element)
        if other:
            said = f"{ident} cannot be removed: {other} names it"
            self.conflicts.append(Conflict(f"resource {ident}", said))
            return
        _drop(element)

    def constraints(self, wanted: Configuration) -> None:
        """Replace vmha's constraints; a resource that was left out gets none."""
        container = _part(self._root, "resources")
        known = {str(one.get("id")) for one in container.iter(*RESOURCES)}
        made = []
        for one in wanted.constraints:
            if isinstance(one, Order) and one.first not in known:
                said = (
                    f"{one.then} must start after {one.first}, which does not "
                    "exist in the cluster"
                )
                self.conflicts.append(Conflict(f"resource {one.then}", said))
                continue
            element = writing.constraint_element(one)
            if named(element) <= known:
                made.append(element)
        self._replace(_part(self._root, "constraints"), made)

    def levels(self, wanted: Configuration) -> None:
        """Replace vmha's fencing levels; another's for the same node is a conflict."""
        made = [writing.level_element(one) for one in wanted.fencing_levels]
        container = self._root.find("fencing-topology")
        if container is None and not made:
            return
        container = _part(self._root, "fencing-topology", before="rsc_defaults")
        others = {
            (one.get("target"), one.get("index")): one
            for one in container
            if not is_own(one)
        }
        free = []
        for level in made:
            other = others.get((level.get("target"), level.get("index")))
            if other is None:
                free.append(level)
            elif other.get("devices") != level.get("devices"):
                self._level(container, other, level, free)
        self._replace(container, free)
        if not len(container):
            _drop(container)

    def alerts(self, wanted: Configuration) -> None:
        """Replace vmha's alert agent, and leave the others."""
        container = _part(self._root, "alerts")
        self._replace(container, [writing.alert_element(a) for a in wanted.alerts])
        if not len(container):
            _drop(container)

    def _level(
        self,
        container: etree._Element,
        other: etree._Element,
        level: etree._Element,
        free: list[etree._Element],
    ) -> None:
        if self._adopt:
            container.remove(other)
            free.append(level)
            return
        subject = f"fencing level {level.get('index')} of {level.get('target')}"
        said = f"{subject} is {other.get('devices')}, which vmha did not set"
        self.conflicts.append(Conflict(subject, said, ADOPT))

    def _replace(
        self, container: etree._Element, made: Iterable[etree._Element]
    ) -> None:
        wanted = {str(one.get("id")): one for one in made}
        for one in list(container):
            ident = str(one.get("id"))
            if not is_own(one):
                continue
            if ident not in wanted:
                container.remove(one)
            elif canonical(one) != canonical(wanted[ident]):
                container.replace(one, wanted[ident])
        present = {str(one.get("id")) for one in container}
        row = Row(container, is_own)
        for ident, one in sorted(wanted.items()):
            if ident not in present:
                row.insert(one)


def canonical(element: etree._Element) -> bytes:
    """Return an element's text by which two can be compared."""
    bare = copy.deepcopy(element)
    for one in bare.iter():
        one.text = one.tail = None
    return etree.tostring(bare, method="c14n")


def _operations(element: etree._Element, primitive: Primitive) -> None:
    """Set the operations; those of others, by name and interval, stay."""
    container = _part(element, "operations")
    present = {(op.get("name"), seconds(op.get("interval"))): op for op in container}
    wanted = {(op.name, op.interval_s): op for op in primitive.operations}
    for key, op in present.items():
        if key not in wanted and is_own(op):
            container.remove(op)
    for key, operation in wanted.items():
        made = writing.operation_element(primitive.id, operation)
        known = present.get(key)
        if known is None:
            container.append(made)
            continue
        for name in ("name", "timeout", *operation.options):
            value = str(made.get(name) or "")
            if value and not _is_same(known.get(name), value):
                known.set(name, value)
        if known.find("instance_attributes") is None:  # a chosen check level stays
            known.extend(list(made))


def _is_ours(element: etree._Element) -> bool:
    return element.tag == "primitive" and is_marked(element)


_WORDS = {"on": "true", "yes": "true", "y": "true", "1": "true"}


def _is_same(one: str | None, other: str) -> bool:
    """Return whether two values mean the same: 120 and 120s, on and true."""
    if one == other:
        return True
    if one is None:
        return False
    times = seconds(one), seconds(other)
    if None not in times:
        return times[0] == times[1]
    return _WORDS.get(one.lower(), one.lower()) == other.lower()


def _part(parent: etree._Element, tag: str, before: str = "\0") -> etree._Element:
    """Return a child, made where it is missing, in front of a certain other."""
    found = parent.find(tag)
    if found is not None:
        return found
    made = etree.Element(tag)
    after = parent.find(before) if before != "\0" else None
    if after is not None:
        after.addprevious(made)
    else:
        parent.append(made)
    return made


def _set(parent: etree._Element, tag: str, ident: str) -> etree._Element:
    for one in parent.iterfind(tag):
        if one.get("id") == ident:
            return one
    return etree.SubElement(parent, tag, id=ident)


def _drop(element: etree._Element) -> None:
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)
