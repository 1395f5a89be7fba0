"""The connections of an attachment, and the threads that serve them.

Between two relays everything travels in records: length, content, HMAC-SHA256. Each
direction has its own key, made from the cluster's secret, the guest's UUID and a random
number of each side. Records are numbered. So nobody without the secret can add, change,
repeat or reflect one. The content is not encrypted.
"""

from __future__ import annotations

import hmac
import json
import os
import socket
import struct
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from vmha.agents.lockstep.control import Settings
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, BadOnThisNode, Refused, Unreachable

GREETING = b"vmha lockstep 1\n"
CHUNK_BYTES = 1 << 20
DIGEST_BYTES = 32
LEAST_KEY_BYTES = 16
ANSWERS_S = 10.0
STEP_S = 120.0  # for a step that does not hold the guest up

WORD = struct.Struct(">I")
# What the secondary's QEMU says: COLOMessage in qapi/migration.json.
READY, REPLY, RECEIVED, LOADED = 0, 2, 5, 6


class Link:
    """An authenticated connection; one thread may send while another receives."""

    def __init__(self, peer: socket.socket, settings: Settings, calls: bool) -> None:
        self.socket = peer
        key = secret(settings.key_file)
        own = os.urandom(DIGEST_BYTES)
        peer.settimeout(ANSWERS_S)
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        peer.sendall(GREETING + own)
        if exactly(peer, len(GREETING)) != GREETING:
            raise Refused(f"port {settings.port} has no relay of this version")
        other = exactly(peer, DIGEST_BYTES)
        nonces = own + other if calls else other + own
        session = GREETING + settings.uuid.lower().encode() + nonces
        self._sending = hmac.digest(key, session + bytes([calls]), "sha256")
        self._receiving = hmac.digest(key, session + bytes([not calls]), "sha256")
        self._sent = self._received = 0
        self.send(b"")
        self.receive()

    def send(self, content: bytes) -> None:
        """Send at most CHUNK_BYTES."""
        self._sent += 1
        digest = _digest(self._sending, self._sent, content)
        self.socket.sendall(b"".join((WORD.pack(len(content)), content, digest)))

    def receive(self) -> bytes:
        """Return the next record's content; raises Refused if it is not authentic."""
        self._received += 1
        (length,) = WORD.unpack(exactly(self.socket, WORD.size))
        if length <= CHUNK_BYTES:
            content = exactly(self.socket, length)
            expected = _digest(self._receiving, self._received, content)
            if hmac.compare_digest(exactly(self.socket, DIGEST_BYTES), expected):
                return content
        raise Refused(
            "the link is not authentic: the nodes have different keys, another guest "
            "has this port, or data was changed on the way"
        )

    def say(self, **fields: object) -> None:
        """Send a message."""
        self.send(json.dumps(fields).encode())

    def hear(self, timeout_s: float) -> Any:
        """Return a message; raises Refused if it is an ``error``."""
        self.socket.settimeout(timeout_s)
        fields = json.loads(self.receive())
        self.socket.settimeout(None)
        if "error" in fields:
            raise Refused(fields["error"])
        return fields


class Attachment:
    """Threads and sockets that end together; ``fault`` is the first reason."""

    def __init__(self) -> None:
        self.fault = ""
        self._threads: list[threading.Thread] = []
        self._sockets: list[tuple[socket.socket, int]] = []

    def spawn(self, work: Callable[..., None], *arguments: object) -> None:
        """Do something in a thread; its error is a fault."""

        def guarded() -> None:
            try:
                work(*arguments)
            except (AgentError, OSError) as error:
                self.fail(str(error))

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        self._threads.append(thread)

    def own(self, opened: socket.socket, how: int = socket.SHUT_RDWR) -> socket.socket:
        """Have a socket shut down at the fault, which wakes whoever waits on it."""
        self._sockets.append((opened, how))
        if self.fault:
            shut(opened, how)
        return opened

    def fail(self, reason: str) -> None:
        """End the attachment for good."""
        self.fault = self.fault or reason
        for opened, how in self._sockets:
            shut(opened, how)

    def join(self, deadline: Deadline) -> None:
        """Wait for the threads after a fault; raises Unreachable."""
        for thread in self._threads:
            thread.join(deadline.remaining_s())
            if thread.is_alive():
                raise Unreachable("QEMU, libvirt or the storage does not answer")
        for opened, _ in self._sockets:
            opened.close()


def secret(path: str) -> bytes:
    """Return the key that the nodes share; raises BadOnThisNode."""
    try:
        with open(path, "rb") as file:
            key = file.read(CHUNK_BYTES)
    except OSError as error:
        raise BadOnThisNode(
            f"lockstep needs the cluster's key {path}: {error.strerror}"
        ) from error
    if len(key) < LEAST_KEY_BYTES:
        raise BadOnThisNode(f"{path} is too short for a key")
    return key


def local(path: str) -> socket.socket:
    """Connect to a Unix socket of QEMU."""
    opened = socket.socket(socket.AF_UNIX)
    try:
        opened.settimeout(ANSWERS_S)
        opened.connect(path)
    except OSError:
        opened.close()
        raise
    opened.settimeout(None)
    return opened


def chunk(source: socket.socket, most: int = CHUNK_BYTES) -> bytes:
    """Return the next bytes; raises Unreachable at the end."""
    with suppress(ConnectionResetError):
        if content := source.recv(most):
            return content
    closer = "QEMU" if source.family == socket.AF_UNIX else "the other node"
    raise Unreachable(f"{closer} has closed the link")


def exactly(source: socket.socket, count: int) -> bytes:
    """Return so many bytes; raises Unreachable at the end."""
    parts = []
    while count:
        parts.append(chunk(source, count))
        count -= len(parts[-1])
    return b"".join(parts)


def shut(opened: socket.socket, how: int = socket.SHUT_RDWR) -> None:
    """Shut a socket down, in whatever state it is."""
    with suppress(OSError):
        opened.shutdown(how)


def _digest(key: bytes, number: int, content: bytes) -> bytes:
    return hmac.digest(key, number.to_bytes(8, "big") + content, "sha256")
