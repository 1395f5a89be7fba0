"""The processes that an agent leaves running: found by their lock, started, ended.

Called by the agents' actions, and by such a process itself when it starts. Each has a
folder with its lock. The kernel reports which process holds the lock (fcntl(2),
F_GETLK). So there is no file with a process id, which could be out of date.
"""

from __future__ import annotations

import fcntl
import os
import signal
import struct

from vmha.agents.protocol.errors import AgentError, Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import TracebackType

    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.log import Log

LOCK = "lock"
TERM_S = 1.0
POLL_S = 0.05
_FLOCK = "hhqqi"  # struct flock: type, whence, start, length, pid


def holder(folder: str) -> int:
    """Return the process id of the folder's process, 0 if there is none."""
    try:
        lock = os.open(os.path.join(folder, LOCK), os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        return 0
    try:
        asked = struct.pack(_FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
        answer = struct.unpack(_FLOCK, fcntl.fcntl(lock, fcntl.F_GETLK, asked))
    finally:
        os.close(lock)
    return 0 if answer[0] == fcntl.F_UNLCK else int(answer[4])


def begin(argv: list[str]) -> None:
    """Start the process; it continues when this one has ended."""
    null = "/dev/null"
    try:
        child = os.posix_spawn(
            argv[0],
            argv,
            os.environ,
            file_actions=[
                (os.POSIX_SPAWN_OPEN, 0, null, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_OPEN, 1, null, os.O_WRONLY, 0),
                (os.POSIX_SPAWN_OPEN, 2, null, os.O_WRONLY, 0),
            ],
            setsid=True,
        )
    except NotImplementedError:  # nothing was started
        _begin_with_subprocess(argv)
        return
    os.waitpid(child, 0)  # see detach


def _begin_with_subprocess(argv: list[str]) -> None:
    """Do the same on a Python built for glibc before 2.26, such as conda-forge's.

    Its posix_spawn has no ``setsid``. The others save the 12 ms of this import.
    """
    import subprocess

    subprocess.Popen(
        argv,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        close_fds=False,
        restore_signals=False,
        start_new_session=True,
    ).wait()


def detach() -> None:
    """Continue as a child of init; call it before any thread is started.

    The agent that started this process ends its own children when its operation ends.
    """
    if os.fork():
        os._exit(0)


def log_errors(log: Log) -> None:
    """Log an error that nothing has caught, in any thread, and end the process."""
    import sys
    import threading
    import traceback

    def fail(
        kind: type[BaseException],
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        is_known = isinstance(error, AgentError)
        lines = traceback.format_exception(kind, error, trace)
        log.error(str(error) if is_known else "".join(lines))
        os._exit(1)

    sys.excepthook = fail
    threading.excepthook = lambda found: fail(*found[:3])


def take_lock(folder: str) -> int:
    """Lock the folder for this process; raises Refused if another one runs.

    Returns the lock's descriptor, which must stay open.
    """
    os.makedirs(folder, mode=0o700, exist_ok=True)
    lock = os.open(os.path.join(folder, LOCK), os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(lock)
        raise Refused("another process already does this on this node") from error
    return lock


def end(folder: str, deadline: Deadline) -> int:
    """End the process, even a frozen one; return its process id if it still exists.

    That happens if it hangs in the kernel. After SIGKILL it never runs again.
    """
    force = deadline.part(TERM_S)
    while (pid := holder(folder)) and not deadline.expired():
        try:
            os.kill(pid, signal.SIGKILL if force.expired() else signal.SIGTERM)
        except ProcessLookupError:
            continue
        deadline.sleep(POLL_S)
    return pid
