"""How full the named storages are, as this node sees them. Called by ``outlook``."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from vmha.agents.cib import GUEST_AGENTS, Configuration, is_true, storages
from vmha.agents.cib.storages import FOLDER, LVM, NamedStorage
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.doctor.node.space import Measured, filesystems
from vmha.heartbeat.records.outlook import Space
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.storage.shared import Capacity


def measured(cib: Configuration, node: str, deadline: Deadline) -> Measured:
    """Measure all at once, so that a dead one delays no other."""
    is_standby = is_true(cib.node_attributes(node).get("standby"))
    has_lock_manager = node in cib.members and not is_standby
    questions = {
        name: partial(_measured, cib, storage, deadline)
        for name, storage in storages.configured(cib).items()
        if storage.kind != LVM or has_lock_manager
    }
    spaces = []
    unknown = []
    for name, answer in together(questions, deadline).items():
        if isinstance(answer, AgentError):
            unknown.append(f"storage {name} cannot be measured: {answer}")
        else:
            spaces += [space._replace(storages=(name,)) for space in answer[0]]
            unknown += answer[1]
    return spaces, unknown


def _measured(
    cib: Configuration, storage: NamedStorage, deadline: Deadline
) -> Measured:
    if storage.kind == FOLDER:
        return filesystems({storage.place: ()}, deadline)
    capacity = kinds.shared_kind(storage).capacity(storage, deadline)
    return [_space(cib, storage.kind, storage.name, capacity, is_shared=True)], []


def on_own_disk(cib: Configuration, deadline: Deadline) -> Measured:
    """Measure the node's own volume group. No guest fills it, so only people ask."""
    try:
        own = kinds.on_own_disk(cib, deadline)
    except AgentError as error:
        return [], [f"its own volume group cannot be measured: {error}"]
    return [_space(cib, LVM, name, own[name], is_shared=False) for name in own], []


def _space(
    cib: Configuration, kind: str, name: str, capacity: Capacity, is_shared: bool
) -> Space:
    guests = tuple(
        guest
        for guest in sorted(cib.of_agents(GUEST_AGENTS))
        if kinds.name_of(cib, cib.parameters(guest) or {}, ()) == name
    )
    sizes = (capacity.size_bytes - capacity.free_bytes, capacity.free_bytes)
    return Space(kind, name, *sizes, is_shared, guests, storages=(name,))


def joined(spaces: Sequence[Space], named: Sequence[Space]) -> tuple[Space, ...]:
    """Return each space once, with the names of all storages on it. Pure."""
    by_key = {space.key: space for space in spaces}
    for space in named:
        known = by_key.get(space.key, space)
        names = tuple(sorted({*known.storages, *space.storages}))
        by_key[space.key] = known._replace(storages=names)
    return tuple(by_key.values())
