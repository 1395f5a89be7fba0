"""The worker is heard, outlived by its word, and killed when it hangs."""

from __future__ import annotations

import itertools
import os

from lab.waiting import ENDLESS_S, IN_VAIN_S

from vmha.agents.protocol.deadline import Deadline
from vmha.fence.protocol.worker import Conclusion, Report, supervise

LONG_S = 300.0  # a test that takes so long has failed


def ignore(_kind: str, _text: str) -> None:
    """Hear nothing."""


def hang() -> None:
    for _ in itertools.count():
        pass


def conclude(work: object, seconds: float = LONG_S) -> Conclusion:
    """Supervise a worker; it must not take all the time that it is given."""
    assert callable(work)
    (conclusion,) = supervise([work], Deadline(seconds), ignore)
    return conclusion


def until_heard(works: list, *texts: str) -> list[Conclusion]:
    """Supervise workers with a clock that stands still until all this is said."""
    missing = set(texts)
    deadline = Deadline(0.05, clock=lambda: 0.0 if missing else 1.0)
    return supervise(works, deadline, lambda _, text: missing.discard(text))


def test_what_the_worker_says_is_heard_in_order() -> None:
    heard = []

    def work(report: Report) -> None:
        report.say("one\n two")
        report.warn("careful")
        report.result(2, "Status: OFF")

    (conclusion,) = supervise(
        [work], Deadline(60), lambda kind, text: heard.append((kind, text))
    )
    assert heard[0] == ("say", "one two")
    assert (conclusion.exit_code, conclusion.stdout) == (2, "Status: OFF")
    assert (conclusion.warnings, conclusion.last_message) == (["careful"], "one two")
    assert not conclusion.killed


def test_a_result_may_be_silent() -> None:
    conclusion = conclude(lambda report: report.result(0, ""))
    assert (conclusion.exit_code, conclusion.stdout) == (0, "")


def test_a_failure_is_no_result() -> None:
    conclusion = conclude(lambda report: report.fail("no way"))
    assert (conclusion.exit_code, conclusion.failure) == (None, "no way")


def test_a_worker_that_hangs_is_killed_at_the_deadline() -> None:
    def work(report: Report) -> None:
        report.say("here I am")
        hang()

    (conclusion,) = until_heard([work], "here I am")
    assert conclusion.killed
    assert (conclusion.exit_code, conclusion.last_message) == (None, "here I am")


def test_a_result_holds_though_the_worker_hangs_and_is_not_waited_for_long() -> None:
    def work(report: Report) -> None:
        report.result(0, "Success: Powered OFF", rest_s=0.2)
        hang()

    conclusion = conclude(work, ENDLESS_S)
    assert (conclusion.exit_code, conclusion.stdout) == (0, "Success: Powered OFF")


def test_a_worker_that_dies_says_nothing() -> None:
    conclusion = conclude(lambda _report: os._exit(9))
    assert (conclusion.exit_code, conclusion.failure) == (None, "")
    assert not conclusion.killed


def test_what_libraries_print_goes_nowhere(capfd: object) -> None:
    def work(report: Report) -> None:
        os.write(1, b"chatter")
        os.write(2, b"secret")
        report.result(0, "Status: ON")

    conclusion = conclude(work)
    assert conclusion.stdout == "Status: ON"
    assert hasattr(capfd, "readouterr")
    assert capfd.readouterr() == ("", "")


def test_workers_are_heard_side_by_side_and_each_has_the_whole_time() -> None:
    def hanging(report: Report) -> None:
        report.say("here I am")
        hang()

    def answering(exit_code: int, sentence: str):
        return lambda report: report.result(exit_code, sentence, rest_s=0)

    # One after the other, the first would never let the rest be heard.
    works = [hanging, answering(2, "OFF"), answering(0, "ON")]
    ends = until_heard(works, "here I am", "2 0 OFF", "0 0 ON")
    assert [end.exit_code for end in ends] == [None, 2, 0]
    assert (ends[0].killed, ends[0].last_message) == (True, "here I am")


def test_a_worker_that_never_stops_talking_is_ended_all_the_same() -> None:
    def work(report: Report) -> None:
        for _ in itertools.count():
            report.say("still here")

    assert conclude(work, IN_VAIN_S).killed
