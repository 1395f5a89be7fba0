"""Reads copies back: whether their images are whole, and as they were written.

Called after each backup and by ``vmha backup verify``. The first time, the files'
checksums are recorded; from then on they must be the same. What is inside the guest's
file systems only a restore drill can tell (``trial``).
"""

from __future__ import annotations

import hashlib
import os
import time
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup import images
from vmha.heartbeat.records.copies import CopiedDisk, Copy, at, noted

BLOCK = 4 * 1024 * 1024


def verified(copy: Copy, folder: Path) -> Copy:
    """Verify a copy in the guest's folder and return it with the result, recorded."""
    found, damage = [], ""
    for disk in copy.disks:
        path = folder / copy.name / disk.file
        try:
            digest = sha256(path)
            damage = damage or _damage(disk, digest) or images.check(str(path))
            found.append(disk._replace(sha256=disk.sha256 or digest))
        except (OSError, AgentError) as error:
            damage = damage or f"{disk.file} cannot be read: {_reason(error)}"
            found.append(disk)
    verified_s = time.time()
    changes = {"disks": tuple(found), "verified_s": verified_s, "damage": damage}
    return noted(folder / copy.name, **changes)


def check_chain(folder: Path, name: str) -> None:
    """Verify a copy and those that it needs, before it is used; raises Refused."""
    while name:
        copy = at(folder / name)
        for disk in copy.disks:
            try:
                damage = _damage(disk, sha256(folder / name / disk.file))
            except OSError as error:
                damage = f"{disk.file} cannot be read: {error.strerror}"
            if damage:
                with suppress(Refused):  # the folder may be read-only
                    noted(folder / name, damage=damage)
                raise Refused(
                    f"the copy {name} is damaged: {damage}; choose another one: "
                    f"vmha backup list {copy.guest}"
                )
        name = copy.parent


def _damage(disk: CopiedDisk, digest: str) -> str:
    is_same = disk.sha256 in ("", digest)
    return "" if is_same else f"{disk.file} has changed since it was written"


def _reason(error: Exception) -> str:
    return error.strerror or "" if isinstance(error, OSError) else str(error)


def sha256(path: Path) -> str:
    """Return a file's checksum, read from the storage and not from the page cache."""
    digest = hashlib.sha256()
    with path.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        while block := file.read(BLOCK):
            digest.update(block)
    return digest.hexdigest()
