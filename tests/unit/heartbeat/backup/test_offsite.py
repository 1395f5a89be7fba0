"""What is sent off site, how long that will take, and who cleans up there."""

from __future__ import annotations

import pytest
from unit.heartbeat.backup.copies import DAY_S, HOUR_S, at, copy

from vmha.heartbeat.backup.offsite.sending import due, expected_s
from vmha.heartbeat.backup.offsite.tidying import cleans_up
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.render.model import Backup

NOW = at("2026-12-16 12:00")
FAR = Backup("/srv/b", offsite_file="/etc/restic.env")
OTHER = Backup("/srv/b", offsite_file="/etc/other.env")
GIB = 1 << 30
FULL = copy(NOW - DAY_S)
CHANGES = copy(NOW, FULL)


@pytest.mark.parametrize(
    ("copies", "sent"),
    [
        ([], None),
        ([CHANGES, FULL], CHANGES),
        ([CHANGES._replace(damage="lost"), FULL], FULL),
        ([CHANGES._replace(verified_s=0.0), FULL], FULL),
        ([CHANGES._replace(offsite_s=NOW), FULL], None),
        ([CHANGES, FULL._replace(offsite_s=NOW)], CHANGES),
    ],
)
def test_the_newest_copy_that_can_be_restored_is_sent_once(
    copies: list[Copy], sent: Copy | None
) -> None:
    assert due({"db1": FAR}, {"db1": copies}) == ({"db1": sent} if sent else {})
    assert due({"db1": Backup("/srv/b")}, {"db1": copies}) == {}


def test_a_transfer_lasts_as_the_last_ones_did_for_what_is_not_there_yet() -> None:
    new = CHANGES._replace(size_bytes=10 * GIB)
    assert expected_s(new, [new, FULL]) == 0.0, "nothing is known yet"
    sent = FULL._replace(offsite_s=NOW, sent_bytes=GIB, sending_s=HOUR_S)
    assert expected_s(new, [new, sent]) == 10 * HOUR_S
    tiny = sent._replace(sent_bytes=1000, sending_s=5.0)
    assert expected_s(new, [new, tiny]) == 0.0, "that says nothing about the line"


@pytest.mark.parametrize(
    ("guest", "hours", "is_it"),
    [("b", 13, True), ("b", 11, False), ("c", 25, False), ("a", 25, True)],
)
def test_one_guest_of_each_target_cleans_up_there_once_a_day(
    guest: str, hours: int, is_it: bool
) -> None:
    backups = {"a": OTHER, "b": FAR, "c": FAR}
    sent = [FULL._replace(offsite_s=NOW - hours * HOUR_S)]
    assert cleans_up(guest, backups, sent, NOW) == is_it


@pytest.mark.parametrize("every_s", [4 * HOUR_S, DAY_S - 60])
def test_room_is_freed_each_day_however_often_copies_are_sent(every_s):
    sent = []
    cleaned = 0
    for now_s in range(int(NOW), int(NOW + 4 * DAY_S + HOUR_S), int(every_s)):
        cleaned += cleans_up("a", {"a": FAR}, sent, now_s)
        sent.append(FULL._replace(offsite_s=now_s))
    assert cleaned == 5
