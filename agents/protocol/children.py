"""Ends programs that a library has started in this process.

Called after a call of such a library was abandoned (libvirt runs ssh): its programs
must not outlive the operation.
"""

from __future__ import annotations

import os

from vmha.agents.protocol import linux

_TASKS = "/proc/self/task"


def pids() -> set[int]:
    """Return the process ids of this process's children (proc(5), children)."""
    return {pid for task in os.listdir(_TASKS) for pid in of_thread(int(task))}


def of_thread(thread: int) -> set[int]:
    """Return the children that one thread has started, by the kernel's thread id."""
    try:
        with open(f"{_TASKS}/{thread}/children", encoding="ascii") as file:
            return {int(word) for word in file.read().split()}
    except OSError:  # the thread has just ended; another one has its children
        return set()


def end(wanted: set[int]) -> None:
    """Kill child processes; it is no error if one has already ended.

    Each is held by a pidfd and checked again, so that a reused process ID is not
    killed.
    """
    if not wanted:
        return
    import signal  # over 1 ms, needed only after an abandoned call

    for pid in wanted:
        try:
            pidfd = linux.pidfd_open(pid)
        except OSError:
            continue
        try:
            if pid in pids():
                linux.pidfd_send_signal(pidfd, signal.SIGKILL)
        except OSError:
            continue
        finally:
            os.close(pidfd)
