"""Resolves constraints: locations by primitive and node, colocations by pair.

Called by ``heartbeat``. Pure. Facts from Pacemaker 2.1.5 (unpacking of constraints):
``rsc-pattern`` is a POSIX extended regular expression for the ids of top-level
resources; a leading "!" inverts it. Each member of a resource set gets the score. A
constraint of a group or clone applies to its members. Node names match in upper and
lower case. In an opt-in cluster a resource runs only on nodes that a constraint allows.
"""

from __future__ import annotations

from itertools import combinations
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, INFINITY, Configuration, is_false, number

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator, Mapping

    from vmha.agents.cib import Element

EXTENDED = 1  # REG_EXTENDED of regcomp(3)
BUFFER = 512  # larger than any regex_t
ABSENT = (("stop", "0"), ("monitor", "7"))
NO_AGENT = ("monitor", "5")
PROMOTED = ("promoted", "master")
SHUTDOWN = "shutdown-by-vmha"  # begins the ids of bans that end with the next startup
RESTART = "restarted-by-vmha-"  # see ``heartbeat.render.marks``


class Location(NamedTuple):
    """A primitive's score on a node.

    ``rule`` is the rule that matches the node, None if the constraint names the node.
    ``constraint`` is "" if the node is excluded because no constraint allows it
    (opt-in).
    """

    constraint: str
    resource: str
    node: str
    score: int
    rule: Element | None = None

    @property
    def is_ban(self) -> bool:
        """Return whether the resource never runs there."""
        return self.score <= -INFINITY

    @property
    def is_lasting(self) -> bool:
        """Return whether it does not depend on the node's attributes."""
        if self.rule is None:
            return True
        return {one.get("attribute") for one in self.rule.iter("expression")} == {
            "#uname"
        }


class Colocation(NamedTuple):
    """``resource`` is placed relative to ``with_resource``; both as in the constraint.

    Nodes with the same value of ``attribute`` count as one place; "" is the node
    itself.
    """

    resource: str
    with_resource: str
    score: int
    attribute: str


def locations(
    cib: Configuration, ignored: Container[str] = PROMOTED, ignores_opt_in: bool = False
) -> dict[str, list[Location]]:
    """Return the scores that location constraints give each primitive.

    Constraints for the ``ignored`` roles are left out. So are rules that only Pacemaker
    can evaluate (by time or number).
    """
    nodes = {
        name: {
            **cib.node_attributes(name),
            "#uname": name,
            "#id": name if element is None else str(element.get("id")),
            "#kind": "cluster" if name in cib.members else "remote",
        }
        for name, element in cib.hosts.items()
    }
    found: dict[str, list[Location]] = {}
    opened: dict[str, set[str]] = {}
    for one in cib.root.iterfind("configuration/constraints/rsc_location"):
        name = str(one.get("id"))
        if str(one.get("role")).lower() in ignored:
            continue
        for resources, score in _meant(one, cib, ignored):
            places = list(_places(one, score, nodes, ignored))
            for resource in resources:
                for node, value, rule in places:
                    place = Location(name, resource, node, value, rule)
                    found.setdefault(resource, []).append(place)
                is_exclusive = one.get("resource-discovery") == "exclusive"
                if is_exclusive and (places or _matches_none(one, nodes)):
                    opened.setdefault(resource, set()).update(p[0] for p in places)
    is_closed = is_opt_in(cib) and not ignores_opt_in
    if is_closed:
        for resource in cib.primitives:
            opened[resource] = {one.node for one in found.get(resource, ())}
    if opened:
        for ban in _implied_bans(cib, opened):
            found.setdefault(ban.resource, []).append(ban)
    return found


def _implied_bans(
    cib: Configuration, opened: dict[str, set[str]]
) -> Iterator[Location]:
    """Ban each resource in ``opened`` from the nodes that are not open to it."""
    for resource in cib.primitives:
        if resource not in opened:
            continue
        for node in cib.hosts:
            if node not in opened[resource]:
                yield Location("", resource, node, -INFINITY)


def guestless(cib: Configuration) -> set[str]:
    """Return the remote nodes that are no hosts: no guest runs there, or ever may.

    One with a capacity, or an attribute or mark of vmha, is a host in any case. The
    entry that a former remote or guest node has left is none.
    """
    entries = cib.root.iterfind("configuration/nodes/node[@type='remote']")
    former = {str(entry.get("uname")) for entry in entries} - {*cib.remote_hosts}
    foreign = {
        name
        for name in cib.remote_hosts
        if not cib.capacity(name)
        and not any("vmha" in key for key in cib.node_attributes(name))
        and "vmha" not in cib.meta(name, has_defaults=False).values()
    }
    scores = locations(cib) if foreign else {}
    guests = cib.of_agents(GUEST_AGENTS) if foreign or former else []
    for guest in guests:
        sizes = (cib.utilization(guest) or {}).values()
        needs_room = cib.utilization_counts and any(map(number, sizes))
        banned = {
            place.node
            for place in scores.get(guest, ())
            if place.is_ban and not place.constraint.startswith(SHUTDOWN)
        }
        for name in foreign | former:
            last = last_result(cib, guest, name)
            if last not in (None, NO_AGENT, *ABSENT):
                former.discard(name)
                foreign.discard(name)
            elif not (needs_room or name in banned or last == NO_AGENT):
                foreign.discard(name)
    return former | foreign if guests else former


def last_result(cib: Configuration, guest: str, node: str) -> tuple[str, str] | None:
    """Return name and exit code of a guest's last finished operation on a node."""
    path = f"status/node_state[@uname='{node}']/lrm/*/*[@id='{guest}']/lrm_rsc_op"
    ended = [op for op in cib.root.iterfind(path) if op.get("op-status") != "-1"]
    if not ended:
        return None
    last = max(ended, key=lambda op: number(op.get("call-id", "")))
    return str(last.get("operation")), str(last.get("rc-code"))


def colocations(cib: Configuration) -> list[Colocation]:
    """Return all colocations; sets and groups are resolved into pairs."""
    found = []
    for one in cib.root.iterfind("configuration/constraints/rsc_colocation"):
        score = one.get("score") or "INFINITY"
        attribute = str(one.get("node-attribute") or "").replace("#uname", "")
        ends = str(one.get("rsc") or ""), str(one.get("with-rsc") or "")
        if all(ends):
            found.append(Colocation(*ends, number(score), attribute))
        for listed in one.iterfind("resource_set"):
            names = [str(ref.get("id")) for ref in listed.iterfind("resource_ref")]
            own = number(listed.get("score") or score)
            pairs = combinations(names, 2) if own < 0 else zip(names, names[1:])
            found += [Colocation(*pair, own, attribute) for pair in pairs]
    for group in cib.root.iterfind("configuration/resources//group"):
        names = [str(one.get("id")) for one in group.iterfind("primitive")]
        pairs = zip(names[1:], names)
        found += [Colocation(*pair, INFINITY, "") for pair in pairs]
    return found


def is_opt_in(cib: Configuration) -> bool:
    """Return whether resources run only on nodes that a constraint allows."""
    return is_false(cib.options.get("symmetric-cluster"))


def _meant(
    one: Element, cib: Configuration, ignored: Container[str]
) -> Iterator[tuple[list[str], str | None]]:
    """Yield the primitives that a constraint refers to, with the score."""
    score, pattern = one.get("score"), one.get("rsc-pattern")
    if one.get("rsc"):
        yield cib.reached([str(one.get("rsc"))]), score
    elif pattern:
        yield (
            cib.reached(matching(pattern, [str(t.get("id")) for t in cib.tops])),
            score,
        )
    for listed in one.iterfind("resource_set"):
        if str(listed.get("role")).lower() not in ignored:
            names = [str(ref.get("id")) for ref in listed.iterfind("resource_ref")]
            yield cib.reached(names), listed.get("score") or score


def _places(
    one: Element,
    score: str | None,
    nodes: Mapping[str, Mapping[str, str]],
    ignored: Container[str],
) -> Iterator[tuple[str, int, Element | None]]:
    """Yield the nodes that a constraint refers to, with the score and the rule."""
    named = one.get("node")
    if named:
        for node in nodes:
            if node.lower() == named.lower():
                yield node, number(score or "0"), None
        return
    for rule in one.iterfind("rule"):
        if str(rule.get("role")).lower() in ignored:
            continue
        for node, attributes in nodes.items():
            if holds(rule, attributes) and not rule.get("score-attribute"):
                yield node, number(rule.get("score") or "0"), rule


def _matches_none(location: Element, nodes: Mapping[str, Mapping[str, str]]) -> bool:
    """Return whether a constraint has rules, and they are known to match no node."""
    rules = location.iterfind("rule")
    return {holds(rule, node) for rule in rules for node in nodes.values()} == {False}


def matching(pattern: str, names: Iterable[str]) -> list[str]:
    """Return the names that match an ``rsc-pattern``, by the C library's regex."""
    import ctypes

    is_inverted = pattern.startswith("!")
    library = ctypes.CDLL(None)
    compiled = ctypes.create_string_buffer(BUFFER)
    text = pattern[1:] if is_inverted else pattern
    if library.regcomp(compiled, text.encode(), EXTENDED):
        return []  # Pacemaker ignores an invalid pattern
    found = [
        name
        for name in names
        if (library.regexec(compiled, name.encode(), 0, None, 0) != 0) == is_inverted
    ]
    library.regfree(compiled)
    return found


def holds(rule: Element, attributes: Mapping[str, str]) -> bool | None:
    """Return whether a rule matches a node with these attributes; None: unknown.

    Only comparisons of texts are evaluated, which pcs and crm write for nodes, not
    those of times and numbers. Source: Pacemaker Explained, "Rules".
    """
    parts = [_part(one, attributes) for one in rule if isinstance(one.tag, str)]
    is_any = bool(rule.get("boolean-op", "and") == "or")
    if is_any in parts:  # one part decides, whatever the others are
        return is_any
    return None if None in parts or not parts else not is_any


def _part(one: Element, attributes: Mapping[str, str]) -> bool | None:
    if one.tag == "rule" and not one.get("id-ref"):
        return holds(one, attributes)
    if one.tag != "expression" or one.get("value-source", "literal") != "literal":
        return None
    name = str(one.get("attribute"))
    if name.startswith("#") and name not in attributes:
        return None  # a built-in attribute such as #site-name
    value = attributes.get(name)
    operation = one.get("operation")
    if operation in ("defined", "not_defined"):
        return bool(operation == "defined") == (value is not None)
    if operation not in ("eq", "ne") or one.get("type", "string") != "string":
        return None
    wanted = one.get("value")
    is_equal = (
        value is not None and wanted is not None and value.lower() == wanted.lower()
    )
    return bool(operation == "eq") == is_equal
