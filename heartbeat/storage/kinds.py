"""Finds a guest's storage: the only place that lists the kinds. Raises AgentError.

What no kind in ``WITH_VOLUMES`` knows as its own is in folders.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage.folder import FolderStorage
from vmha.heartbeat.storage.interface import Redundancy, Storage, Volume, VolumeStorage
from vmha.heartbeat.storage.mirror import MirrorStorage
from vmha.heartbeat.storage.mirror_redundancy import MirrorRedundancy

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.cib import Configuration
    from vmha.agents.domainxml.document import Document
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.render.model import GuestEntry

WITH_VOLUMES: tuple[type[VolumeStorage], ...] = (MirrorStorage,)
REDUNDANT: tuple[Redundancy, ...] = (MirrorRedundancy(),)


def kind_of(parameters: Mapping[str, str]) -> type[Storage]:
    """Return the kind of storage that a guest's resource names."""
    named = (kind for kind in WITH_VOLUMES if parameters.get(kind.parameter))
    return next(named, None) or FolderStorage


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


def default(context: Context, cib: Configuration, guest: str) -> Storage | None:
    """Return the storage that the cluster is set up to give a new guest, if any."""
    for kind in WITH_VOLUMES:
        if kind.is_default(cib):
            return kind(context, guest)
    return None


def like(context: Context, original: Mapping[str, str], guest: str) -> Storage:
    """Return a new guest's storage, of the kind that these parameters name."""
    if volumes := of_parameters(context, original).volumes:
        return type(volumes)(context, guest)
    return FolderStorage()


def owned_by(context: Context, cib: Configuration, guest: str) -> VolumeStorage | None:
    """Return the volumes of a guest, or those that a removed guest has left."""
    for kind in WITH_VOLUMES:
        if name := kind.owned_by(context, cib, guest):
            return kind(context, name)
    return None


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
