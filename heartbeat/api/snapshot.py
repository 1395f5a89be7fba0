"""``vmha snapshot``: one function for each action."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import cache, partial
from typing import NamedTuple, Union

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.api.snapshot_copies import CopiedGuest
from vmha.heartbeat.backup.create.node import require_mounted, runs_here
from vmha.heartbeat.backup.restore.losses import CHANGED, DELETED, AffectedFile
from vmha.heartbeat.backup.selection import SET_UP, configuration, named_guests
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.lookup import disks_of_others
from vmha.heartbeat.domain.relay import (
    DiskOperation,
    DiskOutcome,
    Result,
    Route,
    other_node,
)
from vmha.heartbeat.domain.snapshot import NAME, Snapshot, locations, problems
from vmha.heartbeat.operation.claim import Claimed
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.runner import Consent, Plan, require_root
from vmha.heartbeat.render import guest_nodes, marks
from vmha.heartbeat.snapshot import (
    barrier,
    container,
    expiry,
    memory,
    running,
    stopped,
)
from vmha.heartbeat.snapshot.admission import require_snapshots
from vmha.heartbeat.snapshot.catalog import Catalog, GuestCatalog
from vmha.heartbeat.snapshot.memory import MemorySnapshot
from vmha.heartbeat.snapshot.resuming import Resuming
from vmha.heartbeat.snapshot.reverting import Reverting, skipped
from vmha.heartbeat.snapshot.rollback import FINISH, Rollback
from vmha.heartbeat.snapshot.shelf import Shelf
from vmha.heartbeat.snapshot.volumes import VolumeGuest
from vmha.heartbeat.storage.progress import Say
from vmha.heartbeat.text import durations
from vmha.heartbeat.text.times import moment, stamp

LONGEST_S = 31 * 86400.0
OpenedGuest = Union[
    running.RunningGuest, running.Container, stopped.StoppedGuest, VolumeGuest
]


class SnapshotRequest(NamedTuple):
    """A guest's snapshot. A new one is named after the time and kept 7d by default.

    ``with_memory``: None saves no memory, and resumes one if it can. ``only_finishes``:
    a revert is refused unless a killed one is open.
    """

    guest: str
    name: str | None = None
    kept: str | None = None
    wants_json: bool = False
    with_memory: bool | None = None
    only_finishes: bool = False


class Reverted(NamedTuple):
    """``before`` undoes the revert; ``memory`` is the result of ``Resuming``."""

    before: Snapshot
    took_s: float
    memory: str = ""


def create(
    context: Context, request: SnapshotRequest, consent: Consent
) -> DiskOutcome[running.NewSnapshot]:
    """Make a snapshot; --yes accepts a longer standstill."""
    return CreateSnapshot(request, consent).run(context)


def delete(
    context: Context, request: SnapshotRequest, consent: Consent
) -> DiskOutcome[Snapshot]:
    """Delete a snapshot."""
    return DeleteSnapshot(request, consent).run(context)


def revert(
    context: Context, request: SnapshotRequest, consent: Consent
) -> DiskOutcome[Reverted]:
    """Revert a guest to a snapshot."""
    return RevertSnapshot(request, consent).run(context)


def expire(context: Context) -> tuple[dict[str, list[str]], dict[str, str]]:
    """Delete this node's expired snapshots; return them and the failures by guest."""
    require_root(context, "snapshot")
    deleted, failures = running.expire(context.now_s())
    try:
        cib = configuration(context)
    except AgentError:  # snapshots in images expire also without Pacemaker
        return deleted, failures
    unreleased = _release_all(context, cib)
    others, failed = expiry.expire(Catalog(context, cib))
    for guest, names in others.items():
        deleted.setdefault(guest, []).extend(names)
    return deleted, {**failed, **failures, **unreleased}


def release(context: Context, guest: str, node: str = "") -> bool:
    """Let a guest start again after a killed command; return whether it was held."""
    require_root(context, "snapshot")
    named_guests(configuration(context), [guest])
    return barrier.release(context, guest, node)


def _release_all(context: Context, cib: Configuration) -> dict[str, str]:
    """Release the guests of killed commands, and return the failures by guest."""
    failures = {}
    for guest in named_guests(cib, ()):
        try:
            if barrier.writer(cib, guest) and barrier.release(context, guest):
                context.notice(f"{guest} can start again: its snapshot was interrupted")
        except Claimed:  # perhaps by the command itself; the next run tries again
            continue
        except AgentError as error:
            failures[guest] = str(error)
    return failures


def snapshots(
    context: Context, guests: Sequence[str]
) -> tuple[dict[str, list[Snapshot]], dict[str, str]]:
    """Return by guest its snapshots, and why some cannot be read."""
    require_root(context, "snapshot")
    cib = configuration(context)
    catalog = Catalog(context, cib)
    readable = {}
    failures = {}
    for guest in named_guests(cib, guests):
        try:
            known = catalog.of(guest).snapshots()
            readable[guest] = [snapshot for snapshot in known if not snapshot.problem]
            if reason := problems(known):
                failures[guest] = reason
        except AgentError as error:
            failures[guest] = str(error)
    return readable, failures


class _SnapshotOperation(DiskOperation[Result]):
    def __init__(self, request: SnapshotRequest, consent: Consent) -> None:
        super().__init__(request.guest, consent, request.wants_json)
        self._request = request

    def run(self, context: Context) -> DiskOutcome[Result]:
        """Hand it to the runner, and name a file that has failed."""
        try:
            return super().run(context)
        except OSError as error:
            if isinstance(error, BrokenPipeError):
                raise
            where = error.filename or f"the storage of {self.guest} or its snapshots"
            raise Refused(f"{where}: {error.strerror}") from error

    def _open(self, context: Context, *flags: str) -> Route:
        """Check the names, and find the guest's node."""
        cib = configuration(context)
        guest = self.guest
        name = self._request.name
        named_guests(cib, [guest])
        require_snapshots(cib, guest)
        known = Guest.of(cib, guest)
        self._catalog = Catalog(context, cib)
        self._mark = cib.meta(guest).get(marks.EXCHANGE, "")
        self._parameters = known.parameters
        self._is_node = guest in guest_nodes.by_guest(cib)
        self._others = cache(partial(disks_of_others, cib, guest))
        self._name = stamp(context.now_s()) if name is None else name
        if not NAME.fullmatch(self._name):
            raise BadUsage(
                f"{name!r} is not a valid name: use up to 64 letters, digits and "
                ". _ -, with a letter or digit first",
                "NAME",
            )
        node = "" if runs_here(guest) else other_node(context, guest)
        return Route(node, [*self.name.split(), guest, self._name, *flags])

    def _readable(self) -> GuestCatalog | None:
        """Return None without a definition: a running guest's images need none."""
        with suppress(AgentError):
            return self._catalog.of(self.guest)
        return None

    def _opened(
        self, context: Context, own: GuestCatalog | None
    ) -> AbstractContextManager[OpenedGuest]:
        guest = self.guest
        if own and own.on_volumes:
            return nullcontext(own.on_volumes)
        if runs_here(guest) or context.state(context.deadline()).where(guest):
            return running.opened(guest, self._others, self._is_node)
        return nullcontext(stopped.opened(context, guest, self._others, self._is_node))

    def _files(
        self, context: Context, route: Route, definition: Document
    ) -> list[dict[str, str]]:
        """Return the guest's images or folders, as a fact of the plan."""
        paths = list(locations(definition).values())
        if folders.is_container(definition):
            paths = [
                own.source for own in folders.chosen(definition, self._others())[0]
            ]
        node = route.node or context.nodes.own
        return [AffectedFile(path, node, CHANGED)._asdict() for path in paths if path]

    def _copy_in(self, own: GuestCatalog) -> Snapshot | None:
        """Return the copy with the name, as far as the backups' folder answers."""
        with suppress(AgentError):
            for known in own.copies():
                if known.is_copy and known.name == self._name:
                    return known
        return None

    def _among(self, known: Sequence[Snapshot]) -> Snapshot:
        for snapshot in known:
            if snapshot.name == self._name:
                if snapshot.problem:
                    raise CannotDo(snapshot.problem)
                return snapshot
        names = ", ".join(snapshot.name for snapshot in known) or "none"
        text = f"guest {self.guest} has no snapshot {self._name} (it has: {names})"
        raise BadUsage(text, "NAME")


class CreateSnapshot(_SnapshotOperation[running.NewSnapshot]):
    """Makes a snapshot of all disks in one step."""

    name = "snapshot create"

    def plan(self, context: Context) -> Plan[Route]:
        """Check the request; a dry run also makes the checks of the work itself."""
        self._kept_h = _kept_h(self._request.kept)
        self._is_patient = "--yes" in self.consent.overrides
        flags = []
        if self._is_patient:
            flags.append("--yes")
        if self._request.kept:
            flags += ["--for", f"{self._kept_h}h"]
        has_memory = bool(self._request.with_memory)
        if has_memory:
            flags.append("--memory")  # an older release refuses it
        route = self._open(context, *flags)
        if self.consent.is_dry_run and not route.node:
            with self._maker(context) as maker:
                maker.check(self._name, self._parameters, self._is_patient)
        is_stopped = not (route.node or runs_here(self.guest))
        own = self._readable()
        copies = own.copies_shelf if own and own.why_copied else None
        return self._planned(
            route,
            name=self._name,
            kept_h=self._kept_h,
            is_stopped=is_stopped,
            is_copy=bool(own and own.why_copied),
            copied_to=copies.folder if copies else None,
            has_memory=has_memory,
        )

    def _work(self, context: Context) -> running.NewSnapshot:
        kept_s = self._kept_h * durations.HOUR
        ends_s = float(int(context.now_s()) + kept_s)  # stored in whole seconds
        with self._maker(context) as maker:
            return maker.create(
                self._name, ends_s, self._parameters, self._is_patient, context.notice
            )

    @contextmanager
    def _maker(
        self, context: Context
    ) -> Iterator[OpenedGuest | CopiedGuest | MemorySnapshot]:
        own = self._readable()
        if own and self._copy_in(own):
            raise Refused(f"{self.guest} has a snapshot {self._name} already")
        if self._request.with_memory:
            own = own or self._catalog.of(self.guest)
            shelf = self._memory_shelf(own)
            with running.machine(self.guest) as machine:
                yield MemorySnapshot(machine, own.on_volumes, shelf, context.progress)
        elif own and own.why_copied:
            yield CopiedGuest(context, own)
        else:
            with self._opened(context, own) as guest:
                yield guest

    def _memory_shelf(self, own: GuestCatalog) -> Shelf:
        """Return where the memory goes; raises Refused if it cannot be saved."""
        guest = self.guest
        clusters = guest_clusters.groups(self._catalog.cib).values()
        if own.is_container:
            raise memory.refusal(guest, "it is a container")
        if self._is_node or any(guest in members for members in clusters):
            raise memory.refusal(
                guest,
                "it is a node of a cluster, and would resume with resources that run "
                "elsewhere by then",
            )
        if own.why_copied or not own.disks:
            raise memory.refusal(guest, "that needs disks in qcow2 files or on Ceph")
        if not runs_here(guest):
            raise memory.refusal(guest, "it does not run")
        if own.memory_shelf is None:
            raise Refused(
                f"the memory of {guest} is saved in its folder for backups, and it has "
                f"none: {SET_UP.format(guest)}"
            )
        if own.on_volumes:
            require_mounted(own.memory_shelf.folder)
        return own.memory_shelf


class DeleteSnapshot(_SnapshotOperation[Snapshot]):
    """Deletes a snapshot from each disk, with its copy or its memory."""

    name = "snapshot delete"

    def plan(self, context: Context) -> Plan[Route]:
        """Check the request; a dry run also looks for the snapshot."""
        route = self._open(context)
        if self._mark.startswith(RevertSnapshot.name):
            raise Refused(
                f"a revert of {self.guest} may need that snapshot; if it was killed, "
                f"first run vmha {self._mark}"
            )
        files = self._affected(context, route) if self.consent.is_dry_run else []
        loses = f"The snapshot {self._name}. {self.guest} keeps its current data."
        summary = f"The snapshot {self._name} of {self.guest} will be deleted."
        return self._planned(route, "", loses, summary, name=self._name, files=files)

    def _affected(self, context: Context, route: Route) -> list[dict[str, str]]:
        own = self._readable()
        if own and own.copies_shelf and (copy := self._copy_in(own)):
            place = str(own.copies_shelf.place(copy))
            node = route.node or context.nodes.own
            return [AffectedFile(place, node, DELETED)._asdict()]
        if not route.node:
            with self._opened(context, own) as guest:
                self._among(guest.snapshots())
        return self._files(context, route, own.definition) if own else []

    def _work(self, context: Context) -> Snapshot:
        own = self._readable()
        if own and own.why_copied:
            self._among(own.snapshots())
        if own and (copy := self._copy_in(own)):
            expiry.delete_files(own, copy)
            return copy
        with self._opened(context, own) as guest:
            wanted = self._among(guest.snapshots())
            if own:
                expiry.delete_files(own, wanted)
            guest.delete(wanted)
        return wanted


class RevertSnapshot(_SnapshotOperation[Reverted]):
    """Stops a guest and reverts its disks; the same command resumes a killed one."""

    name = "snapshot revert"
    claims_later = True

    def plan(self, context: Context) -> Plan[Route]:
        """Find the snapshot, and what else the guest's stop affects."""
        route = self._open(context, "--yes")
        guest = self.guest
        if self._request.only_finishes and not self._mark.startswith(self.name):
            raise Refused(f"{guest} has no unfinished revert")
        own = self._catalog.of(guest)
        wanted = self._wanted = self._among(own.snapshots())
        is_shown = self._is_reviewed or not route.node
        resumes = self._plan_memory(context, own)
        command = f"{self.name} {guest} {self._name}"
        if wanted.has_memory:  # an older release refuses both flags
            flag = "--memory" if resumes else "--no-memory"
            route = route._replace(words=[*route.words, flag])
        if wanted.has_memory and not resumes:
            command += " --no-memory"
        warn = context.notice if is_shown else lambda _: None
        self._reverting = self._reverter(context, own, command, warn)
        if self.consent.is_dry_run and not (route.node and wanted.is_copy):
            self._reverting.check(wanted)
        self._warn_of_stop(context, route.node)
        age = durations.duration(context.now_s() - wanted.made_s)
        what = "its disks and its memory" if resumes else "its disks"
        question = f"Stop {guest} and revert {what} to {self._name} ({age} old)?"
        loses = (
            f"What {guest} has written since {moment(wanted.made_s)}. A new "
            "snapshot keeps it until that expires."
        )
        files = self._files(context, route, own.definition) if self._is_reviewed else []
        facts = {"is_copy": wanted.is_copy, "has_memory": resumes, "files": files}
        summary = (
            f"{guest} will be stopped, and {what} will be reverted to {self._name} "
            f"({age} old)."
        )
        return self._planned(route, question, loses, summary, name=self._name, **facts)

    def _plan_memory(self, context: Context, own: GuestCatalog) -> bool:
        """Return whether the guest is to resume the snapshot's memory."""
        wanted = self._wanted
        if self._request.with_memory and not wanted.has_memory:
            raise BadUsage(f"snapshot {wanted.name} has no memory", "--memory")
        is_wanted = wanted.has_memory and self._request.with_memory is not False
        self._resuming = Resuming(context, own, wanted, is_wanted)
        return is_wanted and self._resuming.fits()

    def _reverter(
        self, context: Context, own: GuestCatalog, command: str, warn: Say
    ) -> Reverting | container.Reverting | Rollback:
        definition = own.definition
        downtime = Downtime(context, self.guest)
        say = context.progress
        in_place = CopiedGuest(context, own) if self._wanted.is_copy else own.on_volumes
        if in_place:
            return Rollback(in_place, downtime, command, say, self._resuming)
        if self._mark.endswith(FINISH):
            raise Refused(f"another revert is open: first run vmha {self._mark}")
        kept_stopped = partial(downtime.stopped, command=command)
        if own.is_container:
            taken = self._others()
            trees, left_out = folders.chosen(definition, taken)
            if left_out:
                warn(f"warning: not reverted: {', '.join(left_out)}")
            uuid = declared_uuid(definition)
            is_held = downtime.is_held()
            return container.Reverting(trees, uuid, taken, kept_stopped, is_held, say)
        for sentence in skipped(self.guest, definition, self._wanted):
            warn(f"warning: {sentence}")
        paths = [disk.source for disk in own.disks]
        return Reverting(paths, kept_stopped, say, self._resuming)

    def _work(self, context: Context) -> Reverted:
        began_s = time.monotonic()
        with self._resuming.around():
            before = self._reverting.revert(self._wanted)
        return Reverted(before, time.monotonic() - began_s, self._resuming.result)


def _kept_h(text: str | None) -> int:
    """Return for how long a snapshot is kept; raises BadUsage.

    It is rounded up to hours, since an older vmha on the guest's node reads no less.
    """
    try:
        kept_s = durations.read(text or "7d")
    except ValueError:
        kept_s = 0.0
    if not 0 < kept_s <= LONGEST_S:
        raise BadUsage(
            f"{text!r} is not a valid duration: give 12h, 3d or 2w, at most 31d",
            "--for",
        )
    return math.ceil(kept_s / durations.HOUR)
