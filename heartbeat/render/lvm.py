"""The resources and constraints of shared LVM; the ``Rules`` of ``storages``. Pure.

    dlm -> lvmlockd -> each volume group -> its guard, and its guests

All are interleaved clones on the members: dlm needs Corosync, which remote hosts lack.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from vmha.agents.cib import Configuration
from vmha.agents.cib.constraints import last_result
from vmha.agents.lvm import main as agent
from vmha.heartbeat.render import health
from vmha.heartbeat.render.configuration import (
    INFINITY,
    Colocation,
    Constraint,
    HostsOnly,
    Operation,
    Order,
    Primitive,
)
from vmha.heartbeat.render.marks import MARK, MARKED, PREFIX

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib.storages import NamedStorage
    from vmha.heartbeat.render.model import ClusterFile

DLM, LVMLOCKD = f"{PREFIX}dlm", f"{PREFIX}lvmlockd"
LOCKING = {DLM: "ocf:pacemaker:controld", LVMLOCKD: "ocf:heartbeat:lvmlockd"}
GROUP = f"{PREFIX}vg"
TYPE = agent.NAME
AGENT = f"ocf:vmha:{TYPE}"


class MembersOnly(HostsOnly):
    """A resource is neither placed nor probed on remote hosts and guest nodes."""

    ban = ("#kind", "ne", "cluster")


def properties() -> dict[str, str]:
    """Without quorum dlm cannot stop, so such a node waits until it is fenced."""
    return {"no-quorum-policy": "freeze"}


def locking() -> Iterator[Primitive]:
    """Yield dlm and lvmlockd. Only fencing frees the locks of one that has failed."""
    operations = (
        Operation("monitor", 60, 120, {"on-fail": "fence"}),
        Operation("start", 0, 120),
        Operation("stop", 0, 120),
    )
    for ident, name in LOCKING.items():
        yield _clone(ident, name, {}, operations)


def locking_constraints() -> Iterator[Constraint]:
    """Yield the constraints of these two."""
    yield _members_only(DLM)
    yield from _stacked(LVMLOCKD, DLM)


def is_locking(cib: Configuration) -> bool:
    """Return whether dlm may run. It must not be deleted then.

    Pacemaker stops deleted resources in any order. dlm does not stop before lvmlockd,
    and so all members would be fenced.
    """
    stopped = (None, ("stop", "0"), ("monitor", "7"), ("monitor", "5"))
    results = (last_result(cib, DLM, node) for node in cib.members)
    return DLM in cib.primitives and any(result not in stopped for result in results)


def resources(own: Sequence[NamedStorage]) -> Iterator[Primitive]:
    """Yield the locking, and for each storage its activation and its guard."""
    yield from locking()
    operations = (
        Operation("monitor", agent.INTERVAL_S, agent.MONITOR_S),
        Operation("start", 0, agent.START_S),
        Operation("stop", 0, agent.STOP_S),
    )
    for group in (storage.place for storage in own):
        yield _clone(id_of(group), AGENT, {agent.GROUP: group}, operations)
        (guard,) = health.storage_guards([group])
        meta = {**guard.meta, health.IMPLIED: "true"}
        yield replace(guard, id=_guard_of(group), meta=meta)


def constraints(
    own: Sequence[NamedStorage], _file: ClusterFile
) -> Iterator[Constraint]:
    """Yield the constraints of ``resources``."""
    yield from locking_constraints()
    for group in (storage.place for storage in own):
        yield from _stacked(id_of(group), LVMLOCKD)
        yield from _stacked(_guard_of(group), id_of(group))


def of_guest(guest: str, storage: NamedStorage) -> Iterator[Constraint]:
    """Let a guest run only where its group is active."""
    order, colocation = ids(guest)
    clone = f"{id_of(storage.place)}-clone"
    yield Order(order, clone, guest)
    yield Colocation(colocation, guest, clone, INFINITY)


def ids(guest: str) -> tuple[str, str]:
    """Return the ids of a guest's order and colocation."""
    return f"{PREFIX}lvm-{guest}-order", f"{PREFIX}lvm-{guest}-colocation"


def id_of(group: str) -> str:
    """Return the resource that activates a volume group."""
    return f"{GROUP}-{group}"


def _guard_of(group: str) -> str:
    return f"{PREFIX}guard-{group}"


def _clone(
    ident: str, name: str, parameters: dict[str, str], operations: tuple[Operation, ...]
) -> Primitive:
    meta = {MARK: MARKED, "failure-timeout": "60s"}
    clone = {health.EXEMPT: "true", "interleave": "true", **health.STAYS}
    return Primitive(ident, name, parameters, meta, operations=operations, clone=clone)


def _stacked(upper: str, lower: str) -> Iterator[Constraint]:
    then = f"{upper}-clone"
    first = f"{lower}-clone"
    yield _members_only(upper)
    yield Order(f"{upper}-order", first, then)
    yield Colocation(f"{upper}-colocation", then, first, INFINITY)


def _members_only(ident: str) -> MembersOnly:
    return MembersOnly(f"{ident}-members-only", f"{ident}-clone")
