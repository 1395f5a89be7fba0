"""What keeps a resource from a node, in Pacemaker's terms. Pure.

Called by ``reasons`` for what a forecast leaves down, and by explain and status for the
cluster as it is. It names what the configuration and the status show; where Pacemaker
puts a resource is Pacemaker's to say. Where several things are in the way, all are
named.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from functools import cache, cached_property
from typing import NamedTuple

from vmha.agents.cib import INFINITY, host_groups, number
from vmha.agents.cib.constraints import (
    PROMOTED,
    Location,
    colocations,
    locations,
)
from vmha.agents.mirror.published import DATA
from vmha.heartbeat.cluster import failcounts
from vmha.heartbeat.forecast.guests import memory_name

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.agents.cib import Configuration

Places = Mapping[str, "tuple[str, ...]"]
Scores = Mapping[str, Mapping[str, str]]

CAN_HOST, WHY_NOT = "vmha-can-host-", "vmha-why-not-"
FAIL_COUNT = "fail-count-"
CAPACITY = "capacity"
DEFAULT = "default"
"""The placement strategy that counts no utilization."""
UNITS = {"cpu": "processors", "hv_memory": "MiB of memory"}


class Obstacle(NamedTuple):
    """What keeps a resource from a node; ``code`` is stable, for programs."""

    code: str
    text: str


def after_failure(resource: str, is_retried: bool) -> str:
    """Say how a resource gets back to a node on which it has failed."""
    if is_retried:
        return "vmha lets Pacemaker try again later"
    return f"remove the cause, then run pcs resource refresh {resource}"


class Rules:
    """What the configuration says of places, worked out once for many situations."""

    def __init__(self, cib: Configuration) -> None:
        self.cib = cib
        self.capacity = cache(cib.capacity)

    @cached_property
    def memory_name(self) -> str:
        """The utilization that counts memory."""
        return memory_name(self.cib)

    @cached_property
    def retried(self) -> set[str]:
        """The resources whose failures vmha clears by itself."""
        return failcounts.retried(self.cib)

    @cached_property
    def locations(self) -> dict[str, list[Location]]:
        """The location scores of each primitive."""
        return locations(self.cib)

    @cached_property
    def host_groups(self) -> dict[str, str]:
        """The group of each guest that has one."""
        return host_groups.of_guests(self.cib)

    @cached_property
    def attributes(self) -> dict[str, dict[str, str]]:
        """The attributes of each member."""
        return {node: self.cib.node_attributes(node) for node in self.cib.hosts}

    @cached_property
    def utilization(self) -> dict[str, dict[str, int]]:
        """What each primitive needs."""
        return {
            name: {
                key: number(v) for key, v in (self.cib.utilization(name) or {}).items()
            }
            for name in self.cib.primitives
        }

    @cached_property
    def apart(self) -> dict[str, set[tuple[str, str]]]:
        """For each resource those that it never shares a place with, and by what."""
        found: dict[str, set[tuple[str, str]]] = defaultdict(set)
        for one, other, score, attribute in colocations(self.cib):
            if score <= -INFINITY:
                for ends in ((one, other), (other, one)):
                    for resource in self.cib.reached(ends[:1]):
                        found[resource].add((ends[1], attribute))
        return found

    @cached_property
    def together(self) -> dict[str, set[tuple[str, str]]]:
        """For each resource those that it follows wherever they run, and by what."""
        found: dict[str, set[tuple[str, str]]] = defaultdict(set)
        for one, other, score, attribute in colocations(self.cib):
            if score >= INFINITY:
                for resource in self.cib.reached([one]):
                    found[resource].add((other, attribute))
        return found

    def promotion_bans(self, resource: str, node: str) -> Iterator[tuple[str, str]]:
        """Yield each clone that it needs promoted, with a constraint against that."""
        for colocation in self.cib.root.iterfind("configuration/*/rsc_colocation"):
            clone = str(colocation.get("with-rsc"))
            if (
                str(colocation.get("with-rsc-role")).lower() in PROMOTED
                and number(colocation.get("score") or "INFINITY") >= INFINITY
                and resource in self.cib.reached([str(colocation.get("rsc"))])
            ):
                for primitive in self.cib.reached([clone]):
                    for place in self._of_all_roles.get(primitive, ()):
                        if place.node == node and place.is_ban and place.constraint:
                            yield clone, place.constraint

    @cached_property
    def _of_all_roles(self) -> dict[str, list[Location]]:
        return locations(self.cib, ignored=())

    def score(self, resource: str, node: str) -> int:
        """Return the sum of a primitive's location scores for a node."""
        mine = [
            one.score for one in self.locations.get(resource, ()) if one.node == node
        ]
        if min(mine, default=0) <= -INFINITY:
            return -INFINITY
        return min(INFINITY, sum(mine))


class ClusterPlacement:
    """Where everything runs, in a cluster with these rules.

    ``nodes`` has a word for each member; only those that are "online" take resources.
    ``scores`` are Pacemaker's own, where it was asked.
    """

    def __init__(
        self,
        rules: Rules,
        nodes: Mapping[str, str],
        places: Places,
        scores: Scores | None = None,
    ) -> None:
        self.rules = rules
        self.nodes = nodes
        self._places = places
        self._scores = scores or {}

    def places(self, resource: str) -> tuple[str, ...]:
        """Return the nodes on which a resource, or what is in it, runs."""
        inside = self.rules.cib.within(resource) or (resource,)
        found = (node for name in inside for node in self._places.get(name, ()))
        return tuple(dict.fromkeys(found))

    @cached_property
    def _used(self) -> dict[tuple[str, str], int]:
        found: dict[tuple[str, str], int] = defaultdict(int)
        for resource, sizes in self.rules.utilization.items():
            for node in self._places.get(resource, ()):
                for name, value in sizes.items():
                    found[node, name] += value
        return found

    def used(self, node: str, name: str) -> int:
        """Return how much of a capacity the resources on a node take."""
        return self._used.get((node, name), 0)

    def free(self, node: str, name: str) -> int:
        """Return how much of a capacity is left on a node."""
        return number(self.rules.capacity(node).get(name, "0")) - self.used(node, name)

    def obstacles(self, resource: str, node: str) -> list[Obstacle]:
        """Return what keeps a primitive from a node, gravest first; empty: nothing."""
        word = self.nodes.get(node, "unknown to the cluster")
        found = []
        if word != "online":
            found.append(Obstacle(f"node-{word.split()[0]}", f"the node is {word}"))
        found += self._of_location(resource, node)
        found += self._of_failures(resource, node)
        found += self._of_colocation(resource, node)
        found += self._of_capacity(resource, node)
        if not found and self._scores.get(resource, {}).get(node) == "-INFINITY":
            found.append(Obstacle("score", self._of_score(resource, node)))
        return list(dict.fromkeys(found))

    def _of_score(self, resource: str, node: str) -> str:
        if ban := next(self.rules.promotion_bans(resource, node), None):
            clone, constraint = ban
            return f"it needs {clone} promoted, which constraint {constraint} forbids"
        return "Pacemaker's scheduler gives this node the score -INFINITY"

    def _of_location(self, resource: str, node: str) -> Iterator[Obstacle]:
        for one in self.rules.locations.get(resource, ()):
            if one.node != node or not one.is_ban:
                continue
            if one.rule is not None:
                yield self._by_rule(one)
            elif one.constraint:
                text = f"constraint {one.constraint} excludes it"
                yield Obstacle("location", text)
            elif group := self.rules.host_groups.get(resource):
                yield Obstacle("location", f"it is not in the host group {group}")
            else:
                text = (
                    "no constraint allows it (symmetric-cluster=false, or "
                    "exclusive discovery)"
                )
                yield Obstacle("location", text)

    def _by_rule(self, one: Location) -> Obstacle:
        attributes = {**self.rules.attributes.get(one.node, {}), "#uname": one.node}
        rule = one.rule if one.rule is not None else ()
        names = dict.fromkeys(
            str(part.get("attribute")) for part in rule if part.get("attribute")
        )
        if CAN_HOST + one.resource in names:
            why = attributes.get(WHY_NOT + one.resource) or "without a reason"
            text = f"the node reports that it cannot run the guest: {why}"
            return Obstacle("cannot-host", text)
        if any(name.startswith(DATA) for name in names):
            text = "the node has no copy of its mirror that is known to be up to date"
            return Obstacle("mirror", text)
        said = [
            f"{'the name' if name == '#uname' else name} is "
            f"{attributes.get(name) or 'not set'} there"
            for name in names
        ]
        return Obstacle("rule", f"rule {one.constraint}: {', '.join(said)}")

    def _of_failures(self, resource: str, node: str) -> Iterator[Obstacle]:
        counts = [
            number(value)
            for name, value in self.rules.attributes.get(node, {}).items()
            if name.partition("#")[0] == FAIL_COUNT + resource
        ]
        meta = self.rules.cib.meta(resource) if any(counts) else {}
        threshold = number(meta.get("migration-threshold", "INFINITY"))
        failed = sum(counts)
        if failed >= threshold > 0:
            is_start = failed >= INFINITY
            said = "its start failed" if is_start else f"it failed {failed} times"
            remedy = after_failure(resource, resource in self.rules.retried)
            yield Obstacle("failures", f"{said}; {remedy}")

    def _of_colocation(self, resource: str, node: str) -> Iterator[Obstacle]:
        for other, attribute in sorted(self.rules.apart.get(resource, ())):
            place = self._alike(node, attribute)
            there = [
                n for n in self.places(other) if self._alike(n, attribute) == place
            ]
            if there:
                where = "runs there" if there[0] == node else f"runs on {there[0]}"
                text = f"{other} {where}, and a rule separates them"
                yield Obstacle("apart", text)
        for other, attribute in sorted(self.rules.together.get(resource, ())):
            places = self.places(other)
            alike = {self._alike(n, attribute) for n in places}
            if self._alike(node, attribute) not in alike:
                where = f"runs on {places[0]}" if places else "does not run"
                text = f"it must run with {other}, which {where}"
                yield Obstacle("together", text)

    def _of_capacity(self, resource: str, node: str) -> Iterator[Obstacle]:
        if self.rules.cib.options.get("placement-strategy", DEFAULT) == DEFAULT:
            return
        is_here = node in self.places(resource)
        for name, needs in sorted(self.rules.utilization.get(resource, {}).items()):
            free = self.free(node, name) + (needs if is_here else 0)
            if needs > free:
                unit = UNITS.get(name, name)
                if (name, needs) == ("cpu", 1):
                    unit = "processor"
                said = f"it needs {needs} {unit}, and {max(0, free)} are free"
                yield Obstacle(CAPACITY, said)

    def _alike(self, node: str, attribute: str) -> str:
        """Return what makes two nodes one place: the name, or an attribute."""
        own = self.rules.attributes.get(node, {})
        return own.get(attribute, node) if attribute else node
