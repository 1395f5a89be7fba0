"""A tier in several processes: each test once, one seed, all figures."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from lab.tiers.declared import TIERS, Tier
from lab.tiers.main import _predecessors, _workers

CONFTEST = Path(__file__).resolve().parents[3] / "conftest.py"
MEASURING = """
import pytest

@pytest.mark.parametrize("number", range(4))
def test_one(number, seed, figures):
    figures.append(f"measured {number} with {seed}")

@pytest.mark.bench
def test_speed(figures):
    figures.append("measured speed")

def test_both(is_bench, figures):
    figures.append(f"measured with times: {is_bench}")
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    shutil.copy(CONFTEST, tmp_path / "conftest.py")
    (tmp_path / "test_measuring.py").write_text(MEASURING)
    return tmp_path


def measured(folder: Path, *options: str) -> list[str]:
    command = [sys.executable, "-m", "pytest", "-q", "--seed", "77", *options, "."]
    # Else it would delete the temporary folders of earlier tiers, which takes minutes.
    command.append(f"--basetemp={folder / 'temporary'}")
    shown = subprocess.check_output(command, cwd=folder, text=True)
    return sorted(line for line in shown.splitlines() if line.startswith("measured"))


def test_what_workers_have_measured_is_shown_and_no_test_of_speed_runs(
    folder: Path,
) -> None:
    assert measured(folder, "--long", *_workers(named("libvirt"))) == [
        *(f"measured {number} with 77" for number in range(4)),
        "measured with times: False",
    ]


def test_the_bench_runs_the_tests_of_speed_and_no_others(folder: Path) -> None:
    assert measured(folder, "--bench") == [
        "measured speed",
        "measured with times: True",
    ]


def test_the_two_tiers_with_many_guests_never_run_together() -> None:
    before = _predecessors(TIERS)
    assert before[named("libvirt")] == named("cluster")
    first = [tier.name for tier in TIERS if not before[tier]]
    assert first == ["static", "cluster"]
    assert before[named("machines")] == named("bmc")


def test_without_the_cluster_one_tier_follows_the_other() -> None:
    first, second = named("libvirt"), named("bmc")
    assert _predecessors([first, second]) == {first: None, second: first}


def named(name: str) -> Tier:
    return next(tier for tier in TIERS if tier.name == name)
