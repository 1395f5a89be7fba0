"""The event log: what agents write down for ``vmha history``."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from vmha.agents.protocol import children, events, exitcodes
from vmha.agents.protocol.agent import Action, Agent, Outcome, run
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.events import PATIENCE_S
from vmha.agents.vm.presence.record import Claim, Record
from vmha.agents.watch import lives
from vmha.heartbeat.records import event as kinds

HERE = Path(__file__).resolve()
WRITER = """
import sys
sys.path.insert(0, sys.argv[1])
from vmha.agents.protocol import events
events.MOST_BYTES, events.PATIENCE_S = 4000, 60.0
for number in range(200):
    assert events.add("start", f"{sys.argv[3]}-{number}", sys.argv[2])
"""


@pytest.fixture
def log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "events"
    monkeypatch.setattr(events, "PATH", str(path))
    return path


def written(log: Path) -> list[dict[str, object]]:
    return [json.loads(line) for line in log.read_text().splitlines()]


def test_a_full_log_is_rotated_once_though_many_write(tmp_path: Path) -> None:
    """Each file is at most a little too long, and no line is damaged."""
    path = tmp_path / "events"
    argv = [sys.executable, "-c", WRITER, str(HERE.parents[2] / "path"), str(path)]
    writers = [subprocess.Popen([*argv, str(number)]) for number in range(4)]
    assert [writer.wait(120) for writer in writers] == [0] * 4
    for one in (path, tmp_path / "events.1"):
        assert 0 < one.stat().st_size < 4200
        assert all(json.loads(line) for line in one.read_text().splitlines())
    assert len((tmp_path / "events.1").read_text().splitlines()) > 20


def test_without_its_folder_or_with_a_full_disk_nothing_fails(tmp_path: Path) -> None:
    assert not events.add("start", "db1", str(tmp_path / "absent/events"))
    assert not events.add("start", "db1", "/dev/full")


def test_a_disk_that_hangs_holds_no_agent(tmp_path: Path) -> None:
    """Nor do processes pile up; when the disk works again, so does the log."""
    path = tmp_path / "events"
    os.mkfifo(path)  # an open() that hangs until somebody reads
    tasks = len(os.listdir("/proc/self/task"))
    others = children.pids()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(events, "PATIENCE_S", PATIENCE_S)
        assert not events.add("stop", "db1", str(path))
    writers = children.pids() - others
    assert len(writers) == 1
    assert not events.add("stop", "db2", str(path))
    assert children.pids() - others == writers
    assert len(os.listdir("/proc/self/task")) == tasks
    os.close(os.open(path, os.O_RDONLY))
    for writer in writers:
        os.waitid(os.P_PID, writer, os.WEXITED | os.WNOWAIT)
    path.unlink()
    assert events.add("stop", "db3", str(path))
    assert [one["subject"] for one in written(path)] == ["db3"]


@pytest.mark.parametrize(
    ("action", "code", "interval", "expected"),
    [
        ("start", exitcodes.OK, "0", ("start", "ok")),
        ("stop", exitcodes.GENERIC, "0", ("stop", "1")),
        ("monitor", exitcodes.OK, "10000", None),
        ("monitor", exitcodes.DEGRADED, "10000", None),
        ("monitor", exitcodes.NOT_RUNNING, "10000", ("monitor", "7")),
        ("monitor", exitcodes.NOT_RUNNING, "0", None),
        ("validate-all", exitcodes.OK, "0", None),
    ],
)
def test_an_operation_is_recorded_but_no_successful_monitor(
    log: Path, action: str, code: int, interval: str, expected: tuple[str, str] | None
) -> None:
    agent = Agent("X", "", "", (), [Action(action, 20, lambda _: Outcome(code, "so"))])
    environ = {
        "OCF_RESOURCE_INSTANCE": "db1",
        "OCF_RESKEY_CRM_meta_interval": interval,
        "HA_LOGFACILITY": "none",
    }
    before = os.getcwd()
    try:
        run(agent, ["X", action], environ)
    finally:
        os.chdir(before)
    found = written(log) if log.exists() else []
    assert [(e["kind"], e["result"]) for e in found] == ([expected] if expected else [])
    if interval == "10000" and expected:
        assert found[0]["took_s"] == 10.0  # since the last proof of life


class Store:
    """A record store in which a guest appears at the second look."""

    def __init__(self) -> None:
        self.looks = 0

    def claims(self) -> list[Claim]:
        self.looks += 1
        record = Record("web", "uuid1", "qemu", "qemu:///system", "web")
        return [Claim("web1", record, 0)] if self.looks > 1 else []


def test_a_guests_life_is_recorded_under_the_name_of_its_resource(log: Path) -> None:
    found = lives.Lives(Store())  # type: ignore[arg-type]
    found.note("executes", "uuid1", "ok")
    found.note("executes", "no guest of the cluster", "ok")
    found.write()
    assert not log.exists()
    found.note("ended", "uuid1", "crashed")
    found.write()
    shown = [(e["kind"], e["subject"], e["result"]) for e in written(log)]
    assert shown == [("executes", "web1", "ok"), ("ended", "web1", "crashed")]


def test_a_storm_of_events_does_not_hold_up_the_listener(log: Path) -> None:
    found = lives.Lives(Store())  # type: ignore[arg-type]
    found.note("executes", "uuid1", "ok")
    found.write()  # the store does not know the guest yet
    for _ in range(2 * lives.AT_ONCE):
        found.note("paused", "uuid1", "ok")
    found.write()
    assert len(written(log)) == lives.AT_ONCE
    found.write()
    found.write()
    assert len(written(log)) == 2 * lives.AT_ONCE + 1


def test_agents_and_readers_have_the_same_kinds() -> None:
    from vmha.agents.hypervisor import events as hypervisor

    written_kinds = {
        one[0] for each in hypervisor._LIFE.values() for one in each.values()
    }
    known = {kinds.EXECUTES, kinds.ENDED, kinds.PAUSED}
    assert written_kinds == known


def test_an_error_is_recorded_with_its_sentence(log: Path) -> None:
    def refuse(_: object) -> Outcome:
        raise Refused("the disk is gone")

    agent = Agent("X", "", "", (), [Action("start", 20, refuse)])
    before = os.getcwd()
    try:
        run(agent, ["X", "start"], {"HA_LOGFACILITY": "none"})
    finally:
        os.chdir(before)
    assert written(log)[0]["text"] == "the disk is gone"
