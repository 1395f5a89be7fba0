"""The management controller: its sensors now, and only what is new in its log."""

from __future__ import annotations

from pathlib import Path

import pytest
from unit.agents.health.node.nodes import Node, keys, look

from vmha.agents.health.node.findings import (
    FAN,
    GOOD,
    LEAVE,
    MEMORY_UNCORRECTED,
    NO_NEW_GUESTS,
    NO_POWER,
    POWER_SUPPLY,
    TEMPERATURE,
)
from vmha.agents.health.node.sources import controller
from vmha.agents.protocol.errors import Unreachable

PRESENT, LOST = "'Presence detected'", "'Power Supply input lost (AC/DC)'"
BEGINS, ENDS = "Assertion Event", "Deassertion Event"
QUIET = "1,Inlet Temp,Temperature,Nominal,23.00,C,'OK'"


@pytest.fixture
def node(tmp_path: Path) -> Node:
    one = Node(tmp_path)
    one.write({"dev/ipmi0": ""})
    one.answers = {"ipmi-sensors": QUIET, "ipmi-sel": ""}
    return one


def supply(number: int, state: str, event: str) -> str:
    """Return a power supply's row."""
    return f"{number},PS{number} Status,Power Supply,{state},N/A,N/A,{event}"


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        (
            ["2,Inlet Temp,Temperature,Critical,48.00,C,'Upper Critical'"],
            [(TEMPERATURE, "Inlet Temp", LEAVE)],
        ),
        (
            ["2,Inlet Temp,Temperature,Warning,42.00,C,'x'"],
            [(TEMPERATURE, "Inlet Temp", GOOD)],
        ),
        (
            ["3,Fan 3,Fan,Critical,0.00,RPM,'Lower Critical'"],
            [(FAN, "Fan 3", NO_NEW_GUESTS)],
        ),
        (
            [supply(1, "Nominal", PRESENT), supply(2, "Critical", f"{PRESENT} {LOST}")],
            [(POWER_SUPPLY, "PS2 Status", NO_NEW_GUESTS)],
        ),
        (
            [supply(1, "Critical", LOST), supply(2, "Critical", LOST)],
            [(NO_POWER, "PS1 Status", LEAVE), (NO_POWER, "PS2 Status", LEAVE)],
        ),
        ([supply(1, "Critical", LOST)], [(POWER_SUPPLY, "PS1 Status", NO_NEW_GUESTS)]),
        (["9,Cover,Physical Security,Critical,N/A,N/A,'Chassis Intrusion'"], []),
        (["9,SEL,Event Logging Disabled,Critical,N/A,N/A,'SEL Full'"], []),
        (["7,Inlet Temp,Temperature,N/A,N/A,C,N/A"], []),
    ],
)
def test_a_sensor_is_judged_by_its_kind_and_state(
    node: Node, rows: list[str], expected: list[tuple[str, str, str]]
) -> None:
    node.answers["ipmi-sensors"] = "\n".join([QUIET, *rows])
    assert keys(look(controller.SOURCE, node)) == expected


def event(
    number: int, day: str, direction: str = BEGINS, state: str = "Critical"
) -> str:
    """Return an event's row."""
    what = f"DIMM Status,Memory,{state},{direction},Uncorrectable memory error"
    return f"{number},{day},05:10:00,{what}"


OLD, NEW = event(1, "Oct-11-2026"), event(2, "Dec-01-2026")


def test_old_events_are_no_news_and_new_ones_are(node: Node) -> None:
    broken = [(MEMORY_UNCORRECTED, "DIMM Status", LEAVE)]
    node.answers["ipmi-sel"] = OLD
    report = look(controller.SOURCE, node)
    assert keys(report) == []
    node.answers["ipmi-sel"] = f"{OLD}\n{NEW}"
    report = look(controller.SOURCE, node, report.notes)
    assert keys(report) == broken
    node.at_s += 3600
    assert keys(look(controller.SOURCE, node, report.notes)) == broken
    node.at_s += 24 * 3600
    assert keys(look(controller.SOURCE, node, report.notes)) == []


def test_an_event_of_a_cleared_log_is_new_and_can_be_revoked(node: Node) -> None:
    node.answers["ipmi-sel"] = f"{event(70, 'Oct-11')}\n{event(71, 'Oct-12')}"
    report = look(controller.SOURCE, node)
    node.answers["ipmi-sel"] = event(1, "Dec-02")
    report = look(controller.SOURCE, node, report.notes)
    assert len(keys(report)) == 1
    harmless = event(2, "Dec-03", state="Warning")
    node.answers["ipmi-sel"] = f"{event(1, 'Dec-02')}\n{harmless}"
    report = look(controller.SOURCE, node, report.notes)
    assert len(keys(report)) == 1
    ended = event(3, "Dec-03", ENDS)
    node.answers["ipmi-sel"] = f"{event(1, 'Dec-02')}\n{harmless}\n{ended}"
    assert keys(look(controller.SOURCE, node, report.notes)) == []


def test_without_a_device_or_the_tools_it_is_unknown(
    tmp_path: Path, node: Node
) -> None:
    assert (
        look(controller.SOURCE, Node(tmp_path / "virtual")).unknown == "no /dev/ipmi0"
    )
    node.answers = {}
    report = look(controller.SOURCE, node, {"last": 3})
    assert "ipmi-sensors" in report.unknown
    assert report.notes == {"last": 3}


@pytest.mark.parametrize("tool", ["ipmi-sensors", "ipmi-sel"])
@pytest.mark.parametrize("answer", [Unreachable("silence"), "non,sense\nmore,nonsense"])
def test_silence_and_nonsense_are_unknown_and_forget_nothing(
    node: Node, tool: str, answer: str | Unreachable
) -> None:
    node.answers["ipmi-sel"] = OLD
    notes = look(controller.SOURCE, node).notes
    node.answers[tool] = answer
    report = look(controller.SOURCE, node, notes)
    assert report.unknown
    assert keys(report) == []
    assert report.notes == notes


@pytest.mark.parametrize(
    "lost", [range(0), range(30, 60), range(30, 31), range(50, 75)]
)
def test_a_log_that_is_shown_in_part_has_no_news(node: Node, lost: range) -> None:
    def log(numbers: range) -> str:
        return "\n".join(event(number, f"Oct-{number}") for number in numbers)

    node.answers["ipmi-sel"] = log(range(30, 80))
    notes = look(controller.SOURCE, node).notes
    for numbers in lost, range(30, 80), range(20, 70), range(30, 80):
        node.answers["ipmi-sel"] = log(numbers)
        report = look(controller.SOURCE, node, notes)
        notes = report.notes
        assert (keys(report), report.unknown) == ([], ""), numbers
    node.answers["ipmi-sel"] = log(range(31, 81))
    assert len(keys(look(controller.SOURCE, node, notes))) == 1


def test_an_empty_log_is_no_problem_and_its_first_event_is_news(node: Node) -> None:
    notes: dict[str, object] = {}
    for _ in range(controller.EMPTY):
        report = look(controller.SOURCE, node, notes)
        assert (keys(report), report.unknown) == ([], "")
        notes = report.notes
    node.answers["ipmi-sel"] = NEW
    assert len(keys(look(controller.SOURCE, node, notes))) == 1


def test_a_cold_sensor_is_no_overheating(node):
    low = "'At or Below (<=) Lower Critical Threshold'"
    node.answers["ipmi-sensors"] = (
        f"2,Probe,Temperature,Critical,0.00,C,{low}\n"
        f"3,Fan 3,Fan,Critical,0.00,RPM,{low}"
    )
    assert keys(look(controller.SOURCE, node)) == [(FAN, "Fan 3", NO_NEW_GUESTS)]


def test_a_bay_counts_as_empty_only_if_its_part_was_there(node):
    absent = "Critical,N/A,N/A,'Device Removed/Device Absent'"
    present = "Nominal,N/A,N/A,'Device Inserted/Device Present'"
    empty = f"4,Bay 4,Drive Slot,{absent}\n5,Fan 5,Fan,{absent}"
    node.answers["ipmi-sel"] = OLD
    node.answers["ipmi-sensors"] = f"{empty}\n6,Fan 6,Fan,{present}"
    report = look(controller.SOURCE, node)
    assert keys(report) == []
    node.answers["ipmi-sensors"] = f"{empty}\n6,Fan 6,Fan,{absent}"
    for _ in range(2):
        report = look(controller.SOURCE, node, report.notes)
        assert keys(report) == [(FAN, "Fan 6", NO_NEW_GUESTS)]
