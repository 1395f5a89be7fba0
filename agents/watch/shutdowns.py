"""Follows the guests that have ended under ``vmha stop`` or ``restart``.

Until that command orders Pacemaker's stop, their monitor succeeds (decision 0062). If
it is killed, no stop comes, and no further event of libvirt either.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress

from vmha.agents.cib.constraints import RESTART
from vmha.agents.hypervisor.events import GuestEvent
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.presence.record import SHUTS_DOWN, SHUTS_DOWN_S, RecordStore
from vmha.agents.watch.queue import EventQueue

AGAIN_S = 1.0
ASKS_S = SHUTS_DOWN_S + 60.0  # by then the guest's monitor has checked it
PACEMAKER_ANSWERS_S = 5.0
ABANDONED = "it has ended, and the command that was stopping it has ordered no stop"


class Shutdowns:
    """Used by the listener's main thread.

    ``has_ended`` asks libvirt about a UUID, and raises AgentError without an answer.
    """

    def __init__(
        self, store: RecordStore, queue: EventQueue, has_ended: Callable[[str], bool]
    ) -> None:
        self._store = store
        self._queue = queue
        self._has_ended = has_ended
        self._settled: set[tuple[str, int]] = set()  # UUID and time of its record

    def follow(self, event: GuestEvent) -> None:
        """Repeat the event while the mark is fresh, then give it a problem.

        That happens once for each run of the guest: Pacemaker counts each report.
        """
        if not self._store.has_marked(SHUTS_DOWN):
            return
        for claim in self._store.claims():
            run = (claim.record.uuid, claim.since_ns)
            if claim.record.uuid != event.uuid or run in self._settled:
                continue
            if self._store.is_shutting_down(claim.resource):
                self._repeat(event)
            elif self._is_abandoned(claim.resource, event):
                self._settled.add(run)
                event.problem = event.problem or ABANDONED
                event.at_s = time.monotonic()

    def note_report(self, uuid: str) -> None:
        """Follow a reported guest no further; its mark may have expired just then.

        A paused one may continue and end later, so it is still followed.
        """
        if not self._store.has_marked(SHUTS_DOWN):
            return
        with suppress(AgentError):
            if not self._has_ended(uuid):
                return
        for claim in self._store.claims():
            is_followed = self._store.is_marked(claim.resource, SHUTS_DOWN)
            if claim.record.uuid == uuid and is_followed:
                self._settled.add((uuid, claim.since_ns))

    def _is_abandoned(self, resource: str, event: GuestEvent) -> bool:
        """Without an answer it is not, and the question is repeated."""
        if not self._store.is_marked(resource, SHUTS_DOWN):
            return False
        try:
            return self._has_ended(event.uuid) and not _is_stop_ordered(resource)
        except AgentError:
            if self._store.is_marked_since(resource, SHUTS_DOWN, ASKS_S):
                self._repeat(event)
            return False

    def _repeat(self, event: GuestEvent) -> None:
        """A newer time would keep the listener from giving up an unclear problem."""
        again = GuestEvent(event.uuid, event.name)
        again.at_s = event.at_s
        self._queue.add(again, AGAIN_S)


def _is_stop_ordered(resource: str) -> bool:
    """A busy Pacemaker may begin an ordered stop only after the mark has expired."""
    cib = Cluster({}).read(Deadline(PACEMAKER_ANSWERS_S))
    if cib.meta(resource).get("target-role", "").lower() == "stopped":
        return True
    locations = cib.root.iterfind("configuration/constraints/rsc_location")
    return any(location.get("id") == RESTART + resource for location in locations)
