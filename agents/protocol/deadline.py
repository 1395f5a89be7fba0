"""The deadline of an operation, and the watchdog that enforces it.

Made by ``agent.run`` from the operation's timeout, and passed to everything that waits.
Nothing in vmha sleeps or loops without one. Only the watchdog may end the process below
``main``: a blocked C call or a hung mount cannot be interrupted, only abandoned.
"""

from __future__ import annotations

import _thread
import os
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable


class Deadline:
    """A monotonic point in time after which nothing may wait.

    ``timeout_s`` counts from now. Tests replace ``clock`` and ``sleep`` to run in
    virtual time.
    """

    __slots__ = ("_clock", "_end", "_sleep", "timeout_s")

    def __init__(
        self,
        timeout_s: float,
        clock: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        self.timeout_s = timeout_s
        self._clock = clock
        self._sleep = sleep
        self._end = clock() + timeout_s

    def remaining_s(self) -> float:
        """Return the seconds left, never negative."""
        return max(0.0, self._end - self._clock())

    def elapsed_s(self) -> float:
        """Return the seconds since the deadline was made."""
        return self.timeout_s - (self._end - self._clock())

    def expired(self) -> bool:
        """Return whether the time is over."""
        return self._clock() >= self._end

    def sleep(self, seconds: float) -> None:
        """Sleep, but never past the end."""
        self._sleep(min(seconds, self.remaining_s()))

    def until(self, holds: Callable[[], object], every_s: float) -> bool:
        """Return whether something comes to hold in time; it is asked at least once."""
        while not holds():
            if self.expired():
                return False
            self.sleep(every_s)
        return True

    def part(self, seconds: float) -> Deadline:
        """Return a deadline ``seconds`` from now that ends no later than this one."""
        return Deadline(min(seconds, self.remaining_s()), self._clock, self._sleep)

    def another(self, seconds: float) -> Deadline:
        """Return a deadline ``seconds`` from now, which may end later than this one."""
        return Deadline(seconds, self._clock, self._sleep)

    def postpone(self, seconds: float) -> None:
        """Move the end, after a wait that has had a deadline of its own."""
        self.timeout_s += seconds
        self._end += seconds


class Watchdog:
    """Ends the process at the deadline, even if the main thread is blocked.

    ``leave`` gets the last sentence and must end the process; it runs in its own
    thread. Not covered: a C call that holds the interpreter's lock also blocks the
    watchdog. libvirt and file system calls release it.
    """

    __slots__ = ("_cancelled", "_deadline", "_leave", "_sentence")

    def __init__(self, deadline: Deadline, leave: Callable[[str], None]) -> None:
        self._deadline = deadline
        self._leave = leave
        self._sentence = "the operation did not end in time"
        self._cancelled = _thread.allocate_lock()

    def start(self) -> None:
        """Start the watchdog."""
        self._cancelled.acquire()
        _thread.start_new_thread(self._watch, ())

    def say(self, sentence: str) -> None:
        """Set the sentence to report if the deadline passes from now on."""
        self._sentence = sentence

    def cancel(self) -> None:
        """Stop the watchdog; call it once, after ``start``."""
        self._cancelled.release()

    def _watch(self) -> None:
        if not self._cancelled.acquire(timeout=self._deadline.remaining_s()):
            self._leave(self._sentence)


def leave_process(exit_code: int) -> None:
    """End the process at once, without waiting for threads or destructors."""
    os._exit(exit_code)
