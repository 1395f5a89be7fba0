"""Whether a call kept its time, on a machine that may be slow. For tests/bench only.

What an agent waits for is given by its parameters, and lasts as long everywhere. Its
own work lasts as long as the machine lets it, and is compared with starts of an
interpreter, here and now.
"""

from __future__ import annotations

import statistics
import subprocess
import time
from collections.abc import Callable

START = ("/usr/bin/python3", "-I", "-c", "import argparse, ssl, subprocess")
STARTS = 25
EXCUSED_S = 0.5  # is little on any machine, and not looked into
SAMPLES = 3


def in_time(seconds: float, waits_s: float = 0.0) -> bool:
    """Tell whether a call took no longer than its waits and its own work."""
    own_s = seconds - waits_s
    return own_s < EXCUSED_S or own_s < STARTS * start_s()


def growth(work: Callable[[int], object], few: int, many: int) -> float:
    """Return how many times as much processor time ``many`` take as ``few``."""
    spent_s = []
    for number in (few, many):
        began_s = time.process_time()
        work(number)
        spent_s.append(time.process_time() - began_s)
    return spent_s[1] / spent_s[0]


def start_s() -> float:
    """Return how long an interpreter with an agent's usual modules takes to start."""
    taken = []
    for _ in range(SAMPLES):
        began_s = time.monotonic()
        subprocess.run(START, check=True)
        taken.append(time.monotonic() - began_s)
    return statistics.median(taken)
