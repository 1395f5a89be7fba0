"""A command of a tier is streamed, and ends at its limit with all that it started."""

from __future__ import annotations

import itertools
import math
import os
import time
from io import BytesIO
from pathlib import Path
from threading import Thread
from types import SimpleNamespace

import pytest
from lab.tiers import child
from lab.tiers.child import CLEAN_UP_S, Console, Ended, run


def _run(script: str, limit_s: float | None = 30) -> tuple[Ended, str]:
    log = BytesIO()
    ended = run(
        ["sh", "-c", script], Console(log), Path("/"), dict(os.environ), limit_s
    )
    return ended, log.getvalue().decode()


@pytest.mark.parametrize("limit_s", [30, None])
def test_output_and_exit_code_of_a_command_are_passed_on(limit_s: float | None) -> None:
    ended, shown = _run("echo one; echo two >&2; exit 3", limit_s)
    assert ended == Ended(3, at_limit=False)
    assert shown == "one\ntwo\n"


def test_a_command_at_its_limit_may_clean_up(monkeypatch) -> None:
    script = "trap 'echo cleaned up; exit 0' INT; echo begun; sleep 600 & wait"
    log = BytesIO()
    # The silence passes only after the command's first line.
    now_s = itertools.count(step=10)
    held = SimpleNamespace(
        monotonic=lambda: next(now_s) if log.getvalue() else 0, sleep=time.sleep
    )
    monkeypatch.setattr(child, "time", held)
    monkeypatch.setattr(child, "CLEAN_UP_S", math.inf)
    ended = run(["sh", "-c", script], Console(log), Path("/"), os.environ, 5)
    shown = log.getvalue().decode()
    assert ended == Ended(1, at_limit=True)
    assert "begun" in shown
    assert shown.endswith("cleaned up\n")


def test_what_a_command_left_running_in_its_group_is_ended(tmp_path: Path) -> None:
    mark = tmp_path / "pid"
    ended, _ = _run(f"sleep 300 >/dev/null 2>&1 & echo $! > {mark}")
    assert ended.exit_code == 0
    assert _is_gone(int(mark.read_text()))


def test_a_daemon_that_holds_the_output_open_does_not_hold_the_run() -> None:
    ended, shown = _run("sleep 3600 & echo done")
    assert ended == Ended(0, at_limit=False)
    assert shown == "done\n"


def _is_gone(pid: int) -> bool:
    """Tell whether a process has ended; init may take a moment to reap it."""
    end = time.monotonic() + 60
    while time.monotonic() < end:
        try:
            state = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
        except FileNotFoundError:
            return True
        if state == "Z":
            return True
        time.sleep(0.02)
    return False


def test_an_interrupted_run_ends_its_commands_and_lets_them_clean_up() -> None:
    script = "trap 'echo cleaned; exit 0' INT; echo ready; while :; do sleep 0.1; done"
    output = BytesIO()
    console = Console(output, shown=False)
    running = Thread(
        target=run, args=(["sh", "-c", script], console, Path("/"), os.environ, None)
    )
    running.start()
    while b"ready" not in output.getvalue():
        running.join(0.05)
        assert running.is_alive()
    console.interrupted.set()
    running.join(CLEAN_UP_S)
    assert not running.is_alive()
    assert b"cleaned" in output.getvalue()
