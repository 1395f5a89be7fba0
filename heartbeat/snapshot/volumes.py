"""The snapshots that a guest's storage makes of its volumes, as Ceph does.

The storage takes one volume after the other, so a running guest is paused meanwhile,
and a stopped one cannot start. All raises AgentError.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress

from vmha.agents.cib import Configuration
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import RecordStore
from vmha.heartbeat.cluster import precedence
from vmha.heartbeat.domain import disks, snapshot
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.domain.suspension import Suspension
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render import guest_nodes
from vmha.heartbeat.snapshot import barrier, running
from vmha.heartbeat.snapshot.running import NewSnapshot
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.interface import Snapshots, VolumeStorage
from vmha.heartbeat.storage.progress import Say

MADE = "made_s"
VOLUME_S = 1.0  # of the pause
FORGETS_S = 45.0  # Ceph lists a killed emulator as a client for 30 s
NVRAM = "nvram"


class VolumeGuest:
    """A guest on such volumes, as ``running.RunningGuest`` and ``rollback.Disks``.

    A snapshot's name on the storage is its tag. ``paths`` has the volumes by disk.
    """

    def __init__(
        self,
        context: Context,
        guest: str,
        definition: Document,
        storage: VolumeStorage,
        own: Snapshots,
    ) -> None:
        self._context = context
        self.guest = guest
        self._definition = definition
        self._storage = storage
        self.own = own
        self.paths = snapshot.locations(definition)
        if variables := disks.nvram_device(definition):
            self.paths[NVRAM] = variables
        self._is_node = False

    @classmethod
    def of(
        cls, context: Context, cib: Configuration, guest: Guest, definition: Document
    ) -> VolumeGuest | None:
        """Return None unless its storage can make a snapshot of each of its disks."""
        storage = guest.storage(context).volumes
        own = storage.snapshots if storage else None
        if storage is None or own is None:
            return None
        known = cls(context, guest.name, definition, storage, own)
        known._is_node = guest.name in guest_nodes.by_guest(cib)
        return known if all(map(storage.is_volume, known.paths.values())) else None

    def snapshots(self) -> list[Snapshot]:
        """Return its snapshots, the newest first; an unfinished one lacks all disks."""
        known = []
        for taken in reversed(self.own.listing()):
            made = taken.notes.get(MADE, "")
            having = taken.paths if taken.is_whole else ()
            missing = tuple(d for d, path in self.paths.items() if path not in having)
            tags = {taken.name: int(made) if made.isdecimal() else 0}
            known += [s._replace(missing=missing) for s in snapshot.read({"": tags})]
        return known

    def check(self, name: str, _: Mapping[str, str], is_patient: bool) -> None:
        """Raise Refused if ``create`` would; nothing is changed."""
        running.refuse_for(self.guest, snapshot.shared_disks(self._definition))
        if any(known.name == name for known in self.snapshots()):
            raise Refused(f"{self.guest} has a snapshot {name} already")
        if RecordStore().read(self.guest) is None:
            StopProof(self._context, self.guest)
            return
        pause_s = VOLUME_S * len(self.paths)
        running.require_short(self.guest, pause_s, self._is_node, is_patient)
        with running.machine(self.guest) as machine:
            machine.check_idle()
            machine.require_disks(self._definition)

    def create(
        self,
        name: str,
        ends_s: float,
        parameters: Mapping[str, str],
        is_patient: bool,
        say: Say,
    ) -> NewSnapshot:
        """Make a snapshot of all volumes at one moment, or of none."""
        self.check(name, parameters, is_patient)
        made = Snapshot(name, time.time(), ends_s)
        if RecordStore().read(self.guest) is None:
            proof = StopProof(self._context, self.guest)
            with barrier.raised(self._context, proof, ()):
                self.take(made)
            return NewSnapshot(made, 0.0, is_frozen=False, was_stopped=True)
        with running.machine(self.guest) as machine:
            guard = machine.safeguard()
            pause = machine.suspension()
            alone = precedence.alone(machine.record.name)
            frozen = guard.frozen(machine.backups, say)
            with alone as lock, frozen, pause.paused([lock]):
                self.take_paused(made, pause)
        guard.done()
        return NewSnapshot(made, pause.paused_s, guard.frozen_s is not None)

    def take_paused(self, made: Snapshot, pause: Suspension) -> None:
        """Make a snapshot, and keep it only if the pause has lasted."""
        self.take(made)
        with self._deleted_on_failure(made):
            pause.confirm()

    def take(self, made: Snapshot) -> None:
        """Make a snapshot of a guest that does not execute."""
        notes = {MADE: str(int(made.made_s))}
        with self._deleted_on_failure(made):
            self.own.take(made.tag, list(self.paths.values()), notes)

    @contextmanager
    def _deleted_on_failure(self, made: Snapshot) -> Iterator[None]:
        try:
            yield
        except AgentError:
            with suppress(AgentError):  # then it expires
                self.delete(made)
            raise

    def delete(self, wanted: Snapshot) -> None:
        """Delete a snapshot; the guest does not notice."""
        self.own.delete(wanted.tag)

    def check_revert(self, wanted: Snapshot) -> None:
        """Refuse to overwrite a removed disk: no new snapshot would keep its data."""
        for taken in self.own.listing():
            removed = set(taken.paths) - set(self.paths.values())
            if taken.name == wanted.tag and removed:
                raise Refused(
                    f"nothing was changed: snapshot {wanted.name} has the removed disk "
                    f"{min(removed)}: first run vmha resize {self.guest} --attach-disk "
                    "DISK"
                )

    def prepared(self, _: Snapshot) -> AbstractContextManager[None]:
        """Do nothing: the storage has the data."""
        return nullcontext()

    def keep(self, before: Snapshot, mark: str) -> None:
        """Make a snapshot of the guest that a revert has stopped."""
        StopProof(self._context, self.guest, mark)
        limit = self._context.deadline(FORGETS_S)
        for path in self.paths.values():
            while holder := images.lock(path):
                if limit.expired():
                    raise Refused(f"{path} may still be in use: {holder}")
                limit.sleep(1.0)
        self.take(before)

    def put(self, wanted: Snapshot) -> None:
        """Give the volumes the data of a snapshot; can be repeated after a kill."""
        with self._storage.opened():
            self.own.roll_back(wanted.tag)
