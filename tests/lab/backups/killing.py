"""Ends this process before its Nth effect; no handler and no ``finally`` runs.

It needs nothing but Python: the nodes of a lab run it too.
"""

import os
import sys

KILLED = 137
EFFECTS = {"os.rename", "os.remove", "os.mkdir", "os.chown", "subprocess.Popen"}
FLUSH = "os.fsync"  # Python has no such event; ``power.count_flushes`` adds it
spared = []
"""While it has an entry, effects are those of the test and do not count."""


def arm(number):
    """Die before that effect; 1 is the first."""
    left = [number]

    def count(event, _):
        if (event in EFFECTS or event == FLUSH) and not spared:
            left[0] -= 1
            if left[0] == 0:
                os._exit(KILLED)

    sys.addaudithook(count)
