"""Sends the blocks in which a disk differs from its replica.

Called by ``cycle``. QEMU records changes in clusters of 64 KiB: scattered writes of
4 KiB to 1 % of a disk mark 15 % of it. So recorded changes are compared too.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Callable

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.site import checksums
from vmha.heartbeat.site.checksums import READ_BYTES, Part, pieces
from vmha.heartbeat.site.connection import SiteConnection
from vmha.heartbeat.site.nbd import ServedDisk

FINE = 4096
COARSE = 256 * 1024
BATCH_BYTES = 64 * 1024**2  # for one round trip
BATCH_PARTS = 1024


class Differences:
    """One disk in a cycle that has begun. ``advance`` gets the bytes that are done."""

    def __init__(
        self,
        target: str,
        disk: ServedDisk,
        connection: SiteConnection,
        advance: Callable[[int], None],
    ) -> None:
        self._target = target
        self._disk = disk
        self._connection = connection
        self._advance = advance
        self.changed_bytes = 0

    def send_within(self, parts: Iterable[Part]) -> None:
        """Send what differs in parts that are known to have changes."""
        for batch in _batches(parts):
            self._send(part for part, _ in self._differing(batch, FINE))
            self._advance(sum(length for _, length in batch))

    def send_all(self, proves: bool) -> None:
        """Compare the whole disk. ``proves``: compare what was sent once more."""
        for window in pieces((0, self._disk.size_bytes), BATCH_BYTES):
            blocks = self._differing([window], COARSE)
            self._send(part for part, is_blank in blocks if is_blank)
            used = [*_joined(part for part, is_blank in blocks if not is_blank)]
            self._send(part for part, _ in self._differing(used, FINE))
            if proves and not self.are_equal(part for part, _ in blocks):
                raise Refused(f"the replica of {self._target} differs after its copy")
            self._advance(window[1])

    def are_equal(self, parts: Iterable[Part]) -> bool:
        """Return whether both sites have the same in these parts."""
        self._connection.flush()
        return not any(self._differing(batch, COARSE) for batch in _batches(parts))

    def _differing(self, parts: Sequence[Part], block: int) -> list[tuple[Part, bool]]:
        if not parts:
            return []
        ours = b"".join(checksums.sums(self._disk, *part, block) for part in parts)
        self._advance(0)
        theirs = self._connection.sums_of(self._target, parts, block)
        return [*checksums.differing(parts, block, ours, theirs)]

    def _send(self, blocks: Iterable[Part]) -> None:
        for part in _joined(blocks):
            for at, length in pieces(part, READ_BYTES):
                data = self._disk.read(at, length)
                self._advance(0)
                self._connection.write(self._target, at, data)
                self.changed_bytes += length


def _joined(parts: Iterable[Part]) -> Iterator[Part]:
    start = end = 0
    for at, length in parts:
        if at != end:
            if end > start:
                yield start, end - start
            start = at
        end = at + length
    if end > start:
        yield start, end - start


def _batches(parts: Iterable[Part]) -> Iterator[list[Part]]:
    batch: list[Part] = []
    total = 0
    for part in _joined(parts):
        for piece in pieces(part, BATCH_BYTES):
            if total + piece[1] > BATCH_BYTES or len(batch) == BATCH_PARTS:
                yield batch
                batch = []
                total = 0
            batch.append(piece)
            total += piece[1]
    if batch:
        yield batch
