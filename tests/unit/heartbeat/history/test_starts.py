"""Guests that start without having failed: when they share a line of the history."""

from __future__ import annotations

from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.records.event import Event


def test_a_guest_that_starts_half_a_minute_later_has_its_own_time() -> None:
    starts = ((100, "web1", "n2"), (101, "web2", "n1"), (130, "db", "n3"))
    events = [Event(at_s, "start", name, node, "agent") for at_s, name, node in starts]
    first, later = incidents(events, ["web1", "web2", "db"], 1000.0)
    assert (first.at_s, first.guests) == (100.0, ("web1", "web2"))
    assert first.sentence.endswith("on 2 nodes")
    assert (later.at_s, later.guests, later.nodes) == (130.0, ("db",), ("n3",))
