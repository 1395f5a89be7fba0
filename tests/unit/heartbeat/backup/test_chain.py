"""Whether the next copy has only the changes, and why not."""

from __future__ import annotations

import pytest
from unit.heartbeat.backup.copies import DAY_S, DISK, HOUR_S, at, copy

from vmha.agents.domainxml import document
from vmha.heartbeat.backup.create.chain import LONGEST, base
from vmha.heartbeat.domain.disks import SourceDisk, chosen
from vmha.heartbeat.records.copies import Copy

NOW = at("2026-12-16 12:00")
OWN = SourceDisk(DISK.target, DISK.source, DISK.kind)


def chain(length: int, apart_s: float = HOUR_S) -> list[Copy]:
    """Return copies that build on each other, the newest first."""
    found = [copy(NOW - length * apart_s)]
    while len(found) < length:
        found.insert(0, copy(found[0].at_s + apart_s, found[0]))
    return found


TWO = chain(2)
RAW = SourceDisk("vda", "/dev/vg/db1", "raw")
OF_RAW = DISK._replace(source=RAW.source, kind=RAW.kind)


@pytest.mark.parametrize(
    ("copies", "disks", "reason"),
    [
        (TWO, [OWN], ""),
        ([], [OWN], "first copy"),
        (TWO, [OWN, OWN._replace(target="vdb")], "other disks"),
        (TWO, [OWN._replace(source="/srv/moved.qcow2")], "other disks"),
        ([copy(NOW, disks=(OF_RAW,))], [RAW], "do not record"),
        (TWO, [OWN._replace(is_old=True)], "do not record"),
        (TWO[:1], [OWN], "is missing"),
        ([TWO[0], TWO[1]._replace(damage="lost")], [OWN], "is damaged"),
        (chain(LONGEST), [OWN], "build on each other"),
        (chain(8, DAY_S), [OWN], "days old"),
    ],
)
def test_changes_are_copied_if_nothing_stands_against_it(
    copies: list[Copy], disks: list[SourceDisk], reason: str
) -> None:
    found = base(copies, disks, NOW)
    assert found.copy == (None if reason else copies[0])
    assert reason in found.reason


def test_guests_that_lost_their_node_together_do_not_all_get_a_full_copy_together() -> (
    None
):
    full = copy(NOW - 6 * DAY_S)
    guests = [full._replace(guest=f"vm{number}") for number in range(40)]
    again = [one for one in guests if base([one], [OWN], NOW).copy is None]
    assert 10 < len(again) < 30


def test_a_passed_through_lun_is_named_as_left_out() -> None:
    disk = "<disk device='lun'><source dev='/dev/sdx'/><target dev='sda'/></disk>"
    guest = document.parse(f"<domain><devices>{disk}</devices></domain>", "db1")
    assert chosen(guest) == ([], ["sda (SCSI passthrough)"])
