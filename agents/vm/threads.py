"""The threads of a running guest's QEMU, as the node's kernel shows them (proc(5)).

Called by ``checkup`` and GuestWatch. It reads no command line: that can block on a
process whose storage hangs. It never decides whether a guest runs.
"""

from __future__ import annotations

import os

PID_FILES = "/run/libvirt/qemu"
STOPPED = ("T", "t")  # by a signal, by a debugger
WAITS_FOR_IO = "D"


def pid_of(name: str) -> int:
    """Return the process of a guest of qemu:///system, 0 if that is unknown."""
    try:
        with open(f"{PID_FILES}/{name}.pid", encoding="ascii") as file:
            return int(file.read())
    except (OSError, ValueError):
        return 0


def is_stopped(pid: int) -> bool:
    """Return whether a process is stopped."""
    return _stat(f"/proc/{pid}", 3) in STOPPED


def waits_for_io(pid: int) -> bool:
    """Return whether a thread of a process is blocked in the kernel."""
    return any(_stat(thread, 3) == WAITS_FOR_IO for thread in _threads(pid))


def began(pid: int) -> str:
    """Return the start time of a process, in ticks since boot."""
    return _stat(f"/proc/{pid}", 22)


def executed_ns(pid: int) -> int:
    """Return how long all threads of a process have executed, 0 if that is unknown.

    Source: /proc/PID/task/TID/schedstat, field 1 (Linux, sched-stats.rst).
    """
    total_ns = 0
    try:
        for thread in _threads(pid):
            with open(f"{thread}/schedstat", encoding="ascii") as file:
                total_ns += int(file.read().split()[0])
    except (OSError, ValueError, IndexError):
        return 0
    return total_ns


def _threads(pid: int) -> list[str]:
    folder = f"/proc/{pid}/task"
    try:
        return [f"{folder}/{thread}" for thread in os.listdir(folder)]
    except OSError:
        return []


def _stat(folder: str, field: int) -> str:
    """Return a field of ``stat`` after the name, by its number; "" if it is unknown."""
    try:
        with open(f"{folder}/stat", encoding="utf-8", errors="replace") as file:
            return file.read().rpartition(")")[2].split()[field - 3]
    except (OSError, IndexError):
        return ""
