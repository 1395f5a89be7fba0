"""Copies the disks of a guest that runs on this host, and switches it to the copies.

A copy is complete and flushed only when its job has pivoted, and each disk pivots by
itself. So the guest is paused from before the first pivot until the cluster has stored
the switch. In between both copies are equal, and either may be started.
Methods raise AgentError.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager

from lxml import etree

from vmha.agents.domainxml import document
from vmha.agents.hypervisor import domains, migration
from vmha.agents.hypervisor.blockjobs import ENDING, READY, BlockJobs, Progress
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import (
    COPIED,
    LEFT,
    MOVES,
    STOPS,
    SWITCHES,
    Record,
    RecordStore,
)
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.lookup import resolved
from vmha.heartbeat.guests.moving.apparmor import Profile
from vmha.heartbeat.guests.moving.plan import MovePlan, Part
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage.progress import STALLS_S, Watch
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB

POLL_S = 0.1
PAUSED_POLL_S = 0.01
LOCKS_S = 5.0  # a monitor or a freeze has the lock for a moment
ENDS_S = 60.0
LAST_S = 20.0
LAST_BYTES = 16 * MIB
"""So much may be left for the pause: a busy guest's copy is never quite complete."""
BUFFER_BYTES = 64 * MIB
"""Four times QEMU's default, and so are its requests. Only the largest disk gets it,
because it adds to the emulator's memory, and none with a limited rate."""
MOST_PASSES = 4
NEEDED = "the cluster has stopped or moved the guest"


class RunningGuest:
    """One run of a guest on this host, from its start or arrival to its end."""

    def __init__(self, context: Context, name: str, record: Record) -> None:
        self._context = context
        self._name = name
        self._store = RecordStore()
        self.record = record
        self._connection = connect(record.uri, context.deadline())
        sight = self._look()
        self.is_active = sight.state.is_active
        self._domain = sight.domain
        self._jobs = BlockJobs(self._connection, sight.domain)
        self._may_have_pivoted = self.is_switching

    @classmethod
    def find(cls, context: Context, name: str) -> RunningGuest | None:
        """Return the guest if it runs here."""
        record = RecordStore().read(name)
        guest = cls(context, name, record) if record else None
        return guest if guest and guest.is_active else None

    def require_as_planned(self, plan: MovePlan) -> None:
        """Refuse unless it executes, with the disks of its stored definition."""
        state = self._look().state
        if state is not State.RUNNING:
            raise Refused(f"{self._name} is {state.value}: see vmha status")
        stored = resolved(document.parse(plan.text, self._name), self.record.uri)
        running = resolved(self._jobs.definition(), self.record.uri)
        is_same = {*disks.chosen(stored)[0]} == {*disks.chosen(running)[0]}
        if not is_same or self.pivoted(plan.move.disks):
            raise Refused(
                f"{self._name} runs with other disks than its definition has: correct "
                f"that, or run vmha restart {self._name}"
            )

    def require_no_block_job(self) -> None:
        """Refuse while somebody else copies one of its disks."""
        if busy := self._jobs.running():
            raise Refused(f"libvirt has a block job on {busy[0]}: wait for its end")

    def begin(self, plan: MovePlan, bytes_per_s: int) -> None:
        """Start a job for each disk; they share the rate."""
        total_bytes = sum(part.size_bytes for part in plan.parts)
        largest = max(plan.parts, key=lambda part: part.size_bytes)
        with self.locked():
            self._require_undisturbed(plan)
            self.require_no_block_job()
            self._store.mark(self._name, COPIED)
            for part in plan.parts:
                target = etree.Element("disk")
                form = part.form(plan.target)
                form.point(target, part.new)
                etree.SubElement(target, "driver", type=form.format)
                share = -(-bytes_per_s * part.size_bytes // total_bytes)
                xml = etree.tostring(target, encoding="unicode")
                buffer_bytes = BUFFER_BYTES if part is largest and not share else 0
                self._jobs.copy(part.name, xml, share, buffer_bytes)

    def follow(self, plan: MovePlan, lead_s: float = 0.0) -> None:
        """Wait until so little is left that the guest can be paused for it.

        With ``lead_s`` it returns about so much earlier, by the rate so far.
        """
        context = self._context
        folder = "" if plan.target.volumes else plan.target.folder
        watch = Watch(self._name, context.progress, folder)
        most_bytes = MOST_PASSES * sum(part.size_bytes for part in plan.parts)
        last_bytes = 0
        stall = context.deadline(STALLS_S)
        whole = context.deadline()
        while True:
            jobs = [self._progress(part) for part in plan.parts]
            done_bytes = sum(job.done_bytes for job in jobs)
            total_bytes = sum(job.total_bytes for job in jobs)
            watch(done_bytes / max(1, total_bytes), done_bytes, "copying")
            # QEMU shows no progress while it zeroes a target, for however long.
            have_begun = all(job.done_bytes for job in jobs)
            lead_bytes = done_bytes * lead_s / max(1.0, lead_s, whole.elapsed_s())
            if have_begun and total_bytes - done_bytes <= LAST_BYTES + lead_bytes:
                return
            if done_bytes != last_bytes or not have_begun:
                last_bytes = done_bytes
                stall = context.deadline(STALLS_S)
            if stall.expired():
                raise Refused(f"nothing was copied for {duration(STALLS_S)}")
            if done_bytes > most_bytes:
                raise Refused("the guest writes faster than its disks are copied")
            stall.sleep(POLL_S)

    def _progress(self, part: Part) -> Progress:
        try:
            progress = self._jobs.progress(part.name)
        except AgentError:
            if self._look().state.is_active:
                raise
            raise GaveWay(NEEDED) from None
        if progress is None and self._store.is_in_operation(self._name):
            raise GaveWay(NEEDED)
        if progress is None:
            raise _failed(part)
        return progress

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Let a migration wait; raises GaveWay if one has begun."""
        deadline = self._context.deadline(LOCKS_S)
        while (lock := self._store.hold(self._name, MOVES)) is None:
            if deadline.expired():
                raise GaveWay(NEEDED)
            deadline.sleep(POLL_S)
        try:
            yield
        finally:
            os.close(lock)

    def pivot(self, plan: MovePlan) -> None:
        """Pause the guest, and switch all disks; only while ``locked``.

        ``resume`` or ``power_off`` must follow, also after an error.
        """
        self._require_undisturbed(plan)
        for part in plan.parts:
            self._jobs.lift_limit(part.name)
        self._store.mark(self._name, SWITCHES)
        self._store.mark(self._name, LEFT)  # a stop would resume it for its shutdown
        self._jobs.pause_guest()
        # One that fails after another has pivoted costs a restart, so all end first.
        deadline = self._context.deadline(LAST_S)
        if not deadline.until(lambda: self._is_copied(plan), PAUSED_POLL_S):
            raise Refused(f"the last blocks were not copied within {duration(LAST_S)}")
        self._may_have_pivoted = True
        for part in plan.parts:
            self._pivot_one(part.name)
            if part.name not in self.pivoted(plan.move.disks):
                raise _failed(part)
        self._store.forget(self._name, COPIED)
        self._keep_access(plan.move.disks)

    def _keep_access(self, names: Collection[str]) -> None:
        """A failure is only a warning: QEMU has the images open, which may do."""
        profile = Profile(self._domain.UUIDString())
        if not (names and profile.exists()):
            return
        try:
            self._jobs.progress(min(names))  # waits while libvirt concludes a pivot
            profile.allow(self._jobs.definition(), names, self._context.deadline())
        except (AgentError, OSError) as error:
            self._context.notice(
                f"warning: AppArmor may deny {self._name} a new disk until it "
                f"restarts: {error}"
            )

    def _pivot_one(self, disk: str) -> None:
        self._keep_access([disk])
        self._jobs.pivot(disk)
        self._await_end(disk)

    def _await_end(self, disk: str) -> None:
        deadline = self._context.deadline(ENDS_S)
        if not deadline.until(lambda: disk not in self._jobs.copies(), PAUSED_POLL_S):
            raise Refused(f"the new storage does not flush {disk}")

    def settle(self, old: Mapping[str, str]) -> None:
        """Leave no pivot under way. If one disk has pivoted, the others follow."""
        if not self._may_have_pivoted:
            return
        copies = self._jobs.copies()
        for disk in old:
            if copies.get(disk) == ENDING:
                self._await_end(disk)
        if self.pivoted(old):
            for disk in old:
                if copies.get(disk) == READY:
                    self._pivot_one(disk)
            self._keep_access(old)
        self.end_jobs(old)

    def _is_copied(self, plan: MovePlan) -> bool:
        copies = self._jobs.copies()
        for part in plan.parts:
            job = self._jobs.progress(part.name)
            if job is None:
                raise _failed(part)
            if copies.get(part.name) != READY or job.done_bytes < job.total_bytes:
                return False
        return True

    def _require_undisturbed(self, plan: MovePlan) -> None:
        store = self._store
        if store.is_held(self._name, STOPS) or store.is_shutting_down(self._name):
            raise GaveWay(NEEDED)
        self.require_as_planned(plan)
        deadline = self._context.deadline()
        if job := migration.job_under_way(self._connection, deadline, self._domain):
            raise GaveWay(f"{job} of the guest is under way")

    def end_jobs(self, old: Mapping[str, str]) -> None:
        """End the copies of these disks; one that is pivoting completes."""
        if self._store.is_marked(self._name, COPIED):  # else they are somebody else's
            own = [disk for disk in self._jobs.copies() if disk in old]
            self._jobs.end(own, self._context.deadline(ENDS_S))
            self._store.forget(self._name, COPIED)

    def pivoted(self, old: Mapping[str, str]) -> list[str]:
        """Return the disks that have left these locations."""
        running = Definition.of(resolved(self._jobs.definition(), self.record.uri))
        present = {disk.target: disk.location for disk in running.disks}
        return [disk for disk in old if present.get(disk, old[disk]) != old[disk]]

    @property
    def is_switching(self) -> bool:
        """Whether ``pivot`` has begun in this run, and nothing has followed."""
        return self._store.is_marked(self._name, SWITCHES)

    def require_pivoted(self, old: Mapping[str, str]) -> None:
        """Refuse unless it still is the run that has all new disks."""
        if self._store.is_held(self._name, STOPS) or not self.is_switching:
            raise GaveWay(NEEDED)
        if len(self.pivoted(old)) < len(old):
            raise Refused("only some of its disks could be switched")

    def resume(self) -> None:
        """Let it execute, on the disks that its resource has."""
        self._store.forget(self._name, LEFT)
        if self._look().state is State.PAUSED:
            domains.resume(self._connection, self._context.deadline(), self._domain)
        self._store.forget(self._name, SWITCHES)

    def power_off(self) -> None:
        """End it; Pacemaker starts it again on the disks that its resource has."""
        if self.is_switching:  # else a stop has done so, and this may be the next run
            domains.destroy(self._connection, self._context.deadline(), self._domain)
            self._store.forget(self._name, LEFT)
            self._store.forget(self._name, SWITCHES)

    def _look(self) -> domains.Sight:
        who = self.record.name, self.record.uuid
        return domains.look(self._connection, self._context.deadline(), *who)


def _failed(part: Part) -> Refused:
    return Refused(
        f"the copy of {part.name} has ended early: the storage of {part.new} is full "
        f"or has failed, or {part.old} cannot be read"
    )
