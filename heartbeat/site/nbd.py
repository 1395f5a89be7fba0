"""Reads and writes the blocks of a disk that QEMU serves: an export, or an image.

Called at both ends of the line. A disk that does not answer raises Refused in time.
Source: NetworkBlockDevice/nbd, doc/proto.md.
"""

from __future__ import annotations

import os
import socket
import struct
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from tempfile import TemporaryDirectory, TemporaryFile

from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.process import PATH
from vmha.heartbeat.storage.progress import STALLS_S

MOST_BYTES = 4 * 1024**2
MOST_ZEROED = 1024**3
CLOSES_S = 30.0
# The listening socket is passed as by systemd. The server must not outlive us, for it
# locks the image; $0 shows whether we have died before setpriv could arrange that.
_TIED = ("/usr/bin/setpriv", "--pdeathsig", "KILL", "/bin/sh", "-c")
_SERVE = (
    '[ "$PPID" = "$0" ] && export LISTEN_FDS=1 LISTEN_PID=$$ && '
    'exec qemu-nbd "$@" 3<&0 </dev/null'
)
_READ, _WRITE, _DISCONNECT, _FLUSH, _ZERO, _STATUS = 0, 1, 2, 3, 6, 7
_GO, _STRUCTURED, _SET_CONTEXT = 7, 8, 10
_ACK, _INFO = 1, 3
_DATA = 1
_EXTENTS = 5
_FAILED = 1 << 15
_REQUEST, _SIMPLE = 0x25609513, 0x67446698
_READS_ZERO = 2
_ERRORS = {1: "it is read-only", 5: "input/output error", 28: "no space left"}


class Disk:
    """One connection; every method raises Refused."""

    def __init__(self, server: socket.socket, export: str, name: str) -> None:
        self._server = server
        self.name = name
        server.settimeout(STALLS_S)
        self._take(18)
        self._put(struct.pack(">I", 1))  # fixed newstyle
        named = _counted(export.encode())
        self._option(_STRUCTURED, b"")
        self._option(_SET_CONTEXT, named + b"\0\0\0\1" + _counted(b"base:allocation"))
        self.size_bytes = self._option(_GO, named + b"\0\0")

    def read(self, at: int, length: int) -> bytes:
        """Return a range."""
        data = bytearray(length)
        for start, count in pieces(at, length, MOST_BYTES):
            for chunk in self._ask(_READ, start, count):  # holes stay zero
                first = int.from_bytes(chunk[:8], "big") - at
                data[first : first + len(chunk) - 8] = memoryview(chunk)[8:]
        return bytes(data)

    def write(self, at: int, data: bytes) -> None:
        """Write a range."""
        for start, count in pieces(0, len(data), MOST_BYTES):
            self._ask(_WRITE, at + start, count, data[start : start + count])

    def zero(self, at: int, length: int) -> None:
        """Zero a range, and free its room."""
        for start, count in pieces(at, length, MOST_ZEROED):
            self._ask(_ZERO, start, count)

    def flush(self) -> None:
        """Return when the storage has all that was written."""
        self._ask(_FLUSH, 0, 0)

    def is_hole(self, at: int, length: int) -> bool:
        """Return whether a range is known to be zero without reading it."""
        end = at + length
        while at < end:
            chunks = self._ask(_STATUS, at, min(end - at, MOST_ZEROED))
            for count, flags in struct.iter_unpack(">II", chunks[0][4:]):
                if at < end and not flags & _READS_ZERO:
                    return False
                at += count
        return True

    def leave(self) -> None:
        """Say that no request follows; QEMU logs an error otherwise."""
        with suppress(OSError):
            goodbye = struct.pack(">IHH20x", _REQUEST, 0, _DISCONNECT)
            self._server.setblocking(False)
            self._server.send(goodbye, socket.MSG_NOSIGNAL)

    def _option(self, option: int, data: bytes) -> int:
        """Negotiate; return the export's size if the server has named it."""
        self._put(b"IHAVEOPT" + struct.pack(">I", option) + _counted(data))
        kind = size_bytes = 0
        while kind != _ACK:
            kind, length = struct.unpack(">12xII", self._take(20))
            reply = self._take(length)
            if kind >> 31:
                raise Refused(f"{self.name}: {reply.decode(errors='replace')}")
            if kind == _INFO and reply[:2] == b"\0\0":
                size_bytes = int.from_bytes(reply[2:10], "big")
        return size_bytes

    def _ask(
        self, verb: int, at: int, count: int, data: bytes = b""
    ) -> list[bytearray]:
        self._put(struct.pack(">IHH8xQI", _REQUEST, 0, verb, at, count) + data)
        chunks = []
        is_done = False
        error = 0
        while not is_done:
            magic, flags, kind = struct.unpack(">IHH8x", self._take(16))
            if magic == _SIMPLE:
                error = flags << 16 | kind
                break
            chunk = self._take(int.from_bytes(self._take(4), "big"))
            is_done = bool(flags & 1)
            if kind & _FAILED:
                error = int.from_bytes(chunk[:4], "big")
            elif kind in (_DATA, _EXTENTS):
                chunks.append(chunk)
        if error:
            raise Refused(f"{self.name}: {_ERRORS.get(error, f'NBD error {error}')}")
        return chunks

    def _put(self, data: bytes) -> None:
        try:
            self._server.sendall(data, socket.MSG_NOSIGNAL)
        except OSError as error:
            raise Refused(f"{self.name} does not answer: {error}") from error

    def _take(self, length: int) -> bytearray:
        data = bytearray(length)
        rest = memoryview(data)
        try:
            while rest:
                if not (count := self._server.recv_into(rest)):
                    raise Refused(f"QEMU has stopped serving {self.name}")
                rest = rest[count:]
        except OSError as error:
            raise Refused(f"{self.name} does not answer: {error}") from error
        return data


def pieces(at: int, length: int, most: int) -> Iterator[tuple[int, int]]:
    """Yield the starts and lengths of a range, cut at the multiples of ``most``."""
    end = at + length
    while at < end:
        count = min(most - at % most, end - at)
        yield at, count
        at += count


def _counted(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data


@contextmanager
def connected(path: str, export: str) -> Iterator[Disk]:
    """Open an export at a socket; raises Refused."""
    with socket.socket(socket.AF_UNIX) as server:
        server.settimeout(STALLS_S)
        if server.connect_ex(path):
            raise Refused(f"QEMU does not serve {export} at {path}")
        disk = Disk(server, export, export)
        try:
            yield disk
        finally:
            disk.leave()


@contextmanager
def opened(path: str, kind: str, is_written: bool = False) -> Iterator[Disk]:
    """Open an image; raises Refused, also if QEMU's locks forbid it."""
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
                disk = Disk(server, "", path)
            except Refused as error:
                complaints.seek(0)
                said = complaints.read().decode(errors="replace").split()
                raise Refused(" ".join(said) or str(error)) from error
            yield disk
        finally:
            server.close()
            with suppress(subprocess.TimeoutExpired):
                child.wait(CLOSES_S)
            child.kill()
