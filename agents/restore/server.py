"""Serves the images of a backup over NBD, read-only, and only verified blocks of them.

Run by the ``keeper``. QEMU reads them as qcow2, so it skips their holes and unpacks
what is compressed. A damaged block is answered with an I/O error. While the storage
fails, a request waits, as on a hard mount: an error would stop the guest.

Source: the NBD protocol (doc/proto.md). This is its "Baseline": fixed newstyle with
simple replies. QEMU asks for structured replies and extended headers, and does without.
"""

from __future__ import annotations

import errno
import json
import select
import socket
import struct
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from vmha.agents.restore import overlay
from vmha.agents.restore.blocks import BLOCK_BYTES, Mismatch, VerifiedFile, check_block
from vmha.agents.restore.overlay import Layer, Needs, Overlay

RETRY_S = 1.0
SILENT_S = 30.0
CACHED_BLOCKS = 4
SECTOR = 512
MOST_OPTION_BYTES = 8192
MOST_READ_BYTES = 32 * 1024**2

_HAS_OPTION = b"IHAVEOPT"
_FIXED_NEWSTYLE = 1
_GREETING = b"NBDMAGIC" + _HAS_OPTION + b"\0\1"  # it offers _FIXED_NEWSTYLE
_OPTION = struct.Struct(">8sII")
_OPTION_REPLY = struct.Struct(">QIII")
_REQUEST = struct.Struct(">I2xH8sQI")
_REPLY = struct.Struct(">II8s")
_OPTION_MAGIC, _REQUEST_MAGIC, _REPLY_MAGIC = 0x3E889045565A9, 0x25609513, 0x67446698
_EXPORT_NAME, _ABORT, _LIST, _DESCRIBE, _GO = 1, 2, 3, 6, 7
_ACK, _LISTED, _INFO, _UNSUPPORTED, _UNKNOWN = 1, 2, 3, 2**31 + 1, 2**31 + 6
_READ_ONLY = 3  # with the flag that there are flags
_READ, _WRITE, _DISCONNECT = 0, 1, 2


class Server:
    """Listens at once, or raises OSError. ``damage`` is by layer and block."""

    def __init__(
        self, image: Overlay, needs: Needs, admits: Callable[[socket.socket], bool]
    ) -> None:
        self.image = image
        self.layers = needs.layers
        self.damage: dict[tuple[Layer, int], str] = {}
        self.sessions: set[_Session] = set()
        self._admits = admits
        self._listener = socket.create_server((image.address, overlay.PORT))

    def run(self) -> None:
        """Give each client a thread, for ever."""
        while True:
            connection, _ = self._listener.accept()
            with suppress(OSError):  # it has left already
                if self._admits(connection):
                    threading.Thread(target=self._serve, args=(connection,)).start()
                    continue
            connection.close()

    def unreadable(self) -> str:
        """Return why a request waits for the storage, "" if none does."""
        reasons = (session.unreadable() for session in self.sessions.copy())
        return min(filter(None, reasons), default="")

    def finds_repair(self) -> bool:
        """Read damaged blocks again; return whether the last one is sound now."""
        damaged = list(self.damage)
        for layer, number in damaged:
            try:
                check_block(layer, number)
            except (Mismatch, OSError):
                return False
            self.damage.pop((layer, number), None)
        return bool(damaged)

    def _serve(self, connection: socket.socket) -> None:
        with connection, suppress(OSError, EOFError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            session = _Session(self, connection, self._negotiate(connection))
            self.sessions.add(session)
            try:
                session.answer()
            finally:
                self.sessions.remove(session)
                session.close()

    def _negotiate(self, connection: socket.socket) -> int:
        """Return the number of the layer that the client has chosen."""

        def reply(kind: int, data: bytes = b"") -> None:
            head = _OPTION_REPLY.pack(_OPTION_MAGIC, option, kind, len(data))
            connection.sendall(head + data)

        names = [self.image.export(n).encode() for n in range(len(self.layers))]
        connection.sendall(_GREETING)
        if int.from_bytes(_received(connection, 4), "big") & ~_FIXED_NEWSTYLE:
            raise EOFError
        while True:
            option, data = _option(connection)
            name = data[4 : 4 + int.from_bytes(data[:4], "big")]
            if option == _ABORT:
                reply(_ACK)
                raise EOFError
            if option == _LIST:
                for listed in names:
                    reply(_LISTED, len(listed).to_bytes(4, "big") + listed)
                reply(_ACK)
            elif option not in (_DESCRIBE, _GO):
                reply(_UNSUPPORTED)
            elif name not in names:
                reply(_UNKNOWN)
            else:
                number = names.index(name)
                size_bytes = _padded(self.layers[number].size_bytes)
                reply(_INFO, struct.pack(">HQH", 0, size_bytes, _READ_ONLY))
                reply(_ACK)
                if option == _GO:
                    return number


class _Session:
    """One client of one layer; OSError or EOFError ends it."""

    def __init__(self, server: Server, connection: socket.socket, number: int) -> None:
        self._server = server
        self._connection = connection
        self._layer = server.layers[number]
        self._backing = f"json:{json.dumps(server.image.source(number + 1))}".encode()
        self._file: VerifiedFile | None = None
        self._cache: dict[int, bytes] = {}
        self._since_s: float | None = None
        self._error = ""

    def answer(self) -> None:
        """Answer reads, and all other requests with an error."""
        while True:
            request = _received(self._connection, _REQUEST.size)
            magic, command, cookie, at, length = _REQUEST.unpack(request)
            if magic != _REQUEST_MAGIC or command == _DISCONNECT:
                return
            error, pieces = self._result(command, at, length)
            head = _REPLY.pack(_REPLY_MAGIC, error, cookie)
            self._connection.sendall(b"".join([head, *pieces]))

    def unreadable(self) -> str:
        since_s = self._since_s
        reason = self._error
        if since_s is not None and time.monotonic() - since_s > SILENT_S:
            reason = reason or "its storage does not answer"
        return reason and f"{self._layer.file} cannot be read ({reason})"

    def close(self) -> None:
        """A later read opens the file anew: it may be repaired, or mounted again."""
        if self._file:
            with suppress(OSError):
                self._file.close()
        self._file = None

    def _result(
        self, command: int, at: int, length: int
    ) -> tuple[int, list[memoryview]]:
        if command == _WRITE:
            for start in range(0, length, BLOCK_BYTES):  # its data follow the request
                _received(self._connection, min(BLOCK_BYTES, length - start))
            return errno.EPERM, []
        end = at + length
        is_inside = at < end <= _padded(self._layer.size_bytes)
        if command != _READ or length > MOST_READ_BYTES or not is_inside:
            return errno.EINVAL, []
        pieces = []
        for start in range(at - at % BLOCK_BYTES, end, BLOCK_BYTES):
            try:
                block = memoryview(self._block(start // BLOCK_BYTES))
            except Mismatch:
                return errno.EIO, []
            pieces.append(block[max(0, at - start) : end - start])
        return 0, pieces

    def _block(self, number: int) -> bytes:
        if number not in self._cache:
            if len(self._cache) == CACHED_BLOCKS:
                del self._cache[next(iter(self._cache))]
            data = self._verified(number).ljust(BLOCK_BYTES, b"\0")
            self._cache[number] = data if number else _based_on(self._backing, data)
        return self._cache[number]

    def _verified(self, number: int) -> bytes:
        key = (self._layer, number)
        self._since_s = time.monotonic()
        try:
            data = self._awaited(number)
        except Mismatch as error:
            self._server.damage[key] = str(error)
            self.close()
            raise
        finally:
            self._since_s = None
            self._error = ""
        self._server.damage.pop(key, None)
        return data

    def _awaited(self, number: int) -> bytes:
        while True:
            try:
                self._file = self._file or VerifiedFile(self._layer)
                return self._file.block(number)
            except OSError as error:
                self._error = str(error.strerror)
            self.close()
            hangup = select.poll()
            hangup.register(self._connection, select.POLLRDHUP)
            if hangup.poll(RETRY_S * 1000):
                raise EOFError


def _based_on(name: bytes, block: bytes) -> bytes:
    """Let a header that names a backing file name the next layer's export instead."""
    offset, _ = overlay.BACKING.unpack_from(block, overlay.BACKING_AT)
    if not offset:
        return block
    changed = bytearray(block)  # the name is the last thing in the first cluster
    overlay.BACKING.pack_into(changed, overlay.BACKING_AT, offset, len(name))
    changed[offset : offset + len(name)] = name
    return bytes(changed)


def _padded(size_bytes: int) -> int:
    return size_bytes + -size_bytes % SECTOR


def _option(connection: socket.socket) -> tuple[int, bytes]:
    """Return the next option and its data. Only a hang-up can refuse EXPORT_NAME."""
    magic, option, length = _OPTION.unpack(_received(connection, _OPTION.size))
    if magic != _HAS_OPTION or option == _EXPORT_NAME or length > MOST_OPTION_BYTES:
        raise EOFError
    return option, _received(connection, length)


def _received(connection: socket.socket, length: int) -> bytes:
    data = b""
    while len(data) < length:
        piece = connection.recv(length - len(data))
        if not piece:
            raise EOFError
        data += piece
    return data
