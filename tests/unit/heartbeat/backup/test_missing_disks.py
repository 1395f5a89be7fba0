"""Which expired snapshots off site may go while a disk is missing."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from unit.heartbeat.backup.copies import DAY_S, DISK, at, copy

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.offsite.missing_disks import MOST_EXAMINED, dispensable
from vmha.heartbeat.backup.offsite.repository import Snapshot

NOW = at("2026-12-16 12:00")
UNREADABLE = None


def deleted(*contents, kept=1):
    """Return positions; a content lists disks, and "-" marks a missing one."""
    snapshots, records = [], {}
    for age, content in enumerate(contents):
        record = copy(NOW - age * DAY_S)
        snapshots.append(Snapshot(str(age), (record.name,), record.at_s, None, False))
        if content is not UNREADABLE:
            names = content.split()
            disks = [DISK._replace(target=n) for n in names if "-" not in n]
            left_out = ", ".join(f"{n[1:]} (missing)" for n in names if "-" in n)
            record = record._replace(disks=tuple(disks), left_out=left_out)
            records[str(age)] = record.text()

    def text(snapshot, _):
        if snapshot.id not in records:
            raise Refused("damaged")
        return records[snapshot.id]

    expired = [snapshot.id for snapshot in snapshots[kept:]]
    return [*map(int, dispensable(SimpleNamespace(text=text), snapshots, expired, []))]


@pytest.mark.parametrize(
    ("contents", "kept", "expected"),
    [
        (("vda", "vda vdb", "vda vdb"), 1, [1, 2]),
        (("vda -vdb", "vda vdb", "vda vdb"), 1, [2]),
        (("vda -vdb", UNREADABLE, "vda"), 1, [2]),
        (("vda", UNREADABLE, "vda vdb", "vda vdb"), 2, [3]),
        (("vda", UNREADABLE, "vda"), 2, [2]),
    ],
)
def test_the_last_one_with_a_disk_that_may_be_missing_stays(contents, kept, expected):
    assert deleted(*contents, kept=kept) == expected


def test_a_pile_of_them_goes_in_steps_the_oldest_first():
    pile = ["vda -vdb"] * (MOST_EXAMINED + 3)

    assert deleted(*pile) == list(range(3, MOST_EXAMINED + 3))
