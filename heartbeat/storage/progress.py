"""Shows how far long work is, and ends it before a storage is full.

Called by everything that copies or reads images.
"""

from __future__ import annotations

import os
import shutil
import time
from typing import Callable

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

SPARE_BYTES = 2 * 1024**3
"""Free room below which work gives way: more than a guest writes between looks."""
STALLS_S = 300.0
"""Work that moves no data for so long is ended."""
MEASURES_S = 1.0  # before a rate is shown

Say = Callable[[str], None]


def io_bytes(pid: int, kinds: tuple[str, ...] = ("rchar", "wchar")) -> int:
    """Return what a process has read and written so far, 0 if it is gone (proc(5))."""
    try:
        with open(f"/proc/{pid}/io", encoding="ascii") as file:
            counters = dict(line.split(": ") for line in file)
    except OSError:
        return 0
    return sum(int(counters[kind]) for kind in kinds)


def processor_s(pid: int) -> float:
    """Return the processor time of a process's first thread, 0 if it is gone (proc(5)).

    The threads of Ceph's library use some also while they wait in vain.
    """
    try:
        with open(f"/proc/{pid}/task/{pid}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
    except OSError:
        return 0.0
    return sum(map(int, fields[11:13])) / os.sysconf("SC_CLK_TCK")


def device_writes(number: int) -> int:
    """Return how many writes a block device has completed, 0 if there is none.

    Source: Linux, Documentation/block/stat.rst.
    """
    path = f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat"
    try:
        with open(path, "rb") as file:
            return int(file.read().split()[4])
    except OSError:
        return 0


class Watch:
    """Follows one piece of work; ``folder`` is storage that it must not fill."""

    def __init__(
        self,
        what: str,
        say: Say,
        folder: str = "",
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.what = what
        self._say = say
        self._folder = folder
        self.clock = clock
        self.stalls_s = STALLS_S
        self._step: str | None = None
        self._first = (
            0.0,
            0.0,
            0,
        )  # time, share and bytes when the step was first seen
        self._share = 0.0
        self._end_s = 0.0

    def __call__(self, share: float, done_bytes: int = 0, step: str = "") -> None:
        """Show how far a step is; raises Refused if too little room is left.

        ``share`` goes from 0.0 to 1.0, and may stand still for long while bytes flow.
        """
        if self._folder and shutil.disk_usage(self._folder).free < SPARE_BYTES:
            raise Refused(f"{self._folder} has less than {size(SPARE_BYTES)} left")
        now_s = self.clock()
        if step != self._step or done_bytes < self._first[2]:
            self._step = step
            self._first = (now_s, share, done_bytes)
            self._share = share
            self._end_s = 0.0
        first_s, first_share, first_bytes = self._first
        spent_s = now_s - first_s
        if share > self._share:
            self._share = share
            self._end_s = now_s + spent_s * (1 - share) / (share - first_share)
        parts = [f"{step} {100 * share:.0f} %".lstrip()]
        if done_bytes:
            parts.append(size(done_bytes))
        if done_bytes and spent_s >= MEASURES_S:
            parts.append(f"{size((done_bytes - first_bytes) / spent_s)}/s")
        if self._end_s > now_s and spent_s >= MEASURES_S:
            parts.append(f"{duration(round(self._end_s - now_s))} left")
        self._say(f"{self.what}: {', '.join(parts)}")
