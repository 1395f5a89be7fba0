"""The kernel's FUSE requests as Python values, and the answers as bytes.

Source: linux/fuse.h, protocol 7.31. Pure.
"""

from __future__ import annotations

import os
import struct
from typing import NamedTuple

LOOKUP, FORGET, GETATTR, SETATTR, READLINK, SYMLINK = 1, 2, 3, 4, 5, 6
MKDIR, UNLINK, RMDIR, RENAME, LINK = 9, 10, 11, 12, 13
OPEN, READ, WRITE, STATFS, RELEASE, FSYNC = 14, 15, 16, 17, 18, 20
FLUSH, INIT, OPENDIR, READDIR, RELEASEDIR, FSYNCDIR = 25, 26, 27, 28, 29, 30
CREATE, INTERRUPT, DESTROY, BATCH_FORGET = 35, 36, 38, 42
UNANSWERED = (FORGET, INTERRUPT, BATCH_FORGET)

MOST_WRITE = 128 * 1024
BUFFER = MOST_WRITE + 4096
DIRECT_IO = 1  # FOPEN_DIRECT_IO: no cache, so that each access is a request
BIG_WRITES = 1 << 5  # FUSE_BIG_WRITES
SET_MODE, SET_OWNER, SET_GROUP, SET_SIZE, SET_MTIME = 1, 2, 4, 8, 32  # FATTR_*
_HEAD = struct.Struct("IIQQIIIHH")


class Request(NamedTuple):
    """One request: its number, the inode it is about, and its arguments."""

    operation: int
    unique: int
    node: int
    body: bytes

    def unpack(self, form: str) -> tuple[int, ...]:
        """Return the first arguments, in the form of ``struct``."""
        return struct.unpack_from(form, self.body)

    def names(self, after: int = 0) -> list[bytes]:
        """Return the file names behind the first ``after`` bytes."""
        return self.body[after:].split(b"\0")[:-1]


def read(raw: bytes) -> Request:
    """Return what the kernel has sent."""
    _, operation, unique, node, *_ = _HEAD.unpack_from(raw)
    return Request(operation, unique, node, raw[_HEAD.size :])


def answer(request: Request, body: bytes = b"", error: int = 0) -> bytes:
    """Return the answer to a request: its result, or an error number."""
    body = b"" if error else body
    return struct.pack("IiQ", 16 + len(body), -error, request.unique) + body


def forgotten(request: Request) -> list[tuple[int, ...]]:
    """Return the inodes that the kernel forgets, each with its number of lookups."""
    if request.operation == FORGET:
        return [(request.node, *request.unpack("Q"))]
    if request.operation == BATCH_FORGET:
        return list(struct.iter_unpack("QQ", request.body[8:]))
    return []


def init() -> bytes:
    """Return what the server can do."""
    head = struct.pack("IIII", 7, 31, 0, BIG_WRITES)
    limits = struct.pack("HHIIHHI", 16, 12, MOST_WRITE, 1, 0, 0, 0)
    return (head + limits).ljust(64, b"\0")


def attributes(seen: os.stat_result) -> bytes:
    """Return a file's status (fuse_attr)."""
    times = (seen.st_atime_ns, seen.st_mtime_ns, seen.st_ctime_ns)
    return struct.pack(
        "6Q10I",
        seen.st_ino,
        seen.st_size,
        seen.st_blocks,
        *(time // 10**9 for time in times),
        *(time % 10**9 for time in times),
        seen.st_mode,
        seen.st_nlink,
        seen.st_uid,
        seen.st_gid,
        0,
        4096,
        0,
    )


def entry(node: int, seen: os.stat_result) -> bytes:
    """Return a file that was looked up; nothing of it may be cached."""
    return struct.pack("QQQQII", node, 0, 0, 0, 0, 0) + attributes(seen)


def status(seen: os.stat_result) -> bytes:
    """Return the answer to GETATTR and SETATTR."""
    return struct.pack("QII", 0, 0, 0) + attributes(seen)


def opened(handle: int) -> bytes:
    """Return an open file."""
    return struct.pack("QII", handle, DIRECT_IO, 0)


def space(seen: os.statvfs_result, is_full: bool) -> bytes:
    """Return the space of the file system (fuse_kstatfs)."""
    free = (0, 0) if is_full else (seen.f_bfree, seen.f_bavail)
    sizes = (seen.f_blocks, *free, seen.f_files, seen.f_ffree)
    return struct.pack("5Q4I24x", *sizes, seen.f_bsize, 255, seen.f_frsize, 0)


def listed(names: list[str], offset: int, size: int) -> bytes:
    """Return a part of a folder's content (fuse_dirent), from an offset on."""
    found = b""
    for number, name in enumerate(names[offset:], offset + 1):
        raw = os.fsencode(name)
        line = struct.pack("QQII", number + 1, number, len(raw), 0) + raw
        line += b"\0" * (-len(line) % 8)
        if len(found) + len(line) > size:
            break
        found += line
    return found
