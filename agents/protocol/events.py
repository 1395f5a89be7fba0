"""Appends what an agent has done to this node's event log, for ``vmha history``.

Called by ``agent.run`` after each operation but successful monitors, by fence agents,
by GuestWatch and by the command. One line of JSON for each event, in one write. No
record may delay an operation, and none may fail it. So a process of its own writes: if
the disk hangs, it alone hangs with it. (A thread would keep the whole process from
ending, until Pacemaker's timeout.) Until it has ended, further events are dropped. The
packages make the log's folder; without it nothing is written.
"""

from __future__ import annotations

import os
import time

from vmha.agents.protocol import linux

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import NoReturn

PATH = "/var/log/vmha/events"
PATIENCE_S = 0.3
MOST_BYTES = 8 * 1024 * 1024  # then the file becomes PATH.1, and the old one is deleted
DESCRIPTORS = 1024  # to close: a pipe or lock of the agent must not stay open
OPEN = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC


def add(kind: str, subject: str, path: str = "", **facts: object) -> bool:
    """Append an event of now; return whether it is written.

    ``facts`` are the further fields of ``heartbeat.records.event.Event``; ``at_s`` is
    among them for what happened earlier.
    """
    import fcntl  # noqa: F401 - not after the fork
    import json  # 3 ms, which no monitor pays

    event = {"at_s": round(time.time(), 6), "kind": kind, "subject": subject, **facts}
    line = json.dumps(event, separators=(",", ":")) + "\n"
    try:
        if _late and os.waitpid(_late[0], os.WNOHANG)[0] == 0:
            return False
        _late.clear()
        writer = os.fork()
        if not writer:
            _append(path or PATH, line.encode())
        return _has_written(writer)
    except OSError:
        _late.clear()
        return False


_late: list[int] = []
"""The process that still hangs on the disk, if there is one."""


def _has_written(writer: int) -> bool:
    """Wait for the writing process, but not for long."""
    import select

    ended = linux.pidfd_open(writer)
    try:
        waiting = select.poll()
        waiting.register(ended, select.POLLIN)
        if waiting.poll(PATIENCE_S * 1000):
            return os.waitpid(writer, 0)[1] == 0
        _late.append(writer)
        return False
    finally:
        os.close(ended)


def _append(path: str, line: bytes) -> NoReturn:
    """Write the line and end this process."""
    exit_code = 1
    try:
        os.closerange(0, DESCRIPTORS)
        os.write(_opened(path), line)
        exit_code = 0
    finally:
        os._exit(exit_code)


def _opened(path: str) -> int:
    """Return the log, locked and with room; a full one is renamed before.

    Who has waited for the lock may hold the renamed file, and opens the new one.
    """
    import fcntl

    while True:
        descriptor = os.open(path, OPEN, 0o640)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        status = os.fstat(descriptor)
        is_current = _is_at(path, status)
        if is_current and status.st_size <= MOST_BYTES:
            return descriptor
        if is_current:
            os.rename(path, f"{path}.1")
        os.close(descriptor)


def _is_at(path: str, status: os.stat_result) -> bool:
    try:
        return os.path.samestat(os.stat(path), status)
    except FileNotFoundError:
        return False
