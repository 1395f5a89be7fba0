"""Reports the result of a call: on stderr, in the log, and in a debug file.

Made by ``run``. stderr is empty on success and has one line on failure, because the
fencer logs and evaluates it. No secret is ever passed to it. If a file system hangs, it
waits once, for a short time: no message may delay fencing.
"""

from __future__ import annotations

import _thread
import os
import time

from vmha.agents.protocol.log import Log
from vmha.agents.protocol.text import one_line
from vmha.fence.protocol import worker

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

FAILED = 1
PATIENCE_S = 0.3
OPEN = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK


class Reporter:
    """stderr, the log and the debug file of one call."""

    def __init__(self, name: str, environ: Mapping[str, str]) -> None:
        self._name = name
        self._file = DebugFile("", name)
        self.log = Log(name, environ)
        self.quiet = False
        self.verbose = False

    def about(self, device: str) -> None:
        """Name the device in the log from now on."""
        self.log.rename(f"{self._name}({device})")

    def write_to(self, path: str) -> None:
        """Also append all messages to this file; "" for none.

        An invalid path never fails the fencing.
        """
        if path and not path.startswith("/"):
            self.log.warning("debug_file is not written: give an absolute path")
            return
        self._file = DebugFile(path, self._name)

    def fail(self, sentence: str) -> int:
        """Report why the action failed, and return the exit code."""
        self.log.error(sentence)
        self._keep(sentence)
        self._line(sentence)
        return FAILED

    def warn(self, sentence: str) -> None:
        """Report a problem of an action that succeeded."""
        self.log.warning(sentence)
        self._keep(sentence)
        self._line(sentence)

    def conclude(self, sentence: str, often: bool) -> None:
        """Log the proven result; ``often``: this action runs every minute."""
        (self.log.debug if often else self.log.info)(sentence)
        self._keep(sentence)

    def relay(self, kind: str, text: str) -> None:
        """Log a message of the worker."""
        if kind in (worker.LOG, worker.NOTE, worker.SAY):
            self._keep(text)
        if kind == worker.LOG:
            self.log.error(text)
        elif kind == worker.NOTE:
            self.log.warning(text)
        elif kind == worker.SAY:
            self.log.debug(text)
        if kind in (worker.NOTE, worker.SAY) and self.verbose:
            self._line(text)

    def _keep(self, sentence: str) -> None:
        problem = self._file.add(sentence)
        if problem:
            self.log.warning(f"debug_file is not written: {problem}")

    def _line(self, sentence: str) -> None:
        if not self.quiet:
            os.write(2, f"{one_line(sentence)}\n".encode())


class DebugFile:
    """A file to which lines are appended, readable by root only; "" for none.

    After the first failure nothing more is written.
    """

    def __init__(self, path: str, tag: str) -> None:
        self._path = path
        self._tag = tag

    def add(self, sentence: str) -> str:
        """Append a line with its time; return "" or, once, the reason for a failure."""
        if not self._path:
            return ""
        now = time.strftime("%Y-%m-%d %H:%M:%S%z")
        line = f"{now} {self._tag}[{os.getpid()}]: {one_line(sentence)}\n"
        done = _thread.allocate_lock()
        done.acquire()
        reasons = [f"{self._path} does not answer"]
        given = (line.encode(), reasons, done)
        _thread.start_new_thread(self._write, given)
        done.acquire(timeout=PATIENCE_S)
        if reasons:
            self._path = ""
        return "".join(reasons)

    def _write(self, line: bytes, reasons: list[str], done: _thread.LockType) -> None:
        try:
            descriptor = os.open(self._path, OPEN, 0o600)
            try:
                os.write(descriptor, line)
            finally:
                os.close(descriptor)
            reasons.clear()
        except (OSError, ValueError) as error:
            why = getattr(error, "strerror", None) or "it is not a path"
            reasons[:] = [f"{self._path}: {why}"]
        finally:
            done.release()
