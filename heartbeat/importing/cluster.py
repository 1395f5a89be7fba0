"""A CIB's nodes, guests and constraints in the words of a cluster file.

Called by import. Guests are the primitives of VirtualMachine and its like, however
they were configured. Constraints that are no rule of a file are returned as sentences.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import INFINITY, Configuration, host_groups, number
from vmha.agents.cib.constraints import Location, guestless, locations
from vmha.agents.cib.guest_clusters import HOLD
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.forecast.failures import RACKS
from vmha.heartbeat.forecast.guests import (
    AGENTS,
    CPU,
    MEMORY,
    memory_name,
    priority_of,
    size,
)
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.render import connections
from vmha.heartbeat.render.marks import PREFIX, is_marked, is_own
from vmha.heartbeat.render.model import (
    HOST,
    RACK,
    Avoid,
    GuestEntry,
    Node,
    Pin,
    Rule,
    Spread,
    Together,
)
from vmha.heartbeat.render.scores import BASE, PREFER, SOFT_LOCATION
from vmha.heartbeat.storage import kinds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from vmha.agents.protocol.deadline import Deadline


class Live(NamedTuple):
    """What a file says of a cluster, and the constraints that are in no rule."""

    nodes: tuple[Node, ...]
    guests: tuple[GuestEntry, ...]
    rules: tuple[Rule, ...]
    unread: tuple[str, ...]


def read(cib: etree._Element, deadline: Deadline) -> Live:
    """Read a CIB with its status; raises Refused, NotInstalled or Unreachable."""
    running = {name: at[0] for name, at in decide(cib, deadline).before.items()}
    return of_document(cib, running)


def of_document(cib: etree._Element, running: Mapping[str, str]) -> Live:
    """Read a CIB, with what runs where given; pure."""
    known = Configuration(cib)
    names = sorted(known.of_agents(AGENTS))
    nodes = tuple(_node(name, known) for name in hosts(known))
    rules, prefers, unread = _rules(known, set(names))
    groups = host_groups.of_guests(known)
    guests = tuple(
        replace(
            _guest(name, known, running.get(name), prefers.get(name, ())),
            host_group=groups.get(name),
        )
        for name in names
    )
    return Live(nodes, guests, rules, tuple(unread))


def hosts(cib: Configuration) -> list[str]:
    """Return the nodes of the file: no remote node that others use without guests."""
    foreign = guestless(cib).intersection(cib.remote_hosts)
    others = {name for name in foreign if not is_marked(cib.primitives[name])}
    return [name for name in cib.hosts if name not in others]


def _node(name: str, cib: Configuration) -> Node:
    offers = cib.capacity(name)
    attributes = cib.node_attributes(name)
    rack = next((attributes[key] for key in RACKS if attributes.get(key)), name)
    memory = next(
        (offers[key] for key in (memory_name(cib), *MEMORY) if key in offers), "0"
    )
    is_remote = name not in cib.members
    server = connections.server(cib, name) if is_remote else ""
    return Node(
        name,
        addresses=(server,) if server else (),
        is_remote=is_remote,
        cpu=number(offers.get(CPU, "0")),
        memory_mib=number(memory),
        host_group=attributes.get(host_groups.ATTRIBUTE, "").lower() or None,
        rack=rack if rack != name else None,
    )


def _guest(
    name: str, cib: Configuration, runs_on: str | None, prefer: tuple[str, ...]
) -> GuestEntry:
    meta = cib.meta(name)
    priority = priority_of(cib, name)
    is_managed = meta.get("is-managed", "true").lower() == "true"
    guest = GuestEntry(name, *size(cib, name), priority, is_managed, runs_on, prefer)
    if cib.is_lockstep(name):  # its utilization is that of a secondary
        return replace(guest, lockstep=True, memory_mib=guest.memory_mib // 2)
    return guest


def _rules(
    cib: Configuration, guests: set[str]
) -> tuple[tuple[Rule, ...], dict[str, tuple[str, ...]], list[str]]:
    """Return rules, each guest's preferred nodes, and what could not be read."""
    rules: list[Rule] = []
    unread = list(_unread(cib, guests))
    prefers: dict[str, tuple[str, ...]] = {}
    outside = host_groups.outside(cib)
    found = locations(cib)
    everywhere = set(hosts(cib))
    for guest in sorted(guests & found.keys()):
        # A copy that is stale today is no rule of the file.
        of_storage = kinds.rule_ids(guest)
        found[guest] = [
            place for place in found[guest] if place.constraint not in of_storage
        ]
        closed = {one.node for one in found[guest] if one.is_ban}
        rules += [
            Avoid((guest,), (node,))
            for node in closed.difference(outside.get(guest, ()))
        ]
        own = _scores(one for one in found[guest] if one.constraint.startswith(PREFIX))
        other = _scores(
            one for one in found[guest] if not one.constraint.startswith(PREFIX)
        )
        allowed = everywhere - closed
        read = [_of_vmha(guest, own, allowed)] if own else []
        read += [_of_others(guest, other)] if other else []
        for one in reversed(read):
            rules += one.rules
            nodes = [*prefers.get(guest, ()), *one.prefer]
            prefers[guest] = tuple(dict.fromkeys(nodes))
    for element in cib.root.iterfind("configuration/constraints/*"):
        if element.tag in ("rsc_order", "rsc_location") or not _names(element) & guests:
            continue
        if {element.get("rsc"), element.get("with-rsc")} <= guests and not len(element):
            rules += _colocation(element)
        elif element.get("id") in kinds.rule_ids(str(element.get("rsc"))):
            continue
        elif not ownership.is_own(element):
            unread.append(f"constraint {element.get('id')}: {_why(element)}")
    return tuple(sorted(set(rules), key=repr)), prefers, unread


def _scores(found: Iterable[Location]) -> dict[str, int]:
    """Return the sum of finite scores for each node."""
    sums: defaultdict[str, int] = defaultdict(int)
    for one in found:
        if one.score and not one.is_ban:
            sums[one.node] += one.score
    return dict(sums)


def _unread(cib: Configuration, guests: set[str]) -> Iterator[str]:
    """Yield location constraints that say more than a rule of a file can."""
    for one in cib.root.iterfind("configuration/constraints/rsc_location"):
        named = cib.reached([*_names(one)])
        if not one.get("rsc-pattern") and not guests.intersection(named):
            continue
        node = str(one.get("node") or "")
        why = ""
        if str(one.get("id")).startswith(HOLD):
            why = "it keeps a fenced guest off, and stays in the cluster"
        elif one.get("role") or one.find("rule[@role]") is not None:
            why = "it applies to one role only"
        elif one.get("lifetime") or one.find("lifetime") is not None:
            why = "it applies at certain times only"
        elif node and node.lower() not in {name.lower() for name in cib.hosts}:
            why = f"its node {node} is not in the cluster"
        elif one.find("rule") is not None and not is_own(one):
            why = "its rule is replaced by the nodes to which it applies today"
        if why:
            yield f"constraint {one.get('id')}: {why}"


def _names(constraint: etree._Element) -> set[str]:
    words = {constraint.get(name) for name in ("rsc", "with-rsc", "first", "then")}
    words |= {ref.get("id") for ref in constraint.iter("resource_ref")}
    return {str(word) for word in words if word}


def _why(one: etree._Element) -> str:
    if one.tag == "rsc_ticket":
        return "it makes a guest depend on a ticket"
    if one.get("with-rsc"):
        return "it names a resource that is not a guest"
    return "it contains a set of resources"


def _colocation(one: etree._Element) -> Iterable[Rule]:
    first, second = str(one.get("with-rsc")), str(one.get("rsc"))
    score = number(str(one.get("score", "INFINITY")))
    across = RACK if one.get("node-attribute") in RACKS else HOST
    if score < 0:
        yield Spread(tuple(sorted((first, second))), across, score <= -INFINITY)
    elif score > 0:
        yield Together((first, second), score >= INFINITY)


class Preferences(NamedTuple):
    """Preferred nodes, the best first, and soft rules of one guest."""

    prefer: tuple[str, ...] = ()
    rules: tuple[Rule, ...] = ()


def _of_others(guest: str, scores: Mapping[str, int]) -> Preferences:
    """Return what scores of another's mean."""
    avoided = tuple(sorted(node for node, score in scores.items() if score < 0))
    rules = (Avoid((guest,), avoided, hard=False),) if avoided else ()
    return Preferences(_ranked(scores), rules)


def _of_vmha(guest: str, scores: Mapping[str, int], allowed: set[str]) -> Preferences:
    """Return what scores that vmha wrote mean.

    ``allowed`` are the nodes that nothing forbids to the guest. The base score is the
    same on all of them, and a multiple of BASE; soft rules lower a score by half of
    that at most.
    """
    base = 0
    if allowed <= scores.keys():
        base = (min(scores.values()) + SOFT_LOCATION) // BASE * BASE
    rest = {node: scores.get(node, 0) - base for node in sorted(allowed)}
    ranks, pinned, avoided = _parted(rest)
    if set(ranks.values()) != set(range(1, len(ranks) + 1)):
        return _of_others(guest, rest)
    rules: list[Rule] = []
    if pinned:
        rules.append(Pin((guest,), tuple(pinned), hard=False))
    if avoided:
        rules.append(Avoid((guest,), tuple(avoided), hard=False))
    return Preferences(
        tuple(sorted(ranks, key=lambda node: -ranks[node])), tuple(rules)
    )


def _parted(
    rest: Mapping[str, int],
) -> tuple[dict[str, int], list[str], list[str]]:
    """Part each score into a rank of preference and a soft rule, for up to four ranks.

    More of them cannot be distinguished from rules; their ranks then have gaps.
    """
    ranks: dict[str, int] = {}
    pinned: list[str] = []
    avoided: list[str] = []
    for node, score in rest.items():
        rank, strange = divmod(score % SOFT_LOCATION, PREFER)
        rule = score // SOFT_LOCATION
        if strange or rule not in (-1, 0, 1):
            rank = 0 - len(rest)
        if rank:
            ranks[node] = rank
        if rule > 0:
            pinned.append(node)
        elif rule < 0:
            avoided.append(node)
    return ranks, pinned, avoided


def _ranked(scores: Mapping[str, int]) -> tuple[str, ...]:
    preferred = [node for node, score in scores.items() if score > 0]
    return tuple(sorted(preferred, key=lambda node: (-scores[node], node)))
