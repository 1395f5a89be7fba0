"""Pauses a guest for a snapshot so that it executes again, whatever happens.

The ``guard`` resumes it if this process dies or hangs. If the guard dies too, a mark
lets the timer do it. While one of them has the lock SUSPENDS, a monitor takes the pause
for a passing one: no policy applies, and nobody is alerted.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

from vmha.agents.hypervisor.memory import Memory
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import (
    LEFT,
    STILL,
    SUSPENDED,
    SUSPENDS,
    Record,
    RecordStore,
)
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.freeze import lock_for, started_guard


class Suspension:
    """One pause of a guest of this node, for ``paused_s``; all raises AgentError."""

    def __init__(self, guest: str, record: Record, memory: Memory) -> None:
        self._guest = guest
        self._record = record
        self._memory = memory
        self._store = RecordStore()
        self._writes = -1
        self.paused_s = 0.0

    @contextmanager
    def paused(self, locks: Sequence[int]) -> Iterator[None]:
        """Pause the guest; one that an administrator has paused stays so.

        The guard keeps the ``locks`` for as long as it lives.
        """
        state = self._memory.state()
        if state not in (State.RUNNING, State.PAUSED):
            raise Refused(f"{self._guest} is {state.value}: try again when it runs")
        with ExitStack() as ending:
            if state is State.RUNNING:
                ending.enter_context(_guarded(self._guest, self._record, locks))
                self._store.mark(self._guest, SUSPENDED)
                began_s = time.monotonic()
                self._memory.suspend()
                ending.callback(self._resume, began_s)
            self._writes = self._memory.writes()
            yield

    def confirm(self) -> None:
        """Raise GaveWay unless the guest has been paused until now."""
        memory = self._memory
        if memory.state() is not State.PAUSED or memory.writes() != self._writes:
            raise GaveWay(f"{self._guest} was resumed during its snapshot: try again")

    def _resume(self, began_s: float) -> None:
        """Be faster than the guard, and leave each difficult case to it."""
        store = self._store
        if self._memory.is_saving() or store.is_marked(self._guest, LEFT):
            return
        with suppress(AgentError):
            store.mark(self._guest, STILL)  # a monitor may have just seen the pause
            self._memory.resume()
            store.forget(self._guest, SUSPENDED)
        self.paused_s = time.monotonic() - began_s


@contextmanager
def _guarded(guest: str, record: Record, locks: Sequence[int]) -> Iterator[None]:
    """Run a guard, and wait at the end until it has resumed a marked guest."""
    store = RecordStore()
    marks = (store.beside(guest, SUSPENDED), store.beside(guest, LEFT))
    own = lock_for(store, guest, SUSPENDS)
    try:
        kept = [own, *locks]
        words = (record.uri, record.uuid, *marks, *map(str, kept))
        guard = started_guard("suspension", words, kept)
    finally:
        os.close(own)
    try:
        yield
    finally:
        guard.communicate()
        if store.is_marked(guest, SUSPENDED):
            raise Refused(
                f"{guest} may still be paused: check libvirt and the storage, then run "
                "vmha snapshot expire on its node"
            )


def end_abandoned(guest: str, record: Record) -> None:
    """Resume a guest whose snapshot was killed together with its guard."""
    store = RecordStore()
    if store.is_marked(guest, SUSPENDED) and not store.is_held(guest, SUSPENDS):
        with _guarded(guest, record, ()):
            pass
