"""How fast the loss of a node is detected, and Corosync's two timers that decide it.

Pure. The one formula of render, import, ``vmha check`` and ``vmha timing``:

    detection = token + consensus, with consensus = 1.2 x token

The other nodes miss the token first, then they agree on who is left. Measured with 3 to
16 nodes: 0.93 to 1.0 of this sum. Source of names and defaults: corosync.conf(5).

A silence has a second limit: knet pings each link, and takes it down when no answer
came for its ping timeout. No token passes until some more pings were answered.
Corosync's default timeout is half of the token: too short for short tokens.
"""

from __future__ import annotations

from typing import NamedTuple

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.corosync.reading import Section

SHORTEST_MS = 500
"""Three nodes on two busy processors kept it in every run; with 300 ms the survivors
lost each other for a moment as well."""
USUAL_MS = 1000
"""For two links on different cards, and for a cluster file without ``detection_ms``.
Corosync may then be silent for 0.8 s and nobody is fenced."""
PATIENT_MS = 3000
"""For any other new cluster: it outlasts the 3 s that fast LACP needs to fail over."""
UNPRIORITISED_MS = 3000
"""For a Corosync that waits for a processor like any program: its own default."""
PER_NODE_MS = 125
"""Added for each node beyond three, since the token visits all of them."""
SAFETY = 4
"""An idle ring holds the token for a fifth of its time, and a lost packet costs a
quarter until it is repeated. The rest is still twice the longest measured silence."""

LOOK_MS = 200
"""knet sends pings and looks at their answers at these intervals, whatever is set."""

_DEFAULT_MS = 3000
DEFAULT_PER_NODE_MS = 650


class Timers(NamedTuple):
    """Corosync's timeouts as they are in force, for all nodes together."""

    token_ms: int
    consensus_ms: int

    @property
    def detection_ms(self) -> int:
        """Return the time from a node's death until the others have gone on."""
        return self.token_ms + self.consensus_ms

    @property
    def ping_timeout_ms(self) -> int:
        """Return the ping timeout with which links outlast every accepted silence.

        A silence begins up to one ping after the last answer, and can swallow one more.
        """
        return -(-self.token_ms // SAFETY) + 2 * LOOK_MS


def of_detection(detection_ms: int) -> Timers:
    """Return the timers whose sum is the detection time."""
    token_ms = detection_ms * 5 // 11
    return Timers(token_ms, detection_ms - token_ms)


def of_token(token_ms: int) -> Timers:
    """Return a token with the consensus that belongs to it."""
    return Timers(token_ms, -(-token_ms * 6 // 5))


def shortest(nodes: int) -> Timers:
    """Return the shortest timers that so many nodes may have, whatever was measured."""
    return of_token(_grown(SHORTEST_MS, nodes))


def usual(nodes: int) -> Timers:
    """Return the timers of a cluster with redundant links that nobody has measured."""
    return of_token(_grown(USUAL_MS, nodes))


def patient(nodes: int) -> Timers:
    """Return the timers of a cluster that must wait for a switch's failover."""
    return of_token(_grown(PATIENT_MS, nodes))


def _grown(token_ms: int, nodes: int) -> int:
    return token_ms + PER_NODE_MS * max(0, nodes - 3)


def silence_ms(nodes: int, pause_ms: float, worst_ms: float, usual_ms: float) -> float:
    """Return how long a token may have been missing, by what was measured.

    One node was not scheduled for its longest pause, one hop took the longest round
    trip, the others the usual one.
    """
    return pause_ms + worst_ms + nodes * usual_ms


def link_silence_ms(interval_ms: int, timeout_ms: int) -> int:
    """Return how long a node may pause before its links go down, by their timers."""
    return max(0, timeout_ms - LOOK_MS * -(-interval_ms // LOOK_MS))


def accepted_ms(token_ms: float, link_ms: float | None) -> float:
    """Return the longest silence that a token accepts with the links that it has.

    ``link_ms`` is their ``link_silence_ms``, None for a transport without pings.
    """
    of_token_ms = token_ms / SAFETY
    return of_token_ms if link_ms is None else min(of_token_ms, link_ms)


def wanted(detection_ms: int | None, nodes: int) -> Timers:
    """Return the timers that a cluster file asks for."""
    return usual(nodes) if detection_ms is None else of_detection(detection_ms)


def configured(conf: Section) -> Timers:
    """Return the timers that Corosync makes of its configuration."""
    words = conf.first("totem").words
    nodes = len(conf.first("nodelist").inner.get("node", []))
    token_ms = _number(words.get("token"), _DEFAULT_MS)
    if nodes > 2:
        per_node_ms = _number(words.get("token_coefficient"), DEFAULT_PER_NODE_MS)
        token_ms += (nodes - 2) * per_node_ms
    return Timers(token_ms, _number(words.get("consensus"), token_ms * 6 // 5))


def _number(text: str | None, default: int) -> int:
    return int(text) if text is not None and text.isdecimal() else default
