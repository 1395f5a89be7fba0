"""Finds the guest after a migration job, and ends a pause that nobody has ordered.

Called by ``migrate_to``. The invariant: the guest is resumed on one host only after the
other has shown that it does not have it. Otherwise two copies could run.
"""

from __future__ import annotations

from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.agent import Operation
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm.migration.preflight import Target
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observation, Observer
from vmha.agents.vm.presence.states import Presence, Verdict, migration_verdict

POLL_S = 0.2
ANSWERS_S = 5.0
SETTLES_S = 10.0
LOST_SETTLES_S = 2.0  # of the source alone, after its target is lost
RESUMES_S = 20.0  # a failure restarts the guest, so a busy target gets time
SILENT_TARGET_S = (2.0, 4.0, 8.0, 16.0)
_OPEN = (Verdict.PENDING, Verdict.UNKNOWN)


class ReadBack:
    """What both hosts show of one guest.

    ``must_execute``: no administrator has paused it. ``failure``: why the target did
    not resume it.
    """

    def __init__(
        self, operation: Operation, observer: Observer, guest: Identity, target: Target
    ) -> None:
        self._deadline = operation.deadline
        self._log = operation.log
        self._observer = observer
        self._guest = guest
        self._target = target
        self.must_execute = False
        self.failure = ""

    def verdict(self) -> Verdict:
        """Return the result on both hosts, once it no longer changes."""
        target = self._target
        settling = self._deadline.part(LOST_SETTLES_S if target.loss else SETTLES_S)
        while True:
            here = self._observer.look(self._guest, self._deadline)
            there = target.look().state
            if there is State.SILENT and here.presence is Presence.NOT_RUNNING:
                there = self._ask_silent_target()
            verdict = migration_verdict(here.state, there)
            is_left_paused = there is State.PAUSED and self.must_execute
            if verdict is Verdict.ARRIVED and is_left_paused:
                verdict = self._resume_there(here)
            if verdict not in _OPEN or settling.expired():
                return verdict
            settling.sleep(POLL_S)

    def resume_here(self) -> Verdict:
        """Resume a guest that a failed job has left paused on the source."""
        if not self.must_execute:
            return Verdict.STAYED
        here = self._observer.look(self._guest, self._deadline)
        if here.connection is None:
            return Verdict.UNKNOWN
        if self._target.look().state not in (State.ABSENT, State.SHUT_OFF):
            return Verdict.UNKNOWN
        limit = self._deadline.part(ANSWERS_S)
        domains.resume(here.connection, limit, here.sight.domain)
        return self.verdict()

    def _resume_there(self, here: Observation) -> Verdict:
        """Resume a guest that has arrived paused.

        The target's libvirt shows every pause as an administrator's, also one by a
        snapshot or a disk error (qemuMigrationDstComplete), so nothing else would ever
        resume the guest. An error that remains pauses it again, with its true reason.
        """
        if here.presence is not Presence.NOT_RUNNING:
            return Verdict.PENDING
        try:
            self._target.resume(self._deadline.part(RESUMES_S))
        except AgentError as error:
            self.failure = str(error)
            return Verdict.HALTED_AT_TARGET
        self._log.info(f"{self._guest} arrived paused on {self._target.node}; resumed")
        return Verdict.ARRIVED

    def _ask_silent_target(self) -> State:
        """Return the state of a guest that has left, perhaps just before an abort.

        A busy target gets time, because a failure would restart a guest that runs well.
        The first limits are short, because a dead one is fenced only after migrate_to.
        """
        patience = self._deadline.part(self._deadline.remaining_s() / 2)
        for limit_s in SILENT_TARGET_S:
            state = self._target.look_again(patience.part(limit_s)).state
            if state is not State.SILENT:
                return state
            if patience.expired() or self._target.is_offline():
                break
        return State.SILENT
