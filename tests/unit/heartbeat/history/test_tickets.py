"""A stop for a lost lease is an outage; the timer notes the loss before or after it."""

import pytest
from unit.heartbeat.history.test_incidents import down, event, found

from vmha.heartbeat.records import event as kinds

STOP = event(120.0, kinds.STOP, "db1", took_s=20.0)
ENDED = event(119.0, kinds.ENDED, "db1", result="shutdown")


def lost(at_s, guest="db1"):
    return event(at_s, "ticket", guest, "node2", text="vmha-lease-north")


def causes(*events):
    return [outage.cause for one in found(*events) for outage in one.outages]


@pytest.mark.parametrize("noted_s", [99.0, 110.0, 119.5, 135.0])
@pytest.mark.parametrize("watched", [(), (ENDED,)])
def test_it_is_unplanned_from_the_begin_of_the_stop(noted_s, watched):
    (incident,) = found(STOP, *watched, lost(noted_s), event(400.0, kinds.START, "db1"))
    assert down(incident) == [("db1", 100.0, 300.0, "ticket")]
    assert not incident.outages[0].is_planned
    assert "vmha-lease-north" in incident.cause


@pytest.mark.parametrize(
    "others",
    [
        [lost(110.0, "web2")],
        [lost(400.0)],
        [lost(10.0), event(50.0, kinds.START, "db1")],
        [event(125.0, kinds.START, "db1"), lost(130.0)],
        [event(99.0, kinds.COMMAND, "db1", result="stop", text="stop"), lost(110.0)],
    ],
)
def test_a_stop_for_another_reason_stays_planned(others):
    assert causes(STOP, *others) == ["admin"]


def test_a_shutdown_before_pacemakers_stop_counts_from_its_command():
    (incident,) = found(
        event(40.0, kinds.COMMAND, "db1", result="stop", text="stop"),
        ENDED,
        event(125.0, kinds.STOP, "db1", took_s=0.5),
        event(400.0, kinds.START, "db1"),
    )
    assert down(incident) == [("db1", 40.0, 360.0, "admin")]
    assert "vmha stop" in incident.sentence
