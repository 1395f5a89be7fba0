"""Two lists in one sentence are read as pairs, so they must be pairs."""

import pytest
from unit.heartbeat.history.test_incidents import event, found

from vmha.heartbeat.history import wording
from vmha.heartbeat.history.incident import Outage
from vmha.heartbeat.records import event as kinds

PLACES = {"a": "node3", "b": "node1", "c": "node3"}


def on_their_nodes(kind, **facts):
    return [
        event(110.0 + number, kind, guest, node, **facts)
        for number, (guest, node) in enumerate(PLACES.items())
    ]


@pytest.mark.parametrize(
    ("guests", "seconds", "sentence"),
    [
        ("abc", (6, 7, 6), "a, b and c were down for 6 s, 7 s and 6 s"),
        ("abc", (6, 6, 6), "a, b and c were down for 6 s"),
        ("aab", (7, 5, 6), "a and b were down for 5 s to 7 s"),
        ("abcde", (6, 6, 6, 6, 6), "5 guests were down for 6 s"),
    ],
)
def test_each_guest_has_its_duration(guests, seconds, sentence):
    outages = [Outage(guest, 0.0, float(s)) for guest, s in zip(guests, seconds)]
    assert wording.down(outages) == sentence


def test_a_failover_names_the_targets_in_the_order_of_their_guests():
    lost = event(100.0, kinds.LOST, "node2"), event(101.0, kinds.FENCED, "node2")
    (incident,) = found(*lost, *on_their_nodes(kinds.START), guests="a b c")
    (text,) = (stage.text for stage in incident.stages if stage.kind == kinds.START)
    assert text == "a, b and c ordered to start on node3, node1 and node3"


def test_a_move_names_the_targets_in_the_order_of_their_guests():
    (incident,) = found(*on_their_nodes(kinds.MIGRATE_FROM), guests="a b c")
    assert incident.sentence == "a, b and c moved live to node3, node1 and node3"


def test_unchecked_starts_name_the_node_of_each_guest():
    (incident,) = found(*on_their_nodes(kinds.UNCHECKED, text="node2"), guests="a b c")
    assert incident.sentence.startswith("a, b and c started on node3, node1 and node3 ")


def test_a_guest_that_moved_twice_is_paired_with_no_node():
    again = event(150.0, kinds.MIGRATE_FROM, "a", "node2")
    (incident,) = found(*on_their_nodes(kinds.MIGRATE_FROM), again, guests="a b c")
    assert incident.sentence == "a, b and c moved live to 3 nodes"
