"""A first start soon after a fencing is an outage only if the node was still away."""

from __future__ import annotations

import pytest

from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.history.losses import Blackout, Loss
from vmha.heartbeat.history.outages import follow
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event


@pytest.mark.parametrize(("back_s", "outages"), [(None, 1), (150.0, 1), (130.0, 0)])
def test_a_guest_that_is_added_after_the_proof_of_fencing_was_never_down(
    back_s: float | None, outages: int
) -> None:
    off = Event(102.0, kinds.FENCED, "node2", "node1", "agent")
    loss = Loss("node2", 100.0, ends=(off,), back_s=back_s)
    start = Event(140.0, kinds.START, "web", "node1", "agent")
    assert len(follow("web", [start], [loss], []).downs) == outages


def spans(events, losses):
    return [down.outage.span for down in follow("web", events, losses, []).downs]


def started(at_s, node):
    return Event(at_s, kinds.START, "web", node, "agent")


def fenced(node, at_s, **more):
    off = Event(at_s + 1, kinds.FENCED, node, "node1", "agent")
    return Loss(node, at_s, ends=(off,), **more)


def test_a_fencing_after_a_blackout_does_not_shorten_it():
    whole = Blackout(100.0, 900.0, 912.0, {"node1": 900.0, "node2": 900.0}, (), {})
    losses = [Loss("", 100.0, blackout=whole), fenced("node2", 910.0)]
    events = [started(1.0, "node1"), started(915.0, "node1")]
    assert spans(events, losses) == [(100.0, 915.0)]


def test_a_guest_that_is_down_has_not_run_on_a_node_whose_records_say_nothing():
    stop = Event(100.0, kinds.STOP, "web", "node1", "agent")
    events = [started(1.0, "node1"), stop, started(915.0, "node1")]
    assert spans(events, [fenced("node2", 910.0, booted_s=914.0)]) == [(100.0, 915.0)]


def test_the_view_of_a_node_that_is_cut_off_does_not_reopen_an_old_loss():
    claim = Event(500.0, kinds.ENDED, "web", "node2", "log", result=kinds.WITH_ITS_NODE)
    losses = [fenced("node2", 100.0, back_s=150.0)]
    assert spans([started(300.0, "node2"), claim], losses) == []


@pytest.mark.parametrize("members", [["node1"], ["node1", "node2"]])
def test_a_blackout_of_the_members_counts_although_a_remote_host_ran_on(members):
    events = [
        Event(1.0, kinds.START, "far", "host", "agent"),
        Event(100.0, kinds.ALIVE, "node1", "node1", "ledger"),
        *(Event(200.0, kinds.BOOTED, node, node, "log") for node in members),
        Event(202.0, kinds.QUORUM, "node1", "node1", "log"),
        Event(205.0, kinds.START, "host", "node1", "log"),
        Event(205.0, kinds.JOINED, "host", "node1", "log"),
        started(210.0, "node1"),
    ]
    (outage,) = (
        o for one in incidents(events, ["web", "far"], 300) for o in one.outages
    )
    assert (outage.guest, round(outage.began_s), outage.ended_s) == ("web", 100, 210)


def test_a_restart_of_the_only_corosync_is_no_outage():
    events = [
        started(1.0, "node1"),
        Event(110.0, kinds.BOOTED, "node1", "node1", "log"),
        Event(112.0, kinds.QUORUM, "node1", "node1", "log"),
    ]
    assert not any(one.outages for one in incidents(events, ["web"], 300))


def test_a_node_that_returns_before_it_is_fenced_has_kept_its_guests():
    order = Event(101.0, kinds.FENCING, "node2", "node1", "log")
    claim = Event(101.0, kinds.ENDED, "web", "node2", "log", result=kinds.WITH_ITS_NODE)
    loss = Loss("node2", 100.0, orders=(order,), back_s=150.0)
    assert spans([started(1.0, "node2"), claim], [loss]) == []


def test_a_pause_lasts_until_its_node_is_lost():
    pause = Event(100.0, kinds.PAUSED, "web", "node2", "agent")
    events = [started(1.0, "node2"), pause, started(905.0, "node1")]
    assert spans(events, [fenced("node2", 900.0)]) == [(100.0, 900.0), (900.0, 905.0)]


def logged(at_s, kind, subject, node, result="ok"):
    return Event(at_s, kind, subject, node, "log", result=result)


def story(events):
    found = incidents([started(1.0, "node1"), *events], ["web"], 900)[1:]
    return [(one.subject, [o.span for o in one.outages]) for one in found]


UNFENCED = [
    logged(100.0, kinds.LOST, "node1", "node2"),
    logged(101.0, kinds.FENCING, "node1", "node2", kinds.LEFT),
    logged(101.0, kinds.ENDED, "web", "node1", kinds.WITH_ITS_NODE),
    logged(120.0, kinds.BOOTED, "node1", "node1"),
    logged(121.0, kinds.JOINED, "node1", "node2"),
    logged(125.0, kinds.FENCED, "node1", "node2", "Error occurred"),
]


def test_a_guest_that_a_probe_finds_after_a_restart_of_corosync_was_never_down():
    found = logged(126.0, kinds.FOUND, "web", "node1")
    assert story([*UNFENCED, found]) == [("node1", [])]


def test_a_probe_after_a_new_start_takes_no_outage_back():
    found = logged(300.0, kinds.FOUND, "web", "node1")
    events = [*UNFENCED, started(130.0, "node1"), found]
    assert story(events) == [("node1", [(100.0, 130.0)])]


def test_the_survivor_of_two_nodes_that_fence_each_other_was_not_lost():
    race = [
        logged(100.0, kinds.LOST, "node2", "node1"),
        logged(100.1, kinds.LOST, "node1", "node2"),
        logged(101.0, kinds.FENCING, "node1", "node2", kinds.LEFT),
        logged(101.1, kinds.FENCING, "node2", "node1", kinds.LEFT),
        logged(102.0, kinds.FENCED, "node1", "node2", "Error occurred"),
        logged(103.0, kinds.FENCED, "node2", "node1"),
    ]
    assert story(race) == [("node2", [])]


def test_a_blackout_does_not_begin_with_a_loss_that_was_over():
    events = [
        logged(100.0, kinds.LOST, "node1", "node2"),
        logged(120.0, kinds.JOINED, "node1", "node2"),
        logged(140.0, kinds.ALIVE, "node1", "node1"),
        *(logged(200.0, kinds.BOOTED, node, node) for node in ("node1", "node2")),
        started(210.0, "node1"),
    ]
    assert story(events)[-1] == ("", [(pytest.approx(140.0, abs=0.01), 210.0)])


@pytest.mark.parametrize("end", [kinds.STOP, kinds.PAUSED])
def test_a_later_run_on_the_same_node_is_no_stage_of_a_blackout(end):
    """After a blackout a guest may start before GuestWatch does."""
    events = [
        started(1.0, "node1"),
        logged(140.0, kinds.ALIVE, "node1", "node1"),
        *(logged(200.0, kinds.BOOTED, node, node) for node in ("node1", "node2")),
        started(210.0, "node1"),
        Event(250.0, end, "web", "node1", "agent"),
        Event(279.0, kinds.EXECUTES, "web", "node1", "agent"),
    ]
    if end == kinds.STOP:
        events.append(started(280.0, "node1")._replace(took_s=2.0))
    else:
        events[-2] = events[-2]._replace(result="io-error")
    (stages,) = (i.stages for i in incidents(events, ["web"], 300) if not i.subject)
    assert [one.at_s for one in stages if one.kind == kinds.EXECUTES] == [210.0]
