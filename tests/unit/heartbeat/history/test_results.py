"""The result of an operation is read by its number, and keeps its meaning."""

import pytest
from lxml import etree

from vmha.heartbeat.cluster import observed
from vmha.heartbeat.history.alerts import cluster
from vmha.heartbeat.history.alerts.message import compose
from vmha.heartbeat.history.alerts.news import Report
from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.records import alerts, pacemaker
from vmha.heartbeat.records.event import Event
from vmha.heartbeat.records.lines import LogLine

CALM = cluster.State(dc="n1", has_quorum=True, guests=frozenset({"db"}))


def record(at_s, task, code, words, node="n1", resource="db"):
    fields = (at_s, 0, "resource", node, resource, task, 0, code, 0, 0, 900, words, ".")
    return alerts.parsed("\t".join(map(str, fields)).encode(), node).events


def message(events, state=CALM):
    return compose([Report(n, 1, one) for n, one in enumerate(events)], state)


def logged(words):
    text = f"pacemaker-controld: Result of monitor operation for db on n1: {words}"
    return pacemaker.Reader({}, "n1").read([LogLine(100.0, 0.0, text)])


@pytest.mark.parametrize(
    "events",
    [
        record(100, "monitor", 190, "OCF_DEGRADED"),
        record(100, "monitor", 191, "promoted (degraded)"),
        logged("Service is active but might fail soon (slow)"),
        logged("promoted (degraded)"),
        logged("Words of tomorrow (a | rc=1) | call=4 key=db_monitor_10000 rc=190"),
    ],
)
def test_a_degraded_monitor_does_not_begin_an_outage(events):
    restart = [*record(3100, "stop", 0, "ok"), *record(3110, "start", 0, "ok")]
    (one,) = incidents([*events, *restart], ["db"], 4000.0)
    assert one.outages[0].is_planned
    assert one.outages[0].lasted_s(4000.0) < 12


def test_a_failure_is_known_by_its_number():
    (one,) = logged("Words of tomorrow | call=4 key=db_monitor_10000 rc=7")
    assert one.result == "7"


def test_degraded_is_not_reported_as_failed():
    said = message(record(100, "monitor", 190, "OCF_DEGRADED"))
    assert said.subject == "db is degraded"
    assert "Nothing to do" not in said.text
    guard = message(record(100, "monitor", 190, "", resource="guests-guard"))
    assert guard.subject == "guests-guard is degraded"


def test_a_guest_that_a_failed_migration_has_restarted_is_reported_with_the_reason():
    seen = observed.parse(
        """<pacemaker-result><summary>
        <current_dc name="n1" with_quorum="true"/></summary><resources>
        <resource id="db" managed="true"><node name="n2"/></resource></resources>
        <failures><failure op_key="db_migrate_to_0" node="n1" exitstatus="error"
        exitreason="its disk is local" task="migrate_to"/>
        </failures></pacemaker-result>"""
    )
    failed = record(100, "migrate_to", 1, "error")
    said = message(
        [*failed, *record(105, "start", 0, "ok", "n2")], cluster.of(CALM, seen)
    )
    assert "db was restarted" in said.subject
    assert "its disk is local" in said.text
    assert "restarted" not in message(failed).subject


@pytest.mark.parametrize(
    ("name", "is_host"), [("inner", False), ("box-1", False), ("kvm1", True)]
)
def test_only_hosts_leave_the_cluster(name, is_host, monkeypatch):
    cib = etree.fromstring(
        """<cib><configuration><resources>
        <primitive id="kvm1" class="ocf" provider="pacemaker" type="remote"/>
        <primitive id="vm" class="ocf" provider="heartbeat" type="Dummy">
        <meta_attributes><nvpair name="remote-node" value="inner"/></meta_attributes>
        </primitive><bundle id="box"><podman replicas="2"/></bundle>
        </resources></configuration></cib>"""
    )
    seen = observed.Observed("n1", "", True, {}, {}, (), ())
    monkeypatch.setattr(cluster.live.Cluster, "read", lambda *_: cib)
    monkeypatch.setattr(observed, "look", lambda *_: seen)
    lost = Event(10.0, "lost", name, "n1", "alert")
    assert bool(message([lost], cluster.Cluster({}).state())) is is_host
