"""Starts for which another node did not answer are an incident."""

from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.records.event import AGENT, UNCHECKED, Event


def test_the_unchecked_starts_of_a_burst_are_one_incident():
    events = [
        Event(at_s, UNCHECKED, guest, "n1", AGENT, text="n2")
        for at_s, guest in ((100.0, "db"), (100.5, "web"))
    ]
    (found,) = incidents(events, ["db", "web"], 200.0)
    assert (found.guests, found.outages) == (("db", "web"), ())
    assert "second copy: n2 did not answer" in found.sentence
