"""Memory errors: rates for each module, from counters that have no times."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
from unit.agents.health.node.nodes import DAY_S, Node, keys, look
from unit.agents.health.node.recorded import Recorded, hours_ago, signed

from vmha.agents.health.node.findings import (
    LEAVE,
    MACHINE_CHECK,
    MEMORY_CORRECTED,
    MEMORY_UNCORRECTED,
    NO_NEW_GUESTS,
    PCIE_FATAL,
)
from vmha.agents.health.node.sources import memory, rasdaemon

MC0 = "sys/devices/system/edac/mc/mc0"
LEAVES = [(MEMORY_CORRECTED, "DIMM A2", LEAVE)]
NO_MORE = [(MEMORY_CORRECTED, "DIMM A2", NO_NEW_GUESTS)]


def count(node: Node, corrected: int, uncorrected: int = 0) -> None:
    """Let the driver's counters show these errors."""
    node.write(
        {
            f"{MC0}/dimm1/dimm_label": "DIMM A2",
            f"{MC0}/dimm1/dimm_ce_count": corrected,
            f"{MC0}/dimm1/dimm_ue_count": uncorrected,
            f"{MC0}/ce_count": corrected,
            f"{MC0}/ue_count": uncorrected,
        }
    )


def test_many_corrected_errors_in_a_day_are_a_reason_to_leave(tmp_path: Path) -> None:
    node = Node(tmp_path, 40 * DAY_S)
    count(node, 5000)  # in forty days, nobody knows when
    report = look(memory.SOURCE, node)
    assert keys(report) == []
    for hours, corrected, expected in (1, 5050, []), (3, 5051, LEAVES), (26, 5051, []):
        node.at_s = 40 * DAY_S + hours * 3600
        count(node, corrected)
        report = look(memory.SOURCE, node, report.notes)
        assert keys(report) == expected, hours


def test_errors_on_two_days_keep_new_guests_away(tmp_path: Path) -> None:
    node = Node(tmp_path, 10.0)
    count(node, 0)
    report = look(memory.SOURCE, node)
    for day, corrected, expected in (
        (2, 1, []),
        (2.5, 2, []),
        (5, 3, NO_MORE),
        (8.9, 3, NO_MORE),
        (9.6, 3, []),
    ):
        node.at_s = day * DAY_S
        count(node, corrected)
        report = look(memory.SOURCE, node, report.notes)
        assert keys(report) == expected, day


def test_an_uncorrectable_error_counts_until_the_next_boot(tmp_path: Path) -> None:
    node = Node(tmp_path, 100 * DAY_S)
    count(node, 0, 1)
    node.write({f"{MC0}/ue_count": 3})
    expected = [
        (MEMORY_UNCORRECTED, part, LEAVE) for part in ("DIMM A2", "memory controller 0")
    ]
    assert keys(look(memory.SOURCE, node)) == expected


def test_counters_that_begin_again_are_no_negative_errors(tmp_path: Path) -> None:
    node = Node(tmp_path, 10.0)
    count(node, 40)
    report = look(memory.SOURCE, node)
    count(node, 20)
    report = look(memory.SOURCE, node, report.notes)
    assert keys(report) == LEAVES


def test_sixty_four_modules_and_nonsense_are_read(tmp_path: Path) -> None:
    node = Node(tmp_path, 10.0)
    for number in range(64):
        count_file = f"{MC0}/dimm{number}/dimm_ce_count"
        node.write({count_file: "nonsense" if number else 99})
    assert keys(look(memory.SOURCE, node)) == [(MEMORY_CORRECTED, "mc0 dimm0", LEAVE)]


def test_without_a_driver_the_memory_is_unknown(tmp_path: Path) -> None:
    report = look(memory.SOURCE, Node(tmp_path))
    assert report.unknown
    assert keys(report) == []


@pytest.mark.parametrize(
    ("name", "value"), [("memory_errors", "0"), ("memory_errors", "99")]
)
def test_the_limit_is_a_parameter(tmp_path: Path, name: str, value: str) -> None:
    node = Node(tmp_path, 10.0)
    count(node, 99)
    assert keys(look(memory.SOURCE, node)) == LEAVES
    assert keys(look(memory.SOURCE, node, given={name: value})) == []


@pytest.fixture
def booted_long_ago(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Node, "booted_s", lambda _: time.time() - 100 * DAY_S)


@pytest.mark.usefixtures("booted_long_ago")
def test_records_are_judged_like_the_counters(tmp_path: Path) -> None:
    node = Node(tmp_path)
    recorded = Recorded(node)
    for hours, number, kind in (
        (2, 40, "Corrected"),
        (3, 20, "Corrected"),
        (4, 1, "Info"),
    ):
        row = (hours_ago(hours), number, kind, "DIMM A2")
        recorded.add("mc_event", *row)
    recorded.add("mc_event", "", 99, "Corrected", "DIMM B1")
    assert keys(look(rasdaemon.SOURCE, node)) == LEAVES
    row = (hours_ago(5), 1, "Uncorrected", "DIMM B1")
    recorded.add("mc_event", *row)
    broken = (MEMORY_UNCORRECTED, "DIMM B1", LEAVE)
    assert keys(look(rasdaemon.SOURCE, node)) == [*LEAVES, broken]
    recorded.close()


@pytest.mark.usefixtures("booted_long_ago")
def test_machine_checks_show_memory_errors_that_the_driver_does_not(
    tmp_path: Path,
) -> None:
    node = Node(tmp_path)
    recorded = Recorded(node)
    place = "memory_channel=0,csrow=1"
    for _ in range(51):
        recorded.add("mce_record", hours_ago(2), signed(1 << 63), place)
    found = (MEMORY_CORRECTED, place, LEAVE)
    assert keys(look(rasdaemon.SOURCE, node)) == [found]
    recorded.add("mc_event", hours_ago(2), 51, "Corrected", "DIMM A2")
    assert keys(look(rasdaemon.SOURCE, node)) == LEAVES
    recorded.close()


@pytest.mark.usefixtures("booted_long_ago")
def test_fatal_errors_are_found_and_harmless_ones_are_not(tmp_path: Path) -> None:
    node = Node(tmp_path)
    recorded = Recorded(node)
    now = hours_ago(2)
    corrected, uncorrected = signed(1 << 63), signed(5 << 61)
    for status in corrected, 0:
        recorded.add("mce_record", now, status, "")
    for kind in "Corrected", "Uncorrected (Non-Fatal)":
        recorded.add("aer_event", now, kind)
    assert keys(look(rasdaemon.SOURCE, node)) == []
    recorded.add("mce_record", now, uncorrected, "")
    recorded.add("aer_event", now, "Uncorrected (Fatal)")
    recorded.add("memory_failure_event", now, "0x104181")
    codes = [code for code, _, _ in keys(look(rasdaemon.SOURCE, node))]
    assert codes == [MACHINE_CHECK, MEMORY_UNCORRECTED, PCIE_FATAL]
    recorded.close()


def test_records_from_before_the_boot_do_not_count(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Node, "booted_s", lambda _: time.time() - 3600)
    node = Node(tmp_path)
    recorded = Recorded(node)
    row = (hours_ago(3), 1, "Uncorrected", "DIMM A2")
    recorded.add("mc_event", *row)
    recorded.close()
    assert keys(look(rasdaemon.SOURCE, node)) == []


def test_a_damaged_database_is_unknown_and_a_missing_one_is_nothing(
    tmp_path: Path,
) -> None:
    node = Node(tmp_path)
    assert look(rasdaemon.SOURCE, node).unknown == ""
    node.write({rasdaemon.DATABASE: "nonsense" * 1000})
    assert look(rasdaemon.SOURCE, node).unknown


def test_the_ranks_of_an_amd_processor_are_read(tmp_path):
    node = Node(tmp_path, 10.0)
    node.write({f"{MC0}/rank4/dimm_label": "DIMM A2", f"{MC0}/rank4/dimm_ce_count": 99})
    assert keys(look(memory.SOURCE, node)) == LEAVES


def test_corrected_errors_of_no_known_module_count(tmp_path):
    node = Node(tmp_path, 10.0)
    node.write({f"{MC0}/ce_noinfo_count": 99})
    expected = [(MEMORY_CORRECTED, "memory controller 0", LEAVE)]
    assert keys(look(memory.SOURCE, node)) == expected


BOOTED_S = 1772172300  # 2026-02-27 14:05:00 +0800


@pytest.mark.parametrize(
    ("at", "days_later", "counts"),
    [
        ("2026-02-27 14:04:00 +0800", 1, False),
        ("2026-02-27 14:30:00 +0800", 1, True),
        ("2026-02-27 02:34:00 -0330", 1, False),
        ("2026-02-27 02:36:00 -0330", 1, True),
        ("2026-02-28 14:30:00 +0800", 30, True),
    ],
)
@pytest.mark.parametrize("kind", ["Uncorrected", "Deferred"])
def test_an_uncorrectable_error_counts_from_the_boot_to_the_next(
    tmp_path, monkeypatch, at, days_later, counts, kind
):
    monkeypatch.setattr(Node, "booted_s", lambda _: BOOTED_S)
    monkeypatch.setattr(time, "time", lambda: BOOTED_S + days_later * DAY_S)
    node = Node(tmp_path)
    recorded = Recorded(node)
    recorded.add("mc_event", at, 1, kind, "DIMM A2")
    recorded.add("aer_event", at, "Uncorrected (Fatal)")
    recorded.close()
    codes = [code for code, _, _ in keys(look(rasdaemon.SOURCE, node))]
    assert codes == ([MEMORY_UNCORRECTED, PCIE_FATAL] if counts else [])
