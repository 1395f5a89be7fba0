"""Shows how far long work is, and ends it before a storage is full.

Called by everything that copies or reads images.
"""

from __future__ import annotations

import shutil
from typing import Callable

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.text.sizes import size

SPARE_BYTES = 2 * 1024**3
"""Free room below which work gives way: more than a guest writes between looks."""

Say = Callable[[str], None]


def io_bytes(pid: int) -> int:
    """Return what a process has read and written so far, 0 if it is gone (proc(5))."""
    try:
        with open(f"/proc/{pid}/io", encoding="ascii") as file:
            counters = dict(line.split(": ") for line in file)
    except OSError:
        return 0
    return int(counters["rchar"]) + int(counters["wchar"])


class Watch:
    """Follows one piece of work; ``folder`` is storage that it must not fill."""

    def __init__(self, what: str, say: Say, folder: str = "") -> None:
        self._what = what
        self._say = say
        self._folder = folder

    def __call__(self, share: float) -> None:
        """Take the share that is done; raises Refused if too little room is left."""
        if self._folder and shutil.disk_usage(self._folder).free < SPARE_BYTES:
            raise Refused(f"{self._folder} has less than {size(SPARE_BYTES)} left")
        self._say(f"{self._what}: {100 * share:.0f} %")
