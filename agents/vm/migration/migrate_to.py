"""migrate_to: moves the running guest to another node.

Called by ``main`` on the source; ``migrate_from`` is the target's side. After a failed
migrate_to, Pacemaker stops the guest on both nodes and starts it once. So the target is
checked before the migration begins (``preflight``), the job is made to converge
(``convergence``), tried again if it fails (``attempts``), and aborted in time: a
process that Pacemaker kills cannot report what happened. The result is what both hosts
show afterwards (``read_back``), not the return value of the job.
"""

from __future__ import annotations

from vmha.agents.hypervisor import backups, migration
from vmha.agents.hypervisor import uri as uris
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.migration import (
    BACKUP,
    MIGRATION_OUT,
    TUNNELLED,
    Job,
    Transfer,
)
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm import configuration, storage, storage_move, tpm
from vmha.agents.vm.migration import announcement, cold, route, streams
from vmha.agents.vm.migration.attempts import Attempts
from vmha.agents.vm.migration.convergence import Convergence, Step
from vmha.agents.vm.migration.options import MigrationOptions
from vmha.agents.vm.migration.preflight import Preflight, Target
from vmha.agents.vm.migration.read_back import ReadBack
from vmha.agents.vm.migration.standstill import Standstill, mirror_test
from vmha.agents.vm.presence import claims
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import (
    Observation,
    Observer,
    host_name,
    running_one,
)
from vmha.agents.vm.presence.record import (
    FROZEN,
    LEFT,
    MOVES,
    SUSPENDED,
    RecordStore,
    hold,
)
from vmha.agents.vm.presence.states import (
    MIGRATABLE,
    Presence,
    Verdict,
    migration_verdict,
)

POLL_S = 0.2
STATISTICS_S = 0.5
# QEMU answers nothing while it waits for a dead target with the guest paused.
STATISTICS_ANSWER_S = 2.0
LOG_S = 10.0
ANSWERS_S = 5.0
LOST_ABORTS_S = 1.0  # of the source alone, after its target is lost
ABORTED = "it did not complete in the time Pacemaker allows, and was aborted"
# They decide how the target is reached; an invalid value fails before any other step.
_WAY = (
    "hypervisor",
    "migration_transport",
    "migration_user",
    "migration_network_suffix",
    "migrateport",
    "migrateuri",
    "remoteuri",
)


def migrate_to(operation: Operation, observer: Observer, store: RecordStore) -> Outcome:
    """Move the running guest to the node Pacemaker chose."""
    for name in _WAY:
        operation.values.text(name)
    hold(operation, store, operation.instance, MOVES)
    storage_move.require_no_switch(operation, store)
    storage.require_working_guest(operation, store.read(operation.instance))
    ours = claims.of(operation, store)
    known = ours.meant(operation.values, operation.deadline)
    guest = running_one(observer, known, operation.deadline)
    if not known[0].is_same(guest):
        raise _another(known[0], guest)
    if not operation.migrate_target:
        raise Refused("Pacemaker gave no target node for migrate_to")
    if configuration.wanted(operation):
        seen = observer.look(guest, operation.deadline)
        configuration.save(operation, seen, store)
    if cold.is_meant(operation, guest):
        return cold.leave(operation, observer, guest)
    migrate = _Migration(operation, observer, guest, store).carry_out
    if operation.values.given("mirror"):
        from vmha.agents.vm import role

        return role.hand_over(operation, migrate)
    return migrate()


def _another(declared: Identity, running: Identity) -> Refused:
    """Return why the running guest is not moved: the parameters now name another one.

    The target would have no record of it. A stop there would look for the other guest
    and return 0 while this one runs.
    """
    return Refused(
        f"restart the resource: it runs {running}, but its parameters now name "
        f"{declared} with UUID {declared.uuid or 'unknown'}; the running guest stays "
        f"on {host_name()}, untouched"
    )


class _Migration:
    """The migration of one guest."""

    def __init__(
        self,
        operation: Operation,
        observer: Observer,
        guest: Identity,
        store: RecordStore,
    ) -> None:
        self.store = store
        self.operation = operation
        self.deadline = operation.deadline
        self.observer = observer
        self.guest = guest
        self.reserve_s = min(15.0, self.deadline.remaining_s() / 4)
        self.options = MigrationOptions(operation)
        self.target = Target(operation, guest)
        self.preflight = Preflight(operation, self.target, guest)
        self.attempts = Attempts(self.options, self.deadline, self.reserve_s)
        self.read_back = ReadBack(operation, observer, guest, self.target)
        self.failure = ""

    def carry_out(self) -> Outcome:
        """Check, migrate, verify; repeat while there is time and it has stayed.

        Each attempt begins with the proof that the guest is active only on the source.
        """
        while True:
            seen = self._after_other_jobs()
            if self.target.loss:
                return self._outcome(self.read_back.verdict())
            self.preflight.check(seen, self.deadline.part(self.reserve_s))
            if self._has_arrived_before(seen):
                return self._outcome(Verdict.ARRIVED)
            self._check_source(seen)
            storage_move.end_copies(self.operation, self.store, seen)
            verdict = self._attempt(seen)
            if verdict is not Verdict.STAYED:
                return self._outcome(verdict)
            self.store.forget(self.operation.instance, LEFT)
            announcement.withdraw(self.operation)
            if self.target.loss or not self.attempts.has_another(self.failure):
                return self._outcome(verdict)
            self.operation.log.warning(
                f"{self.guest} stayed on {host_name()}, trying again: {self.failure}"
            )
            self.deadline.sleep(1.0)

    def _mark(self, seen: Observation) -> None:
        """Note that the guest may have left: a stop must not resume it if it is paused.

        Only after the checks, because a refused migration has not begun.
        """
        try:
            self.store.mark(self.operation.instance, LEFT)
        except OSError as error:
            raise self.target.untouched(
                f"the migration cannot be noted below /run/vmha: {error}"
            ) from error
        is_frozen = self.store.is_marked(self.operation.instance, FROZEN)
        announcement.make(self.operation, seen.sight.uuid, is_frozen)

    def _after_other_jobs(self) -> Observation:
        """Return the guest's state on the source, after its other jobs have ended.

        A running migration was started by a killed agent or by an administrator: this
        waits for it, and aborts it at the end of our time. A backup, which can be
        repeated, is ended at once. Other jobs, such as a save, are never aborted.
        """
        patience = self.deadline.part(self.deadline.remaining_s() / 2)
        logged = ""
        while True:
            seen = self._look_here()
            what = self._job_of(seen)
            if not what or seen.connection is None:
                return seen
            if what != logged:
                logged = what
                self.operation.log.warning(f"{self.guest}: {what} is under way here")
            job = seen.connection, seen.sight.domain
            if what == BACKUP:
                backups.end(*job, self.deadline)
            if what == MIGRATION_OUT:
                self._supervise(Job(*job))
                if self.target.loss or self.deadline.remaining_s() <= self.reserve_s:
                    return self._look_here()
            elif patience.expired():
                raise self.target.untouched(
                    f"{what} of it is under way on {host_name()} and is not aborted; "
                    "move the guest after that"
                )
            patience.sleep(1.0)

    def _job_of(self, seen: Observation) -> str:
        """Return libvirt's current job; if it does not answer, none is assumed."""
        if seen.connection is None or seen.sight.domain is None:
            return ""
        limit = self.deadline.part(ANSWERS_S)
        try:
            return migration.job_under_way(seen.connection, limit, seen.sight.domain)
        except AgentError as error:
            self.operation.log.warning(f"{self.guest}: {error}")
            return ""

    def _attempt(self, seen: Observation) -> Verdict:
        """Run one migration job and check its result on both hosts."""
        source = seen.connection
        if source is None:
            raise Unreachable(f"{self.guest}: {seen.silence}")
        hosts = self.preflight.releases(source) if self.options.needs_releases else []
        transfer = self.attempts.transfer(hosts)
        self.preflight.check_needs(seen, transfer, self.options.unsafe)
        if problem := tpm.prepare_target(self.operation, seen.sight.uuid):
            raise self.target.untouched(problem)
        if transfer.mode != TUNNELLED:  # libvirt refuses a separate URI for the memory
            transfer.uri = self._data_uri(self.attempts.number)
        if self.options.chooses_streams and self.guest.driver == route.QEMU:
            self._add_streams(source, transfer)
        self.operation.watchdog.say(
            f"{self.guest} was being migrated to {self.target.node}; its job has not "
            "ended"
        )
        connection = self.target.connect()
        latest = self.observer.look(self.guest, self.deadline)  # the checks took time
        if latest.state in (State.WATCHDOG, State.CRASHED):  # a resume would hide that
            self._check_source(latest)
        self.read_back.must_execute = not self._is_paused_on_purpose(seen, latest)
        self._mark(seen)
        job = migration.begin(source, seen.sight.domain, connection, transfer)
        self._supervise(job)
        self.operation.watchdog.say(
            f"{self.guest}: its migration to {self.target.node} ended, but the two "
            "hosts did not report in time where it is"
        )
        verdict = self.read_back.verdict()
        if verdict is Verdict.HALTED_AT_SOURCE:
            verdict = self.read_back.resume_here()
        return verdict

    def _is_paused_on_purpose(self, *looks: Observation) -> bool:
        """Return whether an administrator has paused the guest, and not a snapshot.

        Ask before ``_mark``: from then on a snapshot leaves its pause to the migration,
        and removes its own mark.
        """
        if self.store.is_marked(self.operation.instance, SUSPENDED):
            return False
        return any(seen.state is State.PAUSED for seen in looks)

    def _add_streams(self, source: Connection, transfer: Transfer) -> None:
        if not streams.may_have_several(transfer):
            return
        host = uris.host(transfer.uri or self.target.connect().uri)
        count = streams.towards(host, transfer, self.target.limit())
        if count and streams.are_alike(self.preflight.releases(source)):
            transfer.parallel = count
            self._log(f"the link is fast enough for {count} parallel connections")

    def _data_uri(self, attempt: int) -> str:
        values = self.operation.values
        given = uris.data(
            self.guest.uri,
            self.target.node,
            values.text("migration_network_suffix"),
            values.text("migrateuri") or self.options.virsh.text("migrateuri"),
            values.number("migrateport"),
        )
        if given:
            return given
        return route.memory_uri(self.target.connect(), self.target.limit(), attempt)

    def _supervise(self, job: Job) -> None:
        """Make the job converge, log its progress, and abort it while there is time."""
        begun_s = self.deadline.elapsed_s()
        convergence = self.options.convergence()
        frozen = mirror_test(self.operation)
        standstill = Standstill(self.target.is_offline, self.target.answers, frozen)
        unset_ms = self.options.downtime_ms
        log_at_s = LOG_S
        while not job.wait(STATISTICS_S, self.deadline):
            limit = self.deadline.part(STATISTICS_ANSWER_S)
            elapsed_s = self.deadline.elapsed_s() - begun_s
            try:
                progress = job.progress(limit)
                if unset_ms and job.allow_downtime(limit, unset_ms):
                    unset_ms = 0
            except AgentError as error:
                progress = None
                self.operation.log.warning(f"{self.guest}: {error}")
            self.attempts.has_sent |= bool(progress and progress.sent)
            if progress and elapsed_s >= log_at_s:
                log_at_s = elapsed_s + LOG_S
                self._log(
                    f"{progress}; permitted downtime {convergence.allowed_ms or 300} ms"
                )
            in_postcopy = convergence.in_postcopy
            self.target.loss = standstill.loss(progress, elapsed_s, in_postcopy)
            if self.target.loss:
                self._leave(job, in_postcopy)
                return
            free_s = self.deadline.remaining_s() - self.reserve_s
            step = convergence.step(progress, elapsed_s, free_s, self.reserve_s)
            if step is Step.ABORT:
                self._abort(job)
                return
            if convergence.in_postcopy and self.deadline.expired():
                break
            self._help(job, step, convergence)
        self.failure = self.options.explained(job.failure())

    def _help(self, job: Job, step: Step, convergence: Convergence) -> None:
        """Carry out a step; if libvirt refuses it, the job continues unchanged."""
        if step is Step.GO_ON:
            return
        limit = self.deadline.part(ANSWERS_S)
        allowed_ms = convergence.allowed_ms
        try:
            if step is Step.ALLOW and job.allow_downtime(limit, allowed_ms):
                self._log(
                    f"it does not converge; permitted downtime now {allowed_ms} ms"
                )
            elif step is Step.SUSPEND and job.suspend(limit):
                self._log("pausing it until it has arrived, as --timeout asks")
            elif step is Step.POSTCOPY and job.start_postcopy(limit):
                self._log("switched to post-copy")
            elif step is Step.POSTCOPY:
                convergence.refuse_postcopy()
                self._log("libvirt refused post-copy; it continues without")
        except AgentError as error:
            self.operation.log.warning(f"{self.guest}: {error}")

    def _log(self, sentence: str) -> None:
        self.operation.log.info(f"{self.guest} to {self.target.node}: {sentence}")

    def _leave(self, job: Job, in_postcopy: bool) -> None:
        """Abort a job whose target is lost, without waiting for the target.

        Post-copy is not aborted: the guest's memory is on both nodes, and its source
        stays paused.
        """
        self.failure = f"{self.target.node} {self.target.loss}"
        if not in_postcopy:
            self._cancel(job, self.deadline.part(LOST_ABORTS_S))

    def _abort(self, job: Job) -> None:
        before = self.failure  # of an earlier attempt: it may contain the cause
        self.failure = ABORTED
        if before and not before.startswith(ABORTED):
            self.failure += f"; before that: {before}"
        limit = self.deadline.part(self.reserve_s / 3)
        self._cancel(job, limit)
        job.wait(limit.remaining_s(), limit)

    def _cancel(self, job: Job, limit: Deadline) -> None:
        try:
            job.abort(limit)
            job.close_streams(self.deadline.part(STATISTICS_ANSWER_S))
        except AgentError as error:
            self.operation.log.warning(f"{self.guest}: {error}")

    def _look_here(self) -> Observation:
        """Return the guest's state on the source; wait a few seconds for libvirt."""
        patience = self.deadline.part(self.reserve_s)
        while True:
            seen = self.observer.look(self.guest, self.deadline)
            if not seen.silence or patience.expired():
                return seen
            patience.sleep(POLL_S)

    def _check_source(self, seen: Observation) -> None:
        if seen.state not in MIGRATABLE:
            raise Refused(f"{self.guest} cannot be migrated from {host_name()}: {seen}")

    def _has_arrived_before(self, seen: Observation) -> bool:
        """Return whether an earlier run of migrate_to has already succeeded."""
        if seen.presence is not Presence.NOT_RUNNING:
            return False
        verdict = migration_verdict(State.ABSENT, self.target.look().state)
        return verdict is Verdict.ARRIVED

    def _outcome(self, verdict: Verdict) -> Outcome:
        node = self.target.node
        if verdict is Verdict.ARRIVED:
            why = f" ({self.failure})" if self.failure else ""
            return Outcome(exitcodes.OK, f"{self.guest} runs on {node} now{why}")
        reasons = [why for why in (self.failure, self.read_back.failure) if why]
        reasons += [
            verdict.value,
            "Pacemaker stops it on both nodes and starts it once",
        ]
        reasons += [f"seen before: {problem}" for problem in self.preflight.unconfirmed]
        return Outcome(
            exitcodes.GENERIC,
            f"{self.guest} was not migrated to {node}: {'; '.join(reasons)}",
        )
