"""Stop: shut the guest down, destroy it, kill its emulator; then prove that it is gone.

Called by ``main``. It returns 0 only if neither libvirt nor the process table shows the
guest any more. Everything else is 1, and Pacemaker then fences the node, which is right
for a guest that cannot be stopped. Never 5 or 6: a missing file does not prove that a
guest is gone.
"""

from __future__ import annotations

import signal
import time

from vmha.agents.hypervisor import domains, health
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import exitcodes, parameters
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import (
    AgentError,
    BadParameter,
    Refused,
    Unreachable,
)
from vmha.agents.vm import attributes, configuration, leftovers, storage
from vmha.agents.vm.escalation import DESTROYS_S, Plan
from vmha.agents.vm.monitor import unclaimed
from vmha.agents.vm.parameters import PARAMETERS
from vmha.agents.vm.policies import HANG_POLICY, chosen
from vmha.agents.vm.presence import claims
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.emulator import ProcessTable
from vmha.agents.vm.presence.identity import Identity, Known
from vmha.agents.vm.presence.observation import Observation, Observer, host_name
from vmha.agents.vm.presence.record import (
    HEALTH,
    LEFT,
    POWER_OFF,
    STARTS,
    UNNAMED,
    Record,
    RecordStore,
)
from vmha.agents.vm.presence.states import Phase, Presence, Process, Step, stop_step
from vmha.agents.vm.shutdown import Shutdown

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.vm.presence.claims import Claims

POLL_S = 0.2
LATE_START_S = 1.0
ASK_S = 10.0
RECOVERY_S = 60.0  # a stop so soon after a failed monitor is its consequence
TERM_SHARE = 0.4  # of the remaining time: wait after SIGTERM
REST_SHARE = 0.7  # of the rest: wait after SIGKILL; then prove that it is gone


def stop(
    operation: Operation,
    observer: Observer,
    store: RecordStore,
    table: ProcessTable,
) -> Outcome:
    """Stop every guest that this resource may have here, with proof."""
    instance = operation.instance
    while store.is_held(instance, STARTS):  # see record.hold
        if operation.deadline.expired():
            return Outcome(exitcodes.GENERIC, "a start of the guest has not ended yet")
        operation.deadline.sleep(POLL_S)
    refuse_if_lost(store.read(instance), table)
    ours = claims.of(operation, store)
    known = ours.resolve(operation.values, operation.deadline)
    if current := _current_values(operation, ours, known):
        operation.values = current  # also for the release of its mirror
        known = ours.resolve(current, operation.deadline)
    if not known.identities and known.problem is not None:
        return _stop_unknown(operation, observer, ours, known)
    sentences = [f"not stopped: {known.whose}"] if known.taken else []
    for guest in reversed(known.identities):  # first the recorded one, which runs
        owner = _preferred_owner(operation, observer, ours, guest)
        if owner:
            sentences.append(f"not stopped: {guest} belongs to resource {owner}")
            continue
        stopped, sentence = stop_one(operation, observer, table, guest, store)
        sentences.append(sentence)
        if not stopped:
            return Outcome(exitcodes.GENERIC, sentence)
    if store.is_marked(instance, UNNAMED):
        _refuse_unnamed(operation, observer, ours)
    for guest in known.identities:
        leftovers.after_stop(operation, observer, guest)
    attributes.withdraw(operation, store)
    forget(operation, store)
    return Outcome(exitcodes.OK, "; ".join(sentences))


def _current_values(
    operation: Operation, ours: Claims, known: Known
) -> parameters.Values | None:
    """Return the CIB's parameters if those of this stop name a former definition.

    Pacemaker gives a stop the parameters of the node's last probe, start or reload, but
    not of a migrate_from (update_history_cache() in controld_execd.c). So the target of
    a migration gets ``config`` and ``mirror`` from before ``vmha move --storage``.
    """
    given = identities.source_if_any(operation.values)
    record = ours.store.read(ours.instance)
    is_plausible = record.source == given if record else known.problem is None
    if is_plausible or not operation.values.given("config"):
        return None
    try:
        configured = ours.configuration().parameters(ours.resource) or {}
    except AgentError as error:
        operation.log.warning(f"the parameters of this stop may be outdated: {error}")
        return None
    config = configured.get("config")
    if not config or config == given or (record and record.source != config):
        return None
    return parameters.read(PARAMETERS, configured)


def refuse_if_lost(record: Record | None, table: ProcessTable) -> None:
    """Raise Refused if only this node has lost the guest's storage, and it hangs.

    The guest cannot shut down, and its writes could outlive its emulator (``storage``).
    Only fencing makes a start elsewhere safe, and the sooner the better.
    """
    found = storage.of_guest(record.uuid, table) if record else []
    if any(one.is_lost and one.hangs for one in found):
        raise Refused(f"Pacemaker fences the node: {storage.sentence(found)}")


def _preferred_owner(
    operation: Operation, observer: Observer, ours: Claims, guest: Identity
) -> str:
    """Return the other resource that a guest without our record belongs to, else ""."""
    if ours.store.read(ours.instance) is not None:
        return ""
    seen = observer.look(guest, operation.deadline)
    running = seen.presence is not Presence.NOT_RUNNING
    return claims.preferred_owner(operation, ours) if running else ""


def _refuse_unnamed(operation: Operation, observer: Observer, ours: Claims) -> None:
    """Raise Refused if a guest that arrived by migration may be this resource's.

    The source did not report which guest it sent, and this node's definition describes
    another one.
    """
    uri = identities.uri_if_any(operation.values)
    seen = observer.recent_arrivals(uri, ours, operation.deadline)
    if seen:
        names = ", ".join(sight.label for sight in seen)
        raise Refused(
            f"{names} arrived by migration and may be this resource's guest: the "
            "source did not report which one it sent"
        )


def forget(operation: Operation, store: RecordStore) -> None:
    """Remove the record; a failure is only logged, because the guest is proven gone."""
    try:
        store.remove(operation.instance)
    except OSError as error:
        operation.log.warning(f"the guest's record cannot be removed: {error}")


def stop_one(
    operation: Operation,
    observer: Observer,
    table: ProcessTable,
    guest: Identity,
    store: RecordStore | None = None,
) -> tuple[bool, str]:
    """Stop one guest; return whether it is proven gone, and the message.

    With ``store`` its definition is saved first, if the parameters request it.
    """
    return _Stop(operation, observer, table, guest, store).carry_out()


def _stop_unknown(
    operation: Operation, observer: Observer, ours: Claims, known: Known
) -> Outcome:
    """Return 0 for an unknown guest only if no running guest could be it."""
    running = unclaimed(operation, observer, ours)
    if running == []:
        forget(operation, ours.store)
        return Outcome(exitcodes.OK, f"nothing runs here; {known.problem}")
    what = "what runs here cannot be listed"
    if running:
        what = f"{', '.join(running)} run(s) here without a record and may be the guest"
    return Outcome(
        exitcodes.GENERIC,
        f"it is unknown which guest to stop: {known.problem}; {what}",
    )


class _Stop:
    """The stop of one guest."""

    def __init__(
        self,
        operation: Operation,
        observer: Observer,
        table: ProcessTable,
        guest: Identity,
        store: RecordStore | None,
    ) -> None:
        self.store = store
        self.operation = operation
        self.deadline = operation.deadline
        self.observer = observer
        self.table = table
        self.guest = guest
        self.asking = Shutdown(operation, guest.driver)
        self.plan = Plan(self.deadline.remaining_s(), _force_stop(operation))
        # When these began, in seconds of the operation; None: not the case.
        self.silent_since_s: float | None = None
        self.forced_since_s: float | None = None
        self.frozen_s = 0.0
        self.is_hung: bool | None = None  # not read yet
        self.last_done = "found it"
        self.was_gone = False
        self.was_ended = False
        self.was_saved = False
        self.heeds_power_off = self._drop_earlier_power_off()

    def carry_out(self) -> tuple[bool, str]:
        """Return whether the guest is proven gone, and the message."""
        while True:
            seen = self.observer.look(self.guest, self._looking())
            failing = self._failing_storage(seen)
            is_lost = any(one.is_lost for one in failing)
            hangs = any(one.hangs for one in failing)
            phase = self._phase(seen)
            if is_lost and phase is Phase.GRACEFUL:  # it could not shut down
                phase = Phase.FORCE
            state = self._state(seen)
            process = self._process(seen)
            step = stop_step(state, process, phase, may_kill=not hangs)
            if step is Step.DONE and not self._may_still_come():
                return True, f"{self.guest} does not run on {host_name()}: {seen}"
            if self.deadline.expired() or (is_lost and hangs):
                break
            if step in (Step.SHUT_DOWN, Step.RESUME, Step.DESTROY):
                self._save(seen)
            self.operation.watchdog.say(
                f"{self.guest} is not stopped; last step: {step.value}; last seen: "
                f"{seen}"
            )
            self._do(step, seen)
        why = storage.sentence(failing) or str(seen)
        return False, (
            f"{self.guest} may still run on {host_name()}, Pacemaker fences the node: "
            f"{why}; last action: {self.last_done}"
        )

    def _failing_storage(self, seen: Observation) -> list[storage.Guarded]:
        """Return the guest's failing storage.

        While another guest's emulator is ending, ``seen`` may have none of this guest.
        """
        uuid = seen.emulator.uuid if seen.emulator else self.guest.uuid
        return storage.failing(storage.of_guest(uuid, self.table)) if uuid else []

    def _state(self, seen: Observation) -> State:
        """Return the state; a paused guest after a migration is only a remnant.

        If the agent died while libvirt switched hosts, both show the guest as paused.
        If it were resumed here to shut it down, it would run on both nodes.
        """
        store = self.store
        instance = self.operation.instance
        if seen.state is State.PAUSED and store and store.is_marked(instance, LEFT):
            return State.HALTED
        return seen.state

    def _process(self, seen: Observation) -> Process:
        """Return the result of the process table; after our kill it is final.

        Before that, a libvirt that does not answer may still start the guest, or
        restart a rebooting container.
        """
        is_over = self.was_ended and seen.process is Process.BEGUN
        return Process.NONE if is_over else seen.process

    def _looking(self) -> Deadline:
        """Return the time limit of one observation: a share of the remaining time.

        libvirt locks a guest while it destroys it. Waiting for its answer must not use
        up the time to end the emulator and to prove that it is gone.
        """
        return self.deadline.part(max(0.2, self.deadline.remaining_s() / 4))

    def _may_still_come(self) -> bool:
        """Return True once if a start of the guest may still be pending in libvirt.

        A libvirt that hung may answer before it executes the start in its queue. Not
        covered: it needs more than LATE_START_S for that.
        """
        again = self.guest.pending and not self.was_gone
        self.was_gone = True
        if again:
            self.deadline.sleep(LATE_START_S)
        return again

    def _phase(self, seen: Observation) -> Phase:
        if not seen.silence:
            self.silent_since_s = None
        elif self.silent_since_s is None:
            self.silent_since_s = self.deadline.elapsed_s()
        if self.is_hung is None and seen.emulator:
            ago_s = self._found_hung_s(seen)
            self.is_hung = ago_s is not None
            is_recent = ago_s is not None and 0 <= ago_s < RECOVERY_S
            if is_recent and chosen(self.operation, HANG_POLICY, "degraded") == "fail":
                self.plan = Plan(self.deadline.remaining_s(), force_at_once=True)
        if self._is_power_off_requested():
            self.heeds_power_off = False
            self.operation.log.info(f"{self.guest} is powered off on request")
            self.plan.skip_shutdown()
        return self.plan.phase(
            self.deadline.remaining_s(),
            self._since(self.silent_since_s),
            self.deadline.elapsed_s() if self.is_hung else self.frozen_s,
            self._since(self.forced_since_s),
        )

    def _drop_earlier_power_off(self) -> bool:
        """Return whether a request to power off can only be meant for this stop."""
        if self.store is None:
            return False
        try:
            self.store.forget(self.operation.instance, POWER_OFF)
        except OSError as error:
            self.operation.log.warning(f"requests to power off are ignored: {error}")
            return False
        return True

    def _is_power_off_requested(self) -> bool:
        """``vmha power-off`` repeats its request until the guest has stopped."""
        if self.store is None or not self.heeds_power_off:
            return False
        return self.store.is_marked(self.operation.instance, POWER_OFF)

    def _found_hung_s(self, seen: Observation) -> float | None:
        """Return the age of the last check, if it found the guest hung."""
        store = self.store
        instance = self.operation.instance
        if not (store and seen.emulator and store.is_marked(instance, HEALTH)):
            return None
        from vmha.agents.vm.history import HistoryStore

        history = HistoryStore(store).read(instance)
        if history is None or str(seen.emulator.pid) not in history.epoch.split():
            return None
        return time.monotonic() - history.seen_s if history.is_hung else None

    def _since(self, moment_s: float | None) -> float:
        return 0.0 if moment_s is None else self.deadline.elapsed_s() - moment_s

    def _do(self, step: Step, seen: Observation) -> None:
        """Carry out a step; if libvirt refuses it, the next observation shows that."""
        try:
            if step in (Step.SHUT_DOWN, Step.RESUME):
                self.asking.end_backup(seen, self._limit(self.plan.force_s, ASK_S))
            if step is Step.SHUT_DOWN:
                self._ask(seen)
            elif step is Step.RESUME and seen.connection:
                limit = self._limit(self.plan.force_s, ASK_S)
                domains.resume(seen.connection, limit, seen.sight.domain)
            elif step is Step.DESTROY:
                self._destroy(seen)
            elif step is Step.KILL:
                self._kill(seen)
        except AgentError as error:
            self.operation.log.warning(f"{self.guest}: {error}")
        if step is not Step.WAIT:
            self.last_done = step.value
        self.deadline.sleep(POLL_S)

    def _ask(self, seen: Observation) -> None:
        """Ask the guest to shut down; without an answer, check its emulator.

        The call blocks if the emulator is frozen or its storage is dead.
        """
        self.frozen_s = 0.0
        try:
            self.asking.ask(seen, self._limit(self.plan.force_s, ASK_S))
        except Unreachable:
            connection = seen.connection
            domain = seen.sight.domain
            if connection is not None:
                limit = self._limit(self.plan.force_s, 1.0)
                self.frozen_s = health.occupied_s(connection, limit, domain)
            raise
        except Refused:
            # libvirt may have lost a container's controller (see ``Observer.look``).
            if not (seen.emulator and self.table.terminate(seen.emulator)):
                raise

    def _save(self, seen: Observation) -> None:
        """Save the guest's definition once, before the first shutdown request."""
        if self.store and not self.was_saved:
            self.was_saved = True
            configuration.save(self.operation, seen, self.store)

    def _limit(self, reserve_s: float, most_s: float) -> Deadline:
        """Return the time limit of a libvirt call; the next phase keeps its time."""
        free_s = self.deadline.remaining_s() - reserve_s
        return self.deadline.part(min(most_s, max(0.2, free_s)))

    def _destroy(self, seen: Observation) -> None:
        """Destroy the guest through libvirt, which sends SIGTERM, then SIGKILL."""
        if seen.connection is None:
            return
        self.operation.log.info(f"destroying {self.guest}: {seen}")
        if self.forced_since_s is None:
            self.forced_since_s = self.deadline.elapsed_s()
        limit = self._limit(self.plan.kill_s, DESTROYS_S)
        domains.destroy(seen.connection, limit, seen.sight.domain)

    def _kill(self, seen: Observation) -> None:
        """End the emulator: SIGTERM lets QEMU close its disks; then SIGKILL."""
        if seen.emulator is None:
            return
        pid = seen.emulator.pid
        self.operation.log.warning(f"ending emulator {pid} of {self.guest}: {seen}")
        term = self.deadline.part(min(3.0, self.deadline.remaining_s() * TERM_SHARE))
        self.was_ended = self.table.end(seen.emulator, term, signal.SIGTERM)
        if not self.was_ended:
            rest = self.deadline.part(self.deadline.remaining_s() * REST_SHARE)
            self.was_ended = self.table.end(seen.emulator, rest, signal.SIGKILL)


def _force_stop(operation: Operation) -> bool:
    """Return force_stop; an invalid value means a graceful stop."""
    try:
        return operation.values.flag("force_stop")
    except BadParameter as problem:
        operation.log.warning(f"{problem}; the guest is stopped gracefully")
        return False
