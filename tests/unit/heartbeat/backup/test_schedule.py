"""Which guests are copied now: soon after a failure, and never all the time."""

from __future__ import annotations

import pytest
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
