"""Finds a guest's storage: the only place that lists the kinds. Raises AgentError.

What no kind in ``WITH_VOLUMES`` knows as its own is in folders.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from dataclasses import replace

from vmha.agents.cib import storages
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.local_files import is_below
from vmha.heartbeat.storage.folder import FolderStorage
from vmha.heartbeat.storage.interface import Redundancy, Storage, Volume, VolumeStorage
from vmha.heartbeat.storage.lvm import LvmStorage
from vmha.heartbeat.storage.mirror import MirrorStorage
from vmha.heartbeat.storage.mirror_redundancy import MirrorRedundancy
from vmha.heartbeat.storage.rbd import RbdStorage
from vmha.heartbeat.storage.shared import Capacity, SharedStorage
from vmha.heartbeat.storage.volumes import capacity as capacity_of_mirrors

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.cib import Configuration
    from vmha.agents.domainxml.document import Document
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.render.model import GuestEntry

SHARED: tuple[type[SharedStorage], ...] = (LvmStorage, RbdStorage)
WITH_VOLUMES: tuple[type[VolumeStorage], ...] = (MirrorStorage, *SHARED)
REDUNDANT: tuple[Redundancy, ...] = (MirrorRedundancy(),)


def kind_of(parameters: Mapping[str, str]) -> type[Storage]:
    """Return the kind of storage that a guest's resource names."""
    own = (kind for kind in WITH_VOLUMES if parameters.get(kind.parameter))
    return next(own, None) or FolderStorage


def of_parameters(context: Context, parameters: Mapping[str, str]) -> Storage:
    """Return the storage of a guest's resource; no node is asked."""
    for kind in WITH_VOLUMES:
        if name := parameters.get(kind.parameter):
            return kind(context, name)
    return FolderStorage()


def of_definition(context: Context, definition: Document) -> Storage:
    """Return the storage of a guest that is not in the cluster yet."""
    for kind in WITH_VOLUMES:
        if name := kind.named_in(context, definition):
            return kind(context, name)
    return FolderStorage()


def entered(guest: GuestEntry, parameters: Mapping[str, str]) -> GuestEntry:
    """Return a guest of the cluster file, on the storage that its resource names."""
    guest = replace(guest, mirror=None, holding=None)
    for kind in WITH_VOLUMES:
        if name := parameters.get(kind.parameter):
            return kind.entered_as(guest, name)
    return guest


def parameter_names() -> set[str]:
    """Return the parameters by which a resource can name its storage."""
    return {kind.parameter for kind in WITH_VOLUMES}


def helpers() -> dict[str, str]:
    """Return the agent of each resource that ``add_rules`` adds for all guests."""
    return {
        ident: agent for kind in WITH_VOLUMES for ident, agent in kind.helpers.items()
    }


def in_folder(folder: str) -> Storage:
    """Return the storage of a new guest whose files go into a shared folder."""
    return FolderStorage(folder)


def names(cib: Configuration) -> list[str]:
    """Return the names that ``named`` takes in this cluster."""
    known = list(storages.configured(cib))
    if MirrorStorage.is_default(cib):
        known.append(storages.MIRROR)
    return sorted(known)


def named(
    context: Context, cib: Configuration, name_or_folder: str, guest: str
) -> Storage:
    """Return the storage that a guest would get there; a name precedes a folder."""
    if settings := storages.configured(cib).get(name_or_folder):
        if settings.kind == storages.FOLDER:
            return FolderStorage(settings.place)
        return shared_kind(settings)(context, f"{settings.name}/{guest}")
    if name_or_folder == storages.MIRROR and MirrorStorage.is_default(cib):
        return MirrorStorage(context, guest)
    if "/" in name_or_folder or os.path.isdir(name_or_folder):
        return FolderStorage(os.path.abspath(name_or_folder))
    known = ", ".join(names(cib)) or "none"
    raise Refused(
        f"there is no storage {name_or_folder!r} (known: {known}): give the name of "
        "one, or the path of a shared folder"
    )


def name_of(
    cib: Configuration, parameters: Mapping[str, str], paths: Iterable[str]
) -> str:
    """Return the name of the storage of a guest that writes these paths, or ""."""
    if parameters.get(MirrorStorage.parameter):
        return storages.MIRROR
    for kind in storages.WITH_VOLUMES:
        if value := parameters.get(kind):
            return storages.Holding.of(kind, value).storage
    every = storages.configured(cib).values()
    folders = {s.place: s.name for s in every if s.kind == storages.FOLDER}
    innermost = {
        max((top for top in folders if is_below(path, [top])), key=len, default="")
        for path in paths
    }
    return folders.get(innermost.pop(), "") if len(innermost) == 1 else ""


def on_own_disk(cib: Configuration, deadline: Deadline) -> dict[str, Capacity]:
    """Measure this node's part of the storages that no cluster file has, by name."""
    if not MirrorStorage.is_default(cib):
        return {}
    return {storages.MIRROR: Capacity(*capacity_of_mirrors(deadline))}


def shared_kind(settings: storages.NamedStorage) -> type[SharedStorage]:
    """Return the kind of a named storage that is no folder."""
    for kind in SHARED:
        if kind.parameter == settings.kind:
            return kind
    raise Refused(f"the storage {settings.name} is of a kind that this vmha lacks")


def default(context: Context, cib: Configuration, guest: str) -> Storage | None:
    """Return the storage that the cluster is set up to give a new guest, if any.

    That is the file's default, or else the mirror, or else the file's only storage.
    """
    configured = storages.configured(cib)
    for name, settings in configured.items():
        if settings.is_default:
            return named(context, cib, name, guest)
    for kind in WITH_VOLUMES:
        if kind.is_default(cib):
            return kind(context, guest)
    if len(configured) == 1:
        return named(context, cib, min(configured), guest)
    return None


def like(context: Context, original: Mapping[str, str], guest: str) -> Storage:
    """Return a new guest's storage, beside the one that these parameters name."""
    volumes = of_parameters(context, original).volumes
    if isinstance(volumes, SharedStorage):
        return type(volumes)(context, f"{volumes.storage_name}/{guest}")
    if volumes:
        return type(volumes)(context, guest)
    return FolderStorage()


def owned_by(context: Context, cib: Configuration, guest: str) -> VolumeStorage | None:
    """Return the volumes of a guest, or those that a removed guest has left."""
    for kind in WITH_VOLUMES:
        if name := kind.owned_by(context, cib, guest):
            return kind(context, name)
    return None


def left_as(context: Context, cib: Configuration, name: str) -> VolumeStorage | None:
    """Return a removed guest's volumes by their name, and none on another storage."""
    storage, _, owner = name.rpartition("/")
    if storage:
        return named(context, cib, storage, owner).volumes
    volumes = owned_by(context, cib, owner)
    return volumes if volumes and volumes.name == name else None


def volume_of(key: str) -> Volume:
    """Return the volume with a key."""
    return _of_key(key)[2]


def of_volume(context: Context, key: str) -> VolumeStorage:
    """Return the storage that has, or is to get, the volume with a key."""
    kind, name, _ = _of_key(key)
    return kind(context, name)


def _of_key(key: str) -> tuple[type[VolumeStorage], str, Volume]:
    for kind in WITH_VOLUMES:
        if known := kind.of_key(key):
            return (kind, *known)
    raise Refused(f"the volume {key} is on a kind of storage that this vmha lacks")


def is_volume(path: str) -> bool:
    """Return whether a path has the form of some kind's volumes."""
    return any(kind.is_volume(path) for kind in WITH_VOLUMES)


def add_rules(cib: etree._Element, guest: str, parameters: Mapping[str, str]) -> None:
    """Put into a CIB what the storage of a new guest with these parameters needs."""
    for kind in WITH_VOLUMES:
        if name := parameters.get(kind.parameter):
            kind.add_rules(cib, guest, name)


def rule_ids(guest: str) -> set[str]:
    """Return the ids of all constraints that ``add_rules`` may have given a guest."""
    return {rule for kind in WITH_VOLUMES for rule in kind.rule_ids(guest)}
