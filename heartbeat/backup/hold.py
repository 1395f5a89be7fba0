"""Keeps copies from being deleted while somebody reads them, perhaps on another node.

A copy that is being written has a mark beside it, NAME.unfinished, with its owner: two
clusters may use one folder at the same moment.

Whatever reads a copy for long holds it: a restore, a drill, an off-site transfer. Old
copies are deleted here, after each backup (``node``). The locks are those of the shared
storage (flock(2), also over NFS). They end with the process that has them, or its node.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.locks import lock_on_storage
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import DEFINITION, Copy, Owner

UNFINISHED, DELETED = ".unfinished", ".deleted"
NAMES = "????-??-??T??????Z"
ABANDONED_S = 7 * 86400.0
"""After so long without a write, the unfinished copy of another owner is deleted."""


@contextmanager
def begun(
    folder: Path,
    owner: Owner,
    known: Sequence[Copy],
    taken: Collection[str] = (),
) -> Iterator[Path]:
    """Yield the empty folder of a new copy; it is deleted if the body fails.

    Its name sorts after those of the ``known`` copies, also if a clock was ahead, and
    is not ``taken``. What killed backups have left is removed first. Raises OSError.
    """
    _clear(folder, owner)
    named_s = max([time.time(), *(copies.named_s(one.name) + 1 for one in known)])
    while True:
        place = folder / copies.name_of(named_s)
        named_s += 1
        if not (vfs.exists(place) or place.name in taken):
            with suppress(FileExistsError):
                mark = place.with_suffix(UNFINISHED).open("xb", buffering=0)
                break
    try:
        lock_on_storage(mark, fcntl.LOCK_EX)
        mark.write(str(owner).encode())
        os.fsync(mark.fileno())  # without its owner, a half copy stays for a week
        durable.sync_folder(folder)
        place.mkdir(mode=0o700)
        try:
            yield place
        except BaseException:
            shutil.rmtree(place, ignore_errors=True)
            raise
    finally:
        with suppress(OSError):
            mark.close()
        with suppress(OSError):
            durable.sync_folder(folder)  # the mark must outlast a failed copy
            place.with_suffix(UNFINISHED).unlink()


def _clear(folder: Path, owner: Owner) -> None:
    """Delete the owner's unfinished copies, and those that others have abandoned."""
    for rest in vfs.glob(folder, f"{NAMES}{DELETED}"):
        shutil.rmtree(rest, ignore_errors=True)
    for name in {one.stem for one in vfs.glob(folder, f"{NAMES}*")}:
        place = folder / name
        mark = folder / f"{name}{UNFINISHED}"
        with suppress(OSError), ExitStack() as files:
            is_own = False
            if vfs.exists(mark):
                file = files.enter_context(mark.open("r+b"))
                if not lock_on_storage(file, fcntl.LOCK_EX | fcntl.LOCK_NB):
                    continue
                is_own = file.read() == str(owner).encode() or not vfs.exists(place)
            if not vfs.exists(place / copies.RECORD):
                if not (is_own or _is_abandoned([mark, place, *vfs.glob(place, "*")])):
                    continue
                shutil.rmtree(place, ignore_errors=True)
                durable.sync_folder(folder)
            mark.unlink(missing_ok=True)


def _is_abandoned(paths: Sequence[Path]) -> bool:
    written = [path.stat().st_mtime for path in paths if vfs.exists(path)]
    return time.time() - max(written, default=0.0) > ABANDONED_S


@contextmanager
def held(folder: Path, name: str) -> Iterator[None]:
    """Hold a copy of a guest and those that it needs; raises Refused if one is gone."""
    with ExitStack() as files:
        needed = name
        while needed:
            place = folder / needed
            try:
                file = files.enter_context((place / DEFINITION).open("rb"))
            except OSError as error:
                raise Refused(f"{place} cannot be read: {error.strerror}") from error
            lock_on_storage(file, fcntl.LOCK_SH)
            needed = copies.at(place).parent
        yield


def delete(place: Path) -> bool:
    """Delete a copy; return False if somebody reads it, and it stays."""
    with ExitStack() as files:
        with suppress(OSError):  # a copy without a definition is no use to anybody
            file = files.enter_context((place / DEFINITION).open("r+b"))
            if not lock_on_storage(file, fcntl.LOCK_EX | fcntl.LOCK_NB):
                return False
        with suppress(OSError):  # if we are killed, the next backup removes the rest
            place = place.rename(place.with_suffix(DELETED))
            durable.sync_name(place)
        (place / copies.RECORD).unlink(missing_ok=True)
        durable.sync_name(place / copies.RECORD)  # no record may outlast its disks
    shutil.rmtree(place, ignore_errors=True)
    return True
