"""Events of several nodes: each once, by one clock, and none without its reason."""

from __future__ import annotations

import json

import pytest
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.records import alerts, clocks, gathering, state, written
from vmha.heartbeat.records.clocks import Comparison
from vmha.heartbeat.records.event import Event, merged
from vmha.heartbeat.records.gathering import NodeRecords
from vmha.heartbeat.records.node import Written


def test_one_start_in_three_sources_is_one_event_with_the_best_time() -> None:
    agent = Event(100.31, "start", "db1", "node1", "agent", 0.0, 0.7, text="it runs")
    found = merged(
        [
            Event(100.5, "start", "db1", "node1", "log", 0.5, 0.0),
            agent,
            Event(99.8, "start", "db1", "node1", "cluster", 1.2, 0.7),
        ]
    )
    assert found == [agent]


def test_what_only_the_less_exact_source_knows_is_kept() -> None:
    exact = Event(5.0, "lost", "node2", "node1", "alert")
    silent = Event(5.1, "lost", "node2", "node1", "log", 0.001, 1.2)
    (found,) = merged([exact, silent])
    assert (found.at_s, found.took_s) == (5.0, 1.2)


@pytest.mark.parametrize(
    "other",
    [
        Event(107.0, "start", "db1", "node1", "log"),
        Event(100.0, "start", "db1", "node3", "log"),
        Event(100.0, "start", "db1", "node1", "log", result="1"),
        Event(100.0, "stop", "db1", "node1", "log"),
    ],
)
def test_other_events_stay(other: Event) -> None:
    assert len(merged([Event(100.0, "start", "db1", "node1", "agent"), other])) == 2


def test_clocks_that_differ_by_minutes_are_compared_by_a_ring_of_both() -> None:
    """node3 is 300 s ahead now; when node2 was lost, it was 120 s behind."""
    own = Written([], {"1.1e": (1000.0, 0.0)}, {})
    seen = Event(880.5, "lost", "node2", "node3", "log", 0.001)
    late = Event(90300.0, "start", "db1", "node3", "agent")
    other = Written([seen, late], {"1.1e": (880.0, 0.0), "1.2f": (1.0, 0.0)}, {})
    answers = {
        "node1": NodeRecords(own, Comparison(90000.0, 0.0, 0.0)),
        "node3": NodeRecords(other, Comparison(90300.0, 300.0, 0.15)),
    }
    first, second = gathering.by_one_clock(answers, "node1")
    assert first.at_s == pytest.approx(1000.5)
    assert first.error_s < 0.05
    assert second.at_s == pytest.approx(90000.0)
    assert second.error_s == 0.15


def test_the_time_of_a_question_limits_the_error() -> None:
    clock = clocks.of_answer(100.0, 160.3, 165.0, 105.0)
    assert clock.offset_s == pytest.approx(60.15)
    assert clock.error_s == pytest.approx(0.15)


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"form": 2}', '{"form": 1}'])
def test_an_answer_that_is_none_is_refused(text: str) -> None:
    with pytest.raises(Refused):
        gathering.parse(text, "node3", 0.0)


def test_an_answer_names_guests_as_they_are() -> None:
    event = {"at_s": 5.0, "kind": "start", "subject": "<script>"}
    bad = {"at_s": "soon", "kind": "start"}
    answer = {
        "form": 1,
        "events": [event, bad],
        "rings": {"1.2": [4.0, 0.0]},
        "unknown": {},
        "began_s": 6.0,
        "ended_s": 7.0,
    }
    found = gathering.parse(json.dumps(answer), "node3", 0.0).written
    assert [(e.subject, e.node) for e in found.events] == [("<script>", "node3")]


def test_damaged_lines_of_the_event_log_are_left_out() -> None:
    good = '{"at_s":5.5,"kind":"start","subject":"db1","took_s":0.7}'
    lines = [good, '{"at_s":6.1,"kind":"st' + good, '{"at_s":7', "", "{}", "null"]
    found = written.of_agents(lines, "node1")
    assert [(e.at_s, e.kind, e.source) for e in found] == [(5.5, "start", "agent")] * 2


ALERT = "1798000000\t250000\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t."


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (
            ("node", "node2", "", "", "", "", "", "", "", "lost"),
            ("lost", "node2", "ok"),
        ),
        (("node", "node1", "", "", "", "", "", "", "", "whatever"), None),
        (
            ("fencing", "node2", "", "reboot", "", "0", "", "", "", "by node1 for x"),
            ("fenced", "node2", "ok"),
        ),
        (
            ("resource", "node1", "db1", "start", "0", "0", "0", "0", "680", "ok"),
            ("start", "db1", "ok"),
        ),
        (
            ("resource", "node1", "db1", "monitor", "0", "7", "7", "0", "9", "x"),
            None,
        ),
        (
            ("resource", "node1", "db1", "monitor", "10000", "7", "0", "0", "9", "x"),
            ("monitor", "db1", "7"),
        ),
        (
            ("resource", "node1", "db1", "stop", "0", "1", "0", "2", "90000", "x"),
            ("stop", "db1", "timeout"),
        ),
    ],
)
def test_an_alert(fields: tuple[str, ...], expected: tuple[str, ...] | None) -> None:
    lines = ["", ALERT.format(*fields), "1798000000\t250", "\t" * 12 + "."]
    found = alerts.parsed("\n".join(lines).encode(), "node1").events
    assert [(e.kind, e.subject, e.result) for e in found] == (
        [expected] if expected else []
    )


@pytest.mark.parametrize(
    ("completed", "at_s", "error_s"),
    [
        ("2026-12-17 03:12:45 Z", 1797477165.5, 0.5),
        ("2026-12-17 04:12:45.600000 +01:00", 1797477165.6, 0.001),
        ("2026-12-17 03:12:45Z", 1797477165.5, 0.5),
    ],
)
def test_the_fencing_history(completed: str, at_s: float, error_s: float) -> None:
    text = (
        "<pacemaker-result><fence_history><fence_event action='reboot' target='node2' "
        f"delegate='node1' status='success' completed='{completed}'/><fence_event "
        "action='reboot' target='node3' status='pending'/></fence_history>"
        "</pacemaker-result>"
    )
    (found,) = state.fencings(text)
    assert (found.subject, found.node, found.result) == ("node2", "node1", "ok")
    assert found.at_s == pytest.approx(at_s)
    assert found.error_s == error_s


def test_the_operations_that_the_cib_remembers() -> None:

    op = "op-status='0' interval='0' exec-time='680' last-rc-change='1798000000'"
    cib = etree.fromstring(
        "<cib><status><node_state uname='node1'><lrm><lrm_resources>"
        f"<lrm_resource id='db1'><lrm_rsc_op operation='start' rc-code='0' {op}/>"
        f"<lrm_rsc_op operation='monitor' rc-code='7' {op}/></lrm_resource>"
        "</lrm_resources></lrm></node_state></status></cib>"
    )
    (found,) = state.operations(cib, "node1")
    assert (found.kind, found.took_s) == ("start", 0.68)
    assert found.error_s == pytest.approx(1.18)
    assert state.operations(cib, "node2") == []
