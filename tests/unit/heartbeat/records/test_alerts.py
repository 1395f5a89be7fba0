"""The alert agent as Pacemaker runs it, and its records read back as events."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest
from lab.checkout.source import ROOT

from vmha.heartbeat.records import alerts
from vmha.heartbeat.records.event import ALERT, Event

AGENT = ROOT / "heartbeat/history/alerts/alert"
SHELLS = [["/bin/sh"], ["/bin/bash", "--posix"]]
AT = {"timestamp_epoch": "1766437964", "timestamp_usec": "250000"}
LOST = {"kind": "node", "node": "node2", "desc": "lost"}
FENCED = {
    "kind": "fencing",
    "node": "node2",
    "task": "st_notify_fence",
    "rc": "0",
    "desc": "Operation reboot of node2 by node1 for pacemaker-controld.7@node1: OK "
    "(ref=5f3a)",
}
STARTED = {
    "kind": "resource",
    "node": "node1",
    "rsc": "db1",
    "task": "start",
    "interval": "0",
    "rc": "0",
    "target_rc": "0",
    "status": "0",
    "exec_time": "2300",
    "desc": "ok",
}
# By vmha power, as boot.give_up reports it.
ASLEEP = {"kind": "wake", "node": "node2", "rc": "1", "desc": "it is off"}


class Agent:
    """The real agent, which writes below a folder of the test."""

    def __init__(self, folder: Path, shell: list[str]) -> None:
        self.folders = [folder / "log", folder / "run"]
        for one in self.folders:
            one.mkdir()
        text = AGENT.read_text(encoding="utf-8")
        for real, own in zip(alerts.FOLDERS, self.folders):
            assert f'"{real}/$file"' in text
            text = text.replace(real, str(own))
        self._copy = folder / "alert"
        self._copy.write_text(text, encoding="utf-8")
        self._shell = shell

    def report(self, **values: str) -> str:
        """Run it for one event, and return what it says on stderr."""
        environ = {f"CRM_alert_{n}": text for n, text in {**AT, **values}.items()}
        done = subprocess.run(
            [*self._shell, str(self._copy)],
            env={**environ, "LC_ALL": "C.UTF-8", "PATH": "/nowhere"},
            capture_output=True,
            text=True,
            check=True,
            timeout=30,
        )
        assert done.stdout == ""
        return done.stderr

    def records(self) -> alerts.Records:
        return alerts.read("node3", 0, map(str, self.folders))


@pytest.fixture(params=SHELLS, ids=["sh", "bash"])
def agent(tmp_path: Path, request: pytest.FixtureRequest) -> Agent:
    return Agent(tmp_path, request.param)


def test_each_kind_of_event_is_read_back(agent: Agent) -> None:
    for values in (LOST, FENCED, STARTED, ASLEEP):
        assert agent.report(**values) == ""
    at_s = 1766437964.25
    assert set(agent.records().events) == {
        Event(at_s, "lost", "node2", "node3", ALERT),
        Event(at_s, "fenced", "node2", "node1", ALERT, text=FENCED["desc"]),
        Event(at_s, "start", "db1", "node1", ALERT, took_s=2.3),
        Event(at_s, "wake", "node2", "node3", ALERT, result="failed", text="it is off"),
    }


FAILED = {"rc": "5", "desc": "not installed"}
TIMED_OUT = {"rc": "1", "status": "2", "desc": "Timed Out"}


@pytest.mark.parametrize(
    ("changed", "result"),
    [
        (FAILED, "5"),
        (TIMED_OUT, "timeout"),
        ({"task": "monitor", "rc": "7", "desc": "not running"}, "7"),
        ({"task": "monitor"}, None),
        ({"task": "monitor", "target_rc": "7"}, None),
        ({"task": "monitor", "status": "1", "rc": "1"}, None),
        ({"task": "notify"}, None),
        ({"kind": "attribute"}, None),
        ({**FENCED, "rc": "-62"}, "failed"),
        ({**FENCED, "desc": "Operation on of node2 by node1"}, None),
        ({**LOST, "desc": "whatever"}, None),
    ],
)
def test_failures_are_news_and_routine_is_none(
    tmp_path: Path, changed: dict[str, str], result: str | None
) -> None:
    agent = Agent(tmp_path, SHELLS[0])
    agent.report(**{**STARTED, **changed})
    found = agent.records()
    assert found.mangled == 0
    assert [one.result for one in found.events] == ([] if result is None else [result])


def test_no_value_can_forge_a_record_or_a_field(agent: Agent) -> None:
    forged = "db1\t.\n1\t1\tnode\tnode1"
    agent.report(**{**STARTED, "rsc": forged, "desc": "ok\nlost"})
    agent.report(**{**STARTED, "timestamp_epoch": "../../etc/12345"})
    agent.report(**{**STARTED, "rsc": "%s$(reboot)`reboot`\\n", "desc": "ok"})
    found = agent.records()
    assert [one.subject for one in found.events] == ["%s$(reboot)`reboot`\\n", "db1"]
    assert found.mangled == 1
    assert {path.name for path in agent.folders[0].iterdir()} == {"0", "17664"}


def test_a_record_is_never_larger_than_what_is_appended_at_once(agent: Agent) -> None:
    agent.report(**dict.fromkeys([*AT, *STARTED], "é" * 5000))
    (path,) = agent.folders[0].iterdir()
    assert path.stat().st_size < 4096


def test_a_full_disk_loses_no_record(agent: Agent) -> None:
    (agent.folders[0] / "17664").symlink_to("/dev/full")
    assert agent.report(**STARTED) == ""
    assert [one.subject for one in agent.records().events] == ["db1"]
    (agent.folders[1] / "17664").unlink()
    (agent.folders[1] / "17664").symlink_to("/dev/full")
    assert "db1" in agent.report(**STARTED)  # Pacemaker logs it


def test_damaged_records_are_counted_and_cost_no_other(tmp_path: Path) -> None:
    agent = Agent(tmp_path, SHELLS[0])
    agent.report(**STARTED)
    (path,) = agent.folders[0].iterdir()
    whole = path.read_bytes()
    torn, noise = whole[:40], b"\0\xff\tx\n" + b"\t" * 12 + b"\n"
    path.write_bytes(whole + torn + whole + noise + whole)
    found = agent.records()
    assert (len(found.events), found.mangled) == (3, 3)


def test_what_is_no_file_is_not_opened(tmp_path: Path) -> None:
    agent = Agent(tmp_path, SHELLS[0])
    os.mkfifo(agent.folders[0] / "1")
    (agent.folders[0] / "2").symlink_to("/etc/passwd")
    (agent.folders[0] / "3").mkdir()
    assert agent.records() == alerts.Records(())
    assert alerts.read("node3", 0, [str(tmp_path / "missing")]) == alerts.Records(())
