"""Runs spin on ``sites.pml``: an exhaustive search, or a given list of steps."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path
from typing import NamedTuple

SOURCE = Path(__file__).with_name("sites.pml")
SITES = ("north", "south")
_LISTED = SOURCE.read_text().partition("#define POWER")[2].partition("\n\n")[0]
ACTIONS = ("POWER", *re.findall(r"#define (\w+)", _LISTED))
"""In the order of their numbers."""


class Step(NamedTuple):
    site: str
    action: str


class SiteState(NamedTuple):
    """What the model prints of a site."""

    epoch: int
    ours: int
    unilateral: int
    contested: int
    claimed: int
    own_lease: int
    peers_lease: int
    stop: int
    ticket: int
    heard: int
    runs: int


class Trace(NamedTuple):
    """Each step with both sites after it, and the property that the last one breaks."""

    steps: list[tuple[Step, tuple[SiteState, SiteState]]]
    broken: str


def steps(text: str) -> list[Step]:
    """Read steps such as "north POWER, south TICK"."""
    return [Step(*words.split()) for words in text.split(",")]


def search(folder, booth, last_epoch, rules=(), without=()) -> Trace:
    """Visit all states. With other ``rules``, return a shortest counterexample."""
    left_out = sum(1 << ACTIONS.index(action) for action in without)
    options = _options(rules, BOOTH=booth, LAST_EPOCH=last_epoch, WITHOUT=left_out)
    model = folder / SOURCE.name  # spin writes beside it
    model.write_text(SOURCE.read_text())
    _run(folder, "spin", *options, "-a", model.name)
    order = ["-O0", "-DBFS"] if rules else ["-O1"]
    _run(folder, "gcc", "-w", "-DSAFETY", "-DNOREDUCE", *order, "-o", "pan", "pan.c")
    report = _run(folder, "./pan", "-m2000000", "-w22")
    if "assertion violated" in report:
        return _trace(_run(folder, "spin", *options, "-t", "-T", model.name))
    is_partial = re.search("too small|not completed|out of memory", report)
    assert "errors: 0" in report, report
    assert not is_partial, report
    return Trace([], "")


def follow(folder, booth, script, rules=()) -> Trace:
    """Take those of the steps that are possible, until one breaks a property."""
    numbers = [2 * ACTIONS.index(s.action) + SITES.index(s.site) for s in script]
    listed = ",".join(map(str, numbers))
    options = _options(rules, BOOTH=booth, WITHOUT=0, LENGTH=len(numbers))
    model = folder / SOURCE.name
    model.write_text(f"#define SCRIPT {listed}\n{SOURCE.read_text()}")
    return _trace(_run(folder, "spin", *options, "-T", model.name))


def _options(rules, **values):
    return [*(f"-D{r}" for r in rules), *(f"-D{k}={v}" for k, v in values.items())]


def _run(folder, *argv):
    done = subprocess.run(argv, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0 or "assertion violated" in done.stdout, done
    return done.stdout


def _trace(stdout):
    taken, width = [], len(SiteState._fields)
    for line in re.findall(r"^step (.*)", stdout, re.MULTILINE):
        number, *values = map(int, line.split())
        step = Step(SITES[number % 2], ACTIONS[number // 2])
        taken.append((step, (SiteState(*values[:width]), SiteState(*values[width:]))))
    broken = re.search(r"failed assertion: assert\(\W*(\w+)", stdout)
    return Trace(taken, broken[1] if broken else "")
