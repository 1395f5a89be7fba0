"""Keeps copies from being deleted while somebody reads them, perhaps on another node.

Whatever reads a copy for long holds it: a restore, a drill, an off-site transfer. Old
copies are deleted here, after each backup (``node``). The locks are those of the shared
storage (flock(2), also over NFS). They end with the process that has them, or its node.
"""

from __future__ import annotations

import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import DEFINITION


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
            _lock(file, fcntl.LOCK_SH)
            needed = copies.at(place).parent
        yield


@contextmanager
def exclusive(lock: Path) -> Iterator[None]:
    """Keep out other commands that change a guest's disks; raises Refused."""
    with ExitStack() as files:
        try:
            file = files.enter_context(lock.open("ab"))
        except OSError as error:
            raise Refused(f"{lock} cannot be written: {error.strerror}") from error
        is_ours = False
        with suppress(OSError):  # the last holder deletes the file
            if _lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB):
                is_ours = os.path.samestat(os.fstat(file.fileno()), lock.stat())
        if not is_ours:
            raise Refused(
                "another command changes the guest's disks, perhaps on another node: "
                "wait until it has ended"
            )
        try:
            yield
        finally:
            with suppress(OSError):
                lock.unlink()


def delete(place: Path) -> bool:
    """Delete a copy; return False if somebody reads it, and it stays."""
    with ExitStack() as files:
        with suppress(OSError):  # a copy without a definition is no use to anybody
            file = files.enter_context((place / DEFINITION).open("r+b"))
            if not _lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB):
                return False
        (place / copies.RECORD).unlink(missing_ok=True)
        shutil.rmtree(place, ignore_errors=True)
    return True


def _lock(file: IO[bytes], kind: int) -> bool:
    """Lock a file; return False if another process has it."""
    try:
        fcntl.flock(file, kind)
    except BlockingIOError:
        return False
    except OSError:  # storage without locks, such as NFS 3 with the option nolock
        return True
    return True
