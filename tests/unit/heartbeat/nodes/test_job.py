"""The administrator's command runs once on its node, whoever asks for it how often.

The scripts run for real, in a folder of the test.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from lab.waiting import until

from vmha.heartbeat.nodes.maintenance import job
from vmha.heartbeat.nodes.maintenance.job import JobStatus, State

IDENT = "17-1"
LIMIT_S = 20.0


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A node without systemd, whose jobs are kept in a folder of the test."""
    monkeypatch.setattr(job, "SYSTEMD", str(tmp_path / "none"))
    monkeypatch.setattr(job, "FOLDER", str(tmp_path / "jobs"))
    return tmp_path


def run(script: str) -> str:
    done = subprocess.run(
        ["/bin/sh", "-c", script],
        timeout=LIMIT_S,
        check=True,
        capture_output=True,
        text=True,
    )
    return done.stdout


def asked() -> JobStatus:
    return job.read(run(job.asked(IDENT)))


def ended() -> JobStatus:
    until(LIMIT_S, lambda: asked().code or asked().state is State.DONE, "it runs on")
    return asked()


def test_a_job_runs_once(place: Path) -> None:
    assert asked().state is State.ABSENT
    for _ in range(3):
        run(job.begun(f"echo 'once \"more\"' >>{place}/runs", IDENT))
    assert ended().state is State.DONE
    assert (place / "runs").read_text() == 'once "more"\n'


def test_a_job_outlives_who_has_begun_it(place: Path) -> None:
    run(job.begun(f"until [ -e {place}/go ]; do sleep 0.1; done", IDENT))
    until(LIMIT_S, lambda: asked().state is State.RUNNING, "it does not run")
    (place / "go").touch()
    assert ended().state is State.DONE


def test_a_failed_job_says_why(place: Path) -> None:
    assert place
    run(job.begun("echo first; echo no such package >&2; exit 100", IDENT))
    found = ended()
    assert (found.state, found.code) == (State.FAILED, 100)
    assert found.said == ("first", "no such package")


def test_a_job_that_somebody_has_ended_is_lost(place: Path) -> None:
    run(job.begun("exec sleep 600", IDENT))
    until(LIMIT_S, lambda: asked().state is State.RUNNING, "it does not run")
    pid = (place / "jobs" / f"{IDENT}.pid").read_text().strip()
    run(f"pkill -KILL -P {pid}; kill -KILL {pid} 2>/dev/null; :")
    until(LIMIT_S, lambda: asked().state is not State.RUNNING, "it runs on")
    assert asked().state in (State.LOST, State.FAILED)


def test_a_reboot_ends_a_job_that_has_asked_for_it(place: Path) -> None:
    run(job.begun("exec sleep 600", IDENT))
    until(LIMIT_S, lambda: asked().state is State.RUNNING, "it does not run")
    pid = (place / "jobs" / f"{IDENT}.pid").read_text().strip()
    run(f"pkill -KILL -P {pid}; kill -KILL {pid} 2>/dev/null; :")
    (place / "jobs" / f"{IDENT}.life").write_text("a former boot\n")
    (place / "jobs" / f"{IDENT}.code").unlink(missing_ok=True)
    assert asked().state is State.REBOOTED


def test_nothing_is_left_of_a_job_that_is_forgotten(place: Path) -> None:
    run(job.begun("true", IDENT))
    assert ended().state is State.DONE
    run(job.forgotten(IDENT))
    assert not (place / "jobs").exists()


@pytest.mark.parametrize(
    ("text", "state", "is_stopping"),
    [
        ("life=a\nsystem=running\n", State.ABSENT, False),
        ("life=a\nbegun=a\nruns=yes\nsystem=degraded\n", State.RUNNING, False),
        ("life=a\nbegun=a\ncode=0\nsystem=stopping\n", State.DONE, True),
        ("life=b\nbegun=a\ncode=0\n", State.REBOOTED, False),
        ("life=b\nbegun=a\n", State.REBOOTED, False),
        ("life=b\nbegun=a\ncode=3\n", State.FAILED, False),
        ("life=a\nbegun=a\n", State.LOST, False),
    ],
)
def test_the_node_s_answer_says_how_far_the_job_is(
    text: str, state: State, is_stopping: bool
) -> None:
    found = job.read(text)
    assert (found.state, found.is_stopping) == (state, is_stopping)
