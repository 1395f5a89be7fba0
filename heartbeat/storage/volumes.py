"""The logical volumes below this node's mirrors (lvm(8)). Functions raise AgentError.

Each disk has one for its data, of exactly its size, and one for DRBD's metadata. At the
end of the data the metadata would have to move when a disk grows, and a loss of power
at that moment would hide it.
"""

from __future__ import annotations

import fcntl
import os
import re
import struct
from typing import NamedTuple

from vmha.agents.mirror.resource import Volume
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.text.sizes import MIB

GROUP = "vmha"
EXTENT_BYTES = 16 * 1024  # UEFI variables must have exactly 128 or 528 KiB
DATA, METADATA, GROWTH = "disk", "meta", "more"
UNFINISHED = "vmha-unfinished"  # a tag: no guest has ever used it
BYTES_PER_BITMAP_BYTE = 8 * 4096
BLKZEROOUT = 0x127F  # linux/fs.h
ZEROED_BYTES = 64 * MIB
_RESERVED = re.compile(  # lib/misc/lvm-string.c
    "_(cdata|cmeta|corig|cpool|cvol|wcorig|mimage|mlog|rimage|rmeta|tdata|tmeta|vdata"
    "|imeta|iorig|pmspare|vorigin)"
)
_NAME = re.compile(rf"({DATA}|{METADATA}|{GROWTH})(\d+)-(.+)")


class LogicalVolume(NamedTuple):
    """One part of the volume ``number`` of a mirror."""

    kind: str
    number: int
    mirror: str
    size_bytes: int = 0
    is_unfinished: bool = False

    @property
    def path(self) -> str:
        """Its device."""
        return f"/dev/{GROUP}/{self.kind}{self.number}-{self.mirror}"


def volume(mirror: str, number: int, minor: int) -> Volume:
    """Return DRBD's volume on these logical ones."""
    paths = (LogicalVolume(kind, number, mirror).path for kind in (DATA, METADATA))
    return Volume(number, minor, *paths)


def require_name(mirror: str) -> None:
    """Raise Refused for a name that LVM would not take as part of its own."""
    if reserved := _RESERVED.search(mirror):
        raise Refused(f"LVM takes no name with {reserved[0]} in it: choose another one")


def rounded(size_bytes: int) -> int:
    """Return the size that a disk really gets."""
    return size_bytes + -size_bytes % EXTENT_BYTES


def metadata_bytes(size_bytes: int) -> int:
    """Return the room for a disk's metadata; the next disk begins at a whole MiB."""
    bitmap_mib = size_bytes // BYTES_PER_BITMAP_BYTE // MIB
    return (bitmap_mib + 2) * MIB + -rounded(size_bytes) % MIB


def needed_bytes(size_bytes: int) -> int:
    """Return all room that a disk takes."""
    return rounded(size_bytes) + metadata_bytes(size_bytes)


def listing(deadline: Deadline) -> list[LogicalVolume]:
    """Return those that vmha has made."""
    # With report/compact_output, LVM omits a column that is empty in all rows.
    rows = _report(deadline, "lvs", "lv_name,lv_size,lv_tags", GROUP)
    own = []
    for name, size, *column in rows:
        if match := _NAME.fullmatch(name):
            kind, number, mirror = match.groups()
            is_unfinished = UNFINISHED in ",".join(column).split(",")
            own.append(
                LogicalVolume(kind, int(number), mirror, int(size), is_unfinished)
            )
    return own


def free_bytes(deadline: Deadline) -> int:
    """Return the room that is left."""
    return int(_report(deadline, "vgs", "vg_free", GROUP)[0][0])


def capacity(deadline: Deadline) -> tuple[int, int]:
    """Return the bytes of the volume group, and those that are left."""
    size_bytes, free = _report(deadline, "vgs", "vg_size,vg_free", GROUP)[0]
    return int(size_bytes), int(free)


def create(new: LogicalVolume, deadline: Deadline) -> None:
    """Make one; it still has the data of former ones."""
    words = ["--name", os.path.basename(new.path), "--size", f"{new.size_bytes}b"]
    if new.is_unfinished:
        words += ["--addtag", UNFINISHED]
    _lvm(deadline, "lvcreate", "--yes", "--wipesignatures", "n", *words, GROUP)


def zero(path: str, offset: int, turn: Deadline) -> int | None:
    """Write zeros for one turn; return where to continue, None at the end.

    Raises OSError, also if DRBD has the device.
    """
    with open(os.open(path, os.O_WRONLY | os.O_EXCL), "wb", buffering=0) as device:
        end = device.seek(0, os.SEEK_END)
        while offset < end:
            count = min(ZEROED_BYTES, end - offset)
            fcntl.ioctl(device, BLKZEROOUT, struct.pack("QQ", offset, count))
            offset += count
            if turn.expired():
                break
        os.fsync(device)
    return offset if offset < end else None


def extend(path: str, size_bytes: int, deadline: Deadline, *extents: str) -> None:
    """Grow one."""
    _lvm(deadline, "lvextend", "--size", f"{size_bytes}b", path, *extents)


def append(data: LogicalVolume, growth: LogicalVolume, deadline: Deadline) -> None:
    """Give a disk the extents of another logical volume, which is zeroed.

    They cannot be zeroed afterwards: DRBD uses them by itself when it connects.
    """
    extents = [row[0] for row in _report(deadline, "lvs", "seg_pe_ranges", growth.path)]
    intact = ("--config", "devices/issue_discards=0")  # a discard need not keep zeros
    _lvm(deadline, "lvremove", "--yes", *intact, growth.path)
    extend(data.path, data.size_bytes + growth.size_bytes, deadline, *extents)


def keep(parts: list[LogicalVolume], deadline: Deadline) -> None:
    """Record that a guest may use them."""
    if paths := [part.path for part in parts if part.is_unfinished]:
        _lvm(deadline, "lvchange", "--deltag", UNFINISHED, *paths)


def remove(parts: list[LogicalVolume], deadline: Deadline) -> None:
    """Delete them; LVM refuses one that is open."""
    if parts:
        _lvm(deadline, "lvremove", "--yes", *(part.path for part in parts))


def _report(deadline: Deadline, verb: str, fields: str, what: str) -> list[list[str]]:
    plain = ("--noheadings", "--nosuffix", "--units", "b", "--separator", "|")
    said = _lvm(deadline, verb, *plain, "--options", fields, what)
    return [line.strip().split("|") for line in said.splitlines()]


def _lvm(deadline: Deadline, *words: str) -> str:
    result = process.run(["lvm", *words], deadline)
    if result.exit_code:
        raise Refused(f"{words[0]} failed: {' '.join(result.stderr.split())}")
    return result.stdout
