"""A real failure near a drill does not count as planned."""

from __future__ import annotations

import pytest
from unit.heartbeat.history.test_incidents import event, found

from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event


def failover(at_s: float, node: str, target: str) -> list[Event]:
    return [
        event(at_s, kinds.LOST, node, target),
        event(at_s + 2, kinds.FENCED, node, target),
        event(at_s + 4, kinds.START, "db1", target),
        event(at_s + 30, kinds.JOINED, node, target),
    ]


def causes(*events: Event) -> list[str]:
    every = found(event(10.0, kinds.START, "db1", "node2"), *events, guests="db1")
    return [outage.cause for one in every for outage in one.outages]


def test_a_drill_ends_with_the_node_that_runs_it() -> None:
    assert causes(
        event(100.0, kinds.DRILL, "node2", "node1", text="power"),
        *failover(101.0, "node2", "node3"),
        event(110.0, kinds.FENCED, "node1", "node3"),
        event(300.0, kinds.MIGRATE_FROM, "db1", "node2"),
        *failover(500.0, "node2", "node3"),
    ) == ["drill", "host"]


def test_the_loss_of_another_node_is_no_part_of_a_drill() -> None:
    assert causes(
        event(100.0, kinds.DRILL, "node3", "node1", text="libvirtd"),
        *failover(110.0, "node2", "node3"),
        event(150.0, kinds.DRILLED, "node3"),
    ) == ["host"]


@pytest.mark.parametrize("ended_s", [140.0, 700.0, None])
def test_a_second_loss_of_the_drilled_node_is_real(ended_s):
    ends = [event(ended_s, kinds.DRILLED, "node2", "node1")] if ended_s else []
    assert causes(
        event(100.0, kinds.DRILL, "node2", "node1", text="power"),
        *failover(101.0, "node2", "node3"),
        event(300.0, kinds.MIGRATE_FROM, "db1", "node2"),
        *failover(500.0, "node2", "node3"),
        *ends,
    ) == ["drill", "host"]


def test_a_drill_without_a_recorded_end_hides_no_later_crash():
    def crash(at_s):
        ended = event(at_s, kinds.ENDED, "db1", "node2", result="crashed")
        return [ended, event(at_s + 5, kinds.START, "db1", "node2")]

    drill = event(100.0, kinds.DRILL, "db1", "node1", text="guest")
    later = event(2000.0, kinds.DRILL, "node3", "node1", text="libvirtd")
    assert causes(drill, *crash(101.0), *crash(500.0), later) == ["drill", "crash"]
