"""A node made busy for some seconds, as by guests that migrate and calculate.

Called by ``measurement``. The work is done by programs that each end by themselves
after PORTION_S, so nothing goes on when vmha is killed or the connection to it breaks.
"""

from __future__ import annotations

import os
import signal
import subprocess
import threading

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import remote

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

PORTION_S = 2
PATIENCE_S = 5.0
POLL_S = 0.02
_TIMED_OUT = 124  # timeout(1): the program was ended as intended
_CALCULATE = "while :; do :; done"
_SEND = 'exec "$@" </dev/zero'


def processors() -> list[list[str]]:
    """Return programs that keep all processors of this node busy."""
    return [["sh", "-c", _CALCULATE]] * (os.cpu_count() or 1)


def traffic(nodes: Sequence[str]) -> list[list[str]]:
    """Return programs that send to other nodes as fast as a migration does."""
    receive = "cat >/dev/null"
    return [["sh", "-c", _SEND, "sh", *remote.words(node, receive)] for node in nodes]


class Load:
    """Programs that run again and again until ``stop`` or the deadline."""

    def __init__(self, programs: Sequence[list[str]], environ: Mapping[str, str]):
        self._programs = programs
        self._environ = {"PATH": process.PATH, **remote.passed(environ)}
        self._is_over = threading.Event()
        self._threads: list[threading.Thread] = []
        self.failures: list[str] = []

    def start(self, deadline: Deadline) -> None:
        """Begin to be busy."""
        for program in self._programs:
            thread = threading.Thread(
                target=self._repeat, args=(program, deadline), daemon=True
            )
            self._threads.append(thread)
            thread.start()

    def stop(self) -> None:
        """Kill the programs at once: Corosync may be starving."""
        self._is_over.set()
        for thread in self._threads:
            thread.join(PATIENCE_S)

    def _repeat(self, program: list[str], deadline: Deadline) -> None:
        words = ["timeout", "--kill-after=1", str(PORTION_S), *program]
        while not self._is_over.is_set() and not deadline.expired():
            try:
                problem = self._once(words)
            except OSError as error:
                problem = f"{words[0]} cannot be run: {error.strerror}"
            if problem:
                self.failures.append(problem)
                return

    def _once(self, words: list[str]) -> str:
        """Run one portion; return why it has ended by itself too early."""
        with subprocess.Popen(
            words,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            env=self._environ,
            start_new_session=True,
            text=True,
            errors="replace",
        ) as child:
            while child.poll() is None:
                if self._is_over.wait(POLL_S):
                    os.killpg(child.pid, signal.SIGKILL)
                    return ""
            if child.returncode == _TIMED_OUT:
                return ""
            said = child.communicate()[1]
        return " ".join(said.split()) or f"exit code {child.returncode}"
