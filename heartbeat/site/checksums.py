"""Checksums of a disk's blocks, by which two sites find their differences.

Called at both ends of the line. 128 bits for each 4 KiB are 0.4 % of a disk.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from functools import lru_cache

from vmha.agents.protocol.errors import Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.site.nbd import ServedDisk

SUM_BYTES = 16
READ_BYTES = 4 * 1024**2

Part = tuple[int, int]
"""A start and a length, in bytes."""


def sums(disk: ServedDisk, start: int, length: int, block: int) -> bytes:
    """Return the checksum of each block of a part; the last one may be shorter."""
    digests = []
    for at, count in pieces((start, length), max(1, READ_BYTES // block) * block):
        blocks = pieces((0, count), block)
        if disk.is_hole(at, count):
            digests += [of_zeros(size) for _, size in blocks]
        else:
            data = memoryview(disk.read(at, count))
            digests += [_sum(data[first : first + size]) for first, size in blocks]
    return b"".join(digests)


def differing(
    parts: Sequence[Part], block: int, ours: bytes, theirs: bytes
) -> Iterator[tuple[Part, bool]]:
    """Yield each block that differs, and whether one site has only zeros there."""
    if len(ours) != len(theirs):
        raise Refused("the other site has sent the wrong number of checksums")
    blocks = (piece for part in parts for piece in pieces(part, block))
    for at, piece in zip(range(0, len(ours), SUM_BYTES), blocks):
        both = ours[at : at + SUM_BYTES], theirs[at : at + SUM_BYTES]
        if both[0] != both[1]:
            yield piece, of_zeros(piece[1]) in both


def pieces(part: Part, most: int) -> Iterator[Part]:
    """Cut a part into pieces of at most so many bytes."""
    start = part[0]
    end = sum(part)
    return ((at, min(most, end - at)) for at in range(start, end, most))


@lru_cache(maxsize=16)
def of_zeros(length: int) -> bytes:
    """Return the checksum of so many zeros."""
    return _sum(bytes(length))


def _sum(data: bytes | memoryview) -> bytes:
    return hashlib.sha256(data).digest()[:SUM_BYTES]
