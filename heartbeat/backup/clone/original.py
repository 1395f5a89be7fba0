"""The copy from which new guests are made: a backup, or one that is made for them.

A temporary copy lies beside the new disks, where the original's node can write it. It
is made only after consent, so the plan uses an ``outline`` of it.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.create import dispatch
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.lookup import definition_of, disks_of_others
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import ARCHIVE, DEFINITION, NVRAM, CopiedDisk, Copy
from vmha.heartbeat.storage import staging
from vmha.heartbeat.storage.interface import VolumeStorage

PREFIX = ".vmha-original"


class Original(NamedTuple):
    """The folder of a copy; ``chain`` has that copy, and then those that it needs."""

    place: Path
    chain: Sequence[Copy]


def of_backup(store: Store, copy: Copy) -> Original:
    """Return a backup; raises Refused if it is incomplete."""
    chain = copies.ancestors(copy, store.read())
    if chain is None:
        raise Refused(f"a backup that {copy.name} needs is missing")
    return Original(store.folder / copy.name, chain)


@contextmanager
def temporary(
    context: Context, guest: str, folder: Path, name: str
) -> Iterator[Original]:
    """Copy a guest as it is now, for the clone ``name``; raises AgentError, OSError.

    What a killed command has left for that name is deleted first.
    """
    prefix = f"{PREFIX}.{name}"
    with exclusive(folder / f"{prefix}.vmha-lock", f"makes {name}"):
        for left in staging.earlier(folder, prefix):
            left.close()
        scratch = staging.begin(folder, prefix)
        try:
            copy = dispatch.copy_into(context, guest, scratch.folder)
            yield Original(scratch.folder / copy.name, [copy])
        finally:
            scratch.close()


@contextmanager
def outline(
    context: Context, cib: Configuration, name: str, is_stopped: bool
) -> Iterator[Original]:
    """Yield a copy without a name and without data; raises AgentError.

    Its size counts only image files: that of other disks shows while they are copied.
    """
    guest = Guest.of(cib, name)
    storage = guest.storage(context).volumes
    proof = StopProof(context, name) if is_stopped else None
    definition = definition_of(name, guest.parameters)
    if folders.is_container(definition):
        own, _ = folders.to_copy(name, definition, disks_of_others(cib, name))
        parts = [CopiedDisk(f.target, f.name, f.source, ARCHIVE, 0) for f in own]
    else:
        chosen, _ = proof.disks() if proof and not storage else disks.chosen(definition)
        parts = [
            CopiedDisk(d.target, d.target, d.source, d.kind, _size(d.source, storage))
            for d in chosen
        ]
    if not parts:
        raise Refused(f"guest {name} has no disk that can be copied")
    size_bytes = sum(part.size_bytes for part in parts)
    copy = Copy(name, "", 0.0, "", tuple(parts), size_bytes, was_stopped=is_stopped)
    with TemporaryDirectory() as folder:
        Path(folder, DEFINITION).write_text(definition.xml(), "utf-8")
        _outline_variables(definition, Path(folder, NVRAM), storage)
        yield Original(Path(folder), [copy])


def _outline_variables(
    definition: Document, file: Path, storage: VolumeStorage | None
) -> None:
    """Assume that the UEFI variables exist: they may be on the original's node."""
    if path := disks.nvram_device(definition) or firmware.nvram_path(definition):
        file.write_bytes(bytes(_size(path, storage)))


def _size(path: str, storage: VolumeStorage | None) -> int:
    if storage and (volume := storage.find(path)):
        return storage.size_bytes(volume)
    return os.stat(path).st_blocks * 512 if os.path.isfile(path) else 0
