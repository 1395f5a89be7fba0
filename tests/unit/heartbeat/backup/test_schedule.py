"""Which guests are copied now: soon after a failure, and never all the time."""

from __future__ import annotations

import time

import pytest
from lab.zones import BERLIN, zone
from unit.heartbeat.backup.copies import DAY_S, HOUR_S, at, copy, pushed, row

from vmha.heartbeat.backup.schedule import due
from vmha.heartbeat.records.attempts import Attempt
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.render.model import Backup

NOW = at("2026-12-16 12:00")
DAILY = Backup("/srv/b")
FULL = copy(NOW - 2 * DAY_S)
FUTURE = copy(NOW + 5 * 365 * DAY_S)


@pytest.mark.parametrize(
    ("copies", "is_due"),
    [
        ([], True),
        (row([NOW - 25 * HOUR_S]), True),
        (row([NOW - 24 * HOUR_S + 200]), True),  # else it would be later each day
        (row([NOW - 23 * HOUR_S]), False),
        (row([NOW - HOUR_S], damage="it has changed"), True),
        (row([NOW - HOUR_S], verified_s=0.0), True),
        ([copy(NOW - HOUR_S, FULL), FULL], False),
        ([copy(NOW - HOUR_S, FULL), FULL._replace(damage="lost")], True),
        ([copy(NOW - HOUR_S, FULL)], True),  # and what it needs is gone
        # The clock was ahead when a copy was made. One more is made, and not each time.
        ([FUTURE], True),
        ([pushed(FUTURE.at_s + 1, NOW - HOUR_S), FUTURE], False),
    ],
)
def test_the_age_of_the_newest_restorable_copy_decides(
    copies: list[Copy], is_due: bool
) -> None:
    assert due({"db1": DAILY}, {"db1": copies}, {}, NOW) == ["db1"] * is_due


@pytest.mark.parametrize(
    ("minutes", "count", "is_due"),
    [
        (3, 1, False),
        (5, 1, True),
        (5, 2, False),
        (10, 2, True),
        (50, 99, False),
        (61, 99, True),
        (-5, 99, True),
    ],
)
def test_a_failed_backup_is_tried_soon_and_then_less_often(
    minutes: int, count: int, is_due: bool
) -> None:
    failed = {"db1": Attempt(NOW - 60 * minutes, "no room", count)}
    assert due({"db1": DAILY}, {}, failed, NOW) == ["db1"] * is_due


def test_after_a_failover_the_guest_whose_copy_is_most_too_old_is_first() -> None:
    guests = {
        "monthly": Backup("/srv/b", every_h=720),
        "b": DAILY,
        "a": DAILY,
        "gold": Backup("/srv/b", every_h=1),
        "new": DAILY,
    }
    ages_h = {"monthly": 721, "a": 30, "b": 30, "gold": 4}
    copies = {guest: row([NOW - hours * HOUR_S]) for guest, hours in ages_h.items()}
    assert due(guests, copies, {}, NOW) == ["new", "gold", "a", "b", "monthly"]


def timetable(backup, newest, days, off=("", "")):
    """Return the local times at which a timer in Berlin copies; arguments are UTC."""
    made_s = at(newest)
    made = []
    with zone(BERLIN):
        for step in range(1, days * 24 * 12):
            now_s = at(newest) + 300 * step
            if off[0] and at(off[0]) <= now_s < at(off[1]):
                continue
            if due({"db1": backup}, {"db1": row([made_s])}, {}, now_s):
                made_s = now_s
                made.append(time.strftime("%d %H:%M", time.localtime(now_s)))
    return ", ".join(made)


@pytest.mark.parametrize(
    ("every_h", "newest", "days", "expected"),
    [
        (24, "2026-12-16 12:00", 2, "17 02:30, 18 02:30"),
        (6, "2026-12-16 12:00", 1, "16 14:30, 16 20:30, 17 02:30, 17 08:30"),
        (10, "2026-12-16 12:00", 1, "16 22:30, 17 02:30, 17 12:30"),
        (36, "2026-12-16 12:00", 2, "17 02:30, 18 02:30"),
        (168, "2026-12-01 01:35", 15, "08 02:30, 15 02:30"),
        # Summer time begins and ends: that hour is missing, and then there twice.
        (24, "2026-03-28 12:00", 2, "29 03:30, 30 02:30"),
        (24, "2026-10-24 12:00", 2, "25 02:30, 26 02:30"),
    ],
)
def test_backups_keep_their_time_of_day(every_h, newest, days, expected):
    assert timetable(Backup("/b", every_h, at="02:30"), newest, days) == expected


def test_a_missed_backup_is_made_up_and_does_not_shift_the_next():
    off = ("2026-12-17 01:00", "2026-12-17 09:00")
    made = timetable(Backup("/b", at="2:00"), "2026-12-16 12:00", 2, off)
    assert made == "17 10:00, 18 02:00"


def test_the_alarm_counts_with_the_interval_that_is_kept():
    assert Backup("/b", 47, at="02:00").allowed_age_s == 2 * DAY_S
    assert Backup("/b", 47).allowed_age_s == 94 * HOUR_S
