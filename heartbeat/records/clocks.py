"""Compares the nodes' clocks, so that events of several nodes stand in their order.

Pure. Called by ``gathering``. Two measurements exist: when a node answered a question,
and the rings that both were in, whose ID all members log within milliseconds. The
second one is more exact, and also right for a clock that was set since.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

RING_ERROR_S = 0.02
"""Between the messages of two members about the same new ring."""
DRIFT = 2e-5
"""How much the clock of a computer gains or loses without a time service."""


Rings = Mapping[str, tuple[float, float]]
"""When a node logged each ring's ID, and how far off that time may be."""


class Comparison(NamedTuple):
    """At ``at_s`` by its own clock, a node was ``offset_s`` ahead of this one."""

    at_s: float
    offset_s: float
    error_s: float


def of_answer(
    asked_s: float, began_s: float, ended_s: float, answered_s: float
) -> Comparison:
    """Compare by a question: the node was asked, began, ended, and its answer came.

    The first and the last moment are by this clock, the others by the node's.
    """
    most_s = began_s - asked_s
    least_s = ended_s - answered_s
    return Comparison(ended_s, (most_s + least_s) / 2, abs(most_s - least_s) / 2)


def least(clock: Comparison) -> Comparison:
    """Return the smallest offset that fits an answer, for a host that is in no ring.

    The login takes far longer than the way back, so the middle would shift the events
    of a host whose clock is right.
    """
    shift_s = max(-clock.error_s, min(clock.error_s, clock.offset_s))
    return Comparison(
        clock.at_s, clock.offset_s - shift_s, clock.error_s + abs(shift_s)
    )


def of_rings(own: Rings, other: Rings) -> list[Comparison]:
    """Compare by the rings that both were in."""
    return [
        Comparison(at_s, at_s - own[ring][0], RING_ERROR_S + error_s + own[ring][1])
        for ring, (at_s, error_s) in other.items()
        if ring in own
    ]


def nearest(at_s: float, known: Iterable[Comparison]) -> Comparison:
    """Return the comparison that counts for a moment by the node's clock."""
    return min(known, key=lambda one: one.error_s + DRIFT * abs(one.at_s - at_s))
