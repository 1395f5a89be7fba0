"""What a run of tests/all has started ends with it, also after an interrupt.

Fixtures take their labs down, but cannot be relied on: pytest-xdist interrupts a worker
again after 5 s and kills it after 10. So a run has a mark. Its processes have it in
their environment, its labs in their directory, and its mounts in their source. Nothing
without it is touched.
"""

from __future__ import annotations

import os
import re
import signal
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab.embedded import namespaces, sweep
from lab.errors import LabError
from lab.processes import RUN_MARK, Process, end, mount_source

from .child import Console

ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def interrupt_once() -> None:
    """Let the first signal raise KeyboardInterrupt, and no later one stop the clean-up.

    timeout(1) sends two: one to its child, one to its group.
    """

    def first(*_: object) -> None:
        for number in ENDING:
            signal.signal(number, lambda *_: None)  # children would inherit SIG_IGN
        raise KeyboardInterrupt

    for number in ENDING:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, first)  # nohup(1) keeps its effect


def new_mark() -> str:
    """Return a mark that no other run has."""
    return uuid.uuid4().hex


@contextmanager
def removed(mark: str, console: Console) -> Iterator[None]:
    """Remove the processes and labs with this mark at the end, however it comes."""
    try:
        yield
    finally:
        try:
            remarks = _remove(mark)
        except KeyboardInterrupt:  # it comes only once
            _remove(mark)
            raise
        # Only now: the reader of our output may have been interrupted too.
        for remark in remarks:
            console.line(f"tests/all: {remark}")


def _remove(mark: str) -> list[str]:
    remarks = []
    try:
        # Processes first, because one of them may be building a lab.
        while left := _processes(mark):
            end(left)
    except LabError as error:
        remarks.append(str(error))
    for point in _mounts(mark):  # pytest would fail to delete their folders
        try:
            namespaces.unmount(point)
        except OSError as error:
            remarks.append(f"{point} stays mounted: {error.strerror}")
    if os.environ.get("VMHA_LAB_KEEP"):
        return remarks
    for directory in sweep.marked(mark):
        try:
            sweep.sweep(directory)
            remarks.append(f"removed the lab {directory.name}")
        except LabError as error:
            remarks.append(f"the lab {directory.name} is left: {error}")
    return remarks


def _mounts(mark: str) -> list[str]:
    """Return their mount points, the last one first (fstab(5) has the escapes)."""
    lines = Path("/proc/self/mounts").read_text().splitlines()
    return [
        re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), point)
        for source, point, *_ in map(str.split, reversed(lines))
        if source == mount_source(mark)
    ]


def _processes(mark: str) -> list[Process]:
    wanted, found = f"{RUN_MARK}={mark}".encode(), []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        process = Process.of(int(pid))
        try:
            environ = Path(f"/proc/{pid}/environ").read_bytes()
        except OSError:  # it has ended
            continue
        if wanted in environ.split(b"\0") and process.alive():
            found.append(process)
    return found
