"""Freezes a guest's file systems so that they are thawed, whatever happens.

Called by ``copying`` and for snapshots. Three things protect the guest:

- The ``guard`` thaws it if this process dies, or if the guest's agent answers late.
- The guard has the lock of migrate_to meanwhile: no other node would thaw the guest.
- A mark stays until a thaw has worked. The timer tries again (``thaw_marked``).
"""

from __future__ import annotations

import os
import select
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Callable

from vmha.agents.hypervisor.backups import AGENT_ANSWERS_S, Backups
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm.presence.record import FROZEN, MOVES, STOPS, Record, RecordStore
from vmha.heartbeat.backup.guard import ANSWERS_S, FROZEN_S, VIRSH

START = """
import sys
sys.path.append(sys.argv[1])
import guard
guard.main(*sys.argv[2:])
"""
STARTS_S = 20.0
LOCKS_S, POLL_S = 2.0, 0.1  # a monitor has the lock for a moment


class GaveWay(Refused):
    """The backup was given up for the guest's sake; the next one tries again."""


class Safeguard:
    """One freeze of a guest, and the end of its backup if this process dies.

    ``mark`` is in the XML of the backup's job. ``frozen_s`` is for how long the file
    systems stood still, None if they did not for all the time.
    """

    def __init__(self, guest: str, record: Record, mark: str) -> None:
        self._guest = guest
        self._words = (record.uri, record.uuid, mark)
        self._store = RecordStore()
        self._guard: subprocess.Popen[bytes] | None = None
        self.frozen_s: float | None = None

    @contextmanager
    def frozen(self, backups: Backups, say: Callable[[str], None]) -> Iterator[None]:
        """Let the file systems stand still, if the guest's agent can do that.

        Raises GaveWay while the cluster moves or stops the guest.
        """
        self._start()
        was_marked = self._store.is_marked(self._guest, FROZEN)
        self._store.mark(self._guest, FROZEN)
        self._say("frozen")
        began_s, is_frozen, may_be_frozen = time.monotonic(), False, True
        try:
            backups.freeze()
            is_frozen = True
        except AgentError as error:
            say(f"{self._guest}: its file systems are not frozen: {error}")
            # libvirt has one error code for an agent that is absent, or still at work.
            is_late = time.monotonic() - began_s > AGENT_ANSWERS_S - 1
            may_be_frozen = was_marked or is_late or isinstance(error, Unreachable)
        try:
            yield
        finally:
            is_in_time = time.monotonic() - began_s < FROZEN_S
            self._thaw(backups, is_frozen, may_be_frozen)
        if is_frozen and is_in_time:
            self.frozen_s = time.monotonic() - began_s

    def done(self) -> None:
        """Tell the guard that no job is left."""
        self._say("done")

    def _thaw(self, backups: Backups, is_frozen: bool, may_be_frozen: bool) -> None:
        try:
            backups.thaw()
        except AgentError:
            if may_be_frozen:
                self._say("late")
                if is_frozen:
                    raise
                return
        self._store.forget(self._guest, FROZEN)
        self._say("thawed")

    def _start(self) -> None:
        """Start the guard, and wait until it ignores the signals that end a service."""
        lock, folder = _lock(self._store, self._guest), os.path.dirname(__file__)
        try:
            self._guard = subprocess.Popen(
                [sys.executable, "-IS", "-c", START, folder, *self._words, str(lock)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                pass_fds=[lock],
                start_new_session=True,
            )
        finally:
            os.close(lock)
        said = self._guard.stdout
        if not (
            said and select.select([said], [], [], STARTS_S)[0] and said.readline()
        ):
            self._guard.kill()  # migrations wait for its lock
            raise Refused("the process that would thaw the guest does not start")

    def _say(self, word: str) -> None:
        if self._guard and self._guard.stdin:
            with suppress(BrokenPipeError):  # it has ended the job, which others notice
                os.write(self._guard.stdin.fileno(), f"{word}\n".encode())


def _lock(store: RecordStore, guest: str) -> int:
    """Return the lock for which a migration or another freeze waits; raises GaveWay."""
    deadline = Deadline(LOCKS_S)
    while not (deadline.expired() or store.is_held(guest, STOPS)):
        lock = store.hold(guest, MOVES)
        if lock is not None:
            return lock
        deadline.sleep(POLL_S)
    raise GaveWay("the guest is being moved, stopped or frozen: try again after that")


def thaw_marked(say: Callable[[str], None]) -> None:
    """Thaw the guests of this node that a backup or a snapshot may have left frozen."""
    store = RecordStore()
    for claim in store.claims():
        guest, record = claim.resource, claim.record
        lock = store.hold(guest, MOVES) if store.is_marked(guest, FROZEN) else None
        if lock is None:
            continue
        try:
            words = [VIRSH, "-q", "-c", record.uri, "domfsthaw", record.uuid]
            if process.run(words, Deadline(ANSWERS_S)).exit_code != 0:
                raise Refused("its guest agent does not answer")
            store.forget(guest, FROZEN)
        except AgentError as error:
            say(f"{guest} may be frozen: {error}; try virsh domfsthaw {record.name}")
        finally:
            os.close(lock)
