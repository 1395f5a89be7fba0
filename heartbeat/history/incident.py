"""An incident: something that happened to the cluster, its stages and its outages."""

from __future__ import annotations

import math
from typing import NamedTuple

from vmha.heartbeat.history.spans import Span
from vmha.heartbeat.records.event import ANSWERS, EXECUTES, FENCED, FENCING

FAILOVER, GUEST, MOVE, DRILL = "failover", "guest", "move", "drill"
"""A node was lost; guests failed, stopped or started without that; guests moved live,
or a node left in order; a failure on purpose."""

COMMAND = "command"
"""vmha changed a guest without stopping it."""

HOST, CRASH, HANG, STORAGE, NETWORK = "host", "crash", "hang", "storage", "network"
ADMIN, MAINTENANCE, UNKNOWN = "admin", "maintenance", "unknown"
PANIC = "panic"  # of its kernel; a crash is the death of its emulator
SERVICE = "service"  # it ran, and what it serves did not answer
POWER = "power"  # it was shut down because the UPS was on battery
TICKET = "ticket"  # its site lost booth's lease, so Pacemaker stopped it
MIGRATION = "migration"  # it failed or was refused, so Pacemaker restarted the guest
"""Causes of an outage; a bounded set, because metrics use them as labels."""
PLANNED = (ADMIN, DRILL, MAINTENANCE)

MILESTONES = {FENCING: "detect", FENCED: "fence", EXECUTES: "start", ANSWERS: "answer"}
"""What a failover has done by the last event of a kind."""


class Stage(NamedTuple):
    """One line of an incident. ``source`` says who knows it, for people.

    ``kind`` is that of the event with which it was reached, for programs; a failed
    fencing has none.
    """

    at_s: float
    text: str
    source: str = ""
    error_s: float = 0.0
    kind: str = ""


class Outage(NamedTuple):
    """A guest did not work from ``began_s`` to ``ended_s``, None while it still lasts.

    It begins with the last proof of life, not with the detection. ``answered`` tells
    that its end is an answer from inside the guest, not only a running emulator. With
    a ``site``, it ended when this cluster knew that this other site owns the guest.
    """

    guest: str
    began_s: float
    ended_s: float | None
    cause: str = UNKNOWN
    answered: bool = False
    error_s: float = 0.0
    site: str = ""

    @property
    def is_planned(self) -> bool:
        """Return whether somebody wanted it."""
        return self.cause in PLANNED

    @property
    def span(self) -> Span:
        """Its time; the end is infinite while it lasts."""
        return self.began_s, math.inf if self.ended_s is None else self.ended_s

    def lasted_s(self, now_s: float) -> float:
        """Return its length, up to now if it has not ended."""
        return max(
            0.0, (now_s if self.ended_s is None else self.ended_s) - self.began_s
        )


class Incident(NamedTuple):
    """What happened to ``subject``, a node or a guest, in one sentence and in stages.

    ``cause`` is a whole sentence, "" if nothing is known. ``is_over`` tells that
    nothing of it is still going on. ``guests`` and ``nodes`` are whom it concerns.
    """

    at_s: float
    kind: str
    subject: str
    sentence: str
    stages: tuple[Stage, ...] = ()
    outages: tuple[Outage, ...] = ()
    cause: str = ""
    is_over: bool = True
    guests: tuple[str, ...] = ()
    nodes: tuple[str, ...] = ()


def milestones(incident: Incident) -> dict[str, float]:
    """Return after how many seconds each part of a failover was done."""
    last = {
        name: max((s.at_s for s in incident.stages if s.kind == kind), default=None)
        for kind, name in MILESTONES.items()
    }
    return {n: at_s - incident.at_s for n, at_s in last.items() if at_s is not None}
