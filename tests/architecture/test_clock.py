"""Tests assert causes and effects. Times are for tests/bench (CONTRIBUTING.md, "Time").

This follows a real clock's readings through the names of one function. It does not see
a time that comes from another function under a new name, or from a program's output.
"""

from __future__ import annotations

import ast
import re

import pytest
from lab.checkout.source import ROOT

CLOCKS = {"monotonic", "time", "perf_counter", "process_time", "clock_gettime"}
MEASURES = {"in_time", "growth", "getrusage", "more_than_s", "blackout_s", "until"}
MEASURED = {"seconds", "cpu_s", "wall_s", "share_of_a_core"}
ORDERS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)
SOURCES = {
    str(path.relative_to(ROOT)): path.read_text(encoding="utf-8")
    for path in sorted((ROOT / "tests").rglob("*.py"))
}


def called(node: ast.AST) -> str:
    return ast.unparse(node.func) if isinstance(node, ast.Call) else ""


def is_reading(node: ast.AST, readings: set[str]) -> bool:
    """Tell whether this is a moment on a real clock."""
    if isinstance(node, ast.Attribute):
        return node.attr in ("time_s", "ended_at")
    if isinstance(node, ast.Name):
        return node.id in readings
    return called(node) in {f"time.{clock}" for clock in CLOCKS}


def has_duration(tree: ast.AST, readings: set[str], durations: set[str]) -> bool:
    for node in ast.walk(tree):
        is_sum = isinstance(node, ast.BinOp) and isinstance(node.op, (ast.Sub, ast.Add))
        if (
            (is_sum and any(is_reading(x, readings) for x in (node.left, node.right)))
            or called(node).rpartition(".")[2] in MEASURES
            or (isinstance(node, ast.Name) and node.id in durations)
        ):
            return True
    return False


def names_of_times(function: ast.AST) -> tuple[set[str], set[str]]:
    """Return the names that hold a moment, and those that hold a duration."""
    readings, durations = set(), set()
    for node in ast.walk(function):
        if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
            is_computed = isinstance(node.value, ast.BinOp)
            is_measured = called(node.value).rpartition(".")[2] in MEASURES
            if is_reading(node.value, readings):
                readings.add(node.targets[0].id)
            elif (is_computed or is_measured) and has_duration(
                node.value, readings, durations
            ):
                durations.add(node.targets[0].id)
    return readings, durations


def assertions(node: ast.AST):
    """Yield the assertions that tests/all runs, except the limits of waiting loops."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.If) and ast.unparse(child.test) == "is_bench":
            continue
        if not isinstance(child, ast.Assert):
            yield from assertions(child)
        elif not ast.unparse(child.test).startswith("time.monotonic() < "):
            yield child.test


def asserted_times(source: str, is_unit: bool = False) -> list[int]:
    """Return the lines that compare a duration. In a unit test ``seconds`` are held."""
    lines = []
    if re.search(r"(?m)^pytestmark = .*mark\.bench", source):
        return []
    for function in ast.parse(source).body:
        if "pytest.mark.bench" in map(
            ast.unparse, getattr(function, "decorator_list", ())
        ):
            continue
        readings, durations = names_of_times(function)
        for test in assertions(function):
            for node in ast.walk(test):
                is_order = isinstance(node, ast.Compare) and isinstance(
                    node.ops[0], ORDERS
                )
                if not is_order and not isinstance(node, ast.Call):
                    continue
                attributes = {getattr(one, "attr", "") for one in ast.walk(node)}
                if called(node).endswith("in_time") or (
                    is_order
                    and (
                        has_duration(node, readings, durations)
                        or (attributes & MEASURED and not is_unit)
                    )
                ):
                    lines.append(node.lineno)
    return lines


def test_no_test_asserts_a_duration_or_a_processor_time() -> None:
    found = [
        f"{path}:{line}"
        for path, source in SOURCES.items()
        if "assert" in source and re.search(r"time|seconds|_s\b|growth", source)
        for line in asserted_times(source, path.startswith("tests/unit"))
    ]
    assert found == []


@pytest.mark.parametrize(
    ("body", "is_found"),
    [
        ("assert answer.seconds < 5", True),
        ("assert outcome.in_time(1)", True),
        ("assert growth(read, 1, 10) < 30", True),
        ("assert time.monotonic() - began_s >= 2", True),
        ("a = time.time(); took = time.time() - a; assert took < 2", True),
        ("waited = until(9, holds, ''); assert waited <= 5", True),
        ("assert ended.time_s < begun.time_s + 5", True),
        ("assert dead.time_s < started.time_s", False),
        ("assert clock.now_s - began_s < 5", False),
        ("while waits(): assert time.monotonic() < ends_s", False),
        ("if is_bench: assert answer.seconds < 5", False),
    ],
)
def test_the_check_tells_a_duration_from_an_order(body: str, is_found: bool) -> None:
    assert bool(asserted_times(f"def test():\n    {body}")) is is_found


def test_no_unit_test_has_a_real_deadline_of_less_than_a_second() -> None:
    short = re.compile(r"Deadline\(0?\.\d*[1-9]\d*\)")
    units = {path: text for path, text in SOURCES.items() if "tests/unit" in path}
    assert [path for path, text in units.items() if short.search(text)] == []


def test_a_test_that_fails_is_not_run_again() -> None:
    for name in ("pyproject.toml", "tests/lab/tiers/requirements.txt"):
        assert not re.search("rerun|flaky|retry", (ROOT / name).read_text("utf-8"))
