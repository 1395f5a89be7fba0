"""The node attributes in which ``ocf:vmha:Mirror`` publishes each mirror. Pure.

DATA and CONDITION are in the CIB. They change only when their word does, and wait while
guests move. REPORTS is private, so it starts no transition: it never waits, and has
the progress.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from enum import Enum
from typing import NamedTuple

from vmha.agents.mirror.state import NO_DISK, UP_TO_DATE, MirrorState

AGENT = "ocf:vmha:Mirror"
DATA = "vmha-data-"
"""With a mirror's name: CURRENT where its guest may run, else STALE or not defined."""
CURRENT, STALE = "current", "stale"
CONDITION = "vmha-mirror-"
"""With a mirror's name: a ``Condition``."""
UNMIRRORED = "vmha-unmirrored-"
"""With a mirror's name, in the CIB: which disks of its guest it lacks, if any."""
REPORTS = "vmha-mirrors"


class Condition(Enum):
    """A mirror as one node sees it. Only IN_SYNC on both protects a guest."""

    IN_SYNC = "in-sync"
    DIFFERS = "differs"  # a verification has found different blocks
    SYNC_SOURCE = "sync-source"
    SYNC_TARGET = "sync-target"
    ALONE = "alone"  # up to date, without the peer
    FROZEN = "frozen"  # I/O waits until the peer is outdated or fenced
    OUTDATED = "outdated"  # whole, but the peer went on
    UNCONFIRMED = "unconfirmed"  # whole, but the peer may have gone on
    INCONSISTENT = "inconsistent"  # unusable: a resync is incomplete
    DISKLESS = "diskless"
    PEER_DISKLESS = "peer-diskless"
    SPLIT_BRAIN = "split-brain"  # sometimes only one of the nodes notices it
    DOWN = "down"


class Report(NamedTuple):
    """A mirror in REPORTS; the last two are of a resync or a verification."""

    condition: Condition
    out_of_sync_kib: int = 0
    percent: int | None = None
    remaining_s: int | None = None


def data_of(state: MirrorState, is_split: bool = False) -> str:
    """Return DATA. A guest whose own disk has failed keeps running on the peer's.

    In a split brain it keeps running too, but a start would choose one of the sides.
    """
    if is_split and not state.is_primary and not state.is_connected:
        return STALE
    has_data = all(UP_TO_DATE in (v.disk, v.peer_disk) for v in state.volumes)
    return CURRENT if state.is_up_to_date or (state.is_primary and has_data) else STALE


def condition_of(state: MirrorState, is_split: bool) -> Condition:
    """Return the first condition that applies."""
    disks = {v.disk for v in state.volumes}
    peer_disks = {v.peer_disk for v in state.volumes}
    ranked = (
        (not state.is_up, Condition.DOWN),
        (is_split and not state.is_connected, Condition.SPLIT_BRAIN),
        (state.is_frozen, Condition.FROZEN),
        (disks & NO_DISK, Condition.DISKLESS),
        (peer_disks & NO_DISK, Condition.PEER_DISKLESS),
        (state.is_in_sync and state.out_of_sync_kib, Condition.DIFFERS),
        (state.is_in_sync, Condition.IN_SYNC),
        (state.is_connected and state.is_up_to_date, Condition.SYNC_SOURCE),
        (peer_disks == {UP_TO_DATE}, Condition.SYNC_TARGET),
        (state.is_up_to_date, Condition.ALONE),
        ("Inconsistent" in disks, Condition.INCONSISTENT),
        ("Outdated" in disks, Condition.OUTDATED),
    )
    return next((word for applies, word in ranked if applies), Condition.UNCONFIRMED)


def report_of(state: MirrorState, is_split: bool) -> Report:
    """Return a mirror's report, with the progress of its slowest volume."""
    slowest = max(state.volumes, key=lambda v: (v.remaining_s or 0, v.percent or 0))
    condition = condition_of(state, is_split)
    return Report(
        condition, state.out_of_sync_kib, slowest.percent, slowest.remaining_s
    )


def encode(reports: Mapping[str, Report]) -> str:
    """Return the value of REPORTS: "db1:sync-source:4096:12:30,web:in-sync:0::"."""
    rows = ((name, r.condition.value, *r[1:]) for name, r in sorted(reports.items()))
    return ",".join(":".join("" if f is None else str(f) for f in row) for row in rows)


def decode(value: str) -> dict[str, Report]:
    """Return the reports by mirror; one that cannot be read is left out."""
    reports = {}
    for row in value.split(","):
        with suppress(ValueError):
            name, word, kib, percent, remaining_s = row.split(":")[:5]
            progress = (int(n) if n else None for n in (percent, remaining_s))
            reports[name] = Report(Condition(word), int(kib), *progress)
    return reports
