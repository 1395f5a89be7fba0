"""The shortest safe timers for a cluster, by what was measured on its nodes.

Pure. Called by ``vmha timing``. A short token fences healthy nodes, so everything that
was not measured makes the answer longer, never shorter.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.heartbeat.corosync import timing
from vmha.heartbeat.corosync.timing import Timers

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from vmha.heartbeat.timing.measurement import Measured

STEP_MS = 50

ENOUGH_S = 3600.0
"""Less than the usual token takes a measurement of this length: a silence that comes
every few minutes is not seen in 20 s, and fences a healthy node."""

# What keeps the token from being shorter.
DOWN = "down"
PRIORITY = "priority"
UNMEASURED = "unmeasured"
UNLOADED = "unloaded"
BRIEF = "brief"
PAUSE = "pause"
NETWORK = "network"
SHORTEST = "shortest"


class Advice(NamedTuple):
    """The recommended timers, and the longest silence that was measured.

    ``limit`` is one of the words above; ``node`` is where it was found, "" for none.
    """

    timers: Timers
    silence_ms: float
    limit: str
    node: str = ""

    @property
    def margin_ms(self) -> float:
        """Return how much longer than measured a node may be silent."""
        return self.timers.token_ms - self.silence_ms


def advise(
    measured: Sequence[Measured], seconds: float, unasked: Collection[str] = ()
) -> Advice:
    """Return the shortest timers that a measurement of so many seconds allows.

    ``unasked`` are nodes that were not measured.
    """
    nodes = max(one.nodes for one in measured)
    pause_ms, paused = max((one.pause_ms or 0.0, one.node) for one in measured)
    links = [(link, one.node) for one in measured for link in one.links]
    worst_ms, distant = max(
        ((link.worst_ms or 0.0, node) for link, node in links), default=(0.0, "")
    )
    usual_ms = max((link.usual_ms for link, _ in links), default=0.0)
    silence_ms = timing.silence_ms(nodes, pause_ms, worst_ms, usual_ms)
    limit, node, least_ms = _least(measured, seconds, unasked, nodes)
    needed_ms = timing.SAFETY * silence_ms
    if needed_ms > least_ms:
        is_pause = pause_ms > silence_ms / 2
        limit, node = (PAUSE, paused) if is_pause else (NETWORK, distant)
    token_ms = _rounded_up(max(least_ms, needed_ms))
    return Advice(timing.of_token(token_ms), silence_ms, limit, node)


def is_too_short(measured: Sequence[Measured], silence_ms: float) -> bool:
    """Tell whether the timers in force do not accept what was measured.

    False is no proof: rarer silences may be longer.
    """
    return any(
        _has_lost_a_link(one)
        or one.token_ms < timing.shortest(one.nodes).token_ms
        or timing.accepted_ms(one.token_ms, one.link_silence_ms) < silence_ms
        for one in measured
    )


def _has_lost_a_link(one: Measured) -> bool:
    return any(link.downs for link in one.links)


def _least(
    measured: Sequence[Measured],
    seconds: float,
    unasked: Collection[str],
    nodes: int,
) -> tuple[str, str, int]:
    """Return the token that no good measurement makes shorter: why, where, how long."""
    # A brief or incomplete measurement sees no failover of a switch.
    running_ms = max((one.token_ms for one in measured), default=0)
    usual_ms = timing.usual(nodes).token_ms
    # The token of a new cluster stays as it is when nodes join.
    if timing.PATIENT_MS <= running_ms <= timing.patient(nodes).token_ms:
        usual_ms = max(usual_ms, running_ms)
    limits = [(SHORTEST, "", timing.shortest(nodes).token_ms)]
    if seconds < ENOUGH_S:
        limits.append((BRIEF, "", usual_ms))
    limits += [(UNLOADED, one.node, usual_ms) for one in measured if not one.was_busy]
    missing = [one.node for one in measured if _is_incomplete(one)] + sorted(unasked)
    limits += [(UNMEASURED, node, usual_ms) for node in missing]
    for one in measured:
        if one.has_priority is False:
            limits.append((PRIORITY, one.node, max(timing.UNPRIORITISED_MS, usual_ms)))
        if _has_lost_a_link(one):
            # Nobody knows how long that silence was; a shorter token is no answer.
            limits.append((DOWN, one.node, max(one.token_ms, usual_ms)))
    return max(reversed(limits), key=lambda limit: limit[2])


def _is_incomplete(one: Measured) -> bool:
    silences = [link.worst_ms for link in one.links]
    return not silences or None in (one.pause_ms, one.has_priority, *silences)


def _rounded_up(token_ms: float) -> int:
    return -int(-token_ms // STEP_MS) * STEP_MS
