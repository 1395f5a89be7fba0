"""An interrupted tests/all leaves nothing, even if no fixture gets to clean up.

The command, pytest and its workers are real. A directory stands for a lab.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest
from lab.checkout.source import ROOT
from lab.processes import Process
from lab.waiting import until

COMMAND = """
import os, sys
from pathlib import Path
from lab.embedded import sweep
from lab.tiers import child, machine, main
from lab.tiers.declared import Tier

here = Path.cwd()
main.ROOT, main.BUILD, sweep.RUN = here, here / "build", here / "labs"
main.TIERS = (Tier("cluster", 1, workers=2),)
machine.AUTOGROUP = here / "none"
machine.install = lambda *_: None
machine.tools = lambda *_: Path(sys.prefix)
os.geteuid = lambda: 0
child.CLEAN_UP_S = 1
sys.exit(main.main())
"""
TESTS = """
import os, signal, subprocess, sys, time
from pathlib import Path

import pytest

sys.path.insert(0, {tests!r})
from lab.embedded import sweep
from lab.processes import Process

@pytest.mark.parametrize("name", "ab")
def test_that_never_cleans_up(name):
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    lab = Path("labs", name)
    lab.mkdir()
    sweep.mark(lab)
    daemon = subprocess.Popen(["sleep", "600"], start_new_session=True)
    Process.of(daemon.pid).write(Path(name + ".daemon"))
    Process.me().write(Path(name + ".worker"))
    time.sleep(600)
"""


def interrupt(pid: int) -> None:
    os.killpg(pid, signal.SIGINT)


def terminate(pid: int) -> None:
    os.kill(pid, signal.SIGTERM)


@pytest.mark.parametrize(
    "end", [interrupt, pytest.param(terminate, marks=pytest.mark.long)]
)
def test_labs_and_daemons_of_the_run_end_with_it_and_no_others(tmp_path, end) -> None:
    (tmp_path / "tests/cluster").mkdir(parents=True)
    (tmp_path / "tests/conftest.py").write_text(
        (ROOT / "tests/conftest.py").read_text()
    )
    (tmp_path / "tests/cluster/test_labs.py").write_text(
        TESTS.format(tests=str(ROOT / "tests"))
    )
    foreign = tmp_path / "labs/foreign/run-another"
    foreign.parent.mkdir(parents=True)
    foreign.touch()
    command = subprocess.Popen(
        [sys.executable, "-c", COMMAND],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": f"{ROOT}/tests:{ROOT}/tests/path"},
        start_new_session=True,
    )
    try:
        until(60, lambda: len([*tmp_path.glob("?.worker")]) == 2, "no tests begin")
        started = [Process.read(record) for record in tmp_path.glob("?.*")]
        assert [process.alive() for process in started] == [True] * 4
    finally:
        # Again and again, as an impatient person does.
        until(60, lambda: command.poll() is not None or end(command.pid), "it goes on")

    assert [process for process in started if process.alive()] == []
    assert [*(tmp_path / "labs").glob("*/*")] == [foreign]
    assert "tests/all: interrupted" in (tmp_path / "build/all.log").read_text()
