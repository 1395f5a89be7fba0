"""The state machine of a restore. Each phase is recorded before its work begins.

    restore:  PREPARING -> EXCHANGING -> RESTORED
    confirm:  RESTORED -> CLEANING
    revert:   EXCHANGING or RESTORED -> REVERTING -> CLEANING  (also if a step fails)

Called by ``vmha backup restore``, ``confirm`` and ``revert`` on a node that has the
guest's disks. New images are written while the guest still runs. The next command, on
any node, drops what a killed one has prepared, and continues an open exchange.

The agent refuses to start the guest from before EXCHANGING or REVERTING is recorded
until after the next phase is. If somebody has lifted that ban meanwhile, the guest may
have run: then nothing is overwritten, and nothing is taken back by itself.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.formats import Newer
from vmha.agents.restore import overlay
from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.hold import held
from vmha.heartbeat.backup.restore import abandon, anew, live, losses, version1
from vmha.heartbeat.backup.restore.exchange import (
    DeviceSteps,
    FolderSteps,
    ImageSteps,
    Steps,
)
from vmha.heartbeat.backup.restore.live import LiveOptions
from vmha.heartbeat.backup.restore.obstacles import can_finish, obstacle
from vmha.heartbeat.backup.restore.plan import BESIDE, Planner, RestorePlan, own_volume
from vmha.heartbeat.backup.restore.preparation import prepare
from vmha.heartbeat.cluster import definitions
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.domain.container import folders, trees
from vmha.heartbeat.domain.firmware import FirmwareSteps
from vmha.heartbeat.domain.lookup import OtherDisks, definition_of
from vmha.heartbeat.records.restores import (
    FILE,
    Kind,
    Part,
    Phase,
    Restore,
    RestoreRecord,
    Step,
)
from vmha.heartbeat.storage.progress import Say

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.domain.downtime import Downtime
    from vmha.heartbeat.domain.hosts import Hosts
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.storage.interface import Storage, VolumeStorage

LOCK = "restore.lock"
SPREADS_S = 120.0
_MIXED = "the guest stays stopped, because its disks are partly exchanged"


class Restoring:
    """The restores of one guest; the three actions return notes, and raise Refused.

    ``on_exchange`` gets the paths of the images before the guest can start on them,
    and at their confirmation. With ``live`` a new restore is a live one.
    """

    def __init__(
        self,
        store: Store,
        storage: Storage,
        downtime: Downtime,
        hosts: Hosts,
        other_disks: OtherDisks,
        say: Say,
        on_exchange: Callable[[list[str]], None] = lambda _: None,
    ) -> None:
        self.live: LiveOptions | None = None
        self._on_exchange = on_exchange
        self._store = store
        self._volumes = storage.volumes
        self._downtime = downtime
        self._hosts = hosts
        self._other_disks = other_disks
        self._say = say
        self._record = RestoreRecord(store.folder, store.cluster)
        self._steps: dict[Kind, Steps] = {
            Kind.IMAGE: ImageSteps(),
            Kind.FOLDER: FolderSteps(),
            Kind.DEVICE: DeviceSteps(say, storage.volumes),
            Kind.FIRMWARE: FirmwareSteps(hosts),
        }
        self._now = Restore("", Phase.CLEANING, ())  # as last recorded

    def state(self) -> Restore | None:
        """Return the restore that is under way, or not confirmed yet."""
        found = self._record.read()
        if found:
            version1.check_converted(self._store.folder, found)
        if found or not vfs.exists(self._store.folder / FILE):
            return found
        nvram = ""
        with suppress(AgentError):
            definition = definition_of(self._store.guest, self._store.parameters)
            nvram = os.path.realpath(firmware.nvram_path(definition))
        return version1.read(self._store.folder, nvram, self._downtime.is_held())

    def is_held(self) -> bool:
        """Return whether a command has stopped the guest and not released it."""
        return self._downtime.is_held()

    def is_anew(self) -> bool:
        """Return whether the last action has restored a guest that had no disks."""
        return self._now.phase is Phase.RESTORED and not self._now.has_former

    def is_stuck(self) -> bool:
        """Return whether there is an open exchange or copy, or a damaged record.

        Raises Newer: only a newer vmha can tell whether its restore is stuck.
        """
        try:
            restore = self.state()
            self._downtime.check_free("backup")
            return restore is not None and (restore.is_open or _is_copying(restore))
        except Newer:
            raise
        except Refused:
            return True

    def plan(self, copy: Copy, is_forced: bool = False) -> RestorePlan:
        """Return what a new restore would do; nothing is changed."""
        store = self._store
        volumes = self._volumes
        with failing("nothing was changed"):
            if volumes and volumes.is_lost():
                return anew.plan(store, volumes, copy)
            if volumes:
                volumes.require_current(BESIDE)
            planner = Planner(store, copy, self._record.folder, self._hosts, volumes)
            plan = planner.plan(self._other_disks, is_forced)
            return live.planned(plan, store, self.live) if self.live else plan

    def restore(self, copy: Copy, is_forced: bool = False) -> tuple[str, ...]:
        """Give the guest the disks of a copy.

        ``is_forced``: an open exchange is given up first; none of its files is lost.
        """
        with self._alone():
            left = []
            if is_forced and self.is_stuck():
                plan = self.plan(copy, is_forced)
                self._downtime.take_over(f"{self._command_for(copy)} --force")
                with failing("the interrupted restore cannot be given up"):
                    left = abandon.give_up(self._record, plan)
            before = self._settled()
            if before:
                raise Refused(obstacle(self._store.guest, before))
            with held(self._store.folder, copy.name):
                if self._volumes and self._volumes.is_lost():
                    self._begin_anew(self._volumes, copy)
                else:
                    self._begin(copy)
            return (*self._now.notes, *left)

    def finish(self, copy: str) -> tuple[str, ...]:
        """Finish the restore of a copy, which a killed command has begun."""
        with self._alone():
            restore = self._settled()
            if restore is None:
                raise Refused(f"the restore of {copy} is not open any more")
            if restore.copy != copy or not can_finish(restore):
                raise Refused(obstacle(self._store.guest, restore))
            if restore.phase is Phase.EXCHANGING:
                self._check_same_guest(restore)
                self._resume()
            return self._now.notes

    def confirm(self) -> tuple[str, ...]:
        """Delete what the guest had before the restore."""
        with self._alone():
            restore = self._settled()
            if restore is None:
                raise Refused("there is no restore to confirm")
            if restore.is_open:
                raise Refused(obstacle(self._store.guest, restore))
            if _is_copying(restore):
                raise Refused(
                    "the restored disks still need the backup; to wait for their data: "
                    f"vmha backup restore {self._store.guest} --live"
                )
            losses.require_unused(self._store, restore.parts, self._other_disks())
            gone = [one.former for one in restore.parts if _has_lost_former(one)]
            # Nobody else ends the mark of a live restore while the guest is stopped.
            self._on_exchange(_images(restore))
            self._write(phase=Phase.CLEANING)
            self._clean()
            return tuple(f"this node did not find {path}" for path in gone)

    def revert(self) -> tuple[str, ...]:
        """Give the guest what it had before the restore."""
        with self._alone():
            begun = self.state()
            restore = self._settled()
            if begun and begun.phase is Phase.PREPARING and not begun.was_mixed:
                return ()  # the guest had its own disks
            if begun and _is_taken_back(begun):  # a killed revert, finished just now
                return (*begun.notes, *([_MIXED] if begun.was_mixed else []))
            if restore is None:
                raise Refused("there is no restore to revert")
            self._check_reversible(restore)
            if restore.phase is Phase.RESTORED:  # so the next stop is not the restore's
                self._write(may_have_run=True)
            with self._stopped(f"backup revert {self._store.guest}"):
                self._check_parts()
                self._write(notes=())
                self._take_back()
            return (*self._now.notes, *([_MIXED] if restore.was_mixed else []))

    @contextmanager
    def _alone(self) -> Iterator[None]:
        """Keep other commands out, and leave no unused file, however the work ends."""
        if not vfs.is_dir(self._store.folder):
            raise Refused(f"there is no restore: {self._store.folder} does not exist")
        with exclusive(self._store.folder / LOCK):
            try:
                yield
            finally:
                is_over = self._now.phase in (Phase.PREPARING, Phase.CLEANING)
                if self._now.copy and is_over and not self._is_still_held():
                    self._clean()

    def _is_still_held(self) -> bool:
        """Return whether the next command needs the record to start the guest."""
        try:
            return self._downtime.is_held() and not self._now.was_mixed
        except AgentError:
            return True

    def _settled(self) -> Restore | None:
        """Finish what a killed command has left outside of an exchange.

        Returns the restore that is left then.
        """
        self._downtime.check_free("backup")
        restore = self.state()
        if restore is None:
            self._record.remove_if_unused()
            return None
        self._now = restore
        with failing("nothing was changed"):  # its writer may have died before this
            durable.sync_name(self._record.folder / FILE)
        if vfs.exists(self._store.folder / FILE):
            self._write()
            (self._store.folder / FILE).unlink()
            durable.sync_folder(self._store.folder)
        elif restore.is_open and self._downtime.may_have_started():
            self._write(may_have_run=True)
        if restore.is_open:
            return self._now
        if self._is_whole():
            self._downtime.release()
        if restore.phase is Phase.RESTORED:
            return restore
        self._clean()
        return None

    def _begin(self, copy: Copy) -> None:
        plan = self.plan(copy)
        parts = tuple(source.part for source in plan.sources)
        # Held without a record, it has an exchange that nobody can finish.
        was_mixed = self._downtime.is_held()
        restore = Restore(copy.name, Phase.PREPARING, parts, plan.notes, uuid=plan.uuid)
        self._now = self._record.write(restore._replace(was_mixed=was_mixed))
        with failing("the guest was not changed"):
            prepare(plan, self._store.folder, copy.name, self._say)
            if self.live:
                live.prepare(plan, self.live, self._say)
        with self._stopped(self._command_for(copy)):
            self._check_parts()
            if plan.lost:
                online = self._hosts.online
                limit = Deadline(SPREADS_S)
                nodes = self._hosts.nodes
                definitions.spread(nodes, online, plan.lost, plan.definition, limit)
            self._write(phase=Phase.EXCHANGING)
            self._exchange()

    def _begin_anew(self, volumes: VolumeStorage, copy: Copy) -> None:
        store = self._store
        plan = anew.plan(store, volumes, copy)
        verification.check_chain(store.folder, copy.name, self._say)
        # Its definition is away meanwhile, and then no backup counts as its own.
        command = f"{self._command(copy.name)} --foreign"
        done = Restore(copy.name, Phase.RESTORED, (), plan.notes, uuid=plan.uuid)
        stopped = self._downtime.stopped(lambda: self._now == done, command)
        with volumes.alone(), stopped:
            with failing(f"the guest stays stopped until vmha {command} succeeds"):
                if not volumes.is_lost():  # the verification may have taken hours
                    raise Refused(f"{volumes} has appeared meanwhile")
                nodes = self._hosts.nodes
                anew.make(store, volumes, copy, plan.definition, nodes, self._say)
            self._now = self._record.write(done)

    def _resume(self) -> None:
        folder = self._store.folder
        copy = self._now.copy
        with ExitStack() as stack:
            if any(one.kind is Kind.DEVICE for one in self._now.parts):
                stack.enter_context(held(folder, copy))
                verification.check_chain(folder, copy, self._say)
            with self._stopped(self._command(copy)):
                self._check_parts()
                self._exchange()

    def _exchange(self) -> None:
        """Keep all parts, then give each its new content; a failure takes it back."""
        try:
            for at, part in enumerate(self._now.parts):
                if part.step is Step.OLD:
                    has_former = self._steps[part.kind].keep(part)
                    self._done(at, part._replace(step=Step.KEPT, has_former=has_former))
            for at, part in enumerate(self._now.parts):
                if part.step is Step.KEPT:
                    note = self._steps[part.kind].put(part)
                    self._done(at, part._replace(step=Step.NEW), note)
            self._on_exchange(_images(self._now))
            self._write(phase=Phase.RESTORED)
        except (OSError, AgentError) as error:
            if self._now.may_have_run:
                raise Refused(f"{_MIXED}: {_reason(error)}") from error
            with suppress(AgentError):  # the disks matter more than this advice
                self._downtime.take_over(f"backup revert {self._store.guest}")
            self._take_back()
            raise Refused(f"the guest was not changed: {_reason(error)}") from error

    def _take_back(self) -> None:
        with failing(_MIXED):
            self._write(phase=Phase.REVERTING)
            for at, part in enumerate(self._now.parts):
                if _has_new_image(part):
                    live.forget(part.path, self._store.folder)
                note = self._steps[part.kind].take_back(part)
                self._done(at, part._replace(step=Step.OLD, has_former=False), note)
            self._on_exchange(_images(self._now))
            self._write(phase=Phase.CLEANING)

    def _check_reversible(self, restore: Restore) -> None:
        """Raise Refused unless there are previous disks, and they are this guest's."""
        disks = [one for one in restore.parts if one.kind is not Kind.FIRMWARE]
        if restore.phase is Phase.RESTORED:
            keep = (
                f"to keep the restored disks: vmha backup confirm {self._store.guest}"
            )
            if not restore.has_former:
                raise Refused(f"there are no previous disks to go back to; {keep}")
            for one in restore.parts:
                if _has_lost_former(one):
                    raise Refused(f"this node does not find {one.former}; {keep}")
        self._check_same_guest(restore)
        taken = self._other_disks()
        for folder in (part for part in disks if part.kind is Kind.FOLDER):
            folders.check_replaceable(folder.path, taken)
        if shared := {os.path.realpath(one.path) for one in disks} & set(taken):
            path = min(shared)
            raise Refused(f"{path} is a disk of {taken[path]} now")

    def _check_same_guest(self, restore: Restore) -> None:
        """Raise Refused if the name and the paths are another guest's by now."""
        guest = self._store.guest
        try:
            uuid = declared_uuid(definition_of(guest, self._store.parameters))
        except AgentError as error:
            if restore.is_open:  # it has kept the guest stopped since
                return
            text = f"it is unknown whether {guest} is still the restored guest: {error}"
            raise Refused(text) from error
        if restore.uuid not in (None, uuid):
            how = "restore --force" if restore.is_open else "confirm"
            raise Refused(
                f"the restore of {restore.copy} was of another guest with the name "
                f"{guest}; to end it: vmha backup {how} {guest}"
            )

    def _check_parts(self) -> None:
        with vfs.refusing():
            for part in self._now.parts:
                self._steps[part.kind].check(part)

    @contextmanager
    def _stopped(self, command: str) -> Iterator[None]:
        """Keep the guest stopped, with its disks usable on this node."""
        volumes = self._volumes
        if volumes:
            volumes.require_current(BESIDE)
            for part in self._now.parts:  # the record may be older than the volumes
                own_volume(volumes, part.path)
        self._say("stopping the guest")
        with ExitStack() as stack:
            stack.enter_context(self._downtime.stopped(self._is_whole, command))
            if volumes:
                stack.enter_context(volumes.opened())
            yield

    def _command(self, copy: str) -> str:
        return f"backup restore {self._store.guest} --at {copy}"

    def _command_for(self, copy: Copy) -> str:
        """Return the command that also works while no exchange is recorded yet."""
        command = self._command(copy.name)
        if not self._store.owner.owns(copy):
            command += " --foreign"
        return f"{command} --live" if self.live else command

    def _is_whole(self) -> bool:
        """Return whether the guest's disks belong together, by the record."""
        if self._now.phase is Phase.RESTORED:
            return True
        return not (self._now.is_open or self._now.was_mixed)

    def _done(self, at: int, part: Part, note: str = "") -> None:
        parts = (*self._now.parts[:at], part, *self._now.parts[at + 1 :])
        self._write(parts=parts, notes=(*self._now.notes, *filter(None, [note])))

    def _write(self, **changes: object) -> None:
        changed = self._now._replace(**changes)  # type: ignore[arg-type]
        try:
            self._now = self._record.write(changed)
        except Refused:
            with suppress(Refused):  # it may be there all the same
                self._now = self._record.read() or self._now
            raise

    def _clean(self) -> None:
        """Delete the files that nobody needs any more, and then the record."""
        with failing("files of the restore are left"):
            if self._now.was_mixed and _is_taken_back(self._now):
                # Nothing is left to revert, and only a restore makes the disks whole.
                self._downtime.take_over(f"backup restore {self._store.guest}")
            for part in self._now.parts:
                if part.kind.is_renamed:
                    self._delete(part.new)
                # Without the image, the previous one is the last that there is.
                if self._now.phase is Phase.CLEANING and os.path.exists(part.path):
                    self._delete(part.former)
                durable.sync_name(part.former)
            if self._now.converted:
                version1.remove_links(self._store.folder)
        self._record.remove()
        self._now = self._now._replace(copy="")

    def _delete(self, path: str) -> None:
        live.forget(path, self._store.folder)
        trees.remove(path)


def _images(restore: Restore) -> list[str]:
    return [part.path for part in restore.parts if part.kind is Kind.IMAGE]


def _is_copying(restore: Restore) -> bool:
    """Return whether it is a live one whose images still need the backup."""
    if restore.phase is not Phase.RESTORED:
        return False
    with failing("it is unknown whether the restored disks have all data"):
        return any(map(overlay.unfinished, _images(restore)))


def _has_new_image(part: Part) -> bool:
    """A killed revert may have put the previous one back, and not recorded that."""
    is_put = part.step is not Step.OLD and not os.path.lexists(part.new)
    return part.kind is Kind.IMAGE and is_put and not _has_lost_former(part)


def _is_taken_back(restore: Restore) -> bool:
    steps = {part.step for part in restore.parts}
    return restore.phase is Phase.CLEANING and steps == {Step.OLD}


def _has_lost_former(part: Part) -> bool:
    return part.has_former and not os.path.lexists(part.former)


@contextmanager
def failing(result: str) -> Iterator[None]:
    """Raise Refused for any error, with what it means for the guest."""
    try:
        yield
    except (OSError, AgentError) as error:
        raise Refused(f"{result}: {_reason(error)}") from error


def _reason(error: Exception) -> str:
    if isinstance(error, OSError):
        return ": ".join(str(one) for one in (error.filename, error.strerror) if one)
    return str(error)
