"""From two readings of counters to a load. Pure; None is unknown."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

NODE = "node"
"""The key of the host itself; that of a guest is its UUID."""
LONGEST_S = 150
"""An average over a longer time would hide that nothing was measured."""
SHORTEST_S = 1.0  # the kernel counts processor time in hundredths of a second


class Counters(NamedTuple):
    """What a guest or the host holds now, and has used since ``born_s``.

    ``born_s`` is the host's uptime at the start of the guest's process. A passive one
    is not the guest yet: the target of a migration, or a secondary in lockstep.
    """

    born_s: float
    cpus: int
    memory_total_bytes: int
    memory_bytes: int | None = None
    cpu_s: float | None = None
    read_bytes: int | None = None
    written_bytes: int | None = None
    received_bytes: int | None = None
    sent_bytes: int | None = None
    is_passive: bool = False


class Sample(NamedTuple):
    """All counters of a host at its uptime ``up_s``."""

    up_s: float
    counters: Mapping[str, Counters]


class Rates(NamedTuple):
    """The quantities of the graphs; the archives store them under these names."""

    cpus: float | None = None
    cpu_percent: float | None = None
    memory_bytes: float | None = None
    memory_total_bytes: float | None = None
    read_bytes_s: float | None = None
    written_bytes_s: float | None = None
    received_bytes_s: float | None = None
    sent_bytes_s: float | None = None


class Measurement(NamedTuple):
    """The average of the last ``length_s`` seconds."""

    length_s: float
    uptime_s: int
    rates: Rates


def between(before: Sample | None, after: Sample) -> dict[str, Measurement]:
    """Return the load of all that is active, and has been counted for long enough."""
    measurements = {}
    for key, new in after.counters.items():
        old = before.counters.get(key) if before else None
        if before and old and old.born_s == new.born_s:
            length_s = after.up_s - before.up_s
        else:  # a new process counts from zero, so a migration leaves no gap
            old = Counters(new.born_s, 0, 0, 0, 0, 0, 0, 0, 0)
            length_s = after.up_s - new.born_s
        if SHORTEST_S <= length_s <= LONGEST_S and not new.is_passive:
            uptime_s = int(after.up_s - new.born_s)
            measurements[key] = Measurement(
                length_s, uptime_s, _rates(old, new, length_s)
            )
    return measurements


def _rates(old: Counters, new: Counters, length_s: float) -> Rates:
    def rate(first: float | None, last: float | None, unit: float = 1) -> float | None:
        # A sum falls when one of its devices is removed.
        if first is None or last is None or last < first or not unit:
            return None
        return round((last - first) / length_s / unit, 1)

    return Rates(
        cpus=new.cpus or None,
        cpu_percent=rate(old.cpu_s, new.cpu_s, new.cpus / 100),
        memory_bytes=new.memory_bytes,
        memory_total_bytes=new.memory_total_bytes or None,
        read_bytes_s=rate(old.read_bytes, new.read_bytes),
        written_bytes_s=rate(old.written_bytes, new.written_bytes),
        received_bytes_s=rate(old.received_bytes, new.received_bytes),
        sent_bytes_s=rate(old.sent_bytes, new.sent_bytes),
    )
