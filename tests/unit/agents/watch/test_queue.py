"""Waiting events: one entry for each guest, whatever happens."""

from __future__ import annotations

from types import SimpleNamespace

from unit.agents.world import Clock

from vmha.agents.hypervisor.events import GuestEvent
from vmha.agents.watch.queue import EventQueue


def test_a_storm_of_events_is_one_entry_for_each_guest() -> None:
    queue = EventQueue()
    for number in range(1000):
        queue.add(GuestEvent(f"uuid{number % 50}", "web", "a disk error paused it"))
    assert len(queue.take(0)) == 50
    assert queue.take(0) == []


def test_the_first_problem_is_kept_with_the_time_of_the_last_event() -> None:
    queue = EventQueue()
    events = [
        GuestEvent("uuid", "web", problem)
        for problem in ("", "it crashed", "", "its emulator failed")
    ]
    for event in events:
        queue.add(event)
    (kept,) = queue.take(0)
    assert (kept.problem, kept.at_s) == ("it crashed", events[-1].at_s)


def test_a_later_event_is_due_in_time(monkeypatch) -> None:
    clock = Clock()
    monkeypatch.setattr(
        "vmha.agents.watch.queue.time", SimpleNamespace(monotonic=clock)
    )
    queue = EventQueue()
    monkeypatch.setattr(queue._changed, "wait", clock.sleep)
    queue.add(GuestEvent("uuid", "web"), in_s=5)
    assert queue.take(0) == []
    assert len(queue.take(30)) == 1
    assert clock.now_s == 5


def test_a_new_event_makes_a_waiting_one_due() -> None:
    queue = EventQueue()
    queue.add(GuestEvent("uuid", "web", "it crashed"), in_s=60)
    queue.add(GuestEvent("uuid", "web"))
    assert [event.problem for event in queue.take(0)] == ["it crashed"]
