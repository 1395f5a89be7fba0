"""Waiting for what is to come, with an end."""

from __future__ import annotations

import time
from typing import Callable

STEP_S = 0.05
LONGEST_STEP_S = 2.0
EAGER_S = 3.0  # what lasts only a moment usually comes this soon
# The longest timeout that the fence agents take. A test's limit ends before a fifth.
ENDLESS_S = 3600
# A deadline for what never comes: the result is the same on a machine of any speed.
IN_VAIN_S = 0.2
BUSY = 4  # times as long may anything take on a busy machine


def until(limit_s: float, holds: Callable[[], object], complaint: str) -> float:
    """Wait until ``holds`` and return the seconds it took; else fail.

    The limit is for a quiet machine. It ends a wait in vain, and promises no time.
    In a long wait, a costly question is asked less often: it would take the processor
    from what it waits for.
    """
    started = asked = time.monotonic()
    while not holds():
        now = time.monotonic()
        if now - started > limit_s * BUSY:
            raise AssertionError(f"{complaint} (waited {limit_s * BUSY:g} s)")
        rest_s = min(3 * (now - asked), (now - started - EAGER_S) / 5, LONGEST_STEP_S)
        time.sleep(max(STEP_S, rest_s))
        asked = time.monotonic()
    return time.monotonic() - started


def never(for_s: float, happens: Callable[[], object], complaint: str) -> None:
    """Watch for a while that something does not happen."""
    end = time.monotonic() + for_s
    while time.monotonic() < end:
        assert not happens(), complaint
        time.sleep(STEP_S)
