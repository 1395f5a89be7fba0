"""Seconds of outage of each guest in a period, by cause, against what is allowed. Pure.

Each second counts once: as an unplanned outage, else as a planned one, else as unknown
if no node watched, lines are missing, its service was not observed, or it is replicated
and could not start. Only the rest is up. A guest's period begins when the ledger first
had it, or may have had it. What is planned is shown and not counted against the target.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.incident import PLANNED, Outage
from vmha.heartbeat.history.spans import Span, joined, length_s, within, without
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment

DAY_S = 86400.0
DAYS = 30.0
TARGET = 99.95
MET, MISSED, UNPROVEN = "met", "missed", "unproven"
STALE_S = 7500.0
"""The nodes exchange their lines each hour; later than that something is wrong."""


class Account(NamedTuple):
    """A guest's period: how long it was, and its seconds of outage by cause.

    ``outages`` is their number by cause.
    """

    guest: str
    period_s: float
    down_s: Mapping[str, float]
    unknown_s: float
    allowed_s: float
    outages: Mapping[str, int] = {}

    @property
    def unplanned_s(self) -> float:
        """Seconds of outage that count against the target."""
        return sum(s for cause, s in self.down_s.items() if cause not in PLANNED)

    @property
    def planned_s(self) -> float:
        """Seconds of outage that somebody wanted."""
        return sum(s for cause, s in self.down_s.items() if cause in PLANNED)

    @property
    def causes(self) -> str:
        """The time of each cause in words, and how often it happened."""
        parts = []
        for cause, down_s in self.down_s.items():
            count = self.outages.get(cause, 0)
            times = f" ({count} times)" if count > 1 else ""
            if down_s:
                parts.append(f"{cause} {duration(down_s)}{times}")
        return ", ".join(parts)

    @property
    def left_s(self) -> float:
        """What is left of the allowed time; negative if the target is missed."""
        return self.allowed_s - self.unplanned_s

    @property
    def verdict(self) -> str:
        """Whether the target is met; unproven if unknown time may have broken it."""
        if self.left_s < 0:
            return MISSED
        return UNPROVEN if self.unknown_s > self.left_s else MET


def allowed_s(target: float = TARGET, days: float = DAYS) -> float:
    """Return how long a guest may be down: 1296 s for 99.95 % of 30 days."""
    return (100.0 - target) / 100.0 * days * DAY_S


def accounts(
    found: Book, now_s: float, days: float = DAYS, target: float = TARGET
) -> list[Account]:
    """Return the account of every guest that there was in the last days."""
    period = (now_s - days * DAY_S, now_s)
    outages = found.outages
    missing = within([(-math.inf, found.missing_s)], period)
    unwatched = joined([*without([period], found.watched), *missing])
    unobserved = _unobserved(found)
    made = []
    for guest, existed in sorted(found.guests.items()):
        own = within(existed, period)
        if own:
            own = joined([*own, *missing])
            its = outages.get(guest, ())
            held = [_until_start(span, its) for span in found.held.get(guest, ())]
            unknown = joined([*unwatched, *unobserved.get(guest, ()), *held])
            down, unknown_s = _counted(its, own, unknown)
            counts = Counter(one.cause for one in its if within(own, one.span))
            length = length_s(own)
            allowed = allowed_s(target, days)
            made.append(Account(guest, length, down, unknown_s, allowed, counts))
    return made


def _until_start(held: Span, outages: Iterable[Outage]) -> Span:
    """The ledger notes a minute late that a guest may start; an outage is exact."""
    began_s, ended_s = held
    ends = [one.span[1] for one in outages if one.span[1] > began_s]
    return began_s, min([ended_s, *ends])


def _unobserved(found: Book) -> dict[str, list[Span]]:
    """Return when the service of each guest is not known to have answered."""
    spans = {guest: without(own, found.probed) for guest, own in found.served.items()}
    for gap in found.gaps:
        spans.setdefault(gap.guest, []).append(gap.span)
    return spans


def deletion(found: Book, now_s: float, days: float) -> str:
    """Say that the ledger has deleted lines of the last days; else ""."""
    if not now_s - days * DAY_S < found.missing_s < math.inf:
        return ""
    return (
        f"The ledger was full, and has deleted its lines up to "
        f"{moment(found.missing_s)}. That time counts as unknown."
    )


def _counted(
    outages: Iterable[Outage], period: list[Span], unwatched: list[Span]
) -> tuple[dict[str, float], float]:
    """Return the seconds by cause, and those of which nothing is known."""
    spans: dict[str, list[Span]] = {}
    for one in sorted(outages, key=lambda outage: outage.is_planned):
        spans.setdefault(one.cause, []).append(one.span)
    counted: list[Span] = []
    down = {}
    for cause, own in spans.items():
        new = without((part for span in period for part in within(own, span)), counted)
        down[cause] = length_s(new)
        counted = joined([*counted, *new])
    there = [part for span in period for part in within(unwatched, span)]
    return down, length_s(without(there, counted))
