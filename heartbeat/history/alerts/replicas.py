"""Turns changes in the state of replicas into events, at both sites."""

from __future__ import annotations

import os
import time
from collections.abc import Callable

from vmha.heartbeat.history.alerts.cluster import State
from vmha.heartbeat.records import lags, replicas
from vmha.heartbeat.records.event import CLUSTER, REPLICA, Event

LOOKS_S = 90.0
"""Longer than the interval of the notes, so that one failed question is no news."""


class ReplicaWatch:
    """A state is news once two looks in a row have seen it."""

    def __init__(self, node: str, look: Callable[[], State]) -> None:
        self._node = node
        self._look = look
        self._seen: dict[tuple[str, str], str] = {}
        self._reported: dict[tuple[str, str], str] = {}
        self._looks_s = 0.0

    def new(self, now_s: float) -> list[Event]:
        """Return the changes; a node without sites asks Pacemaker nothing."""
        if now_s < self._looks_s:
            return []
        self._looks_s = now_s + LOOKS_S
        has_sites = any(map(os.path.exists, (lags.path(), replicas.sites_folder())))
        state = self._look() if has_sites else State()
        before, self._seen = self._seen, {}
        if state.shutdown:
            return []
        events = []
        for lag in state.replicas:
            key = lag.guest, lag.site
            self._seen[key] = lag.state
            if before.get(key) == lag.state != self._reported.get(key, lags.CURRENT):
                self._reported[key] = lag.state
                event = Event(time.time(), REPLICA, lag.guest, self._node, CLUSTER)
                text = f"{lag.guest}: {lag.text}"
                events.append(event._replace(result=lag.state, text=text))
        return events
