"""When this node's wall clock was set, so that its records get their true order back.

vmha-clock.timer compares the wall clock with the uptime, which nobody can set: at its
start, after each step, and each minute. ``node`` corrects all log lines with the
result, and the ledger waits until the clock has settled. A boot with a wrong clock
from beginning to end shows no step; ``clocks`` compares it with the other nodes.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple, Protocol, TypeVar

from vmha.agents.protocol import durable
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.text.record import Record

PATH = "/var/lib/vmha/clock.json"
BOOT = "/proc/sys/kernel/random/boot_id"
INIT = "/proc/1/stat"
STEP_S = 2.0
"""A smaller difference is no step. A time service that slews moves the uptime too."""
SETTLED_S = 300.0
"""A clock that has not been set for so long is taken to be right."""
UNSEEN_S = 90.0
"""How long a node may have run after its last reading."""
MOST_PERIODS = 200

Dated = TypeVar("Dated", bound="Logged")
Span = tuple[float, float]


class Logged(Protocol):
    """A line of a log, or an event."""

    @property
    def at_s(self) -> float:
        """The time that the clock showed."""

    def _replace(self: Dated, *, at_s: float) -> Dated: ...


class Period(NamedTuple):
    """A part of one boot in which nobody set the clock.

    The wall clock showed ``base_s`` plus the uptime. ``first_s`` and ``last_s`` are the
    uptimes between which that is known.
    """

    boot: str
    base_s: float
    first_s: float
    last_s: float

    @property
    def length_s(self) -> float:
        """How long it is known to have lasted."""
        return self.last_s - self.first_s


class Periods(NamedTuple):
    """The stored record; the oldest period is first."""

    periods: tuple[Period, ...]


FORMAT = Record("steps of the clock", Periods)


class Range(NamedTuple):
    """The times that the clock may have shown in a period, and how far it was ahead."""

    from_s: float
    to_s: float
    ahead_s: float


class Steps:
    """Translates what the clock has shown into what it would show today."""

    def __init__(self, periods: Sequence[Period] = ()) -> None:
        self._ranges: list[Range] = []
        boots = [list(own) for _, own in groupby(periods, key=lambda one: one.boot)]
        before_s = math.inf
        next_ahead_s = 0.0
        for boot, after_s in reversed(list(zip(boots, _earliest_starts_s(boots)))):
            base_s = _right_base_s(boot, (after_s, before_s), next_ahead_s)
            self._ranges = _ranges(boot, base_s) + self._ranges
            before_s = base_s + boot[0].first_s
            next_ahead_s = boot[0].base_s - base_s

    @property
    def ahead_s(self) -> float:
        """By how much the clock has been set lately; 0 once it has settled."""
        return self._ranges[-1].ahead_s if self._ranges else 0.0

    @property
    def misdated(self) -> tuple[Span, ...]:
        """The times that a wrong clock has shown."""
        return tuple((one.from_s, one.to_s) for one in self._ranges if one.ahead_s)

    @property
    def sizes_s(self) -> set[float]:
        """By how much the clock was ever wrong, in either direction."""
        return {abs(one.ahead_s) for one in self._ranges if one.ahead_s}

    def earliest_s(self, since_s: float) -> float:
        """Return the earliest time that the clock can have shown since a moment."""
        true_s = since_s - self.ahead_s
        shown = [
            max(one.from_s, true_s + one.ahead_s)
            for one in self._ranges
            if one.to_s - one.ahead_s >= true_s
        ]
        return min([true_s, *shown])

    def corrected(self, lines: Sequence[Dated]) -> list[Dated]:
        """Correct the times of a log's lines, which must be in the order of writing.

        After a step the clock shows some times twice. The lines before and after then
        decide. If they do not, the shorter period counts: a line that falls into its
        few seconds is more likely its own.
        """
        if not self.misdated:
            return list(lines)
        choices = [self._showing(line.at_s) for line in lines]
        _keep_order(choices)
        result = []
        for line, numbers in zip(lines, choices):
            ranges = [self._ranges[number] for number in numbers]
            ranges.sort(key=lambda one: one.to_s - one.from_s)
            was_ahead_s = ranges[0].ahead_s if ranges else 0.0
            result.append(line._replace(at_s=line.at_s - was_ahead_s + self.ahead_s))
        return result

    def _showing(self, at_s: float) -> list[int]:
        numbered = enumerate(self._ranges)
        return [number for number, one in numbered if one.from_s <= at_s <= one.to_s]


def _keep_order(choices: list[list[int]]) -> None:
    """Strike out the periods that would put a line before an earlier one.

    A line keeps its choices if none would remain: two writers may overtake each other.
    """
    least = 0
    for numbers in filter(None, choices):
        numbers[:] = [number for number in numbers if number >= least] or numbers
        least = numbers[0]
    most = MOST_PERIODS
    for numbers in filter(None, reversed(choices)):
        numbers[:] = [number for number in numbers if number <= most] or numbers
        most = numbers[-1]


def _earliest_starts_s(boots: Sequence[Sequence[Period]]) -> list[float]:
    """Return when each boot can have begun. Of a short one only the length is sure."""
    starts_s: list[float] = []
    ended_s = -math.inf
    for boot in boots:
        starts_s.append(ended_s)
        if boot is boots[0] or any(period.length_s >= SETTLED_S for period in boot):
            ended_s = _right_base_s(boot, (-math.inf, math.inf), 0.0) + boot[-1].last_s
        else:
            ended_s += boot[-1].last_s - boot[0].first_s
    return starts_s


def _right_base_s(
    periods: Sequence[Period], limits: Span, next_ahead_s: float
) -> float:
    """Return the base that a right clock would have had in one boot.

    If no period has settled, it must put the boot within the ``limits``. A clock that
    was never right has passed its error on to the next boot: that is ``next_ahead_s``.
    """
    settled = [period for period in periods if period.length_s >= SETTLED_S]
    if settled:
        return settled[-1].base_s
    after_s, before_s = limits
    least_s = after_s - periods[0].first_s - STEP_S
    most_s = before_s - periods[-1].last_s + STEP_S
    longest_first = sorted(periods, key=lambda period: -period.length_s)
    bases_s = [period.base_s for period in longest_first]
    bases_s.append(periods[-1].base_s - next_ahead_s)
    return next((one for one in bases_s if least_s <= one <= most_s), bases_s[0])


def _ranges(periods: Sequence[Period], right_base_s: float) -> list[Range]:
    """Return the ranges of one boot; each step lies somewhere between two readings."""
    begins_s = [periods[0].first_s, *(period.last_s for period in periods[:-1])]
    ends_s = [period.first_s for period in periods[1:]]
    ends_s.append(periods[-1].last_s + UNSEEN_S)
    ranges = []
    for period, begin_s, end_s in zip(periods, begins_s, ends_s):
        ahead_s = period.base_s - right_base_s
        ranges.append(
            Range(
                period.base_s + begin_s - STEP_S,
                period.base_s + end_s + STEP_S,
                ahead_s if abs(ahead_s) > STEP_S else 0.0,
            )
        )
    return ranges


NO_STEPS = Steps()


def extended(periods: Sequence[Period], reading: Period) -> list[Period]:
    """Return the periods with a new reading, which reaches from its boot until now."""
    if not periods or periods[-1].boot != reading.boot:
        return [*periods, reading][-MOST_PERIODS:]
    last = periods[-1]
    if abs(reading.base_s - last.base_s) <= STEP_S:
        return [*periods[:-1], last._replace(last_s=reading.last_s)]
    return [*periods, reading._replace(first_s=reading.last_s)][-MOST_PERIODS:]


def read() -> Steps:
    """Return the recorded steps, with one that the timer has not seen yet."""
    stored = FORMAT.cached(PATH)
    return Steps(extended(stored.periods, _reading())) if stored else NO_STEPS


def note() -> None:
    """Record a reading; raises OSError."""
    stored = FORMAT.cached(PATH)
    periods = extended(stored.periods if stored else (), _reading())
    durable.make_folders(os.path.dirname(PATH), mode=0o755)
    write_atomically(PATH, FORMAT.text(Periods(tuple(periods))), 0o644)


def _reading() -> Period:
    """Read both clocks. A container boots with its first process, not with Linux."""
    boot = Path(BOOT).read_text("ascii").strip()
    ticks = int(Path(INIT).read_bytes().rpartition(b")")[2].split()[19])
    uptime_s = time.clock_gettime(time.CLOCK_BOOTTIME)
    base_s = time.time() - uptime_s
    return Period(f"{boot} {ticks}", base_s, ticks / os.sysconf("SC_CLK_TCK"), uptime_s)
