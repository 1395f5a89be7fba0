"""The state of a TPM on a block device: the content of swtpm's tpm2-00.permall.

The device has two copies, and the first intact one counts. A write changes that one
last, so a write that is cut off leaves the old state or the new one. All access is
direct, because this node's page cache does not see the writes of another node.

Functions raise Refused for the content, and OSError for the device.
"""

from __future__ import annotations

import hashlib
import mmap
import os
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import Format

SIZE_BYTES = 1024**2
COPY_BYTES = SIZE_BYTES // 2
BLOCK_BYTES = 4096
MAGIC = b"vmha-tpm"
FORMAT = Format("TPM state")
# A copy is this header, the state, and the SHA-256 of both.
HEADER = struct.Struct(">8sI36sI")  # magic, version, the guest's UUID, state's length
DIGEST_BYTES = 32
MOST_BYTES = COPY_BYTES - HEADER.size - DIGEST_BYTES


class _Copy(NamedTuple):
    version: int
    uuid: str
    state: bytes


def read(device: str, uuid: str) -> bytes:
    """Return the state of a guest's TPM. A blank device has lost it."""
    with _opened(device, os.O_RDONLY) as descriptor:
        # The first one again: a running guest may have been writing each in turn.
        for offset in (0, COPY_BYTES, 0):
            if copy := _copy_at(descriptor, offset):
                break
    if copy is None:
        raise Refused(f"{device} has no intact TPM state")
    FORMAT.check(copy.version, f"the TPM state in {device}")
    if copy.uuid != uuid:
        raise Refused(f"{device} has the TPM state of another guest, {copy.uuid}")
    return copy.state


def write(device: str, uuid: str, state: bytes) -> None:
    """Replace the state; both copies are on the storage when this returns."""
    if not 0 < len(state) <= MOST_BYTES:
        raise Refused(f"a TPM state of {len(state)} bytes cannot be on {device}")
    content = HEADER.pack(MAGIC, FORMAT.version, uuid.encode(), len(state)) + state
    content += hashlib.sha256(content).digest()
    with _opened(device, os.O_RDWR) as descriptor, _blocks(len(content)) as buffer:
        buffer.write(content)
        offsets = (COPY_BYTES, 0) if _copy_at(descriptor, 0) else (0, COPY_BYTES)
        for offset in offsets:
            if os.pwrite(descriptor, buffer, offset) != len(buffer):
                raise Refused(f"{device} has taken only a part of the TPM state")


def _copy_at(descriptor: int, offset: int) -> _Copy | None:
    magic, version, uuid, length = HEADER.unpack(_read(descriptor, offset, HEADER.size))
    if magic != MAGIC or not 0 < length <= MOST_BYTES:
        return None
    end = HEADER.size + length
    content = _read(descriptor, offset, end + DIGEST_BYTES)
    if hashlib.sha256(content[:end]).digest() != content[end:]:
        return None
    return _Copy(version, uuid.decode(errors="replace"), content[HEADER.size : end])


def _read(descriptor: int, offset: int, count: int) -> bytes:
    with _blocks(count) as buffer:
        os.preadv(descriptor, [buffer], offset)
        return buffer[:count]


def _blocks(count: int) -> mmap.mmap:
    """Return zeroed memory for so many bytes, aligned as O_DIRECT needs it."""
    return mmap.mmap(-1, count + -count % BLOCK_BYTES)


@contextmanager
def _opened(device: str, mode: int) -> Iterator[int]:
    descriptor = os.open(device, mode | os.O_DIRECT | os.O_DSYNC)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
