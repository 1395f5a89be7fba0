"""A guest's shutdown before Pacemaker's stop, on the guest's node (decision 0062).

``vmha stop`` and ``vmha restart`` call it every few seconds. It only presses the power
button: force, and the proof that the guest is gone, stay with ``stop``. While its mark
is fresh, a monitor does not take the guest's end for a failure.
"""

from __future__ import annotations

import enum
import math
import time
from contextlib import suppress

from vmha.agents import attributes
from vmha.agents.hypervisor import capabilities, domains, migration
from vmha.agents.hypervisor.state import State
from vmha.agents.pacemaker import STILL_STOPPING_ATTRIBUTE, STOPPING_ATTRIBUTE, Cluster
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm.presence.identity import from_record
from vmha.agents.vm.presence.observation import Observation, Observer
from vmha.agents.vm.presence.record import (
    POWER_OFF,
    SHUTS_DOWN,
    SHUTS_DOWN_S,
    RecordStore,
)
from vmha.agents.vm.presence.states import Presence

ANSWERS_S = 5.0
REFUSES_S = 1.0
RENEWED_S = 30  # each new value of the attribute makes Pacemaker plan again
REPORTED_S = 10.0  # for GuestWatch to report an ended guest whose mark has expired


class Progress(enum.Enum):
    """How far it is; after all but the first, Pacemaker's stop is due."""

    RUNS = "runs"
    ENDED = "ended"
    POWER_OFF = "power-off"
    IMPOSSIBLE = "impossible"


class EarlyShutdown:
    """One guest of this node. The methods raise AgentError and OSError."""

    def __init__(
        self, resource: str, store: RecordStore, observer: Observer, cluster: Cluster
    ) -> None:
        self._resource = resource
        self._store = store
        self._observer = observer
        self._cluster = cluster

    def begin(self, deadline: Deadline) -> None:
        """Set the mark, if the guest simply runs; ``stop`` knows the other cases."""
        seen = self._look(deadline)
        if seen.connection is None or seen.state is not State.RUNNING:
            raise Refused(str(seen))
        limit = deadline.part(ANSWERS_S)
        if job := migration.job_under_way(seen.connection, limit, seen.sight.domain):
            raise Refused(f"it is busy with {job}")
        if attributes.may_disturb(self._cluster, deadline.part(ANSWERS_S)):
            raise Refused("guests move, so it could not be shown as stopping")
        self._store.forget(self._resource, POWER_OFF)
        self._store.mark(self._resource, SHUTS_DOWN)

    def renew(self, deadline: Deadline) -> None:
        """Keep the mark fresh, and let all nodes show the guest as stopping."""
        self._require_mark()
        self._store.mark(self._resource, SHUTS_DOWN)
        # The attribute outlasts the mark, else an ended guest would show as running.
        earliest_s = time.time() + SHUTS_DOWN_S + REPORTED_S
        until_s = math.ceil(earliest_s / RENEWED_S) * RENEWED_S
        if attributes.may_disturb(self._cluster, deadline.part(ANSWERS_S)):
            name = STILL_STOPPING_ATTRIBUTE + self._resource
            limit = deadline.part(ANSWERS_S)
            with suppress(AgentError):  # Pacemaker may be too busy; the next call tries
                self._cluster.set_private_attribute(name, str(until_s), limit)
        else:
            name = STOPPING_ATTRIBUTE + self._resource
            limit = deadline.part(ANSWERS_S)
            attributes.publish(self._cluster, name, str(until_s), limit)

    def press(self, modes: list[str], earlier: int, deadline: Deadline) -> None:
        """Ask the guest by the next of its ``shutdown_mode`` that libvirt accepts."""
        seen = self._look(deadline)
        if seen.connection is None or seen.state is not State.RUNNING:
            return
        methods, _ = capabilities.fitting_methods(seen.identity.driver, modes or [""])
        first = earlier % len(methods)
        for method in methods[first:] + methods[:first]:
            limit = deadline.part(REFUSES_S)
            try:
                domains.shut_down(seen.connection, limit, seen.sight.domain, method)
            except Refused:
                continue
            except Unreachable:
                # Through a guest agent libvirt answers only when that has ended
                # (qemuAgentShutdown). ``progress`` notices a libvirt that hangs.
                pass
            return
        if not earlier:  # later on, its agent may have ended with the shutdown
            raise Refused("libvirt refuses to shut it down")

    def progress(self, deadline: Deadline) -> Progress:
        """Look at the guest."""
        self._require_mark()
        seen = self._look(deadline)
        if seen.presence is Presence.NOT_RUNNING:
            return Progress.ENDED
        if self._store.is_marked(self._resource, POWER_OFF):
            return Progress.POWER_OFF
        if seen.state in (State.RUNNING, State.SHUTTING_DOWN):
            return Progress.RUNS
        return Progress.IMPOSSIBLE

    def _require_mark(self) -> None:
        """Without it Pacemaker has stopped the guest, which may run anew."""
        if not self._store.is_shutting_down(self._resource):
            raise Refused("its shutdown is no longer under way")

    def _look(self, deadline: Deadline) -> Observation:
        record = self._store.read(self._resource)
        if record is None or self._store.is_in_operation(self._resource):
            raise Refused("Pacemaker is starting, moving or stopping it")
        return self._observer.look(from_record(record), deadline, with_processes=False)
