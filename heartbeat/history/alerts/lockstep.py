"""Turns the loss of a guest's secondary into an event: no operation fails for it."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator

from vmha.agents.lockstep.published import LOCKSTEP as PROTECTED
from vmha.agents.lockstep.published import UNPROTECTED
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.records.event import CLUSTER, LOCKSTEP, Event

AGENT = "/usr/lib/ocf/resource.d/vmha/LockstepMachine"
DOWN = "down"
LOOKS_S = 60.0
"""Longer than a guest is usually alone after its boot."""


class LockstepWatch:
    """A state is news once two looks in a row have seen it."""

    def __init__(self, node: str, look: Callable[[], State]) -> None:
        self._node = node
        self._look = look
        self._seen: dict[str, str] = {}
        self._reported: dict[str, str] = {}
        self._looks_s = 0.0

    def new(self, now_s: float) -> list[Event]:
        """Return the changes; a node without the agent asks Pacemaker nothing."""
        if now_s < self._looks_s:
            return []
        self._looks_s = now_s + LOOKS_S
        state = self._look() if os.path.exists(AGENT) else State()
        before, self._seen = self._seen, {}
        if state.shutdown:
            return []
        events = []
        for guest, word, text in _states(state):
            self._seen[guest] = word
            if before.get(guest) == word != self._reported.get(guest, PROTECTED):
                self._reported[guest] = word
                event = Event(time.time(), LOCKSTEP, guest, self._node, CLUSTER)
                events.append(event._replace(result=word, text=text))
        return events


def _states(state: State) -> Iterator[tuple[str, str, str]]:
    for pair in state.lockstep:
        yield pair.guest, PROTECTED if pair.secondary else UNPROTECTED, pair.text
    for guest in sorted(state.lockstep_guests.intersection(state.down)):
        yield guest, DOWN, f"{guest} is down: no node has its primary"
