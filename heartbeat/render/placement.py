"""What decides where Pacemaker places guests: priorities, locations, colocations.

Pure. Called by ``rendering``. Everything is sorted, since the order of entries changes
where Pacemaker puts guests.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import combinations
from typing import NamedTuple

from vmha.heartbeat.render import bound, scores
from vmha.heartbeat.render.configuration import Colocation, Location
from vmha.heartbeat.render.marks import PREFIX
from vmha.heartbeat.render.model import (
    HOST,
    NONE,
    Avoid,
    ClusterFile,
    Pin,
    Rule,
    Spread,
    Together,
)
from vmha.heartbeat.render.places import Places


class Placement(NamedTuple):
    """What decides where Pacemaker puts guests, except for the nodes' capacities.

    ``meta`` and ``utilization`` are those of each guest's primitive, by its name. The
    primary of a colocation group has the utilization of the whole group, the others
    none: so Pacemaker starts all of them on one node or none. The meta attribute
    ``vmha-size`` then holds the guest's own size.
    """

    meta: Mapping[str, Mapping[str, str]]
    utilization: Mapping[str, Mapping[str, str]]
    locations: tuple[Location, ...]
    colocations: tuple[Colocation, ...]


SIZE = "vmha-size"
STICKINESS = "resource-stickiness"
CRITICAL = "critical"
MOST_PREFERRED = 10


def placement(file: ClusterFile) -> Placement:
    """Return how the guests of a cluster file are to be placed."""
    groups = bound.groups(file)
    primaries = {g.name: groups.get(g.name, (g.name,))[0] for g in file.guests}
    colocations = tuple(sorted(set(_colocations(file, primaries)), key=_by_guests))
    locations = tuple(_locations(file, groups, colocations))
    not_critical = _not_critical(locations, colocations)
    return Placement(
        dict(_meta(file, groups, not_critical)),
        dict(_utilization(file, groups)),
        locations,
        colocations,
    )


def _by_guests(one: Colocation) -> tuple[str, str, int, str]:
    return one.resource, one.with_resource, one.score, one.id


def priorities(file: ClusterFile) -> dict[str, int]:
    """Return the priority each guest is given.

    Without pre-emption all are equal; even so Pacemaker may displace a survivor, which
    the plan then shows. Where a class is below zero, or higher than Pacemaker's scores,
    the ranks are used instead.
    """
    ha = {
        guest.name: 0 if file.policy.preemption == NONE else guest.priority
        for guest in file.guests
        if guest.ha
    }
    known = sorted(set(ha.values()))
    if known and (known[0] < 0 or known[-1] > scores.MOST_PRIORITY):
        ha = {name: known.index(value) for name, value in ha.items()}
    found = {name: scores.priority(value) for name, value in ha.items()}
    for guest in file.guests:
        found.setdefault(guest.name, scores.UNMANAGED_PRIORITY)
    return found


def _meta(
    file: ClusterFile, groups: bound.Groups, not_critical: set[str]
) -> Iterator[tuple[str, Mapping[str, str]]]:
    given = priorities(file)
    for guest in file.guests:
        meta = {"priority": str(given[guest.name])}
        if guest.name in not_critical:
            meta[CRITICAL] = "false"
        if not guest.ha:
            meta["is-managed"] = "false"
        if guest.name in groups:
            meta[SIZE] = f"{guest.cpu},{file.needed_mib(guest)}"
        yield guest.name, meta


def _utilization(
    file: ClusterFile, groups: bound.Groups
) -> Iterator[tuple[str, Mapping[str, str]]]:
    guests = {guest.name: guest for guest in file.guests}
    for name in guests:
        members = groups.get(name, (name,))
        counted = [guests[member] for member in members if name == members[0]]
        cpu = sum(guest.cpu for guest in counted)
        memory_mib = sum(file.needed_mib(guest) for guest in counted)
        yield name, {scores.CPU: str(cpu), scores.MEMORY: str(memory_mib)}


def _not_critical(
    locations: Iterable[Location], colocations: Iterable[Colocation]
) -> set[str]:
    """Return the guests whose preferences must not influence their colocation primary.

    Pacemaker takes a dependent's scores from those of its primary, so that a guest that
    is restarted does not take the node of one that runs. But a node that a guest merely
    prefers would then be forbidden to those that hard rules keep apart from it.
    """
    prefer = {one.resource for one in locations if one.score > 0}
    return {
        one.resource
        for one in colocations
        if one.score >= scores.INFINITY
        or (
            one.score <= -scores.INFINITY and prefer & {one.resource, one.with_resource}
        )
    }


def _locations(
    file: ClusterFile, groups: bound.Groups, colocations: Iterable[Colocation]
) -> Iterator[Location]:
    """Yield one constraint for each guest and node that has a score."""
    found = _base_scores(file, colocations)
    for guest, node, score in _preferences(file):
        # What is forbidden to one of a group is forbidden to all of it.
        is_ban = score <= -scores.INFINITY
        for member in groups.get(guest, (guest,)) if is_ban else (guest,):
            key = (member, node)
            found[key] = scores.added(found.get(key, 0), score)
    hosts = {g.name: file.hosts_of(g) for g in file.guests if g.host_group}
    for (guest, node), score in sorted(found.items()):
        if score and (guest not in hosts or node in hosts[guest]):
            yield Location(f"{PREFIX}place-{guest}-{node}", guest, node, score)


def _base_scores(
    file: ClusterFile, colocations: Iterable[Colocation]
) -> dict[tuple[str, str], int]:
    """Return the score on every node that outweighs what soft rules take away.

    A node whose score is negative is unusable for Pacemaker, however soft the rule. All
    guests that a soft rule names get the same, so that none comes before the other.
    """
    taken: dict[str, int] = {}
    for one in colocations:
        if abs(one.score) < scores.INFINITY:
            for guest in (one.resource, one.with_resource):
                taken[guest] = taken.get(guest, 0) + abs(one.score)
    for guest, _, score in _preferences(file):
        if -scores.INFINITY < score < 0:
            taken[guest] = taken.get(guest, 0) - score
    most = max(taken.values(), default=0)
    score = scores.BASE * (1 + most // scores.BASE)
    return {(guest, node.name): score for guest in taken for node in file.nodes}


def _preferences(file: ClusterFile) -> Iterator[tuple[str, str, int]]:
    """Yield guest, node and score of preferred nodes, and of pin and avoid rules."""
    for guest in file.guests:
        for rank, node in enumerate(reversed(guest.prefer), start=1):
            yield guest.name, node, scores.PREFER * min(rank, MOST_PREFERRED)
    places = file.places()
    for rule in file.rules:
        if isinstance(rule, (Pin, Avoid)):
            for node, score in _scores_of(rule, places):
                for name in rule.guests:
                    yield name, node, score


def _scores_of(rule: Pin | Avoid, places: Places) -> Iterator[tuple[str, int]]:
    named = places.resolved(rule.nodes)
    if not rule.hard:
        sign = 1 if isinstance(rule, Pin) else -1
        yield from ((node, sign * scores.SOFT_LOCATION) for node in named)
        return
    closed = named if isinstance(rule, Avoid) else places.nodes.difference(named)
    yield from ((node, -scores.INFINITY) for node in closed)


def _colocations(
    file: ClusterFile, primaries: Mapping[str, str]
) -> Iterator[Colocation]:
    """Yield each pair once; of two rules of a kind on one pair, the harder.

    The guest that is placed later follows the earlier one, or keeps away from it; the
    other way about, a rule would turn the order of priorities around. A soft rule about
    a colocation group names one guest of it: if it named each, the colocations could
    form a circle, and Pacemaker then places one without the one that it must follow.
    """
    leader = bound.leaders(file)
    one_of = {name: leader.get(first, first) for name, first in primaries.items()}
    rank = {name: (-given, name) for name, given in priorities(file).items()}
    found: dict[tuple[str, str, str, bool], int] = {}
    for rule in file.rules:
        for one, other, score in _pairs(rule, primaries if rule.hard else one_of):
            first, then = sorted((one, other), key=rank.__getitem__)
            across = rule.across if isinstance(rule, Spread) else HOST
            key = (then, first, across, score > 0)
            if abs(score) > abs(found.get(key, 0)):
                found[key] = score
    for (then, first, across, _), score in found.items():
        yield _colocation(then, first, score, across)
    for name, primary in primaries.items():
        if name != primary:
            yield _colocation(name, primary, scores.INFINITY)
    yield from _followers(file, primaries)


def _colocation(guest: str, primary: str, score: int, across: str = HOST) -> Colocation:
    kind = "apart" if score < 0 else "beside"
    attribute = None
    if across != HOST:
        kind = f"{kind}-{across}"
        attribute = scores.RACK_ATTRIBUTE
    ident = f"{PREFIX}{kind}-{guest}-{primary}"
    return Colocation(ident, guest, primary, score, attribute)


def _pairs(rule: Rule, names: Mapping[str, str]) -> Iterator[tuple[str, str, int]]:
    """Yield the pairs of a rule, each guest by the one that ``names`` has for it."""
    if isinstance(rule, Spread):
        apart = sorted({names[name] for name in rule.guests if name in names})
        score = -scores.INFINITY if rule.hard else scores.SOFT_SPREAD
        for one, other in combinations(apart, 2):
            yield one, other, score
    elif isinstance(rule, Together) and not rule.hard:
        first, *others = [names[name] for name in rule.guests if name in names]
        for other in sorted({*others} - {first}):
            yield first, other, scores.SOFT_TOGETHER


def _followers(file: ClusterFile, primaries: Mapping[str, str]) -> Iterator[Colocation]:
    """Yield the guests that must be with one that nothing moves."""
    for rule in file.rules:
        if isinstance(rule, Together) and rule.hard:
            first, *others = rule.guests
            for name in sorted({*others} - {first}):
                if primaries.get(name) != primaries.get(first):
                    yield _colocation(name, first, scores.INFINITY)
