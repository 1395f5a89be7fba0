"""Panics, hangs and retries in history and ledger, by what Pacemaker has recorded."""

from __future__ import annotations

import pytest
from lab.checkout.source import ROOT
from unit.heartbeat.history.examples import SAFE
from unit.heartbeat.history.test_incidents import RUNS, event, found
from unit.heartbeat.history.test_recorder import DC, Cluster

from vmha.agents import cib
from vmha.agents.protocol import crashes
from vmha.heartbeat.history import entries
from vmha.heartbeat.history.alerts import cluster
from vmha.heartbeat.history.report.page import page
from vmha.heartbeat.records import alerts, pacemaker
from vmha.heartbeat.records.event import merged
from vmha.heartbeat.records.lines import LogLine

DATA = ROOT / "tests/data/retries"
MINUTE_S = 1798457580  # 11:33
HANG = crashes.labelled(crashes.HANG, "it is hung: its agent has been silent for 180 s")
PANIC = crashes.labelled(crashes.PANIC, "db1 on node1: crashed")
RESTART = [
    event(501.0, "ended", "db1", result="destroyed"),
    event(501.5, "stop", "db1", took_s=1.0),
    event(503.0, "start", "db1", took_s=1.0),
]


def alerted():
    events = alerts.parsed((DATA / "alerts").read_bytes(), "node1").events
    return [one._replace(at_s=one.at_s - MINUTE_S) for one in events]


def logged():
    texts = (DATA / "pacemaker.txt").read_text(encoding="utf-8").splitlines()
    return read((60 * (int(t[10:12]) - 33) + float(t[13:19]), t) for t in texts)


def read(pairs):
    lines = [LogLine(at_s=at_s, error_s=0.001, text=text) for at_s, text in pairs]
    return pacemaker.Reader({}, "node1").read(lines)


def monitors(*results):
    words = (
        "pacemaker-controld[1]: notice: Result of monitor operation for db1 on node1"
    )
    return read((at_s, f"{words}: {result}") for at_s, result in results)


def outages(*events):
    """Return the outages as the ledger has them."""
    incidents = found(*merged(events), guests="db1 web1")
    book = entries.read(entries.LedgerLine(1.0, "n", one) for one in incidents)
    return [
        (one.cause, round(one.began_s), one.ended_s and round(one.ended_s))
        for own in book.outages.values()
        for one in own
    ]


def failed_start(at_s, node="node1"):
    return event(at_s, "start", "db1", node, result="1", took_s=2.0)


@pytest.mark.parametrize("sources", [[alerted], [logged], [alerted, logged]])
def test_reported_failures_have_guestwatchs_cause_and_retries_are_one_outage(sources):
    events = [one for source in sources for one in source()]
    assert outages(*events) == [("unknown", 48, 48), ("unknown", 52, 65)]
    watched = [
        event(47.0, "paused", "web1", result="panicked"),
        event(47.2, "ended", "web1", result="crashed"),
        event(51.0, "ended", "web1", result="crashed"),
    ]
    assert outages(*events, *watched) == [("panic", 47, 48), ("crash", 51, 65)]


@pytest.mark.parametrize("name", ["restarted", "down", "running"])
def test_the_sender_sees_whether_a_retry_has_succeeded(name):
    saved = cib.parse((DATA / f"{name}.xml").read_text(encoding="utf-8"))
    assert cluster.with_recovery(cluster.State(), saved).runs("web1") == (
        name != "down"
    )


@pytest.mark.parametrize("words", ["error", "Error occurred"])
@pytest.mark.parametrize(
    ("reason", "expected"), [(HANG, ("hang", 320, 503)), (PANIC, ("panic", 440, 503))]
)
def test_an_outage_begins_with_the_last_sign_of_life(words, reason, expected):
    alert = event(500.0, "monitor", "db1", result="1", took_s=60.0, text=words)
    failed = [*monitors((500.0, f"{words} ({reason})")), alert._replace(source="alert")]
    assert outages(RUNS, *failed, *RESTART) == [expected]


@pytest.mark.parametrize(("bad", "good"), [("OCF_DEGRADED", "ok"), ("Degraded", "OK")])
def test_a_hang_that_is_only_reported_counts_too(bad, good):
    events = monitors((500.0, f"{bad} ({HANG})"), (900.0, good))
    assert outages(RUNS, *events) == [("hang", 320, 900)]


def test_a_restart_for_a_silent_service_is_no_crash():
    order = event(499.0, "service-restart", "db1")
    failed = event(500.0, "monitor", "db1", result="1")
    assert outages(RUNS, order, failed, *RESTART) == [("service", 500, 503)]


def test_an_old_failure_without_consequence_does_not_explain_a_shutdown():
    failed = event(200.0, "monitor", "db1", result="timeout")
    ended = event(9000.0, "ended", "db1", result="shutdown")
    assert outages(RUNS, failed, ended) == [("admin", 9000, None)]


def test_a_crash_before_the_next_monitor_is_a_second_outage():
    crash = event(500.0, "monitor", "db1", result="7", took_s=60.0)
    events = [RUNS, crash, *RESTART, crash._replace(at_s=520.0)]
    assert outages(*events) == [("crash", 440, 503), ("crash", 503, None)]


def test_neither_a_short_lived_emulator_nor_another_nodes_loss_splits_retries():
    events = [
        failed_start(202.0),
        event(301.0, "executes", "db1"),
        event(301.5, "ended", "db1", result="destroyed"),
        failed_start(302.0),
        event(480.0, "lost", "node3", text="silent"),
        event(481.0, "fenced", "node3"),
        event(503.0, "start", "db1"),
    ]
    assert outages(*events) == [("unknown", 200, 503)]


def test_the_last_retries_do_not_replace_their_outage(tmp_path, monkeypatch):
    nodes = Cluster(tmp_path, monkeypatch)
    last = [failed_start(nodes.now_s - 9), event(nodes.now_s, "start", "db1")]
    nodes.incidents = whole = found(failed_start(nodes.now_s - 9000), *last)
    nodes.minute()
    nodes.incidents = found(*last)
    nodes.minute(DC._replace(digest="b"))
    assert list(nodes.ledgers["n1"].read().incidents) == whole


def test_the_report_counts_outages_by_cause():
    assert "host 19.2 s (3 times)" in page(SAFE)
