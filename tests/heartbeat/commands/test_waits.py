"""A command that waits shows what for, and how long at most."""

import importlib

import pytest

from vmha.heartbeat.operation.events import WORKING


@pytest.mark.parametrize(
    ("module", "operation", "goals"),
    [
        ("create", "Create", ["has started"]),
        ("lifecycle", "MoveGuest", ["runs on"]),
        ("create", "Delete", ["has finished"]),
        ("maintain", "Maintain", ["runs on", "is back", "is healthy"]),
        ("guests", "Reboot", ["has restarted"]),
        ("resize", "Resize", ["changing"]),
        ("shutdown", "ClusterStartup", ["have started"]),
        ("drill", "Drill", ["has recovered", "is back", "is idle"]),
        ("power", "Sleep", ["has left", "is off"]),
        ("power", "Wake", ["has booted"]),
        ("unblock", "Unblock", ["has quorum", "count as off"]),
    ],
)
def test_each_wait_has_a_goal_and_a_limit(
    module, operation, goals, tmp_path, monkeypatch
):
    cases = importlib.import_module(f"lab.operations.{module}").CASES
    case = cases[operation](tmp_path, monkeypatch)
    case.context.events.clear()
    assert case.context.vmha(*case.words)[0] == 0
    shown = [event.text for event in case.context.events if event.code == WORKING]
    limited = [text for text in shown if ", at most " in text]
    assert {text for text in shown if "waiting" in text} <= set(limited)
    for goal in goals:
        assert any(goal in text for text in limited), shown
