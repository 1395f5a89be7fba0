"""The section ``storages`` and guests' keys lvm and rbd: read, checked, written."""

from __future__ import annotations

import os
from collections.abc import Iterator

from vmha.agents.cib.storages import (
    FOLDER,
    KINDS,
    MIRROR,
    RBD,
    WITH_VOLUMES,
    Holding,
    NamedStorage,
)
from vmha.heartbeat.clusterfile import editing, flow
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.flow import Value

SECTION = "storages"
DEFAULT = "default"
OF_RBD = {"user": "admin", "conf": "/etc/ceph/ceph.conf"}
"""The further keys of that kind, with their defaults."""


def read(root: Section) -> dict[str, NamedStorage]:
    """Return the storages that have exactly one kind, sorted by name."""
    storages = {}
    for name, entry in root.section(SECTION).sections():
        kinds = [kind for kind in KINDS if kind in entry]
        if len(kinds) == 1:
            place = str(entry[kinds[0]])
            if kinds == [FOLDER]:
                place = os.path.normpath(place)
            options = {key: str(entry[key]) for key in OF_RBD if key in entry}
            is_default = entry.get(DEFAULT) is True
            storages[name] = NamedStorage(name, kinds[0], place, options, is_default)
    return dict(sorted(storages.items()))


def holding(guest: Section) -> Holding | None:
    """Return the volumes that a guest's entry names."""
    for kind in WITH_VOLUMES:
        if isinstance(guest.get(kind), str):
            return Holding.of(kind, guest[kind])
    return None


def location(storage: NamedStorage) -> tuple[str, str, str]:
    """Return what is equal for two entries with the same data."""
    return storage.kind, storage.place, storage.options.get("conf", OF_RBD["conf"])


def written(storage: NamedStorage) -> dict[str, Value]:
    """Return a storage's entry."""
    fields: dict[str, Value] = {storage.kind: storage.place, **storage.options}
    if storage.is_default:
        fields[DEFAULT] = True
    return fields


def with_storage(text: str, storage: NamedStorage) -> str:
    """Return a file's text with one more storage; raises editing.Unfit."""
    entry = flow.text({storage.name: written(storage)})[1:-1]
    return editing.with_entry(text, entry, SECTION)


def problems(root: Section) -> list[Problem]:
    """Return what contradicts itself, also in a document with other errors."""
    return [*_of_entries(root), *_of_pairs(root), *_of_guests(root)]


def _of_entries(root: Section) -> Iterator[Problem]:
    for name, entry in root.section(SECTION).sections():
        if name == MIRROR:
            text = "this name means the disks of vmha setup --mirror; choose another"
            yield root.problem((SECTION, name), text)
        if sum(kind in entry for kind in KINDS) != 1:
            text = "give exactly one of folder, lvm and rbd"
            yield root.problem((SECTION, name), text)
        for key in OF_RBD:
            if key in entry and RBD not in entry:
                text = f"only a storage with rbd has {key}; remove it"
                yield root.problem((SECTION, name, key), text)


def _of_pairs(root: Section) -> Iterator[Problem]:
    """Under two names, two guests could have the same volumes."""
    storages = read(root)
    seen: dict[tuple[str, str, str], str] = {}
    for name, storage in storages.items():
        if (first := seen.setdefault(location(storage), name)) != name:
            text = f"storage {first} is {storage.place} too; remove one of them"
            yield root.problem((SECTION, name), text)
    defaults = [name for name, storage in storages.items() if storage.is_default]
    for name in defaults[1:]:
        text = f"storage {defaults[0]} is the default already; keep only one"
        yield root.problem((SECTION, name, DEFAULT), text)


def _of_guests(root: Section) -> Iterator[Problem]:
    """These are problems of the whole guest: import must not just leave the key out."""
    seen: dict[Holding, str] = {}
    for name, guest in root.section("guests").sections():
        if (own := holding(guest)) is None or not own.owner:
            continue
        if sum(key in guest for key in (MIRROR, *WITH_VOLUMES)) > 1:
            text = "its disks are on one storage: give only one of mirror, lvm and rbd"
        elif own.kind not in root.section(SECTION).section(own.storage):
            text = (
                f"its disks are on {own.storage}, so storages needs an entry "
                f"{own.storage} with the key {own.kind}"
            )
        elif (first := seen.setdefault(own, name)) != name:
            text = f"guest {first} has the same {own.kind}; give each guest its own"
        elif guest.get("lockstep") is True:
            text = f"a guest in lockstep cannot have {own.kind}; remove lockstep"
        else:
            continue
        yield root.problem(("guests", name), text)
