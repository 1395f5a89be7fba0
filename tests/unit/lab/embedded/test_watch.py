"""The witness counts copies that execute together, and only those."""

from __future__ import annotations

import os
import subprocess

import pytest
from lab.embedded.sightings import Sighting, breaks, by_counter, together
from lab.embedded.watch import Copy, _Seen, is_exiting
from lab.images.guest import Tick


def ticks(node: str, boot: str, first: int, last: int) -> list[Sighting]:
    return [
        Sighting(float(count), node, Tick(boot, count), count - 0.5)
        for count in range(first, last + 1)
    ]


def test_a_migration_there_and_back_is_one_copy() -> None:
    seen = ticks("n1", "a", 1, 5) + ticks("n2", "a", 6, 9) + ticks("n1", "a", 10, 12)
    assert by_counter(seen) == 1


def test_a_source_that_goes_on_after_its_migration_is_a_second_copy() -> None:
    seen = ticks("n1", "a", 1, 7) + ticks("n2", "a", 6, 9)
    assert by_counter(seen) == 2


def test_two_boots_at_once_are_two_copies_and_one_after_the_other_is_one() -> None:
    assert by_counter(ticks("n1", "a", 1, 7) + ticks("n2", "b", 5, 9)) == 2
    assert by_counter(ticks("n1", "a", 1, 4) + ticks("n2", "b", 5, 9)) == 1
    assert by_counter([]) == 0


def test_a_guest_counts_on_through_a_migration_that_tears_a_line_in_two() -> None:
    assert breaks(ticks("n1", "a", 3, 5) + ticks("n2", "a", 6, 9)) == []
    assert breaks(ticks("n1", "a", 3, 5) + ticks("n2", "a", 7, 9)) == []
    assert breaks(ticks("n2", "a", 6, 9) + ticks("n1", "a", 3, 5)) == []


def test_a_new_boot_and_a_repeated_number_break_the_count() -> None:
    assert breaks(ticks("n1", "a", 1, 5) + ticks("n2", "b", 6, 9)) == ["boots: a, b"]
    (twice,) = breaks(ticks("n1", "a", 1, 5) + ticks("n2", "a", 5, 9))
    assert "counted 5 on n1 and n2" in twice
    assert breaks([]) == ["boots: none"]


def test_what_a_stalled_witness_reads_late_proves_no_second_copy() -> None:
    """node2's last tick was written before node1's first, and read after it."""
    old = [*ticks("n2", "a", 1, 4), Sighting(9.2, "n2", Tick("a", 5), 4.1)]
    new = [Sighting(9.1, "n1", Tick("b", 1), 4.0), *ticks("n1", "b", 10, 12)]
    assert by_counter(sorted(old + new, key=lambda seen: seen.time_s)) == 1


def test_one_after_the_other_is_one_copy() -> None:
    assert together([(0.0, 5.0), (5.2, 9.0)]) == 1


def test_a_hand_over_inside_one_sample_is_one_copy() -> None:
    assert together([(0.0, 5.0), (5.0, 9.0)]) == 1


def test_one_that_goes_on_after_the_other_began_is_two_copies() -> None:
    assert together([(0.0, 5.02), (5.0, 9.0)]) == 2


def test_three_at_once_are_three() -> None:
    assert together([(0.0, 9.0), (1.0, 4.0), (2.0, 3.0), (5.0, 6.0)]) == 3


def test_a_copy_seen_once_is_a_copy_and_none_is_none() -> None:
    assert together([(1.0, 1.0)]) == 1
    assert together([]) == 0


def test_a_short_second_copy_within_the_first_counts() -> None:
    assert together([(0.0, 5.0), (2.0, 2.0)]) == 2


def test_two_that_begin_in_one_sample_and_go_on_are_two() -> None:
    assert together([(2.0, 5.0), (2.0, 9.0)]) == 2


def test_a_thread_that_has_been_killed_is_told_from_one_that_lives() -> None:
    child = subprocess.Popen(["sleep", "60"])
    thread = f"/proc/{child.pid}/task/{child.pid}"
    assert not is_exiting(thread)
    child.kill()
    os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)  # dead, and not reaped
    assert is_exiting(thread)
    child.wait()


@pytest.mark.parametrize(
    ("spent_us", "proven_s"),
    [
        ([9000, 11000, 11150, 11150, 11150, 11250], 1),  # paused, then woken to end
        ([9000, 11000, 11150, 11150, 11150, 11350], 4),  # it executes again
        ([9000, 9100, 9200, 9300, 9400, 9500, 9600], 4),  # it executes very little
    ],
)
def test_work_before_a_pause_is_not_dated_after_it(spent_us, proven_s):
    seen = _Seen(Copy("db", "node1", 1))
    for now_s, spent in enumerate(spent_us):
        seen.count(spent * 1000, now_s - 1, now_s)
    assert seen.copy.proven_s == proven_s
