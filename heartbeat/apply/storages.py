"""Changes of the named storages that would part a guest from its disks. Pure.

An apply or an undo moves no data. So no option overrides a conflict here.
"""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import GUEST_AGENTS, Configuration, storages
from vmha.agents.cib.storages import FOLDER, NamedStorage
from vmha.heartbeat.apply.target import Conflict
from vmha.heartbeat.cluster.local_files import is_below
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.clusterfile.storages import OF_RBD
from vmha.heartbeat.render import lvm


def conflicts(live: Configuration, then: Configuration) -> Iterator[Conflict]:
    """Yield the storages and guests that must stay as they are."""
    before = storages.holdings(live)
    after = storages.holdings(then)
    for storage in changed(live, then):
        # Also a guest that goes with it: Pacemaker would stop both in any order.
        if users := [g for g, own in before.items() if own.storage == storage.name]:
            yield Conflict(f"storage {storage.name}", _in_use(storage, users))
    if lvm.is_locking(live) and lvm.DLM not in then.primitives:
        text = (
            "dlm would be deleted while it runs, which fences the nodes: remove the "
            "storage with vmha edit instead"
        )
        yield Conflict(f"resource {lvm.DLM}", text)
    known = {(s.kind, s.name) for s in storages.configured(then).values()}
    for guest in sorted({*before, *after} & then.primitives.keys()):
        old = before.get(guest)
        new = after.get(guest)
        if guest in live.primitives and old != new:
            key = f"{old.kind}: {old.value}" if old else "it without lvm and rbd"
            text = (
                f"the disks of guest {guest} would not follow: keep {key}, and run "
                f"vmha move {guest} --storage NAME"
            )
            yield Conflict(f"resource {guest}", text)
        elif new and not old and (new.kind, new.storage) not in known:
            text = f"guest {guest} needs the storage {new.storage}: add it first"
            yield Conflict(f"resource {guest}", text)


def objections(live: Configuration, then: Configuration) -> Iterator[str]:
    """Yield the folders in use that lose their name; their guests would run on."""
    named = {storage.place for storage in storages.configured(then).values()}
    for storage in changed(live, then):
        if storage.kind != FOLDER or storage.place in named:
            continue
        users = [
            guest
            for guest in then.of_agents(GUEST_AGENTS)
            for config in live.every_value(guest, "config")
            if is_below(config, [storage.place])
        ]
        if users:
            yield _in_use(storage, users)


def changed(live: Configuration, then: Configuration) -> Iterator[NamedStorage]:
    """Yield the storages that are removed, or lead to other data."""
    later = storages.configured(then)
    for name, storage in storages.configured(live).items():
        if name not in later or _access(later[name]) != _access(storage):
            yield storage


def _access(storage: NamedStorage) -> tuple[str, str, dict[str, str]]:
    """Return the settings that the definitions of its guests repeat."""
    return storage.kind, storage.place, {**OF_RBD, **storage.options}


def _in_use(storage: NamedStorage, users: list[str]) -> str:
    return (
        f"storage {storage.name} would be changed or removed, but has the disks of "
        f"{listed(users)}: first run vmha move {users[0]} --storage NAME, or vmha "
        f"remove {users[0]}"
    )
