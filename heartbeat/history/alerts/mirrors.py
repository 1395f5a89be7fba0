"""Turns changes of the mirrors into events, because Pacemaker has no alert for them."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping

from vmha.agents.mirror import resource
from vmha.heartbeat.cluster.mirrors import DEGRADED, IN_SYNC, RESYNC, URGENT
from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.records.event import CLUSTER, MIRROR, Event

LOOKS_S = 30.0


class MirrorWatch:
    """A state is news once two looks in a row have seen it."""

    def __init__(self, node: str, look: Callable[[], State]) -> None:
        self._node = node
        self._look = look
        self._seen: Mapping[str, str] = {}
        self._reported: dict[str, str] = {}
        self._looks_s = 0.0

    def new(self, now_s: float) -> list[Event]:
        """Return the changes; a node without mirrors asks Pacemaker nothing."""
        if now_s < self._looks_s:
            return []
        self._looks_s = now_s + LOOKS_S
        try:
            state = self._look() if resource.names() else State()
        except OSError:
            return []
        before, self._seen = self._seen, {m.guest: m.state for m in state.mirrors}
        events = []
        for mirror in state.mirrors:
            guest, word = mirror.guest, mirror.state
            is_planned = (state.shutdown and word not in URGENT) or (
                state.has_maintenance and word in (DEGRADED, RESYNC)
            )
            is_new = before.get(guest) == word != self._reported.get(guest, IN_SYNC)
            if is_new and not is_planned:
                self._reported[guest] = word
                event = Event(time.time(), MIRROR, guest, self._node, CLUSTER)
                events.append(event._replace(result=word, text=mirror.text))
        return events
