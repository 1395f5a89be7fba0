"""Reads and writes the blocks of a disk that QEMU serves: an export, or an image.

Called at both ends of the line. libnbd speaks the protocol. Its blocking calls have no
time limit and ignore signals, so each request is only begun there, and awaited here.
A disk that does not answer raises Refused in time.
"""

from __future__ import annotations

import errno
import os
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Any

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.process import PATH
from vmha.heartbeat.storage.progress import STALLS_S

MOST_BYTES = 4 * 1024**2
MOST_ZEROED = 1024**3
CLOSES_S = 30.0
POLL_MS = 200  # a signal waits at most so long
# The listening socket is passed as by systemd. The server must not outlive us, for it
# locks the image; $0 shows whether we have died before setpriv could arrange that.
_TIED = ("/usr/bin/setpriv", "--pdeathsig", "KILL", "/bin/sh", "-c")
_SERVE = (
    '[ "$PPID" = "$0" ] && export LISTEN_FDS=1 LISTEN_PID=$$ && '
    'exec qemu-nbd "$@" 3<&0 </dev/null'
)
_ERRORS = {
    errno.EPERM: "it is read-only",
    errno.EIO: "input/output error",
    errno.ENOSPC: "no space left",
}
_LOST = (errno.ENOTCONN, errno.EPIPE, errno.ECONNRESET)


class ServedDisk:
    """One connection; every method raises Refused."""

    def __init__(self, server: socket.socket, export: str, name: str) -> None:
        self.name = name
        self._libnbd = _library()
        self._handle = handle = self._libnbd.NBD()
        with self._refusing():
            handle.set_export_name(export)
            handle.add_meta_context(self._libnbd.CONTEXT_BASE_ALLOCATION)
            # QEMU aligns the requests of a client that has not asked for its limits.
            handle.set_request_block_size(False)
            handle.aio_connect_socket(server.dup().detach())  # libnbd closes it
            self._wait(lambda: not handle.aio_is_connecting())
            self.size_bytes: int = handle.get_size()

    def read(self, at: int, length: int) -> bytes:
        """Return a range."""
        data = bytearray(length)
        for start, count in pieces(at, length, MOST_BYTES):
            part = memoryview(data)[start - at : start - at + count]
            self._request(self._handle.aio_pread, part, start)
        return bytes(data)

    def write(self, at: int, data: bytes) -> None:
        """Write a range."""
        for start, count in pieces(0, len(data), MOST_BYTES):
            part = memoryview(data)[start : start + count]
            self._request(self._handle.aio_pwrite, part, at + start)

    def zero(self, at: int, length: int) -> None:
        """Zero a range, and free its room."""
        for start, count in pieces(at, length, MOST_ZEROED):
            self._request(self._handle.aio_zero, count, start)

    def flush(self) -> None:
        """Return when the storage has all that was written."""
        self._request(self._handle.aio_flush)

    def is_hole(self, at: int, length: int) -> bool:
        """Return whether a range is known to be zero without reading it."""
        end = at + length
        while at < end:
            extents = self._extents(at, min(end - at, MOST_ZEROED))
            if not extents:
                return False
            for count, flags in extents:
                if at < end and not flags & self._libnbd.STATE_ZERO:
                    return False
                at += count
        return True

    def leave(self) -> None:
        """Say that no request follows; QEMU logs an error otherwise."""
        with suppress(self._libnbd.Error):
            self._handle.aio_disconnect()

    def _extents(self, at: int, length: int) -> list[tuple[int, int]]:
        """Return lengths and flags from the start of a range; QEMU may tell a part."""
        found: list[tuple[int, int]] = []

        def note(_context: str, _at: int, numbers: list[int], _error: object) -> int:
            found.extend(zip(numbers[::2], numbers[1::2]))
            return 0

        self._request(self._handle.aio_block_status, length, at, note)
        return found

    def _request(self, begin: Callable[..., int], *arguments: object) -> None:
        if self._handle.aio_is_dead():
            raise Refused(f"QEMU has stopped serving {self.name}")
        with self._refusing():
            cookie = begin(*arguments)
            self._wait(lambda: self._handle.aio_command_completed(cookie))

    def _wait(self, is_done: Callable[[], bool]) -> None:
        silence = Deadline(STALLS_S)
        while not is_done():
            if self._handle.poll(POLL_MS):
                silence = Deadline(STALLS_S)
            elif silence.expired():
                raise Refused(f"{self.name} does not answer: timed out")

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        try:
            yield
        except self._libnbd.Error as error:
            if self._handle.aio_is_closed() or error.errnum in _LOST:
                raise Refused(f"QEMU has stopped serving {self.name}") from error
            reason = _ERRORS.get(error.errnum, error.string)
            raise Refused(f"{self.name}: {reason}") from error


def _library() -> Any:
    """Return libnbd's module; a workstation that only plans does not need it."""
    try:
        import nbd
    except ImportError as error:
        raise Refused(
            "replicas need libnbd: install the package python3-libnbd; a virtual "
            "environment sees it only with --system-site-packages"
        ) from error
    return nbd


def pieces(at: int, length: int, most: int) -> Iterator[tuple[int, int]]:
    """Yield the starts and lengths of a range, cut at the multiples of ``most``."""
    end = at + length
    while at < end:
        count = min(most - at % most, end - at)
        yield at, count
        at += count


@contextmanager
def connected(path: str, export: str) -> Iterator[ServedDisk]:
    """Open an export at a socket; raises Refused."""
    with socket.socket(socket.AF_UNIX) as server:
        server.settimeout(STALLS_S)
        if server.connect_ex(path):
            raise Refused(f"QEMU does not serve {export} at {path}")
        try:
            disk = ServedDisk(server, export, export)
            try:
                yield disk
            finally:
                disk.leave()
        finally:
            _hang_up(server)


@contextmanager
def opened(path: str, kind: str, is_written: bool = False) -> Iterator[ServedDisk]:
    """Open an image; raises Refused, also if QEMU's locks forbid it."""
    _library()  # without a client, qemu-nbd would not end by itself
    mode = "--discard=unmap" if is_written else "--read-only"
    words = [*_TIED, _SERVE, str(os.getpid()), mode, "--cache=writeback", "-f", kind]
    with socket.socket(socket.AF_UNIX) as server, TemporaryFile() as complaints:
        with socket.socket(socket.AF_UNIX) as door, TemporaryDirectory() as folder:
            door.bind(f"{folder}/nbd")
            door.listen()
            server.connect(f"{folder}/nbd")
            child = subprocess.Popen(
                [*words, "--", path],
                stdin=door.fileno(),
                stdout=complaints,
                stderr=complaints,
                env={"PATH": PATH, "LC_ALL": "C"},
                start_new_session=True,
            )
        try:
            try:
                disk = ServedDisk(server, "", path)
            except Refused as error:
                complaints.seek(0)
                said = complaints.read().decode(errors="replace").split()
                raise Refused(" ".join(said) or str(error)) from error
            yield disk
        finally:
            _hang_up(server)
            with suppress(subprocess.TimeoutExpired):
                child.wait(CLOSES_S)
            child.kill()


def _hang_up(server: socket.socket) -> None:
    """End the connection now; libnbd keeps its descriptor while a disk exists."""
    with suppress(OSError):
        server.shutdown(socket.SHUT_RDWR)
