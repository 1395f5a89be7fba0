"""Which TPMs have a working copy on this node; gone after a reboot, as these are.

Each has a folder with this record and its saver's lock. Stops and monitors read it, so
this module imports little.
"""

from __future__ import annotations

import os

from vmha.agents.protocol import daemon
from vmha.agents.protocol.notes import Notes

FOLDER = "/run/vmha/tpm"
NAME = "record"


class Tpm:
    """A guest's UUID, the volume of its TPM, and the resource that runs it."""

    __slots__ = ("device", "resource", "uuid")

    def __init__(self, uuid: str, device: str, resource: str) -> None:
        self.uuid = uuid
        self.device = device
        self.resource = resource


def folder(uuid: str) -> str:
    """Return the folder of a guest's record."""
    return os.path.join(FOLDER, uuid)


def write(tpm: Tpm) -> None:
    """Record a working copy before it is made; raises OSError."""
    pairs = {"device": tpm.device, "resource": tpm.resource}
    Notes(tpm.uuid, FOLDER).write(NAME, pairs)


def read(uuid: str) -> Tpm | None:
    """Return a guest's record."""
    pairs = Notes(uuid, FOLDER).read(NAME)
    return Tpm(uuid, pairs["device"], pairs["resource"]) if pairs else None


def of_resource(resource: str) -> list[Tpm]:
    """Return the records of a resource; its definition may have changed since."""
    records = map(read, os.listdir(FOLDER) if os.path.isdir(FOLDER) else [])
    return [tpm for tpm in records if tpm and tpm.resource == resource]


def has_saver(uuid: str) -> bool:
    """Return whether a guest's saver runs."""
    return bool(daemon.holder(folder(uuid)))
