"""A process that an agent leaves running: found by its lock, ended even if frozen."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

HOLD = """\
import sys, time
sys.path[:0] = sys.argv[2:]
from vmha.agents.protocol import daemon
daemon.take_lock(sys.argv[1])
print("held", flush=True)
time.sleep(600)
"""
DESCRIBE = """\
import os, sys
role = "leader" if os.getsid(0) == os.getpid() else "member"
streams = [os.readlink(f"/proc/self/fd/{number}") for number in range(3)]
with open(sys.argv[1], "w") as seen:
    print(role, *streams, os.environ["OCF_RESOURCE_INSTANCE"], file=seen)
"""


@pytest.fixture
def running(tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    argv = [sys.executable, "-c", HOLD, str(tmp_path), *sys.path]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "held\n"
        yield process
        process.kill()


def test_the_lock_names_its_process(
    tmp_path: Path, running: subprocess.Popen[str]
) -> None:
    assert daemon.holder(str(tmp_path)) == running.pid
    with pytest.raises(Refused):
        daemon.take_lock(str(tmp_path))


def test_a_frozen_one_is_ended(tmp_path: Path, running: subprocess.Popen[str]) -> None:
    os.kill(running.pid, signal.SIGSTOP)
    os.waitid(os.P_PID, running.pid, os.WSTOPPED | os.WNOWAIT)
    assert daemon.end(str(tmp_path), Deadline(60)) == 0
    assert running.wait(30) == -signal.SIGKILL
    assert daemon.holder(str(tmp_path)) == 0


def test_where_none_runs_there_is_nothing_to_end(tmp_path: Path) -> None:
    assert daemon.holder(str(tmp_path / "never")) == 0
    assert daemon.end(str(tmp_path), Deadline(60)) == 0


@pytest.fixture(params=["as built", "without setsid"])
def build(request, monkeypatch):
    """conda-forge's Python refuses that argument, before it starts anything."""
    spawn = os.posix_spawn

    def lacking(*words, setsid=False, **options):
        if setsid:
            raise NotImplementedError(
                "posix_spawn: setsid unavailable on this platform"
            )
        return spawn(*words, **options)

    if request.param == "without setsid":
        monkeypatch.setattr(os, "posix_spawn", lacking)


@pytest.mark.usefixtures("build")
def test_it_begins_outside_the_agents_session_and_without_its_pipes(
    tmp_path, monkeypatch
):
    monkeypatch.setenv("OCF_RESOURCE_INSTANCE", "watch")
    daemon.begin([sys.executable, "-c", DESCRIBE, str(tmp_path / "seen")])
    seen = (tmp_path / "seen").read_text().split()
    assert seen == ["leader", "/dev/null", "/dev/null", "/dev/null", "watch"]


@pytest.mark.usefixtures("build")
def test_a_missing_program_is_an_error(tmp_path):
    with pytest.raises(FileNotFoundError):
        daemon.begin([str(tmp_path / "missing")])
