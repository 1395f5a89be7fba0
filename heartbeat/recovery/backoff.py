"""When a failure is cleared next: each retry doubles the wait, up to a limit.

The notes are the DC's own, and end with its boot. A new DC begins with short waits.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from vmha.agents.protocol.notes import Notes

FIRST_S = 10.0
LONGEST_S = 300.0
POSTPONED_S = 60.0
CALM_S = 3600.0
"""After so long without a retry, the next failure is a new one."""
NOTE = "backoff"


class Wait(NamedTuple):
    """``due_s`` is 0 while nothing waits. Times are of the monotonic clock."""

    retries: int = 0
    retried_s: float = 0.0
    due_s: float = 0.0


class Backoff:
    """The waits in one round of the timer; ``keys`` name all that is failed now."""

    def __init__(self, notes: Notes, keys: Collection[str], now_s: float) -> None:
        self._notes = notes
        self._now_s = now_s
        self._waits: dict[str, Wait] = {}
        for key, text in (notes.read(NOTE) or {}).items():
            wait = _parsed(text)
            if key not in keys:
                wait = wait._replace(due_s=0.0)
            if now_s - max(wait.retried_s, wait.due_s) < CALM_S:
                self._waits[key] = wait

    def is_due(self, key: str, longest_s: float = LONGEST_S) -> bool:
        """Return whether its wait is over; the first call begins that wait."""
        retries = self._waits.get(key, Wait()).retries
        return self.has_waited(key, min(FIRST_S * 2 ** min(retries, 16), longest_s))

    def has_waited(self, key: str, wait_s: float) -> bool:
        """Return the same for a wait that does not grow."""
        wait = self._waits.get(key, Wait())
        if not wait.due_s:
            wait = wait._replace(due_s=self._now_s + wait_s)
            self._waits[key] = wait
        return self._now_s >= wait.due_s

    def postpone(self, key: str) -> None:
        """Look at it again later; that is no retry."""
        self._waits[key] = self._waits[key]._replace(due_s=self._now_s + POSTPONED_S)

    def count(self, key: str) -> int:
        """Note a retry, and return its number."""
        self._waits[key] = Wait(self._waits[key].retries + 1, self._now_s)
        return self._waits[key].retries

    def save(self) -> None:
        """Keep the waits for the next round; raises OSError."""
        texts = {key: " ".join(map(str, wait)) for key, wait in self._waits.items()}
        self._notes.write(NOTE, texts)


def _parsed(text: str) -> Wait:
    try:
        retries, retried_s, due_s = text.split()
        return Wait(int(retries), float(retried_s), float(due_s))
    except ValueError:
        return Wait()
