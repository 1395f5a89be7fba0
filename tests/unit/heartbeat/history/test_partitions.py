"""Nodes that part and rejoin without a fencing have all run on: none of them failed."""

import pytest
from unit.heartbeat.history.test_incidents import event, found

from vmha.heartbeat.history import entries
from vmha.heartbeat.history.entries import LedgerLine
from vmha.heartbeat.records import event as kinds


def view(node, other, at_s=100.0):
    """Return what a node logs of another one."""
    return [
        event(at_s, kinds.LOST, other, node, text=kinds.SILENT),
        event(at_s + 20, kinds.JOINED, other, node),
    ]


def parted(at_s=100.0):
    return [*view("node1", "node2", at_s), *view("node2", "node1", at_s)]


FAILED_FENCING = [
    event(101.0, kinds.FENCING, "node2", "node1"),
    event(101.0, kinds.FENCING, "node1", "node2"),
    event(110.0, kinds.FENCED, "node2", "node1", result="failed"),
    event(110.0, kinds.FENCED, "node1", "node2", result="failed"),
]


@pytest.mark.parametrize("fencing", [[], FAILED_FENCING])
def test_two_nodes_that_part_and_rejoin_are_one_incident(fencing):
    (one,) = found(*parted(), *fencing)
    assert one.sentence == "node1 and node2 lost contact with each other for 20 s"
    assert (one.subject, one.nodes, one.is_over) == ("", ("node1", "node2"), True)
    failures = [stage for stage in one.stages if "fencing failed" in stage.text]
    assert len(failures) == len(fencing) / 2


def test_two_halves_of_a_cluster_are_one_incident():
    events = []
    for left in ("node1", "node2"):
        for right in ("node3", "node4"):
            events += [*view(left, right), *view(right, left)]
    (one,) = found(*events)
    assert one.nodes == ("node1", "node2", "node3", "node4")


def test_each_partition_is_an_incident_of_its_own():
    assert [one.at_s for one in found(*parted(), *parted(130.0))] == [100.0, 130.0]


def test_nodes_that_fail_in_turn_are_no_partition():
    events = [*view("node1", "node2"), *view("node2", "node1", 130.0)]
    assert [one.subject for one in found(*events)] == ["node2", "node1"]


def test_the_ledger_takes_back_what_each_side_wrote_meanwhile():
    sides = [*found(*view("node1", "node2")), *found(*view("node2", "node1"))]
    other = found(*view("node1", "node2", 300.0))
    lines = [LedgerLine(400.0, "node1", one) for one in [*sides, *other]]
    whole = found(*parted())
    lines += [
        LedgerLine(460.0, "node1", one)
        for one in entries.news([*sides, *other], whole, True)
    ]
    book = entries.read(lines)
    assert [(one.at_s, one.subject) for one in book.incidents] == [
        (100.0, ""),
        (300.0, "node2"),
    ]
    assert entries.news(book.incidents, whole, True) == []
