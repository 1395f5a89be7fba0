"""Deadlines that end by cause, for tests with real threads and processes."""

from __future__ import annotations

from collections.abc import Callable

from lab.waiting import until

from vmha.agents.protocol.deadline import Deadline

LONG_S = 240.0


class EndsWhen(Deadline):
    """No time passes until something has happened; then it is over."""

    def __init__(self, has_happened: Callable[[], object]) -> None:
        super().__init__(1.0)
        self._has_happened = has_happened

    def remaining_s(self) -> float:
        until(60, self._has_happened, "what ends the deadline does not happen")
        return 0.0


class EndsAfter(Deadline):
    """So many waits have all the time that they need, and the next has none."""

    def __init__(self, waits: int) -> None:
        super().__init__(1.0)
        self._left_s = iter([LONG_S] * waits)

    def remaining_s(self) -> float:
        return next(self._left_s, 0.0)
