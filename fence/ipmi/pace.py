"""How long to wait for a BMC's answer before the request is sent again.

A lost packet should be repeated soon. But a slow BMC works through every copy, one
after the other, and early repetitions bury it until no answer comes in time. The two
cases differ in one thing: the slow BMC answers the copies, too. Used by ``wire``.
"""

from __future__ import annotations

FIRST_RESEND_S = 0.3
LAST_RESEND_S = 2.0
MARGIN = 1.5  # above the time that a slow BMC has taken


class Pace:
    """What one call of the agent knows of the BMC's speed, over all its sessions."""

    def __init__(self) -> None:
        self._first_s = FIRST_RESEND_S
        self._last_answer_s = 0.0

    def answered(self, after_s: float) -> None:
        """Note how long after its first transmission a request was answered."""
        self._last_answer_s = after_s

    def answered_again(self) -> bool:
        """Note a surplus answer; return whether the waits are longer from now on."""
        if MARGIN * self._last_answer_s <= self._first_s:
            return False
        self._first_s = MARGIN * self._last_answer_s
        return True

    def wait_s(self, growth: float) -> float:
        """Return the time until a repetition; ``growth`` is 1 for the first one."""
        return min(self._first_s * growth, LAST_RESEND_S)
