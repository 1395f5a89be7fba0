"""When a restore is tried again, and what is kept of earlier tries."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from lab.clusters.examples import deadline

from vmha.heartbeat.backup.schedule import due_for_trial
from vmha.heartbeat.records import trials
from vmha.heartbeat.records.trials import (
    FAILED,
    PASSED,
    POSTPONED,
    UNCONFIRMED,
    Trial,
)

DAY_S = 86400.0
NOW_S = 400 * DAY_S


def tried(outcome: str, days_ago: float, guest: str = "db1") -> Trial:
    """Return a drill."""
    return Trial(guest, "c1", NOW_S - days_ago * DAY_S, "n1", outcome, "")


CASES = {
    "never tried": ([], True),
    "proven last week": ([tried(PASSED, 7)], False),
    "proven a month ago": ([tried(PASSED, 31)], True),
    "without an agent": ([tried(UNCONFIRMED, 7)], False),
    "failed today": ([tried(FAILED, 0.5), tried(PASSED, 40)], False),
    "failed yesterday": ([tried(FAILED, 1.5), tried(PASSED, 40)], True),
    "failed after it was proven": ([tried(FAILED, 2), tried(PASSED, 9)], True),
    "proven after a failure": ([tried(PASSED, 2), tried(FAILED, 3)], False),
    "had no room after a proof": ([tried(POSTPONED, 2), tried(PASSED, 9)], False),
    "had no room today": ([tried(POSTPONED, 0.1)], False),
    "had no room yesterday": ([tried(POSTPONED, 1.1)], True),
}


@pytest.mark.parametrize(("known", "is_due"), CASES.values(), ids=CASES)
def test_a_restore_is_tried_once_a_month_and_after_a_failure_a_day_later(
    known: list[Trial], is_due: bool
) -> None:
    assert due_for_trial(["db1"], {"db1": known}, NOW_S) == ["db1"] * is_due


def test_the_guest_whose_proof_is_oldest_comes_first() -> None:
    known = {"a": [tried(PASSED, 40, "a")], "b": [tried(PASSED, 50, "b")]}
    assert due_for_trial("abc", known, NOW_S) == ["c", "b", "a"]


def test_the_history_outlives_the_copies_and_has_an_end(tmp_path: Path) -> None:
    folder = tmp_path / "db1"
    folder.mkdir()
    for number in range(trials.MOST + 5):
        trials.add(folder, tried(PASSED, 100 - number))
    (tmp_path / "db2").mkdir()
    trials.add(tmp_path / "db2", tried(FAILED, 1, "db2"))
    found, _ = trials.read(str(tmp_path), deadline())
    assert len(found["db1"]) == trials.MOST
    assert found["db1"][0] == tried(PASSED, 100 - trials.MOST - 4)
    assert set(found) == {"db1", "db2"}
    assert set(trials.read(str(tmp_path), deadline(), "db2")[0]) == {"db2"}


def test_a_damaged_line_of_the_history_is_left_out() -> None:
    history = trials.History('{\n[]\n{"guest": "db1"}', "")
    assert (history.trials, len(history.unreadable)) == ([], 3)


def test_lines_that_cannot_be_read_stay_in_the_history(tmp_path):
    newer = json.dumps({**tried(FAILED, 3)._asdict(), "more": 1})
    (tmp_path / trials.FILE).write_text(f'{{"torn\n[]\n{newer}\n')
    trials.add(tmp_path, tried(PASSED, 1))
    lines = (tmp_path / trials.FILE).read_text().splitlines()
    assert lines[:2] == ['{"torn', "[]"]
    assert json.loads(lines[2])["more"] == 1
    assert trials.History("\n".join(lines), "").trials == [
        tried(PASSED, 1),
        tried(FAILED, 3),
    ]


def test_version_1_reads_each_drill_and_adds_its_own(tmp_path):
    """It takes only lines with these keys, and appends to the file."""
    keys = {"guest", "copy", "at_s", "node", "outcome", "text", "took_s"}
    first, second = (tried(FAILED, n)._replace(cluster="c", uuid="u") for n in (4, 3))
    file = tmp_path / trials.FILE
    file.write_text(f"{json.dumps(first._asdict())}\n")
    trials.add(tmp_path, second)
    lines = file.read_text().splitlines()
    read = [one["at_s"] for one in map(json.loads, lines) if set(one) == keys]
    assert read == [first.at_s, second.at_s]
    theirs = json.dumps({key: getattr(tried(PASSED, 2), key) for key in keys})
    file.write_text("\n".join([*lines, theirs, ""]))
    trials.add(tmp_path, tried(PASSED, 1))
    found = trials.History(file.read_text(), file).trials
    assert found == [tried(PASSED, 1), tried(PASSED, 2), second, first]
