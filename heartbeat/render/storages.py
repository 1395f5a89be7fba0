"""What the named storages add to a configuration. Pure.

Each is a cluster property (``agents.cib.storages``). A kind that also needs more than
a guard has a module in ``RULES``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Protocol

from vmha.agents.cib import Configuration, storages
from vmha.agents.cib.storages import Holding, NamedStorage
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.render import health, lvm
from vmha.heartbeat.render.cib import constraint_element
from vmha.heartbeat.render.configuration import Constraint, Primitive
from vmha.heartbeat.render.marks import FORMAT

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.heartbeat.render.model import ClusterFile

SINCE_FORMAT = 3
"""An older vmha would drop the storages in an apply; with this it refuses."""


class Rules(Protocol):
    """A kind's module. ``own`` are the file's storages of that kind, at least one."""

    def properties(self) -> Mapping[str, str]:
        """Return the cluster properties that replace the usual ones."""

    def resources(self, own: Sequence[NamedStorage], /) -> Iterable[Primitive]:
        """Return the marked resources that make the storages usable."""

    def constraints(
        self, own: Sequence[NamedStorage], file: ClusterFile, /
    ) -> Iterable[Constraint]:
        """Return the constraints of these resources."""

    def of_guest(self, guest: str, storage: NamedStorage, /) -> Iterable[Constraint]:
        """Return the constraints of a guest on a storage."""

    def ids(self, guest: str, /) -> Collection[str]:
        """Return their ids, which are the same for each storage."""


RULES: Mapping[str, Rules] = {storages.LVM: lvm}


def properties(file: ClusterFile) -> dict[str, str]:
    """Return the cluster properties."""
    if not file.storages:
        return {}
    written = {FORMAT.key: str(SINCE_FORMAT), **storages.properties(file.storages)}
    for rules, _ in _by_kind(file.storages):
        written.update(rules.properties())
    return written


def resources(named: Mapping[str, NamedStorage]) -> Iterator[Primitive]:
    """Yield the resources, also of a storage without guests."""
    for rules, own in _by_kind(named):
        yield from rules.resources(own)
    yield from (health.pool_guard(s) for s in named.values() if s.kind == storages.RBD)


def constraints(file: ClusterFile) -> Iterator[Constraint]:
    """Yield the constraints of these resources, and of the guests."""
    for rules, own in _by_kind(file.storages):
        yield from rules.constraints(own, file)
    for guest in file.guests:
        if guest.holding and guest.holding.storage in file.storages:
            yield from of_guest(guest.name, file.storages[guest.holding.storage])


def of_guest(guest: str, storage: NamedStorage) -> Iterable[Constraint]:
    """Return the constraints of a guest on a storage."""
    rules = RULES.get(storage.kind)
    return rules.of_guest(guest, storage) if rules else ()


def ids(guest: str, kinds: Iterable[str] = storages.KINDS) -> list[str]:
    """Return the ids that ``of_guest`` gives on these kinds."""
    return [rule for kind in kinds if kind in RULES for rule in RULES[kind].ids(guest)]


def add(cib: etree._Element, guest: str, holding: Holding) -> None:
    """Put a new guest's constraints into a CIB; raises Refused."""
    live = Configuration(cib)
    storage = storages.required(live, holding.kind, holding.value)
    for other, used in storages.holdings(live).items():
        if used == holding and other != guest:
            raise Refused(f"{other} has the volumes {used.value}: choose another name")
    rules = map(constraint_element, of_guest(guest, storage))
    next(cib.iterfind("configuration/constraints")).extend(rules)


def _by_kind(
    named: Mapping[str, NamedStorage],
) -> Iterator[tuple[Rules, list[NamedStorage]]]:
    for kind, rules in RULES.items():
        if own := [storage for storage in named.values() if storage.kind == kind]:
            yield rules, own
