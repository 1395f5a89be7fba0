"""The storages that the cluster file names, as cluster properties, and back. Pure.

Pacemaker ignores them. A guest on LVM or RBD has a parameter with the name of that
kind, whose value is STORAGE/OWNER. OWNER is in the names of its volumes: it is the
guest's name when they were made, and a rename keeps it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused

FOLDER, LVM, RBD = "folder", "lvm", "rbd"
WITH_VOLUMES = (LVM, RBD)
KINDS = (FOLDER, *WITH_VOLUMES)
MIRROR = "mirror"
"""The name of the disks of ``vmha setup --mirror``; no entry of the file has it."""
PROPERTY = "vmha-storage-"
"""With the name. The value is KIND:PLACE, then ,KEY:VALUE for each option."""
DEFAULT = "vmha-default-storage"


class NamedStorage(NamedTuple):
    """``place`` is the folder, volume group or pool; ``options`` are its other keys."""

    name: str
    kind: str
    place: str
    options: Mapping[str, str] = {}
    is_default: bool = False


class Holding(NamedTuple):
    """The volumes of ``owner`` on a named storage."""

    kind: str
    storage: str
    owner: str

    @classmethod
    def of(cls, kind: str, value: str) -> Holding:
        """Read the value of the parameter ``kind``."""
        storage, _, owner = value.partition("/")
        return cls(kind, storage, owner)

    @property
    def value(self) -> str:
        """Return the value of the parameter."""
        return f"{self.storage}/{self.owner}"


def properties(storages: Mapping[str, NamedStorage]) -> dict[str, str]:
    """Return the cluster properties that ``configured`` reads."""
    written = {}
    for name, storage in storages.items():
        pairs = [(storage.kind, storage.place), *sorted(storage.options.items())]
        written[PROPERTY + name] = ",".join(f"{k}:{_quoted(text)}" for k, text in pairs)
        if storage.is_default:
            written[DEFAULT] = name
    return written


def is_property(name: str) -> bool:
    """Return whether a cluster property is one of these, even if set by hand."""
    return name == DEFAULT or name.startswith(PROPERTY)


def configured(cib: Configuration) -> dict[str, NamedStorage]:
    """Return the storages, sorted by name; a newer vmha may have written any kind."""
    storages = {}
    for key, value in sorted(cib.options.items()):
        if key.startswith(PROPERTY) and value:
            name = key.removeprefix(PROPERTY)
            (kind, _, place), *more = (part.partition(":") for part in value.split(","))
            options = {option: _unquoted(text) for option, _, text in more}
            is_default = cib.options.get(DEFAULT) == name
            storages[name] = NamedStorage(
                name, kind, _unquoted(place), options, is_default
            )
    return storages


def required(cib: Configuration, kind: str, value: str) -> NamedStorage:
    """Return the storage in the value of the parameter ``kind``; raises Refused."""
    name = Holding.of(kind, value).storage
    storage = configured(cib).get(name)
    if storage is None or storage.kind != kind:
        raise Refused(
            f"the cluster has no storage {name} of the kind {kind}: add it to "
            "storages with vmha edit"
        )
    return storage


def holdings(cib: Configuration) -> dict[str, Holding]:
    """Return the volumes of each guest that is on LVM or RBD."""
    return {
        guest: Holding.of(kind, value)
        for guest in cib.guests("vmha", "VirtualMachine")
        for kind in WITH_VOLUMES
        for value in sorted(cib.every_value(guest, kind))
    }


def _quoted(text: str) -> str:
    return text.replace("%", "%25").replace(",", "%2C").replace(" ", "%20")


def _unquoted(text: str) -> str:
    return text.replace("%20", " ").replace("%2C", ",").replace("%25", "%")
