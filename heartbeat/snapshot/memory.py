"""Makes a snapshot with the memory of a guest that runs on this node.

The guest is paused, gets the snapshot of its disks, and then its memory is saved. That
order is QEMU's: after a save it cannot write to the images until the guest executes.
The file systems are not frozen, or they would be after a revert. A kill leaves at most
a snapshot of the disks alone.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path

from vmha.agents.domainxml import allocation
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import FROZEN, MOVES, STOPS, RecordStore
from vmha.heartbeat.cluster import precedence
from vmha.heartbeat.domain import snapshot
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.freeze import lock_for
from vmha.heartbeat.domain.guard import SUSPENDED_S
from vmha.heartbeat.domain.lookup import definition_of, definition_text
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.snapshot.running import PATIENT_S, NewSnapshot, RunningGuest
from vmha.heartbeat.snapshot.shelf import MEMORY, Entry, Shelf
from vmha.heartbeat.snapshot.volumes import VolumeGuest
from vmha.heartbeat.storage import progress
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import Work
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

BYTES_PER_S = 100 * 1024**2  # to storage behind a link of 1 Gbit/s
POLL_S = 0.2


def refusal(guest: str, reason: str) -> Refused:
    """Return the error for a guest whose memory cannot be saved."""
    return Refused(f"the memory of {guest} cannot be saved: {reason}; omit --memory")


def checksum(file: Path, say: Say) -> str:
    """Flush a saved memory, and return the checksum of what the storage has."""
    digests = []

    def read(work: Work) -> None:
        work.begin("", file.stat().st_size)
        digests.append(work.sha256(file))

    Work(read).wait(Watch("reading the saved memory", say))
    return digests[0]


class MemorySnapshot:
    """A new snapshot, with the methods of ``RunningGuest`` that make one."""

    def __init__(
        self,
        machine: RunningGuest,
        on_volumes: VolumeGuest | None,
        shelf: Shelf,
        show: Say,
    ) -> None:
        self._machine = machine
        self._guest = machine.guest
        self._disks = on_volumes or machine
        self._shelf = shelf
        self._show = show
        self._store = RecordStore()

    def check(self, name: str, parameters: Mapping[str, str], is_patient: bool) -> None:
        """Raise Refused if ``create`` would; nothing is changed."""
        guest = self._guest
        self._disks.check(name, parameters, is_patient)
        stored = definition_of(guest, parameters)
        running = self._machine.running_definition()
        self._machine.require_disks(stored)
        if not declared_uuid(stored):
            raise refusal(guest, "its definition has no UUID")
        if reason := snapshot.without_memory(running):
            raise refusal(guest, reason)
        self._require_executing()
        memory_bytes = allocation.memory_kib(running) * 1024
        needed_bytes = memory_bytes + progress.SPARE_BYTES
        free_bytes = shutil.disk_usage(self._shelf.folder).free
        if free_bytes < needed_bytes:
            room = f"{size(free_bytes)} free, and needs {size(needed_bytes)}"
            raise refusal(guest, f"{self._shelf.folder} has {room}")
        pause_s = min(memory_bytes / BYTES_PER_S, SUSPENDED_S)
        if pause_s > PATIENT_S and not is_patient:
            raise Refused(
                f"{guest} would be paused for about {duration(round(pause_s))}, while "
                f"{size(memory_bytes)} of memory are saved: add --yes if it may"
            )

    def _require_executing(self) -> None:
        """A guest that stayed paused after the save could not write to its images."""
        state = self._machine.memory.state()
        if state is not State.RUNNING:
            raise refusal(self._guest, f"it is {state.value}")
        if self._store.is_marked(self._guest, FROZEN):
            raise refusal(self._guest, "its file systems may be frozen")

    def create(
        self,
        name: str,
        ends_s: float,
        parameters: Mapping[str, str],
        is_patient: bool,
        _: Say,
    ) -> NewSnapshot:
        """Make the snapshot; raises AgentError or OSError."""
        with self._shelf.alone():
            made = Snapshot(name, time.time(), ends_s)
            with precedence.taken(self._machine.record.name):  # a job hides the images
                self.check(name, parameters, is_patient)
            definition = definition_text(parameters)
            file = self._shelf.begin(made) / MEMORY
            file.touch(0o600)
            try:
                paused_s = self._take(made, file)
                digest = checksum(file, self._show)
                made = self._as_stored(made)
                entry = Entry(made.made_s, memory_sha256=digest, definition=definition)
                self._shelf.finish(made, entry)
            except (AgentError, OSError) as error:
                raise Refused(f"{error}; {self._taken_back(made)}") from error
        return NewSnapshot(made._replace(has_memory=True), paused_s, is_frozen=False)

    def _take(self, made: Snapshot, file: Path) -> float:
        """Return for how long the guest was paused."""
        machine = self._machine
        pause = machine.suspension()
        with ExitStack() as locks:
            alone = locks.enter_context(precedence.alone(machine.record.name))
            moves = lock_for(self._store, self._guest, MOVES)
            locks.callback(os.close, moves)
            self._require_executing()
            xml = snapshot.memory_xml(machine.running_definition(), str(file))
            limit = Deadline(SUSPENDED_S)
            with pause.paused([alone, moves]):
                self._disks.take_paused(made, pause)
                machine.memory.begin_save(xml)
                self._await_save(moves, limit)
                pause.confirm()
        return pause.paused_s

    def _await_save(self, moves: int, limit: Deadline) -> None:
        """Give way to a stop or a migration.

        migrate_to waits for libvirt's job. So once that is seen, it can have its lock,
        and the lock shows that it waits.
        """
        memory = self._machine.memory
        watch = Watch(f"{self._guest}: saving its memory", self._show)
        actions = {STOPS}
        while memory.is_saving(POLL_S):
            if any(self._store.is_held(self._guest, action) for action in actions):
                raise GaveWay(f"the cluster needed {self._guest}")
            if limit.expired():
                raise Refused(f"the memory was not saved in {duration(SUSPENDED_S)}")
            if saved := memory.progress():
                fcntl.flock(moves, fcntl.LOCK_UN)
                actions.add(MOVES)
                watch(*saved)
        memory.require_saved()

    def _as_stored(self, made: Snapshot) -> Snapshot:
        for known in self._disks.snapshots():
            if known.tag == made.tag:
                return known
        raise Refused(f"the snapshot {made.name} was deleted meanwhile")

    def _taken_back(self, made: Snapshot) -> str:
        """Delete the disks' part unless that would disturb; say what is left."""
        with suppress(AgentError):
            is_needed = self._store.is_in_operation(self._guest)
            if not is_needed and self._machine.memory.state() is State.RUNNING:
                self._disks.delete(made)
                return "no snapshot was made"
        return (
            "a snapshot without the memory may be left: vmha snapshot delete "
            f"{self._guest} {made.name}"
        )
