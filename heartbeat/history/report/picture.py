"""Where things stand in the report's pictures, in percent of their width. Pure.

Positions in percent and sizes in pixels let a picture become narrow without small
letters.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from vmha.heartbeat.history.incident import (
    DRILL,
    FAILOVER,
    GUEST,
    MOVE,
    Incident,
    milestones,
)
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import day, moment

LANES = {
    FAILOVER: "Servers that failed",
    GUEST: "Virtual machines that failed",
    DRILL: "Drills",
    MOVE: "Planned work",
}
PARTS = {
    "detect": "noticed",
    "fence": "failed server switched off",
    "start": "virtual machines started",
    "answer": "they answer again",
}
TICKS = 4


class Mark(NamedTuple):
    """A mark at ``x`` percent; ``title`` is shown where the mouse rests."""

    x: float
    title: str


class Lane(NamedTuple):
    """One kind of incident along the time."""

    kind: str
    name: str
    marks: tuple[Mark, ...]


class Part(NamedTuple):
    """A part of a failover: from ``x`` percent on, ``width`` percent wide."""

    name: str
    text: str
    took: str
    x: float
    width: float


def lanes(incidents: Iterable[Incident], since_s: float, now_s: float) -> list[Lane]:
    """Return the timeline."""
    marks: dict[str, list[Mark]] = {kind: [] for kind in LANES}
    for one in incidents:
        kind = lane_of(one)
        if kind and one.at_s >= since_s:
            x = percent(one.at_s - since_s, now_s - since_s)
            marks[kind].append(Mark(x, f"{moment(one.at_s)}: {one.sentence}"))
    return [Lane(kind, name, tuple(marks[kind])) for kind, name in LANES.items()]


def lane_of(incident: Incident) -> str:
    """Return where an incident is shown, "" for a start that nobody missed."""
    if incident.kind != GUEST:
        return incident.kind if incident.kind in LANES else ""
    if not incident.outages:
        return ""
    return MOVE if all(one.is_planned for one in incident.outages) else GUEST


def ticks(since_s: float, now_s: float) -> list[Mark]:
    """Return dates along the timeline, without the last one, which is today."""
    step_s = (now_s - since_s) / TICKS
    return [Mark(100 / TICKS * n, day(since_s + n * step_s)) for n in range(TICKS)]


def parts(incident: Incident) -> Sequence[Part]:
    """Return the parts of a failover one after the other, as far as known."""
    done = milestones(incident)
    whole_s = max(done.values(), default=0.0)
    found = []
    before_s = 0.0
    for name, text in PARTS.items():
        until_s = max(before_s, done.get(name, before_s))
        if name in done and whole_s > 0:
            x, width = (percent(s, whole_s) for s in (before_s, until_s - before_s))
            found.append(Part(name, text, duration(until_s - before_s), x, width))
        before_s = until_s
    return found


def percent(part: float, whole: float) -> float:
    """Return a part in percent, between 0 and 100."""
    return round(min(100.0, max(0.0, 100.0 * part / whole)), 2) if whole > 0 else 0.0
