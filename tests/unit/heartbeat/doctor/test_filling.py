"""Storage that fills is announced once, days ahead; a jump is no trend."""

from __future__ import annotations

import pytest
from lab.clusters.patient import Patient
from unit.heartbeat.doctor.recovery_faults import SHARE, seeing

from vmha.heartbeat.doctor import concerns, filling
from vmha.heartbeat.records.outlook import STORAGE, Outlook, unseen

SIZE = 10_000


def announced(usage):
    """Return hour and severity of each message; a usage of None was not measured."""
    before, texts, sent = Outlook(), {}, []
    for hour, used in enumerate(usage):
        seen = unseen(hour * 3600, "it hangs")
        if used is not None:
            space = SHARE._replace(used_bytes=used, free_bytes=SIZE - used)
            seen = Outlook(hour * 3600, (space,))
        before = filling.judged(seen, before)
        new = concerns.messages({"n1": before}, STORAGE, texts)
        sent += [(hour, key.split()[0]) for key in new if key not in texts]
        texts = new
    assert len(before.usage[SHARE.key]) <= filling.WEEK_H + 1
    return sent


def test_steady_growth_is_announced_a_week_ahead():
    assert announced(range(0, SIZE, 20)) == [(500 - 168, "warning")]


def test_growth_in_the_nights_of_workdays_is_announced_once():
    nights = [500 * (day // 7 * 5 + min(day % 7, 5)) for day in range(26)]
    usage = [used for used in nights for _ in range(24)]
    assert announced(usage) == [(17 * 24, "warning")]


def test_a_runaway_writer_is_announced_after_six_hours():
    assert announced([0] * 100 + [*range(0, SIZE, 400)]) == [(106, "warning")]


@pytest.mark.parametrize(
    "usage",
    [
        [1000] * 2 + [8000] * 200,
        [1000] * 200 + [3000, 5000, 7000] + [8000] * 200,
        [hour + (6000 if hour > 100 else 0) for hour in range(400)],
        [7000 + 50 * (hour % 24) for hour in range(400)],
    ],
    ids=["early jump", "long copy", "jump in slow growth", "pruned daily"],
)
def test_what_does_not_last_is_no_trend(usage):
    assert announced(usage) == []


def test_a_level_is_announced_again_only_after_it_has_ended():
    usage = [8400, 8500, 8400, None, 8600, 9500, 9400, 9500, 9000, 8100, 8500]
    assert announced(usage) == [(1, "info"), (5, "warning"), (10, "info")]


@pytest.mark.parametrize(("is_shared", "count"), [(True, 1), (False, 3)])
def test_shared_storage_is_one_finding_and_one_message(is_shared, count):
    ill = Patient()
    seeing("spaces", SHARE._replace(is_shared=is_shared, guests=()))(ill)
    keys = {
        key
        for node, outlook in ill.evidence().outlooks()
        for key in concerns.messages({node: outlook}, STORAGE, {})
    }
    assert len(ill.found()) == len(keys) == count


def test_an_outlook_that_cannot_be_read_is_not_fine():
    ill = Patient()
    ill.tell("n1", "outlook", "spaces", value=7)
    assert ill.report().exit_code == 3
