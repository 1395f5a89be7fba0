"""Pacemaker's and Corosync's messages become events, whatever state the logs are in."""

from __future__ import annotations

import gzip
import os
import time
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest
from unit.heartbeat.records.logs import COROSYNC, PACEMAKER, POWER_LOST_S

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.records import corosync, pacemaker
from vmha.heartbeat.records.event import Event
from vmha.heartbeat.records.lines import LogLine, of_files, parsed

NAMES = {"1": "node1", "2": "node2", "3": "node3"}
ENDS_S = POWER_LOST_S + 10


@pytest.fixture(autouse=True)
def in_utc(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


def lines(text: str) -> list[LogLine]:
    found = [parsed(line.encode(), ENDS_S) for line in text.splitlines()]
    return [line for line in found if line]


def told(text: str) -> list[Event]:
    return pacemaker.Reader(NAMES, "node1").read(lines(f"{'Dec 17 03:00:00'} {text}"))


def test_a_loss_begins_with_the_last_token() -> None:
    events, rings = corosync.read(lines(COROSYNC), NAMES, "node1")
    (lost,) = (event for event in events if event.kind == "lost")
    assert (lost.subject, lost.node) == ("node2", "node1")
    assert lost.began_s == pytest.approx(POWER_LOST_S + 0.01, abs=0.002)
    assert sorted(rings) == ["1.1a", "1.1e"]
    down = [(e.subject, e.text) for e in events if e.kind == "link-down"]
    assert down == [("node2", "0"), ("node2", "1")]


def test_pacemakers_log_has_every_stage_of_a_failover() -> None:
    events = pacemaker.Reader(NAMES, "node1").read(lines(PACEMAKER))
    assert [(e.kind, e.subject, e.node, e.result) for e in events] == [
        ("lost", "node2", "node1", "ok"),
        ("ended", "db1", "node2", "with-its-node"),
        ("ended", "<script>", "node2", "with-its-node"),
        ("fencing", "node2", "node1", "left"),
        ("fenced", "node2", "node1", "ok"),
        ("start", "db1", "node1", "ok"),
        ("start", "db1", "node1", "ok"),
        ("start", "<script>", "node1", "ok"),
    ]
    assert events[5].took_s == pytest.approx(0.68, abs=0.002)


C, F, E = (
    f"node1 pacemaker-{daemon} [54] (function) \tnotice: "
    for daemon in ("controld", "fenced", "execd")
)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            f"{C}Result of monitor operation for db1 on node1: not running (gone) | "
            "graph action unconfirmed; call=2 key=db1_monitor_10000 rc=7",
            ("monitor", "db1", "node1", "7", 10.0, "gone"),
        ),
        (
            "node1 pacemaker-controld[9]: notice: Result of monitor operation for db1 "
            "on node1: 7 (not running)",
            ("monitor", "db1", "node1", "7", 0.0, ""),
        ),
        (
            f"{C}Result of stop operation for db1 on node1: Timed Out after 90s (hung)",
            ("stop", "db1", "node1", "timeout", 0.0, "hung"),
        ),
        (f"{C}Result of monitor operation for db1 on node1: Cancelled", None),
        (f"{C}Result of monitor operation for db1 on node1: OCF_DEGRADED (slow)", None),
        (
            f"{C}Result of asyncmon operation for db1 on node1: error (Simulated "
            "failure) | CIB update 91, graph action unconfirmed; key=db1_asyncmon_0",
            ("monitor", "db1", "node1", "1", 0.0, ""),
        ),
        (f"{C}Result of probe operation for db1 on node1: not running", None),
        (
            f"{C}Result of probe operation for db1 on node1: OK | graph action "
            "confirmed; call=69 key=db1_monitor_0 rc=0",
            ("found", "db1", "node1", "ok", 0.0, ""),
        ),
        (
            f"{C}Transition 3 aborted by nodes-2-standby doing create standby=on: "
            "Configuration change | cib=0.12.0",
            ("standby", "node2", "node2", "on", 0.0, ""),
        ),
        (
            f"{C}Transition 4 aborted by deletion of nvpair[@id='nodes-2-standby']: "
            "Configuration change",
            ("standby", "node2", "node2", "off", 0.0, ""),
        ),
        (
            f"{C}Transition 5 aborted by cib-bootstrap-options-maintenance-mode doing "
            "modify maintenance-mode=true: Configuration change",
            ("maintenance", "", "", "on", 0.0, ""),
        ),
        (
            f"{C}Transition 6 aborted by db1-meta_attributes-maintenance doing create "
            "maintenance=true: Configuration change",
            None,
        ),
        (
            f"{F}Client stonith_admin.7 wants to fence (reboot) node2 using any device",
            ("fencing", "node2", "node1", "by-hand", 0.0, "stonith_admin"),
        ),
        (
            f"{F}Operation 'reboot' targeting node2 by unknown node for "
            "pacemaker-controld.54@node1: No such device (unable to fence)",
            ("fenced", "node2", "", "No such device", 0.0, ""),
        ),
        (
            f"{F}Operation 'off' targeting node2 by a human for x.1@node1: OK",
            ("fenced", "node2", "a human", "ok", 0.0, ""),
        ),
        (f"{F}Operation 'on' targeting node2 by node1 for x.1@node1: OK", None),
        (
            f"{E}guest-watch:0 stop (call 9) exited with status 1 (Error)",
            ("stop", "guest-watch", "node1", "1", 0.0, ""),
        ),
    ],
)
def test_a_message(text: str, expected: tuple[object, ...] | None) -> None:
    found = [
        (e.kind, e.subject, e.node, e.result, e.took_s, e.text) for e in told(text)
    ]
    assert found == ([expected] if expected else [])


@pytest.mark.parametrize(
    ("line", "at_s", "error_s"),
    [
        ("Dec 17 03:12:44 node1 x", 0.5, 0.5),
        ("Dec 17 03:12:44.250 node1 x", 0.25, 0.0005),
        ("2026-12-17T04:12:44.250000+01:00 node1 x", 0.25, 5e-7),
        ("2026-12-16T22:42:44-04:30 node1 x", 0.5, 0.5),
    ],
)
def test_the_time_of_a_line(line: str, at_s: float, error_s: float) -> None:
    found = parsed(line.encode(), ENDS_S)
    assert found is not None
    assert found.at_s - POWER_LOST_S == pytest.approx(at_s, abs=1e-6)
    assert found.error_s == pytest.approx(error_s)


def test_a_line_of_december_that_is_read_in_january_is_of_last_year() -> None:
    found = parsed(b"Dec 17 03:12:44.0 node1 x", POWER_LOST_S + 30 * 86400)
    assert found is not None
    assert found.at_s == POWER_LOST_S


def in_files(path: Path, since_s: float = POWER_LOST_S - 3600) -> list[LogLine]:
    return of_files(str(path), since_s, pacemaker.WANTED, Deadline(20.0))


def written(path: Path, data: bytes, at_s: float = POWER_LOST_S + 2.5) -> None:
    path.write_bytes(data)
    os.utime(path, (at_s, at_s))


def test_rotated_and_truncated_logs_are_read_as_far_as_possible(tmp_path: Path) -> None:
    log = tmp_path / "pacemaker.log"
    half = PACEMAKER.index("Dec 17 03:12:45.600")
    packed = gzip.compress(PACEMAKER[:half].encode())
    written(tmp_path / "pacemaker.log.1.gz", packed[:-9])
    written(log, PACEMAKER[half:-40].encode())
    events = pacemaker.Reader(NAMES, "node1").read(in_files(log))
    assert {"lost", "fenced", "start"} <= {event.kind for event in events}


def test_a_log_in_another_time_zone_is_moved_to_the_right_hour(tmp_path: Path) -> None:
    log = tmp_path / "pacemaker.log"
    written(log, PACEMAKER.replace(" 03:12", " 12:12").encode())  # the daemon has JST
    assert in_files(log)[0].at_s == pytest.approx(POWER_LOST_S + 1.06, abs=0.01)


def test_only_the_end_of_a_long_log_is_read(tmp_path: Path) -> None:
    log = tmp_path / "pacemaker.log"
    old = "Dec 16 03:00:00 node1 pacemaker-controld [5] (f) info: Result of nothing\n"
    written(log, (old * 20000 + PACEMAKER).encode())
    found = in_files(log)
    assert len(found) == len(in_files(log, 0.0)) - 20000
    assert found[0].at_s > POWER_LOST_S


def test_a_missing_log_is_said(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        in_files(tmp_path / "pacemaker.log")


@pytest.mark.parametrize(
    ("operation", "words", "results"),
    [
        ("migrate_from", "OK", ["ok"]),
        ("monitor", "OK", []),
        ("monitor", "Degraded", []),
        ("monitor", "Not running", ["7"]),
    ],
)
def test_pacemaker_3_writes_its_results_with_capitals(
    operation: str, words: str, results: list[str]
) -> None:
    text = (
        "node1 pacemaker-controld  [158] (log_executor_event) \tnotice: Result of "
        f"{operation} operation for web on node1: {words} | graph action confirmed"
    )
    assert [one.result for one in told(text)] == results


def test_an_older_file_that_takes_too_long_is_named(tmp_path: Path) -> None:
    log, unread = tmp_path / "pacemaker.log", {}
    written(log, PACEMAKER.encode())
    written(tmp_path / "pacemaker.log.1", PACEMAKER.encode(), POWER_LOST_S)
    deadline = Mock(expired=Mock(side_effect=[False, True]))
    found = of_files(str(log), 0.0, pacemaker.WANTED, deadline, unread)
    assert 0 < len(found) < len(in_files(log))
    assert "pacemaker.log.1" in "".join(unread.values())
