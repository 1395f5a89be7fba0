"""What the processes of one node tell each other about a mirror: files below /run.

A mark stays until it is cleared. A lock ends with its process, so that a killed agent
or handler leaves no request behind.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

FOLDER = "/run/vmha/mirror"
SPLIT = "split"  # mark: DRBD has found a split brain; it outlasts a boot
SURPLUS = "surplus"  # mark: demote it as soon as nothing has it open
UNSURE = "unsure"  # mark, and question to the peer: see ``agreement``
THAWED = "thawed"  # mark: its I/O was frozen until then
ROLE = "role"  # lock: its role is being changed
TRUSTED = "trusted"  # lock: a person has declared this copy the valid one
FENCE = "fence"  # lock of all mirrors: the fencer is being asked
OUTDATE = "outdate"  # lock, and request to the peer: mark your copy as outdated
PROMOTE = "promote"  # lock, and request to the peer: become the second primary
KEEPER, ALIVE, PUBLISHED = "", "alive", "published"  # its marks; no mirror has its name
POLL_S = 0.05


def put(name: str, kind: str) -> None:
    """Set a mark, or renew it."""
    os.close(_opened(name, kind))
    now_s = time.monotonic()  # a clock that is set does not age a mark
    with suppress(FileNotFoundError):
        os.utime(_path(name, kind), (now_s, now_s))


def clear(name: str, kind: str) -> None:
    """Remove a mark."""
    with suppress(FileNotFoundError):
        os.unlink(_path(name, kind))


def has(name: str, kind: str, within_s: float = float("inf")) -> bool:
    """Return whether a mark is set."""
    try:
        return time.monotonic() - os.stat(_path(name, kind)).st_mtime <= within_s
    except FileNotFoundError:
        return False


@contextmanager
def held(name: str, kind: str, deadline: Deadline) -> Iterator[str]:
    """Hold a lock, and yield a token that no other holder has; raises Refused."""
    with open(_opened(name, kind), "wb", buffering=0) as file:
        if not deadline.until(lambda: _locks(file.fileno(), fcntl.LOCK_EX), POLL_S):
            raise Refused(f"another process is changing the mirror {name}")
        token = os.urandom(8).hex()
        file.write(token.encode())
        yield token


def token_of(name: str, kind: str) -> str:
    """Return the token of a lock's holder, "" if it has none."""
    try:
        with open(_path(name, kind), encoding="ascii") as file:
            return "" if _locks(file.fileno(), fcntl.LOCK_SH) else file.read()
    except FileNotFoundError:
        return ""


def _locks(descriptor: int, mode: int) -> bool:
    try:
        fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _opened(name: str, kind: str) -> int:
    os.makedirs(FOLDER, mode=0o700, exist_ok=True)
    return os.open(_path(name, kind), os.O_WRONLY | os.O_CREAT, 0o600)


def _path(name: str, kind: str) -> str:
    if kind == SPLIT:
        from vmha.agents.mirror import resource  # not for each monitor

        return f"{resource.path_of(name)}.{SPLIT}"
    return os.path.join(FOLDER, f"{name}.{kind}")
