"""Whether the next copy of a guest is a full one or has only the changes.

Pure. Called by ``copying``, which then asks libvirt whether the changes since that copy
were recorded without a gap.
"""

from __future__ import annotations

import zlib
from typing import NamedTuple

from vmha.heartbeat.records.copies import AHEAD_S, ancestors
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from vmha.heartbeat.domain.disks import SourceDisk
    from vmha.heartbeat.records.copies import Copy

LONGEST = 30
"""So many copies in one chain: to read the last one, all of them are needed."""
OLDEST_S = 7 * 86400.0
SPREAD = 0.25
"""Part of both limits by which guests differ.

After the loss of a node many guests get a full copy on the same day. They must not all
get the next one together, too.
"""


class Base(NamedTuple):
    """The copy to which the next one adds changes, or why the next one is full."""

    copy: Copy | None
    reason: str = ""


def base(copies: Sequence[Copy], disks: Collection[SourceDisk], now_s: float) -> Base:
    """Return on what the next copy builds; ``copies`` has the newest first."""
    if not copies:
        return Base(None, "the first copy")
    last = copies[0]
    before = {(disk.target, disk.source, disk.kind) for disk in last.disks}
    if before != {(disk.target, disk.source, disk.kind) for disk in disks}:
        return Base(None, "the guest has other disks now")
    if not any(disk.records_changes for disk in disks):
        return Base(None, "its disks do not record changes")
    if last.was_stopped:
        return Base(None, "the guest was stopped at the last copy")
    if last.former_name:  # libvirt's checkpoint has the definition of that time
        return Base(None, "the guest was renamed")
    return _continued(last, copies, now_s)


def _continued(last: Copy, copies: Sequence[Copy], now_s: float) -> Base:
    """Return the last copy, unless its chain is unsound, too long or too old."""
    chain = ancestors(last, copies)
    if chain is None:
        return Base(None, f"a copy that {last.name} needs is missing")
    for copy in chain:
        if copy.damage:
            return Base(None, f"{copy.name} is damaged")
        if not copy.is_verified:
            return Base(None, f"{copy.name} was never verified")
    share = _share(last.guest)
    if len(chain) >= LONGEST * share:
        return Base(None, f"{len(chain)} copies build on each other")
    age_s = now_s - chain[-1].at_s
    if age_s < -AHEAD_S:
        return Base(None, "the last full copy is dated in the future")
    if age_s >= OLDEST_S * share:
        return Base(None, f"the last full copy is {duration(age_s)} old")
    return Base(last)


def _share(guest: str) -> float:
    """Return how much of the limits a guest may use, always the same for its name."""
    return 1 - SPREAD * (zlib.crc32(guest.encode()) % 100) / 100
