"""Writes blocks into an image and reads them back; merges a replica's deltas.

Called by ``staging`` and ``store``. A merge writes only where a delta covers the image,
so the top delta shows the same disk at every instant, and a merge can be repeated.
"""

from __future__ import annotations

import json
import os
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.records.replicas import Image
from vmha.heartbeat.site import nbd
from vmha.heartbeat.storage.images import COPIED, QEMU_IMG, named
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work, flush

DELTA = ".delta.qcow2"  # AppArmor lets libvirt read *.qcow2
CLUSTER = 64 * 1024
UNVERIFIED_BYTES = 64 * 1024**2

Tick = Callable[[], None]
"""Called while work moves; what it raises ends the work."""


def runs(at: int, data: bytes) -> Iterator[tuple[int, int, bytes]]:
    """Yield the starts, lengths and data of a range; clusters of zeros have no data."""
    clusters = nbd.pieces(at, len(data), CLUSTER)
    parts = [data[start - at : start - at + count] for start, count in clusters]
    for is_zero, same in groupby(parts, bytes(CLUSTER).startswith):
        joined = b"".join(same)
        yield at, len(joined), b"" if is_zero else joined
        at += len(joined)


class Writer:
    """Writes a disk; every method raises Refused or OSError."""

    def __init__(self, disk: nbd.ServedDisk, descriptor: int, tick: Tick) -> None:
        self.disk = disk
        self._descriptor = descriptor
        self._tick = tick
        self._written: list[tuple[int, int, int | None]] = []
        self._end = self._unverified_bytes = 0

    def put(self, at: int, length: int, data: bytes) -> None:
        """Write a range; without data it becomes a hole."""
        # A write further back may overlap one that is still to be read back.
        if at < self._end or self._unverified_bytes > UNVERIFIED_BYTES:
            self.verify()
        if data:
            self.disk.write(at, data)
        else:
            for piece in nbd.pieces(at, length, nbd.MOST_ZEROED):
                self.disk.zero(*piece)
                self._tick()
        self._written.append((at, length, zlib.crc32(data) if data else None))
        self._end = at + length
        self._unverified_bytes += len(data)
        self._tick()

    def verify(self) -> None:
        """Flush, and read back from the storage what is new."""
        self.disk.flush()
        flush(self._descriptor)
        for at, length, checksum in self._written:
            if not self._has(at, length, checksum):
                raise Refused(f"{self.disk.name} does not read back as written")
            self._tick()
        self._written = []
        self._end = 0
        self._unverified_bytes = 0

    def _has(self, at: int, length: int, checksum: int | None) -> bool:
        if checksum is not None:
            return zlib.crc32(self.disk.read(at, length)) == checksum
        if not self.disk.is_hole(at, length):
            for piece in nbd.pieces(at, length, nbd.MOST_BYTES):
                self._tick()
                if self.disk.read(*piece) != bytes(piece[1]):
                    return False
        return True


@contextmanager
def writing(path: str, kind: str, tick: Tick) -> Iterator[Writer]:
    """Open an image that nobody else uses."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        flush(descriptor)  # another node may have written a device
        with nbd.opened(path, kind, is_written=True) as disk:
            yield Writer(disk, descriptor, tick)
    finally:
        with suppress(OSError):  # NFS repeats the error of a flush
            os.close(descriptor)


def qemu_img(words: Sequence[str], tick: Tick) -> bytes:
    """Run qemu-img for as long as it moves, and return its answer; raises Refused."""
    said: list[bytes] = []
    line = ["setpriv", "--pdeathsig", "KILL", QEMU_IMG, *words]
    watch = Watch("qemu-img", lambda _: tick())
    Work(lambda work: said.append(work.ask(line))).wait(watch)
    return said[0]


def alone(delta: str) -> str:
    """Return QEMU's name for a delta without the image below it."""
    return named({"file": {"driver": "file", "filename": delta}, "backing": None})


def merge(image: Image, tick: Tick) -> None:
    """Write the deltas into their image; raises Refused or OSError."""
    _resize(image, tick)
    with writing(image.path, image.kind, tick) as writer:
        for delta in map(alone, image.deltas):
            extents = qemu_img(["map", "--output=json", "-f", COPIED, delta], tick)
            with nbd.opened(delta, COPIED) as source:
                for extent in json.loads(extents):
                    at = extent["start"]
                    length = min(extent["length"], image.size_bytes - at)
                    if extent["present"] and length > 0:
                        _copy(None if extent["zero"] else source, writer, at, length)
        writer.verify()


def as_overlay(image: Image, tick: Tick) -> Image:
    """Return the top delta as an image of its own, for which no merge is needed.

    Each delta gets a second name, which no merge deletes. The former names show the
    same disk throughout, so this can be repeated.
    """
    below, kind = image.path, image.kind
    for delta in image.deltas:
        path = delta.removesuffix(DELTA) + ".overlay.qcow2"
        with suppress(FileExistsError):
            os.link(delta, path)
        qemu_img(["rebase", "-u", "-f", COPIED, "-b", below, "-F", kind, path], tick)
        with open(path, "rb") as file:
            flush(file.fileno())
        below = path
        kind = COPIED
    qemu_img(["info", "--backing-chain", "-f", kind, below], tick)
    return Image(image.target, below, kind, image.size_bytes)


def _copy(source: nbd.ServedDisk | None, writer: Writer, at: int, length: int) -> None:
    if source is None:
        writer.put(at, length, b"")
        return
    for start, count in nbd.pieces(at, length, nbd.MOST_BYTES):
        for run in runs(start, source.read(start, count)):
            writer.put(*run)


def _resize(image: Image, tick: Tick) -> None:
    which = ["-f", image.kind, image.path]
    facts = json.loads(qemu_img(["info", "--output=json", *which], tick))
    if facts["virtual-size"] != image.size_bytes:
        for bitmap in (
            facts.get("format-specific", {}).get("data", {}).get("bitmaps", ())
        ):
            if (
                "in-use" in bitmap["flags"]
            ):  # left by a crash; QEMU refuses to resize it
                qemu_img(["bitmap", "--remove", *which, bitmap["name"]], tick)
        qemu_img(["resize", "-q", "--shrink", *which, str(image.size_bytes)], tick)
