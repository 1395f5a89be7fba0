"""The seed of a run chooses Hypothesis's examples, on a CI server as anywhere else."""

import os
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).parents[3]
DRAWING = """
from hypothesis import given, strategies

@given(strategies.integers())
def test_draw(number):
    print("\\ndrawn", number)
"""


def drawn(folder, seed, **variables):
    """Return the examples of one run under the settings that all tiers share."""
    (folder / "conftest.py").write_bytes((TESTS / "conftest.py").read_bytes())
    (folder / "test_draw.py").write_text(DRAWING)
    run = subprocess.run(
        [sys.executable, "-B", "-m", "pytest", "-s", f"--hypothesis-seed={seed}"],
        cwd=folder,
        env={"PATH": os.defpath, **variables},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
    return [line for line in run.stdout.splitlines() if line.startswith("drawn ")]


def test_a_seed_from_ci_repeats_its_examples_elsewhere(tmp_path):
    in_ci = drawn(tmp_path, 1, CI="true")
    assert in_ci == drawn(tmp_path, 1)
    assert in_ci != drawn(tmp_path, 2, CI="true")
