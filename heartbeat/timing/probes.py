"""How long each link to another node was silent, by pings that this node sends.

Called by ``measurement``. Corosync's own ``latency_max`` cannot tell: it is the highest
running average, and libknet 1.25 recorded a round trip of 300 ms as 3.8 ms. ``ping``
ends by itself, so nothing goes on when vmha is killed.
"""

from __future__ import annotations

import math
import queue
import re
import threading
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled
from vmha.heartbeat.cluster.parallel import together

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.corosync.running import Address

PING = "ping"
INTERVAL_MS = 20
"""A shorter silence does no harm: the shortest token accepts 125 ms."""
PATIENCE_S = 5.0
_ANSWER = re.compile(r"^\[([\d.]+)\] .*icmp_seq=(\d+) .*time=([\d.]+) ms", re.MULTILINE)
_SENT = re.compile(r"^(\d+) packets transmitted.* time (\d+)ms", re.MULTILINE)


class Link(NamedTuple):
    """One link to another node.

    ``worst_ms`` is the longest time without an answer, None where there was none at
    all; ``note`` then says why. ``downs`` tells how often Corosync gave the link up
    meanwhile.
    """

    node: str
    link: int
    usual_ms: float
    worst_ms: float | None
    downs: int = 0
    note: str = ""


class Probes:
    """Pings to all addresses, from now on and for a number of seconds."""

    def __init__(self, addresses: Sequence[Address], seconds: float) -> None:
        self._deadline = Deadline(math.ceil(seconds) + PATIENCE_S)
        self._addresses = addresses
        self._seconds = math.ceil(seconds)
        self._found: queue.SimpleQueue[list[Link]] = queue.SimpleQueue()
        threading.Thread(target=self._send, daemon=True).start()

    def links(self) -> list[Link]:
        """Wait for the end, and return what was measured."""
        return self._found.get()

    def _send(self) -> None:
        """Ping all addresses at once; ``together`` comes back at the deadline."""
        questions = {
            str(number): partial(self._ping, to.address)
            for number, to in enumerate(self._addresses)
        }
        answers = together(questions, self._deadline, max(1, len(questions)))
        pairs = zip(self._addresses, answers.values())
        self._found.put([_link(to, answer) for to, answer in pairs])

    def _ping(self, address: str) -> str:
        interval = f"{INTERVAL_MS / 1000:g}"
        words = [
            PING,
            "-n",
            "-D",
            "-i",
            interval,
            "-w",
            str(self._seconds),
            "--",
            address,
        ]
        ended = process.run(words, self._deadline)
        return ended.stdout + ended.stderr


def _link(to: Address, answer: str | AgentError) -> Link:
    if isinstance(answer, NotInstalled):
        note = "ping is missing: install iputils-ping (Debian) or iputils (RHEL)"
        return Link(to.node, to.link, 0.0, None, note=note)
    if isinstance(answer, AgentError):
        return Link(to.node, to.link, 0.0, None, note=str(answer))
    silence = read(answer)
    if silence is None:
        note = f"{to.address} does not answer to ping; a firewall may drop ICMP"
        return Link(to.node, to.link, 0.0, None, note=note)
    return Link(to.node, to.link, *silence)


def read(text: str) -> tuple[float, float] | None:
    """Return the usual round trip and the longest silence, None without any answer.

    Lost packets count from the answer before them to the next one, by the clock: ping
    sends more slowly than it was asked to. At both ends its average interval counts.
    """
    found = sorted(
        (int(number), float(clock_s) * 1000, float(took_ms))
        for clock_s, number, took_ms in _ANSWER.findall(text)
    )
    if not found:
        return None
    first = found[0][0]
    last = found[-1][0]
    sent, lasted_ms = map(int, (_SENT.findall(text) or [(last, 0)])[0])
    interval_ms = max(INTERVAL_MS, lasted_ms / sent)
    silences = [took_ms for _, _, took_ms in found]
    usual_ms = sum(silences) / len(silences)
    silences += [
        clock_ms - before_ms
        for (before, before_ms, _), (number, clock_ms, _) in zip(found, found[1:])
        if number > before + 1
    ]
    silences += [steps * interval_ms for steps in (first, sent + 1 - last) if steps > 1]
    return usual_ms, max(silences)
