"""How many tests passed, failed and were skipped: the numbers of one tier."""

from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree as ET

FAULTS = {"failure", "error"}
REASON_LINES = 8
_PLACE = re.compile(r"^tests/\S+\.py:\d+", re.MULTILINE)


class Counts(NamedTuple):
    """Numbers of tests; a test that broke in its set-up or clean-up has failed."""

    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def plus(self, other: Counts) -> Counts:
        """Add up."""
        return Counts(*(mine + its for mine, its in zip(self, other)))

    @property
    def total(self) -> int:
        """All tests that were found."""
        return sum(self)


class Outcome(NamedTuple):
    """What one tier came to."""

    name: str
    seconds: float
    counts: Counts
    remarks: tuple[str, ...] = ()


def of_pytest(report: Path, exit_code: int) -> tuple[Counts, tuple[str, ...]]:
    """Read pytest's JUnit report; an exit code it does not explain is a failure."""
    try:
        counts = _count(ET.parse(report).getroot())  # noqa: S314 — our own pytest wrote it
    except (OSError, ET.ParseError):
        return Counts(failed=1), ("pytest left no report",)
    if not counts.total:
        return Counts(failed=1), ("no test found",)
    if exit_code and not counts.failed:
        return counts.plus(Counts(failed=1)), (f"pytest exit code {exit_code}",)
    return counts, ()


def failures(report: Path) -> dict[str, list[str]]:
    """Name the tests that failed, each with the lines that say why and where.

    The end of the output may be all that is kept of a run on another machine.
    """
    try:
        cases = ET.parse(report).getroot().iter("testcase")  # noqa: S314 — as above
    except (OSError, ET.ParseError):
        return {}
    found: dict[str, list[str]] = {}
    for case in cases:
        for fault in (child for child in case if child.tag in FAULTS):
            why = fault.get("message", "").splitlines()[:REASON_LINES]
            where = _PLACE.findall(fault.text or "")[:REASON_LINES]
            name = f"{case.get('classname')}::{case.get('name')}"
            found.setdefault(name, why + where)
    return found


def _count(root: ET.Element) -> Counts:
    counts = {"passed": 0, "failed": 0, "skipped": 0}
    # A test that fails and then fails to clean up is two <testcase> of one name.
    results: dict[tuple[str, str], str] = {}
    for case in root.iter("testcase"):
        key = (case.get("classname", ""), case.get("name", ""))
        if results.get(key) != "failed":
            results[key] = _result(case)
    for result in results.values():
        counts[result] += 1
    return Counts(**counts)


def _result(case: ET.Element) -> str:
    found = {child.tag for child in case}
    if found & FAULTS:
        return "failed"
    return "skipped" if "skipped" in found else "passed"
