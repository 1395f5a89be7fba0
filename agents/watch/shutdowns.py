"""Follows the guests that have ended under ``vmha stop`` or ``restart``.

Until that command orders Pacemaker's stop, their monitor succeeds (decision 0062). If
it is killed, no stop comes, and no further event of libvirt either.
"""

from __future__ import annotations

from collections.abc import Callable

from vmha.agents.hypervisor.events import GuestEvent
from vmha.agents.vm.presence.record import SHUTS_DOWN, RecordStore
from vmha.agents.watch.queue import EventQueue

AGAIN_S = 1.0
ABANDONED = "it has ended, and the command that was stopping it has ordered no stop"


class Shutdowns:
    """Used by the listener's main thread; ``has_ended`` asks libvirt about a UUID."""

    def __init__(
        self, store: RecordStore, queue: EventQueue, has_ended: Callable[[str], bool]
    ) -> None:
        self._store = store
        self._queue = queue
        self._has_ended = has_ended
        self._abandoned: set[tuple[str, int]] = set()  # UUID and time of its record

    def follow(self, event: GuestEvent) -> None:
        """Repeat the event while the mark is fresh, then give it a problem.

        That happens once for each run of the guest: Pacemaker counts each report.
        """
        if not self._store.has_marked(SHUTS_DOWN):
            return
        for claim in self._store.claims():
            if claim.record.uuid != event.uuid:
                continue
            run = (event.uuid, claim.since_ns)
            is_marked = self._store.is_marked(claim.resource, SHUTS_DOWN)
            if not is_marked or run in self._abandoned:
                continue
            if self._store.is_shutting_down(claim.resource):
                self._queue.add(GuestEvent(event.uuid, event.name), AGAIN_S)
            elif self._has_ended(event.uuid):
                self._abandoned.add(run)
                event.problem = event.problem or ABANDONED
