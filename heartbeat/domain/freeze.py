"""Freezes a guest's file systems so that they are thawed, whatever happens.

Called for backups, replicas and snapshots. Three things protect the guest:

- The ``guard`` thaws it if this process dies, or if the guest's agent answers late.
- The guard has the lock of migrate_to meanwhile, but not for all of a slow freeze.
- A mark stays until a thaw has worked (``agents.vm.frozen``). The timer tries again
  (``thaw_marked``), and so does the target of a migration.
"""

from __future__ import annotations

import os
import select
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Callable

from vmha.agents import attributes
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.backups import AGENT_ANSWERS_S, Backups
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.errors import Unsupported
from vmha.agents.hypervisor.uri import LXC
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm.frozen import Frozen
from vmha.agents.vm.presence.record import (
    FREEZES,
    FROZEN,
    MOVES,
    STILL,
    STOPS,
    SUSPENDS,
    Record,
    RecordStore,
)
from vmha.heartbeat.domain.container import freezer
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.guard import ANSWERS_S, FROZEN_S
from vmha.heartbeat.text.durations import duration

START = """
import sys
sys.path.append(sys.argv[1])
import guard
guard.main(*sys.argv[2:])
"""
LONGEST_S = 300.0  # of a container's standstill
STARTS_S = 20.0
# The last guard, or a monitor, may have them.
LOCKS_S = {FREEZES: 10.0, MOVES: 2.0, SUSPENDS: 2.0}
POLL_S = 0.1
BUSY = "the guest is being moved, stopped or frozen: try again after that"


class Safeguard:
    """One freeze of a guest, and the end of its backup if this process dies.

    ``mark`` is in the XML of the backup's job. ``frozen_s`` is for how long the file
    systems stood still, None if they did not for all the time.
    """

    def __init__(self, guest: str, record: Record, mark: str) -> None:
        self._guest = guest
        self._store = RecordStore()
        self._frozen = Frozen(guest, self._store, os.environ)
        file = self._store.beside(guest, FROZEN)
        self._words = (record.uri, record.uuid, mark, file, self._frozen.attribute)
        self._guard: subprocess.Popen[bytes] | None = None
        self.frozen_s: float | None = None

    @contextmanager
    def frozen(self, backups: Backups, say: Callable[[str], None]) -> Iterator[None]:
        """Let the file systems stand still, if the guest's agent can do that.

        Raises GaveWay if the cluster moves or stops the guest before they do.
        """
        self._start()
        was_marked = self._store.is_marked(self._guest, FROZEN)
        self._store.mark(self._guest, FROZEN)
        self._say("freezing")
        asked_s = time.monotonic()
        is_frozen = False
        may_be_frozen = True
        try:
            backups.freeze()
            is_frozen = True
        except AgentError as error:
            say(f"{self._guest}: its file systems are not frozen: {error}")
            # libvirt has one error code for an agent that is absent, or still at work.
            is_late = time.monotonic() - asked_s > AGENT_ANSWERS_S - 1
            may_be_frozen = was_marked or is_late or isinstance(error, Unreachable)
            may_be_frozen &= not isinstance(error, Unsupported)  # it has no agent
        began_s = time.monotonic()
        is_held = False
        try:
            self._say("frozen")
            is_held = _answer(self._guard) == b"held\n"
            if not is_held or self._store.is_held(self._guest, STOPS):
                raise GaveWay(BUSY)
            yield
        finally:
            is_in_time = time.monotonic() - began_s < FROZEN_S
            self._thaw(backups, is_frozen and is_held, may_be_frozen, was_marked)
        if is_frozen and is_in_time:
            self.frozen_s = time.monotonic() - began_s

    @contextmanager
    def unfrozen(self, lock: int) -> Iterator[None]:
        """Only keep migrations out while a job begins; raises GaveWay.

        The guard keeps ``lock`` for as long as it lives.
        """
        self._start(lock)
        try:
            self._say("unfrozen frozen")
            is_held = _answer(self._guard) == b"held\n"
            if not is_held or self._store.is_held(self._guest, STOPS):
                raise GaveWay(BUSY)
            yield
        finally:
            self._say("thawed")

    def close(self) -> None:
        """Let the guard end before this process does."""
        if self._guard:
            with suppress(subprocess.TimeoutExpired):  # it is still ending the job
                self._guard.communicate(timeout=ANSWERS_S)
            self._guard = None

    def done(self) -> None:
        """Tell the guard that no job is left."""
        self._say("done")

    def _thaw(
        self, backups: Backups, is_frozen: bool, may_be_frozen: bool, was_marked: bool
    ) -> None:
        try:
            backups.thaw()
        except AgentError:
            if may_be_frozen:
                self._say("late")
                if is_frozen:
                    raise
                return
        if was_marked:
            self._frozen.forget(Deadline(ANSWERS_S))
        self._store.forget(self._guest, FROZEN)
        self._say("thawed")

    def _start(self, *kept: int) -> None:
        """Start the guard, and wait until it ignores the signals that end a service."""
        with ExitStack() as descriptors:
            locks = [*kept]
            for action in (FREEZES, MOVES):
                locks.insert(0, lock_for(self._store, self._guest, action))
                descriptors.callback(os.close, locks[0])
            self._guard = started_guard("main", (*self._words, *map(str, locks)), locks)

    def _say(self, word: str) -> None:
        if self._guard and self._guard.stdin:
            with suppress(BrokenPipeError):  # it has ended the job, which others notice
                os.write(self._guard.stdin.fileno(), f"{word}\n".encode())


class Standstill:
    """One freeze of a container's processes, for ``frozen_s``.

    A stop or a move does not wait for it: the work gives way.
    """

    def __init__(self, guest: str, record: Record) -> None:
        self.guest = guest
        self.frozen_s = 0.0
        self._store = RecordStore()
        self._freezer = freezer.of(record.name)
        self._guard: subprocess.Popen[bytes] | None = None
        self._limit = Deadline(LONGEST_S)

    @contextmanager
    def frozen(self) -> Iterator[set[int]]:
        """Yield the inodes that it has mapped; raises Refused if it ran meanwhile.

        ``check`` must be called every few seconds. A container that an administrator
        has paused stays paused.
        """
        with ExitStack() as ending:
            lock = lock_for(self._store, self.guest, FREEZES)
            ending.callback(os.close, lock)
            is_left = self._store.is_marked(self.guest, FROZEN)
            if is_left or not self._freezer.is_frozen():
                mark = self._store.beside(self.guest, FROZEN)
                words = (str(self._freezer.file), self._freezer.thawed, mark)
                guard = started_guard("container", words, [lock])
                self._guard = ending.enter_context(guard)
                ending.callback(self._thaw)
                self._store.mark(self.guest, FROZEN)
                self._freeze()
            yield self._freezer.mapped()
            if not self._freezer.is_frozen():
                raise GaveWay("the container was thawed or stopped during the copy")

    def check(self) -> None:
        """Tell guard and monitor that the work goes on; raises Refused to end it."""
        is_needed = any(self._store.is_held(self.guest, a) for a in (STOPS, MOVES))
        if is_needed or not vfs.exists(self._freezer.file):
            raise GaveWay("the cluster needed the guest")
        if self._guard and self._guard.stdin:
            if self._limit.expired():
                raise Refused(
                    "the container's changed files were not copied within a freeze of "
                    f"{duration(LONGEST_S)}: try again when it writes less"
                )
            self._store.mark(self.guest, STILL)
            try:
                os.write(self._guard.stdin.fileno(), b"copying\n")
            except BrokenPipeError:
                raise GaveWay("the process that guards the freeze has ended") from None

    def _freeze(self) -> None:
        def is_frozen() -> bool:
            self.check()
            return self._freezer.freeze()

        self._limit = Deadline(LONGEST_S)
        if not self._limit.part(FROZEN_S).until(is_frozen, POLL_S / 10):
            raise Refused("the container does not freeze: check its storage")

    def _thaw(self) -> None:
        self._freezer.thaw()
        self.frozen_s = self._limit.elapsed_s()
        self._guard = None
        self._store.forget(self.guest, FROZEN)


def started_guard(
    function: str, words: Sequence[str], locks: Sequence[int]
) -> subprocess.Popen[bytes]:
    """Return a guard that is ready, and has the locks; raises Refused."""
    start = START.replace("guard.main", f"guard.{function}")
    guard = subprocess.Popen(
        [sys.executable, "-IS", "-c", start, os.path.dirname(__file__), *words],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        pass_fds=locks,
        start_new_session=True,
    )
    if not _answer(guard):
        guard.kill()  # migrations wait for its lock
        raise Refused("the process that would thaw the guest does not start")
    return guard


def _answer(guard: subprocess.Popen[bytes] | None) -> bytes:
    said = guard.stdout if guard else None
    is_there = said and select.select([said], [], [], STARTS_S)[0]
    return said.readline() if said and is_there else b""


def lock_for(store: RecordStore, guest: str, action: str) -> int:
    """Return the lock for which a migration or another freeze waits; raises GaveWay."""
    deadline = Deadline(LOCKS_S[action])
    while not (deadline.expired() or store.is_held(guest, STOPS)):
        lock = store.hold(guest, action)
        if lock is not None:
            return lock
        deadline.sleep(POLL_S)
    raise GaveWay(BUSY)


def thaw_marked(say: Callable[[str], None]) -> None:
    """Thaw the guests of this node that a backup or a snapshot may have left frozen."""
    attributes.catch_up(Cluster(os.environ))  # of guests that were thawed earlier
    store = RecordStore()
    for claim in store.claims():
        guest, record = claim.resource, claim.record
        lock = store.hold(guest, FREEZES) if store.is_marked(guest, FROZEN) else None
        if lock is None:
            continue
        frozen = Frozen(guest, store, os.environ)
        try:
            problem = _thawed(frozen, record)
        except (AgentError, OSError) as error:
            problem = str(error)
        finally:
            os.close(lock)
        if problem:
            frozen.report(record.uuid, Deadline(ANSWERS_S))
            say(f"{guest} may be frozen: {problem}; try virsh domfsthaw {record.uuid}")


def _thawed(frozen: Frozen, record: Record) -> str:
    deadline = Deadline(2 * ANSWERS_S)
    if record.driver == LXC:
        with suppress(Refused):  # it has ended
            freezer.of(record.name).thaw()
        frozen.forget(deadline)
        return ""
    connection = connect(record.uri, deadline)
    try:
        seen = domains.look(connection, deadline, record.name, record.uuid)
        if seen.domain is None or not seen.state.is_active:
            return ""  # the stop that follows removes the mark
        return frozen.thaw(connection, seen.domain, deadline)
    finally:
        connection.close(Deadline(1.0))
