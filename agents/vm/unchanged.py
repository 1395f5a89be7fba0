"""The proof that nobody has written to a disk since it got the data of a snapshot.

Called by ``resume``. The disk itself is asked, so the proof also covers a start by
virsh or by an older release, and a power cut. Neither time nor a record is trusted.
"""

from __future__ import annotations

import struct
from typing import BinaryIO

from vmha.agents.domainxml import rbd
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.configuration import bounded

CEPH_PREFIX = "vmha-"  # of each snapshot there
# Source: QEMU, docs/interop/qcow2.rst, "Header" and "Snapshots".
_MAGIC = b"QFI\xfb"
_HEADER = struct.Struct(">4s32xIQ12xIQ")  # magic; L1 and snapshots: count, offset
_SNAPSHOT = struct.Struct(">QIHH20xI")  # L1: offset, count; sizes of id, name, extra
_OFFSET = 0x00FFFFFFFFFFFE00
_MOST_ENTRIES = 4 * 1024**2  # QCOW_MAX_L1_SIZE


def require(path: str, tag: str, deadline: Deadline) -> None:
    """Raise AgentError or OSError unless a disk has exactly its snapshot's data."""
    if image := rbd.at(path):
        is_same = _is_same_in_ceph(image, tag, deadline)
    else:
        answers: list[bool] = []
        what = f"read {path}"
        bounded(lambda: answers.append(_is_same_in_qcow2(path, tag)), deadline, what)
        is_same = answers[0]
    if not is_same:
        raise Refused(f"{path} has changed since the revert")


def _is_same_in_ceph(image: rbd.Image, tag: str, deadline: Deadline) -> bool:
    words = ["rbd", "--id", image.login.user, "--conf", image.login.conf, "diff"]
    words += ["--format", "json", "--from-snap", CEPH_PREFIX + tag]
    answer = process.run([*words, f"{image.pool}/{image.name}"], deadline)
    if answer.exit_code:
        raise Refused(f"{image.path}: {' '.join(answer.stderr.split())}")
    return answer.stdout.strip() == "[]"


def _is_same_in_qcow2(path: str, tag: str) -> bool:
    """A revert copies the snapshot's L1 table, and so shares all of its L2 tables.

    Each write, also a discard, first needs an L2 table of its own: that changes L1.
    """
    with open(path, "rb") as file:
        try:
            magic, entries, offset, count, at = _HEADER.unpack(file.read(_HEADER.size))
            if magic != _MAGIC:
                return False
            active = _l1_table(file, offset, entries)
            for _ in range(count):
                file.seek(at)
                fields = _SNAPSHOT.unpack(file.read(_SNAPSHOT.size))
                offset, entries, id_bytes, name_bytes, extra_bytes = fields
                file.seek(at + _SNAPSHOT.size + extra_bytes + id_bytes)
                if file.read(name_bytes) == tag.encode():
                    return _l1_table(file, offset, entries) == active
                at = (file.tell() + 7) // 8 * 8
        except (struct.error, ValueError):  # the image is damaged
            return False
    return False


def _l1_table(file: BinaryIO, offset: int, entries: int) -> dict[int, int]:
    """Return the place of each L2 table that exists."""
    file.seek(offset)
    table = struct.unpack(f">{entries}Q", file.read(8 * min(entries, _MOST_ENTRIES)))
    return {at: entry & _OFFSET for at, entry in enumerate(table) if entry & _OFFSET}
