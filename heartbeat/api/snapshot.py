"""``vmha snapshot``: one function for each action."""

from __future__ import annotations

import math
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import cache, partial
from typing import NamedTuple

from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup.create.node import runs_here
from vmha.heartbeat.backup.restore.losses import CHANGED, AffectedFile
from vmha.heartbeat.backup.selection import configuration, named_guests
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.domain.lookup import definition_of, disks_of_others
from vmha.heartbeat.domain.relay import (
    DiskOperation,
    DiskOutcome,
    Result,
    Route,
    other_node,
)
from vmha.heartbeat.domain.snapshot import NAME, Snapshot, problems
from vmha.heartbeat.operation.claim import Claimed
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.runner import Consent, Plan, require_root
from vmha.heartbeat.render import guest_nodes
from vmha.heartbeat.snapshot import barrier, container, listing, running, stopped
from vmha.heartbeat.snapshot.reverting import Reverting, skipped
from vmha.heartbeat.text import durations
from vmha.heartbeat.text.times import moment, stamp

LONGEST_S = 31 * 86400.0


class SnapshotRequest(NamedTuple):
    """A guest's snapshot. A new one is named after the time and kept 7d by default."""

    guest: str
    name: str | None = None
    kept: str | None = None
    wants_json: bool = False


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
) -> DiskOutcome[tuple[Snapshot, float]]:
    """Revert a guest; the result is the snapshot that undoes it, and the seconds."""
    return RevertSnapshot(request, consent).run(context)


def expire(context: Context) -> tuple[dict[str, list[str]], dict[str, str]]:
    """Delete this node's expired snapshots; return them and the failures by guest."""
    require_root(context, "snapshot")
    deleted, failures = running.expire(context.now_s())
    return deleted, {**failures, **_release_all(context)}


def release(context: Context, guest: str, node: str = "") -> bool:
    """Let a guest start again after a killed command; return whether it was held."""
    require_root(context, "snapshot")
    named_guests(configuration(context), [guest])
    return barrier.release(context, guest, node)


def _release_all(context: Context) -> dict[str, str]:
    """Release the guests of killed commands, and return the failures by guest."""
    try:
        cib = configuration(context)
    except AgentError:  # snapshots expire also without Pacemaker
        return {}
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
    readable = {}
    failures = {}
    for guest in named_guests(cib, guests):
        try:
            known = listing.of_guest(cib, guest)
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

    def _open(self, context: Context, *flags: str) -> Route:
        """Check the names, and find the guest's node."""
        cib = configuration(context)
        guest = self.guest
        name = self._request.name
        named_guests(cib, [guest])
        ownership.require_own_disks(cib, guest)
        known = Guest.of(cib, guest)
        known.require(Feature.SNAPSHOT)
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

    def _opened(
        self, context: Context
    ) -> AbstractContextManager[
        running.RunningGuest | running.Container | stopped.StoppedGuest
    ]:
        guest = self.guest
        if runs_here(guest) or context.state(context.deadline()).where(guest):
            return running.opened(guest, self._others, self._is_node)
        return nullcontext(stopped.opened(context, guest, self._others, self._is_node))

    def _files(
        self, context: Context, route: Route, definition: Document
    ) -> list[dict[str, str]]:
        """Return the guest's images or folders, as a fact of the plan."""
        paths = [disk.source for disk in disks.chosen(definition)[0]]
        if folders.is_container(definition):
            paths = [
                own.source for own in folders.chosen(definition, self._others())[0]
            ]
        node = route.node or context.nodes.own
        return [AffectedFile(path, node, CHANGED)._asdict() for path in paths if path]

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
        route = self._open(context, *flags)
        if self.consent.is_dry_run and not route.node:
            with self._opened(context) as guest:
                guest.check(self._name, self._parameters, self._is_patient)
        is_stopped = not (route.node or runs_here(self.guest))
        return self._planned(
            route, name=self._name, kept_h=self._kept_h, is_stopped=is_stopped
        )

    def _work(self, context: Context) -> running.NewSnapshot:
        kept_s = self._kept_h * durations.HOUR
        ends_s = float(int(context.now_s()) + kept_s)  # stored in whole seconds
        with self._opened(context) as guest:
            return guest.create(
                self._name, ends_s, self._parameters, self._is_patient, context.notice
            )


class DeleteSnapshot(_SnapshotOperation[Snapshot]):
    """Deletes a snapshot from each disk."""

    name = "snapshot delete"

    def plan(self, context: Context) -> Plan[Route]:
        """Check the request; a dry run also looks for the snapshot."""
        route = self._open(context)
        if self.consent.is_dry_run and not route.node:
            with self._opened(context) as guest:
                self._among(guest.snapshots())
        files = []
        if self.consent.is_dry_run:
            with suppress(AgentError):  # the work asks libvirt on the guest's node
                definition = definition_of(self.guest, self._parameters)
                files = self._files(context, route, definition)
        loses = f"The snapshot {self._name}. {self.guest} keeps its current data."
        return self._planned(route, "", loses, name=self._name, files=files)

    def _work(self, context: Context) -> Snapshot:
        with self._opened(context) as guest:
            wanted = self._among(guest.snapshots())
            guest.delete(wanted)
        return wanted


class RevertSnapshot(_SnapshotOperation[tuple[Snapshot, float]]):
    """Stops a guest and reverts its disks; the same command resumes a killed one."""

    name = "snapshot revert"
    claims_later = True

    def plan(self, context: Context) -> Plan[Route]:
        """Find the snapshot, and what else the guest's stop affects."""
        route = self._open(context, "--yes")
        guest = self.guest
        definition = definition_of(guest, self._parameters)
        self._wanted = self._among(listing.of_definition(definition, self._others))
        command = f"{self.name} {guest} {self._name}"
        downtime = Downtime(context, guest)
        say = context.progress
        kept_stopped = partial(downtime.stopped, command=command)
        self._reverting: Reverting | container.Reverting
        if folders.is_container(definition):
            taken = self._others()
            is_held = downtime.is_held()
            own, left_out = folders.chosen(definition, taken)
            uuid = declared_uuid(definition)
            self._reverting = container.Reverting(
                own, uuid, taken, kept_stopped, is_held, say
            )
            if left_out and (self._is_reviewed or not route.node):
                context.notice(f"warning: not reverted: {', '.join(left_out)}")
        else:
            paths = [disk.source for disk in disks.chosen(definition)[0]]
            self._reverting = Reverting(paths, kept_stopped, say)
            if self._is_reviewed or not route.node:
                for sentence in skipped(guest, definition, self._wanted):
                    context.notice(f"warning: {sentence}")
        if self.consent.is_dry_run:
            self._reverting.check(self._wanted)
        self._warn_of_stop(context, route.node)
        age = durations.duration(context.now_s() - self._wanted.made_s)
        question = f"Stop {guest} and revert its disks to {self._name} ({age} old)?"
        loses = (
            f"What {guest} has written since {moment(self._wanted.made_s)}. A new "
            "snapshot keeps it until that expires."
        )
        files = self._files(context, route, definition) if self._is_reviewed else []
        return self._planned(route, question, loses, name=self._name, files=files)

    def _work(self, context: Context) -> tuple[Snapshot, float]:
        began_s = time.monotonic()
        return self._reverting.revert(self._wanted), time.monotonic() - began_s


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
