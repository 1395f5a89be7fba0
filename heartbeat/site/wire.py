"""What travels between the sites, and how it is framed, compressed and paced.

Used by ``connection`` and ``receiver``. A frame is a Message as JSON, and a payload.
"""

from __future__ import annotations

import json
import os
import select
import struct
import time
import zlib
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.record import Record

HEAD = struct.Struct(">4sII?")  # magic, lengths of message and payload, is it packed
PART = struct.Struct(">QQ")  # start and length
MAGIC = b"vmha"
MOST_BYTES = 128 * 1024**2
"""Of a frame. The UEFI variables of an ARM guest have 64 MiB."""
CHUNK = 64 * 1024
SAMPLE = 512
LOOKS_S = 0.25
DONE, BUSY, REFUSED = "done", "busy", "refused"


class Message(NamedTuple):
    """A request or an answer; the last four fields name a range of a disk."""

    verb: str
    body: Any = None
    target: str = ""
    at: int = 0
    length: int = 0
    block: int = 0


class State(NamedTuple):
    """What the receiver has of a guest; ``staged_bytes`` are of an unfinished cycle."""

    moment: str = ""
    sizes: Mapping[str, int] = {}
    age_s: float | None = None
    staged_bytes: int = 0


class Cycle(NamedTuple):
    """Turns the moment ``base`` of a replica into ``moment``.

    The sender compares the disks in ``compared`` wholly, so these keep what unfinished
    cycles have brought.
    """

    uuid: str
    guest: str
    epoch: int
    moment: str
    base: str
    sizes: Mapping[str, int]
    compared: tuple[str, ...] = ()


class Commit(NamedTuple):
    """Ends a cycle; ``age_s`` was measured after the receiver's previous answer."""

    files: Mapping[str, str]
    entry: Mapping[str, object]
    age_s: float
    sent_bytes: int


_SAME = "install the same version of vmha at both sites"
MESSAGE = Record("site message", Message, remedy=_SAME)
STATE = Record("replica state", State, remedy=_SAME)
CYCLE = Record("replica cycle", Cycle, remedy=_SAME)
COMMIT = Record("replica commit", Commit, remedy=_SAME)


class Broken(Unreachable):
    """This connection has ended or is silent; another one may work."""


class Ended(Broken):
    """The other end has closed the connection."""

    def __init__(self) -> None:
        super().__init__("the connection has ended")


class Channel:
    """Frames over two descriptors; raises Broken after ``patience_s`` without a byte.

    ``watch`` is called with the seconds of silence whenever the channel waits.
    """

    def __init__(
        self,
        ends: tuple[int, int],
        patience_s: float,
        watch: Callable[[float], None],
        bytes_per_s: float = 0,
    ) -> None:
        self._source, self._sink = ends
        self._patience_s = patience_s
        self._watch = watch
        self.limit(bytes_per_s)
        self._incoming = bytearray()
        self._outgoing = bytearray()
        self._free_s = 0.0
        self.counted_bytes = 0
        os.set_blocking(self._sink, False)

    def limit(self, bytes_per_s: float) -> None:
        """Set the bandwidth limit, 0 for none."""
        self._rate = bytes_per_s
        self._chunk = min(CHUNK, int(self._rate * LOOKS_S) + 1) if self._rate else CHUNK

    def send(self, message: Message, payload: bytes = b"") -> None:
        """Send a frame."""
        self._outgoing += _frame(message, payload)
        self._move(lambda: not self._outgoing)

    def beat(self) -> None:
        """Say that the work goes on, if that needs no wait."""
        if not self._outgoing:
            self._outgoing += _frame(Message(BUSY), b"")
        self._write()

    def receive(self) -> tuple[Message, bytes]:
        """Return the next frame; raises Refused if it is none."""
        magic, text_bytes, data_bytes, is_packed = HEAD.unpack(self._take(HEAD.size))
        if magic != MAGIC or text_bytes + data_bytes > MOST_BYTES:
            raise Refused(
                "the other end does not speak vmha's protocol; a login of root must "
                "print nothing"
            )
        message = MESSAGE.read(self._take(text_bytes), "a message of the other site")
        payload = self._take(data_bytes)
        return message, _unpacked(payload) if is_packed else payload

    def _take(self, length: int) -> bytes:
        self._move(lambda: len(self._incoming) >= length)
        data = bytes(self._incoming[:length])
        del self._incoming[:length]
        return data

    def _move(self, is_done: Callable[[], bool]) -> None:
        moved_s = time.monotonic()
        while not is_done():
            early_s = self._free_s - time.monotonic()
            poll = select.poll()
            if len(self._incoming) < MOST_BYTES:
                poll.register(self._source, select.POLLIN)
            if self._outgoing and early_s <= 0:
                poll.register(self._sink, select.POLLOUT)
            for end, _ in poll.poll(1000 * (early_s if early_s > 0 else LOOKS_S)):
                (self._read if end == self._source else self._write)()
                moved_s = time.monotonic()
            silent_s = time.monotonic() - moved_s
            if silent_s > self._patience_s:
                raise Broken(f"it was silent for {duration(self._patience_s)}")
            self._watch(silent_s)

    def _read(self) -> None:
        try:
            data = os.read(self._source, CHUNK)
        except OSError:
            data = b""
        if not data:
            raise Ended
        self._incoming += data
        self.counted_bytes += len(data)

    def _write(self) -> None:
        try:
            count = os.write(self._sink, self._outgoing[: self._chunk])
        except BlockingIOError:
            return
        except OSError:  # the reader sees the end, after the other side's last words
            self._outgoing.clear()
            return
        del self._outgoing[:count]
        self.counted_bytes += count
        if self._rate:  # a pause earns only a short burst
            start_s = max(self._free_s, time.monotonic() - LOOKS_S)
            self._free_s = start_s + count / self._rate


def _frame(message: Message, payload: bytes) -> bytes:
    """Encrypted or packed data are not packed: that would be slower than the line."""
    starts = range(0, len(payload), CHUNK // 4)
    sample = b"".join(payload[at : at + SAMPLE] for at in starts)
    is_packed = len(payload) <= CHUNK or len(zlib.compress(sample, 1)) < len(sample)
    data = zlib.compress(payload, 1) if is_packed else payload
    defaults = Message._field_defaults
    pairs = {n: v for n, v in MESSAGE.as_json(message).items() if v != defaults.get(n)}
    text = json.dumps(pairs, separators=(",", ":")).encode()
    return HEAD.pack(MAGIC, len(text), len(data), is_packed) + text + data


def _unpacked(data: bytes) -> bytes:
    stream = zlib.decompressobj()
    with suppress(zlib.error):
        payload = stream.decompress(data, MOST_BYTES)
        if stream.eof:
            return payload
    raise Refused("the other site has sent damaged data")
