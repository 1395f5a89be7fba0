"""History tells one story, and names no cause without evidence."""

import io
import json

import pytest
from unit.heartbeat.history.test_incidents import LOST, NAMES, down, event, found

from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.history import entries, sla
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.records import corosync, gathering, pacemaker
from vmha.heartbeat.records.event import merged
from vmha.heartbeat.records.lines import LogLine

STARTS = "[MAIN  ] Corosync Cluster Engine 3.1.7 starting up"
ENDS = "[MAIN  ] Corosync Cluster Engine exiting normally"
LATE = "[TOTEM ] Token has not been received in 750 ms"
FAILS = (
    "[TOTEM ] A processor failed, forming new configuration: token timed out (1000ms)"
)
NO_LEAVE = "[TOTEM ] Failed to receive the leave message. failed: 2"
RING = "[TOTEM ] A new membership (1.a) was formed. Members "
RUNS = (event(100.0, "start", "db1", "node1"), event(100.0, "start", "web2", "node2"))


def ring(node, *lines):
    """Return the events of a node's Corosync log."""
    wanted = [
        LogLine(s, 0.0, t) for s, t in lines if corosync.WANTED.search(t.encode())
    ]
    return corosync.read(wanted, NAMES, node)[0]


def failovers(*events):
    return [one for one in found(*events) if one.kind == "failover"]


def booked(*events):
    """Return the seconds of db1 by cause, after the way through the ledger."""
    lines = [entries.LedgerLine(1.0, "n", guests=("db1",))]
    lines += [entries.LedgerLine(2.0, "n", incident=one) for one in found(*events)]
    whole = entries.read(
        entries.FORMAT.read(entries.written(line), "") for line in lines
    )
    return sla.accounts(whole, 10000.0)[0]


CUT = (  # node1 loses its power first, then node2, then node3
    *ring("node2", (501, FAILS), (502, f"{RING}left: 1")),
    *ring("node3", (501, FAILS), (502, f"{RING}left: 1")),
    *ring("node3", (504, FAILS), (505, f"{RING}left: 2")),
)
ALL_BACK = (
    *ring("node1", (600, STARTS), (602, f"{RING}joined: 2"), (610, f"{RING}joined: 3")),
    *ring("node2", (601, STARTS), (602, f"{RING}joined: 1"), (610, f"{RING}joined: 3")),
    *ring("node3", (609, STARTS), (610, f"{RING}joined: 1 2")),
)
UNBLOCKED = (
    *ring("node1", (600, STARTS)),
    event(601.0, "lost", "node3"),
    *(event(615.0, "fenced", name)._replace(node="") for name in ("node2", "node3")),
)
AGAIN = (event(620.0, "start", "db1"), event(621.0, "start", "web2"))


@pytest.mark.parametrize(
    "back", [ALL_BACK, UNBLOCKED, (*UNBLOCKED, *ring("node2", (900, STARTS)))]
)
def test_a_power_cut_is_one_incident_with_every_guest(back):
    load = event(400.0, "health", "node3", "node3", result="no-new-guests", text="load")
    *_, one = every = found(*RUNS, load, *CUT, *back, *AGAIN)
    assert len(every) == 2
    assert down(one) == [("db1", 500.0, 120.0, "host"), ("web2", 503.0, 118.0, "host")]
    assert one.nodes == ("node1", "node2", "node3")
    assert one.cause.startswith("No node was left running")


def test_a_power_cut_that_nobody_saw_begins_with_the_ledgers_last_look(tmp_path):
    ledger = Ledger(str(tmp_path))
    ledger.write([entries.LedgerLine(700.0, "node1", watched=(50.0, 480.0))])
    (one,) = found(*ledger.signs(0.0), *ALL_BACK, *AGAIN)
    assert down(one) == [("db1", 480.0, 140.0, "host"), ("web2", 480.0, 141.0, "host")]


def test_a_cluster_that_was_shut_down_or_is_new_has_not_failed():
    ends = [one for name in NAMES.values() for one in ring(name, (500, ENDS))]
    assert not failovers(*RUNS, *ends, *ALL_BACK, *AGAIN)
    assert not failovers(*ALL_BACK, *AGAIN)
    fenced = event(300.0, "fenced", "node1", "node2")  # it is the first to start again
    (one,) = failovers(RUNS[1], fenced, *ends[1:], *ALL_BACK)
    assert one.subject == "node1"


def test_one_node_that_boots_among_silent_members_is_no_power_cut():
    back = ring("node1", (600, STARTS), (602, f"{RING}joined: 2 3"))
    assert not failovers(*RUNS, *back)


def test_a_fenced_node_that_boots_is_no_power_cut():
    back = (*ring("node2", (600, STARTS)), event(601.0, "joined", "node2"))
    (one,) = failovers(*LOST, event(502.0, "start", "db1"), *back)
    assert one.subject == "node2"


@pytest.mark.parametrize("lost_again_s", [519.0, 523.0])
def test_a_node_that_is_back_before_it_is_fenced_is_one_failover(lost_again_s):
    events = (
        *LOST[:4],
        event(502.0, "joined", "node2"),
        event(lost_again_s, "lost", "node2", took_s=1.0),
        event(520.0, "fenced", "node2"),
        event(524.0, "start", "db1"),
        event(700.0, "joined", "node2"),
    )
    (one,) = failovers(*events)
    assert down(one) == [("db1", 498.9, 25.1, "host")]
    assert one.stages[-1].at_s == 700.0
    assert len(failovers(*events, event(900.0, "fenced", "node2"))) == 2


@pytest.mark.parametrize(
    ("before", "after", "outages"), [(FAILS, "", 1), ("", NO_LEAVE, 1), (LATE, "", 0)]
)
def test_a_crash_without_fencing_is_a_failover(before, after, outages):
    left = ring("node1", (499, before), (500, f"{RING}left: 2"), (500, after))
    every = failovers(*left, event(503.0, "start", "web2"))
    assert [len(one.outages) for one in every] == [1] * outages


def test_guests_run_on_through_a_short_cut_without_fencing():
    cut = ((499, FAILS), (500, f"{RING}left: 2"), (505, f"{RING}joined: 2"))
    assert not any(one.outages for one in found(*RUNS, *ring("node1", *cut)))


@pytest.mark.parametrize(
    "other",
    [
        event(400.0, "health", "node2", "node2", result="no-new-guests", text="load"),
        event(495.0, "lost", "node4", "node2"),  # that one had failed before
        event(470.0, "link-down", "node1", "node2", text="1"),
        event(560.0, "fencing", "node2", result="by-hand", text="stonith_admin"),
    ],
)
def test_what_does_not_explain_the_loss_of_a_node(other):
    (one,) = (one for one in failovers(*LOST, other) if one.subject == "node2")
    assert one.cause.startswith("Not known yet")
    assert down(one) == [("db1", 498.9, None, "host")]


RESTART = (
    event(205.0, "stop", "db1", took_s=5.0),
    event(210.0, "start", "db1", "node2"),
)
WATCHED = event(204.0, "ended", "db1", result="shutdown")


@pytest.mark.parametrize(
    "more", [(), (WATCHED,), (event(190.0, "standby", "node1", result="on"),)]
)
def test_a_restart_after_a_refused_migration_is_not_planned(more):
    alert = event(199.0, "migrate_to", "db1", result="1", text="error", source="alert")
    logged = alert._replace(source="log", error_s=0.5, text="its disk is local")
    target = event(199.5, "stop", "db1", "node2")
    events = (RUNS[0], *merged([alert, logged]), target, *more, *RESTART)
    one = found(*events)[-1]
    assert "restarted after a failed migration" in one.sentence
    assert "its disk is local" in one.cause
    assert (booked(*events).unplanned_s, booked(*events).planned_s) == (10.0, 0)


def test_a_planned_stop_is_unplanned_from_the_first_failed_start():
    failed = event(207.0, "start", "db1", result="6", text="bad XML")
    account = booked(RUNS[0], *RESTART, failed)
    assert (account.planned_s, account.unplanned_s) == (7.0, 3.0)


def test_a_stop_for_lack_of_quorum_is_not_planned():
    text = (
        "pacemaker-controld  [54] (quorum_notification_cb) \twarning: Quorum lost | a"
    )
    lost = pacemaker.Reader(NAMES, "node1").read([LogLine(199.0, 0.0, text)])
    assert booked(RUNS[0], *lost, *RESTART).unplanned_s == 10.0


MOVED = (
    event(204.0, "migrate_to", "db1"),
    event(205.0, "migrate_from", "db1", "node2"),
)
MAINTAIN = (
    event(150.0, "standby", "node1", result="on", text="maintain"),
    event(190.0, "standby", "node1", result="on", source="log"),
)
RESTORE = event(190.0, "command", "db1", result="stop", text="backup restore")


@pytest.mark.parametrize(
    ("events", "name"),
    [
        ((RESTORE, *RESTART), "backup restore"),
        ((RESTORE, WATCHED, *RESTART), "backup restore"),
        ((*MAINTAIN, *RESTART), "maintain"),
        ((*MAINTAIN, *MOVED), "maintain"),
        ((*MAINTAIN, event(300.0, "lost", "node1", "node2")), "maintain"),
        ((event(200.0, "balance", "db1", "node2", text="node1"), *MOVED), "balance"),
        ((event(200.0, "reboot", "db1", took_s=9.0),), "reboot"),
        ((event(200.0, "command", "db1", text="resize"),), "resize"),
    ],
)
def test_what_vmha_did_has_its_name(events, name):
    _, one = found(RUNS[0], *events)
    assert f"vmha {name}" in one.sentence
    assert all(outage.is_planned for outage in one.outages)


def test_since_selects_incidents_and_does_not_change_them(monkeypatch):
    now_s = 1_797_000_000.0
    events = [
        one._replace(at_s=one.at_s + now_s - 800)
        for one in (*RUNS, *CUT, *UNBLOCKED, *AGAIN)
    ]

    def gather(since_s, *_):
        recent = [one for one in events if one.at_s >= since_s]
        return gathering.Gathered(recent, {}, frozenset({"db1", "web2"}))

    def shown(*words):
        out = io.StringIO()
        run(["history", "--json", *words], Streams(out, io.StringIO(), {}))
        return json.loads(out.getvalue())["incidents"]

    monkeypatch.setattr(gathering, "gather", gather)
    monkeypatch.setattr("time.time", lambda: now_s)
    assert shown("--since", "4m") == shown("--since", "6m") == shown()[1:] != []
    assert shown("--since", "1m") == []
