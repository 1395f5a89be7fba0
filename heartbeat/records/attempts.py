"""Backups of this node's guests that failed, until one succeeds.

Written by ``vmha backup create``, which tries again soon, but less and less often; read
by ``vmha check``, which shows the reason. They are on this node, because the folder of
copies may be what has failed.
"""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from typing import NamedTuple

from vmha.heartbeat.text.record import Record

PATH = "/var/lib/vmha/failed-backups.json"
SOON_S = 240.0
SELDOM_S = 3600.0


class Attempt(NamedTuple):
    """The last failed backup of a guest, and how many have failed since a good one."""

    at_s: float
    reason: str
    times: int = 1

    def is_over(self, now_s: float) -> bool:
        """Return whether it is time for the next one.

        That is after 4 minutes, then twice as long each time, and at last each hour.
        """
        wait_s = min(SELDOM_S, SOON_S * 2 ** min(self.times - 1, 10))
        return not 0 <= now_s - self.at_s < wait_s


FORMAT = Record(
    "failed backups", dict[str, Attempt], rows=(Attempt,), remedy="delete it"
)


def read(path: str = PATH) -> dict[str, Attempt]:
    """Return the failed backups by guest; raises BadRecord."""
    return FORMAT.load(path) or {}


def note(guest: str, reason: str = "", path: str = PATH) -> None:
    """Note how a backup has ended; without a reason it was a success.

    Raises OSError and BadRecord.
    """
    known: Mapping[str, Attempt] = read(path)
    others = {name: one for name, one in known.items() if name != guest}
    if reason:
        before = known.get(guest)
        times = before.times + 1 if before else 1
        others[guest] = Attempt(time.time(), reason, times)
    elif guest not in known:
        return
    os.makedirs(os.path.dirname(path), mode=0o755, exist_ok=True)
    FORMAT.save(path, others, 0o644)
