"""The checksums of the blocks of a backup's image, and reads that compare them.

They cover the bytes of the file, so qcow2's tables too. Their own file has one for each
block, and then names the image by its size and its whole checksum. A damaged checksum
fits no block, so that file need not be verified first.
"""

from __future__ import annotations

import hashlib
import os
from contextlib import ExitStack

from vmha.agents.protocol.errors import Refused
from vmha.agents.restore.overlay import Layer

SUFFIX = ".blocks"
BLOCK_BYTES = 256 * 1024
DIGEST_BYTES = 16  # the first half of SHA-256


class Mismatch(Refused):
    """A file is not as it was written."""


class BlockChecksums:
    """Collects the checksums of a file that is read from its start, in any pieces."""

    def __init__(self) -> None:
        self._digests = bytearray()
        self._open = hashlib.sha256()
        self._size_bytes = 0

    def update(self, data: memoryview) -> None:
        """Take the next piece."""
        while data:
            piece = data[: BLOCK_BYTES - self._size_bytes % BLOCK_BYTES]
            data = data[len(piece) :]
            self._open.update(piece)
            self._size_bytes += len(piece)
            if self._size_bytes % BLOCK_BYTES == 0:
                self._digests += self._open.digest()[:DIGEST_BYTES]
                self._open = hashlib.sha256()

    def content(self, sha256: str) -> bytes:
        """Return their file; ``sha256`` is that of all pieces."""
        last = b""
        if self._size_bytes % BLOCK_BYTES:
            last = self._open.digest()[:DIGEST_BYTES]
        return b"".join([self._digests, last, _label(sha256, self._size_bytes)])


class VerifiedFile:
    """An open image of a backup; all but ``close`` raises Mismatch or OSError."""

    def __init__(self, layer: Layer) -> None:
        self._layer = layer
        with ExitStack() as files:
            self._image = files.enter_context(open(layer.file, "rb")).fileno()
            self._digests = files.enter_context(open(layer.checksums, "rb")).fileno()
            label = _label(layer.sha256, layer.size_bytes)
            end = -(-layer.size_bytes // BLOCK_BYTES) * DIGEST_BYTES
            if os.pread(self._digests, len(label), end) != label:
                raise Mismatch(f"{layer.file} does not fit {layer.checksums}")
            self._files = files.pop_all()

    def block(self, number: int) -> bytes:
        """Return a block; the last one may be shorter."""
        at = number * BLOCK_BYTES
        data = os.pread(self._image, BLOCK_BYTES, at)
        digest = os.pread(self._digests, DIGEST_BYTES, number * DIGEST_BYTES)
        if hashlib.sha256(data).digest()[:DIGEST_BYTES] != digest:
            # So a retry asks the storage.
            os.posix_fadvise(self._image, at, BLOCK_BYTES, os.POSIX_FADV_DONTNEED)
            os.posix_fadvise(self._digests, 0, 0, os.POSIX_FADV_DONTNEED)
            raise Mismatch(f"the block at byte {at} of {self._layer.file} has changed")
        return data

    def close(self) -> None:
        """Close both files."""
        self._files.close()


def check_block(layer: Layer, number: int) -> None:
    """Read one block; raises Mismatch or OSError."""
    file = VerifiedFile(layer)
    try:
        file.block(number)
    finally:
        file.close()


def _label(sha256: str, size_bytes: int) -> bytes:
    return f"\n{size_bytes} {sha256}\n".encode()
