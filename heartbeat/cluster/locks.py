"""File locks (flock(2)). They end with the process that has them, or with its node."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

POLL_S = 0.1


def try_lock(file: int | IO[bytes], kind: int = fcntl.LOCK_EX | fcntl.LOCK_NB) -> bool:
    """Lock a file; return False if another process has it."""
    try:
        fcntl.flock(file, kind)
    except BlockingIOError:
        return False
    return True


def lock_on_storage(file: IO[bytes], kind: int) -> bool:
    """Do the same on shared storage, which may have no locks (NFS 3 with nolock)."""
    try:
        return try_lock(file, kind)
    except OSError:
        return True


@contextmanager
def locked(
    path: str,
    busy: str,
    wait: Callable[[str], None] | None = None,
    deadline: Deadline | None = None,
) -> Iterator[int]:
    """Hold a lock of this node, and yield its descriptor.

    If another process has it (until the ``deadline``), raises Refused with ``busy``.
    With ``wait``, that gets the sentence instead, and the wait has no limit.
    """
    os.makedirs(os.path.dirname(path), mode=0o755, exist_ok=True)
    file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        if not (deadline or Deadline(0)).until(lambda: try_lock(file), POLL_S):
            if wait is None:
                raise Refused(busy)
            wait(busy)
            fcntl.flock(file, fcntl.LOCK_EX)
        yield file
    finally:
        os.close(file)


@contextmanager
def exclusive(lock: Path, work: str = "changes the guest's disks") -> Iterator[None]:
    """Keep out other commands that do the same work; raises Refused."""
    with ExitStack() as files:
        try:
            file = files.enter_context(lock.open("ab"))
        except OSError as error:
            raise Refused(f"{lock} cannot be written: {error.strerror}") from error
        is_ours = False
        with suppress(OSError):  # the last holder deletes the file
            if lock_on_storage(file, fcntl.LOCK_EX | fcntl.LOCK_NB):
                is_ours = os.path.samestat(os.fstat(file.fileno()), lock.stat())
        if not is_ours:
            raise Refused(
                f"another command {work}, perhaps on another node: "
                "wait until it has ended"
            )
        try:
            yield
        finally:
            with suppress(OSError):
                lock.unlink()
