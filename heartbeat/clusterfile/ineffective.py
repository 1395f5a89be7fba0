"""Warnings: what a cluster file asks for and will not get by its own other entries.

Whether all guests find a place is for the forecast to say.

Called by ``reading`` with sound content. The sentences name no lines and are sorted, so
that the order of entries in the file changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.clusterfile import flow, limits, rules
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.clusterfile.rules import Groups, Placed, allowed
from vmha.heartbeat.render import recovery, tiebreak
from vmha.heartbeat.render.model import Avoid, ClusterFile, Rule, Spread, Together


def warnings(file: ClusterFile, placed: list[Placed]) -> tuple[str, ...]:
    """Return the warnings of a file, sorted; ``placed`` are its rules as written."""
    look = _Look(file, placed)
    found = [*look.rules(), *look.preferences()]
    of_rules = [*_repeated(placed), *_entangled(file)]
    return tuple(sorted({*found, *_cluster(file), *_unserved(file), *of_rules}))


def shown(rule: Rule) -> str:
    """Return a rule the way it is written in a file, without its defaults."""
    return flow.text(rules.fields(rule))


def _repeated(placed: list[Placed]) -> Iterator[str]:
    seen: set[Rule] = set()
    for one in placed:
        if one.rule in seen:
            yield f"Rule {shown(one.rule)} is repeated; the repetition has no effect."
        seen.add(one.rule)


def _entangled(file: ClusterFile) -> Iterator[str]:
    found = limits.entangling(file)
    if found.are_many:
        yield (
            f"Guest {found.guest} has so many rules, directly and through other "
            "guests, that Pacemaker needs half a second or more for each decision: "
            "use smaller sets without a common guest."
        )


def _unserved(file: ClusterFile) -> Iterator[str]:
    for guest in file.guests:
        if guest.recovery == recovery.SERVICE and not guest.answers:
            yield (
                f"Guest {guest.name} has recovery: service, but no answers; it "
                "recovers as with auto."
            )


def _cluster(file: ClusterFile) -> Iterator[str]:
    count = len(file.nodes)
    if file.policy.tolerate >= count:
        nodes = "is 1 node" if count == 1 else f"are {count} nodes"
        yield (
            f"policy.tolerate is {file.policy.tolerate}, but there {nodes}: after "
            "that many failures nothing runs."
        )
    if file.tie_break_s is not None and not tiebreak.is_needed(file):
        yield (
            "quorum.tie_break_s has no effect: only two nodes without a witness need "
            "it."
        )
    yield from sizes_not_counted(file)
    counts = sorted({len(node.addresses) for node in file.members if node.addresses})
    if len(counts) > 1:
        shown = " and ".join(map(str, counts))
        yield (
            f"The nodes have different numbers of addresses ({shown}): every ring "
            "should connect all nodes."
        )


def sizes_not_counted(file: ClusterFile) -> Iterator[str]:
    """Yield a warning where nodes have no capacity; a forecast says the same."""
    unknown = [node.name for node in file.nodes if not node.has_capacity]
    if unknown:
        yield (
            "Pacemaker ignores the sizes of guests, because capacity is missing for "
            f"{listed(unknown)}."
        )


class _Look:
    """One look at a file: what its hard rules leave to whom."""

    def __init__(self, file: ClusterFile, placed: list[Placed]) -> None:
        self._file = file
        self._places = file.places()
        self._guests = {guest.name: guest for guest in file.guests}
        self._allowed = allowed(placed, self._places)
        self._groups = Groups(placed)
        hard = [one.rule for one in placed if one.rule.hard]
        self._apart = {
            guest: rule
            for rule in hard
            if isinstance(rule, Spread)
            for guest in rule.guests
        }

    def _nodes(self, guest: str) -> frozenset[str]:
        return self._allowed.get(guest, self._places.nodes)

    def rules(self) -> Iterator[str]:
        """Rules that cannot hold for all they name, or that mean little."""
        for rule in self._file.rules:
            for name in rule.guests:
                if not self._guests[name].ha:
                    yield (
                        f"Rule {shown(rule)} names guest {name}, which has ha: "
                        "false: Pacemaker never moves it, and places the other "
                        "guests accordingly."
                    )
            if not rule.hard:
                yield from self._overruled(rule)

    def _overruled(self, rule: Rule) -> Iterator[str]:
        """Soft rules that a hard one makes void."""
        if isinstance(rule, (Spread, Together)):
            groups = {self._groups.of(name) for name in rule.guests}
            if isinstance(rule, Spread) and len(groups) < len(rule.guests):
                yield (
                    f"Rule {shown(rule)} has no effect: a hard rule keeps these "
                    "guests together."
                )
            if isinstance(rule, Together):
                apart = {self._apart.get(name) for name in rule.guests}
                if len(apart) == 1 and apart != {None}:
                    yield (
                        f"Rule {shown(rule)} has no effect: a hard rule separates "
                        "these guests."
                    )
            return
        nodes = frozenset(self._places.resolved(rule.nodes))
        if isinstance(rule, Avoid):
            nodes = self._places.nodes - nodes
        void = [name for name in rule.guests if not nodes & self._nodes(name)]
        if void:
            who = listed(void)
            yield f"Rule {shown(rule)} has no effect on {who}: hard rules exclude it."

    def preferences(self) -> Iterator[str]:
        """Preferred nodes that a hard rule excludes."""
        for guest in self._file.guests:
            nodes = self._nodes(guest.name)
            void = [node for node in guest.prefer if node not in nodes]
            if void:
                where = f"{listed(void)}, but a hard rule excludes that."
                yield f"Guest {guest.name} prefers {where}"
