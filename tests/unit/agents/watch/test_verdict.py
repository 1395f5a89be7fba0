"""What the listener does after a repeated monitor: every case of the decision."""

from __future__ import annotations

import itertools

import pytest

from vmha.agents.pacemaker import ResourceStatus
from vmha.agents.protocol import exitcodes
from vmha.agents.watch.verdict import Verdict, judge

NODE = "node1"
CODES = {0: True, 190: True, 7: False, 1: False}
STARTED = ResourceStatus("Started", [NODE], is_managed=True)


@pytest.mark.parametrize("code", [exitcodes.NOT_RUNNING, exitcodes.GENERIC])
def test_a_dead_guest_that_should_run_here_is_reported(code: int) -> None:
    assert judge(code, True, STARTED, NODE) is Verdict.REPORT


def test_nothing_else_is_reported() -> None:
    reported = []
    for code, certain, role, nodes, managed, failed, pending in itertools.product(
        CODES,
        (True, False),
        ("Started", "Stopped", "Starting", "Stopping", "Migrating"),
        ([NODE], [], ["node2"], [NODE, "node2"]),
        (True, False),
        (True, False),
        ("", "Monitoring", "Migrating"),
    ):
        status = ResourceStatus(role, nodes, managed, failed, pending)
        if judge(code, certain, status, NODE) is Verdict.REPORT:
            reported.append((code, certain, role, nodes, managed, failed, pending))
    assert reported == [
        (7, True, "Started", [NODE], True, False, ""),
        (1, True, "Started", [NODE], True, False, ""),
    ]


@pytest.mark.parametrize("code", [0, 190])
def test_a_guest_that_lives_is_left_alone_whatever_pacemaker_shows(code: int) -> None:
    for status in (None, STARTED):
        assert judge(code, True, status, NODE) is Verdict.LEAVE


def test_an_unknown_or_pending_case_is_checked_again() -> None:
    moving = ResourceStatus("Started", [NODE], True, pending="Migrating")
    assert judge(7, True, moving, NODE) is Verdict.LATER
    assert judge(7, True, None, NODE) is Verdict.LATER
    assert judge(1, False, STARTED, NODE) is Verdict.LATER
    assert judge(0, False, STARTED, NODE) is Verdict.LATER, "it has no emulator"
