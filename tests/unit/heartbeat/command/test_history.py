"""``vmha history``: what is selected, and how it is shown."""

from __future__ import annotations

import io
import json
import time

import pytest

from vmha.heartbeat.command import history
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.records import gathering
from vmha.heartbeat.records.event import Event
from vmha.heartbeat.records.gathering import Gathered

NOW_S = time.time()
SCRIPT = "<script>\x1b[2J"


def event(ago_s: float, kind: str, subject: str, node: str, took_s: float = 0) -> Event:
    return Event(NOW_S - ago_s, kind, subject, node, "agent", took_s=took_s)


EVENTS = [
    event(9000, "start", "db1", "node2"),
    event(9000, "start", SCRIPT, "node3"),
    event(500, "lost", "node2", "node1", 1.0),
    event(499, "fenced", "node2", "node1"),
    event(497, "start", "db1", "node1", 1.0),
    event(100, "ended", SCRIPT, "node3")._replace(result="crashed"),
]


@pytest.fixture(autouse=True)
def cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    found = Gathered(
        EVENTS,
        {"node3": "vmha is not installed there"},
        frozenset(("db1", SCRIPT)),
        ("node1", "node2", "node3"),
    )
    monkeypatch.setattr(gathering, "gather", lambda *_: found)


def said(*words: str) -> tuple[int, str]:
    out, err = io.StringIO(), io.StringIO()
    code = run(["history", *words], Streams(out, err, {}))
    return code, out.getvalue() + err.getvalue()


def test_the_first_line_says_what_happened_and_how_long_each_guest_was_down() -> None:
    code, text = said("--last", "failover")
    first = text.splitlines()[0]
    assert code == 0
    assert all(word in first for word in ("node2", "db1", "for 4 s"))
    assert "Cause: " in text


def test_a_node_that_did_not_answer_is_named() -> None:
    assert "node3: vmha is not installed there" in said()[1]
    assert "node3" in json.loads(said("--json")[1])["unasked"]


def test_nothing_in_a_name_drives_the_terminal() -> None:
    assert "\x1b" not in said()[1]
    incidents = json.loads(said("--json")[1])["incidents"]
    assert incidents[-1]["outages"][0]["guest"] == SCRIPT


@pytest.mark.parametrize(
    ("words", "count"),
    [
        ([], 3),
        (["db1"], 2),
        (["node2"], 2),
        (["node1"], 1),
        (["--last", "guest"], 1),
        (["--last", "drill"], 0),
    ],
)
def test_what_is_selected(words: list[str], count: int) -> None:
    code, text = said(*words, "--json")
    assert len(json.loads(text)["incidents"]) == count
    assert code == (0 if count else 1)


def test_an_unknown_name_is_refused_with_a_guess() -> None:
    code, text = said("db2")
    assert code == 2
    assert "db1" in text


def test_a_moment_is_read_in_local_time_or_as_an_age(monkeypatch) -> None:
    monkeypatch.setattr(time, "time", lambda: 1e9)
    assert history.since("2h") == 1e9 - 7200
    assert history.since("2026-12-17 03:00") == time.mktime(
        (2026, 12, 17, 3, 0, 0, 0, 0, -1)
    )
    assert said("--since", "lately")[0] == 2
