"""What a run shows: how long it will take, a line for each tier, and the last line."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from lab.tiers import report
from lab.tiers.declared import BESIDE, LEFT_OUT_BY_FAST, TIERS, TIMED, Tier
from lab.tiers.outcome import Counts, Outcome

RUN = [
    Outcome("static", 50.0, Counts(30, 0, 0)),
    Outcome("unit", 80.0, Counts(200, 1, 2), ("one remark",)),
]
QUEUE = [Tier("unit", 4), Tier("libvirt", 9), Tier("bmc", 5)]


def test_a_tier_that_has_ended_gets_one_line() -> None:
    assert [report.tier_line(outcome) for outcome in RUN] == [
        "== static: 30 passed, 0 failed, 0 skipped in 0:50",
        "== unit: 200 passed, 1 failed, 2 skipped in 1:20; one remark",
    ]


@pytest.mark.parametrize(
    ("tiers", "takes"),
    [
        ([Tier("static", 1)], "1 minute"),
        (QUEUE, "18 minutes"),
        ([*QUEUE, Tier("cluster", 14)], "25 minutes"),
    ],
)
def test_a_run_says_first_how_long_it_takes(tiers: list[Tier], takes: str) -> None:
    assert report.expected(tiers).startswith(f"about {takes} on two processors")


def test_the_table_has_a_line_for_the_set_up_and_for_each_tier() -> None:
    lines = report.table(RUN, set_up_s=61)
    assert [line.split()[0] for line in lines] == ["tier", "set-up", "static", "unit"]
    assert lines[3].endswith("1:20  (one remark)")


def test_the_last_line_adds_everything_up() -> None:
    assert report.words(report.total(RUN)) == "230 passed, 1 failed, 2 skipped"


def test_the_json_holds_the_same_numbers(tmp_path: Path) -> None:
    report.write_json(tmp_path / "run.json", RUN, seed=7, set_up_s=61, tested="1a2b")
    facts = json.loads((tmp_path / "run.json").read_text())
    assert (facts["seed"], facts["passed"], facts["failed"]) == (7, 230, 1)
    assert facts["tiers"][1]["seconds"] == 80


def test_the_schedule_names_only_tiers_that_exist() -> None:
    assert {BESIDE, *TIMED, *LEFT_OUT_BY_FAST} <= {tier.name for tier in TIERS}
