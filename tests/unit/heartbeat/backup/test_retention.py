"""Which copies are kept: what could be restored yesterday is never lost by a rule."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path

import pytest
from unit.heartbeat.backup.copies import (
    DAY_S,
    DISK,
    HOUR_S,
    at,
    copy,
    pushed,
    row,
    version_1,
)

from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.create.retention import kept
from vmha.heartbeat.records.copies import RECORD
from vmha.heartbeat.render.model import Backup

NOON = at("2026-12-16 12:00")  # a Wednesday
DAILY = Backup("/srv/b", keep_last=1, keep_daily=3, keep_weekly=0)


def names(times: list[float]) -> set[str]:
    return {one.name for one in row(times)}


@pytest.mark.parametrize(
    ("rules", "days"),
    [
        (DAILY, [0, 1, 2]),
        (replace(DAILY, keep_last=5), [0, 1, 2, 3, 4]),
        (replace(DAILY, keep_daily=0), [0]),
        # The last of each week is a Sunday, except that of the running one.
        (replace(DAILY, keep_daily=1, keep_weekly=3), [0, 3, 10]),
        (replace(DAILY, keep_daily=1, keep_monthly=2), [0, 16]),
    ],
)
def test_the_last_copy_of_each_period_is_kept(rules: Backup, days: list[int]) -> None:
    copies = row([NOON - day * DAY_S for day in range(40)])
    assert set(kept(copies, rules)) == names([NOON - day * DAY_S for day in days])


def test_a_copy_on_which_others_build_is_kept_as_long_as_they_are() -> None:
    full = copy(NOON - 9 * DAY_S)
    middle = copy(NOON - 8 * DAY_S, full)
    last = copy(NOON, middle)
    unused = copy(NOON - 10 * DAY_S)
    found = kept([last, middle, full, unused], replace(DAILY, keep_daily=1))
    assert list(found) == [middle.name, full.name, last.name]
    assert found[full.name] == f"needed by {last.name}"


def test_damaged_copies_push_out_no_sound_one_and_wait_for_a_second_look() -> None:
    damaged = row([NOON, NOON - DAY_S, NOON - 9 * DAY_S], damage="I/O error")
    sound = row([NOON - day * DAY_S for day in range(2, 6)])
    copies = sorted([*damaged, *sound], key=lambda one: one.name, reverse=True)
    found = kept(copies, DAILY)
    assert set(found) == {c.name for c in [*damaged[:2], *sound[:3]]}


def test_storage_that_fails_for_an_hour_costs_no_copy() -> None:
    """All copies were unreadable when somebody verified them; then one was made."""
    old = row([NOON - day * DAY_S for day in (1, 2)], damage="cannot be read")
    assert set(kept([copy(NOON), *old], DAILY)) == names(
        [NOON - day * DAY_S for day in range(3)]
    )


def test_the_newest_verified_copy_stays_while_later_ones_are_not_verified() -> None:
    later = row([NOON - hour * HOUR_S for hour in range(4)], verified_s=0.0)
    verified = copy(NOON - 30 * DAY_S)
    rules = replace(DAILY, keep_daily=0)
    assert kept([*later, verified], rules)[verified.name] == "newest verified"


def test_a_clock_that_was_ahead_does_not_make_one_day_of_many() -> None:
    """Names follow the one from the future; they were verified by the right clock."""
    future = copy(at("2031-01-01 00:00"))
    later = [pushed(future.at_s + 1 + day, NOON + day * DAY_S) for day in range(3)]
    found = kept([*reversed(later), future], DAILY, NOON + 3 * DAY_S)
    assert set(found) == {one.name for one in later}


def test_a_record_that_cannot_be_read_once_does_not_cost_its_chain() -> None:
    unused, full = copy(NOON - 10 * DAY_S), copy(NOON - 9 * DAY_S)
    second = copy(NOON - 8 * DAY_S, full)
    unread = copy(NOON - 7 * DAY_S, second)
    fourth = copy(NOON - 6 * DAY_S, unread)
    weekly = copy(NOON - 3 * DAY_S, fourth)
    seen = [copy(NOON), weekly, fourth, second, full, unused]
    found = kept(seen, replace(DAILY, keep_daily=1, keep_weekly=2))
    assert set(found) == {one.name for one in seen} - {unused.name}


def test_a_second_verification_makes_no_copy_younger(tmp_path: Path) -> None:
    """Its name follows that of a copy from the future."""
    taken_s = time.time() - 9 * DAY_S
    old = copy(at("2099-01-01 00:00"), verified_s=taken_s, disks=())
    (tmp_path / old.name).mkdir()
    (tmp_path / old.name / RECORD).write_text(version_1(old))
    assert verification.verified(old, tmp_path).at_s == taken_s
    assert verification.verified(old, tmp_path).at_s == taken_s


def test_the_last_copy_of_a_disk_that_is_left_out_is_kept() -> None:
    both = (DISK, DISK._replace(target="vdb"))
    whole = row([NOON - day * DAY_S for day in (8, 9)], disks=both)
    times = [NOON - day * DAY_S for day in range(5)]
    lacking = row(times, left_out="vdb (optional, and missing), vdc (shared)")
    found = kept([*lacking, *whole], DAILY)
    assert found.keys() == names(times[:3]) | {whole[0].name}
    assert found[whole[0].name] == "last with vdb"
    assert whole[0].name in kept([copy(NOON + DAY_S), *lacking, *whole], DAILY)
    assert kept([*row(times), *whole], DAILY).keys() == names(times[:3])
