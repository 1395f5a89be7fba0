"""Snapshots that are copies, for disks that have none of their own.

It has no subcommand. It is here because it combines ``snapshot`` and ``backup``.
Methods raise AgentError or OSError.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import standalone
from vmha.heartbeat.backup.create import dispatch, node, stopped
from vmha.heartbeat.backup.create.copying import Site
from vmha.heartbeat.backup.restore.plan import RestorePlan
from vmha.heartbeat.backup.selection import SET_UP, configuration
from vmha.heartbeat.backup.standalone import StandaloneBackup
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import Copy, Owner
from vmha.heartbeat.render.backup import NAMELESS
from vmha.heartbeat.snapshot import running
from vmha.heartbeat.snapshot.catalog import Catalog, GuestCatalog
from vmha.heartbeat.snapshot.running import NewSnapshot
from vmha.heartbeat.snapshot.shelf import Entry


class CopiedGuest:
    """A guest, running or stopped, as ``RunningGuest`` and ``rollback.Disks``."""

    def __init__(self, context: Context, own: GuestCatalog) -> None:
        self._context = context
        self.guest = own.guest.name
        running.refuse_for(self.guest, list(standalone.obstacles(own.definition)))
        if own.copies_shelf is None:
            raise Refused(
                f"a snapshot of {self.guest} is a copy, because {own.why_copied}. That "
                f"needs a folder for backups: {SET_UP.format(self.guest)}"
            )
        self._shelf = own.copies_shelf
        self._plans: dict[str, RestorePlan] = {}

    def snapshots(self) -> list[Snapshot]:
        """Return its copies, the newest first."""
        return [known for known in self._all() if known.is_copy]

    def _all(self) -> list[Snapshot]:
        context = self._context
        return Catalog(context, configuration(context)).of(self.guest).snapshots()

    def check(self, name: str, *_: object) -> None:
        """Raise Refused if ``create`` would; nothing is changed."""
        self._require_unused(name)
        node.require_mounted(self._shelf.folder)
        if not node.runs_here(self.guest):
            StopProof(self._context, self.guest)

    def _require_unused(self, name: str) -> None:
        if any(known.name == name for known in self._all()):
            raise Refused(f"{self.guest} has a snapshot {name} already")

    def create(self, name: str, ends_s: float, *_: object) -> NewSnapshot:
        """Copy all disks of one moment, and verify the copy."""
        self.check(name)
        made = Snapshot(name, time.time(), ends_s, is_copy=True)
        with self._shelf.alone():
            self._require_unused(name)
            place = self._shelf.begin(made)
            copy = dispatch.copy_into(self._context, self.guest, place)
            made = made._replace(made_s=copy.at_s)
            self._finish(made, copy)
        is_frozen = copy.frozen_s is not None
        return NewSnapshot(made, copy.frozen_s or 0.0, is_frozen, copy.was_stopped)

    def _finish(self, made: Snapshot, copy: Copy) -> None:
        if copy.left_out:
            self._context.notice(f"warning: {made.name} lacks {copy.left_out}")
        targets = tuple(disk.target for disk in copy.disks)
        self._shelf.finish(made, Entry(made.made_s, copy.name, targets))

    def check_revert(self, wanted: Snapshot) -> None:
        """Refuse a copy that does not fit, or that would replace other snapshots."""
        self._backup(wanted).plan()
        for known in self._all():
            if not (known.is_copy or known.problem):
                raise Refused(
                    f"nothing was changed: the copy {wanted.name} would replace the "
                    f"disks that have the snapshot {known.name}: first run vmha "
                    f"snapshot delete {self.guest} {known.name}"
                )

    @contextmanager
    def prepared(self, wanted: Snapshot) -> Iterator[None]:
        """Verify a copy, and keep other commands from deleting any."""
        with self._shelf.alone(), self._backup(wanted).prepared() as plan:
            for note in plan.notes:
                self._context.notice(f"warning: {note}")
            self._plans[wanted.tag] = plan
            yield

    def keep(self, before: Snapshot, mark: str) -> None:
        """Copy the guest that a revert has stopped."""
        site = Site(self._shelf.begin(before), os.uname().nodename, Owner(NAMELESS, ""))
        try:
            copy = stopped.copy(self._context, self.guest, site, (), mark)
        except (Refused, OSError) as error:
            raise Refused(
                f"the guest was not changed, because its present data cannot be kept "
                f"in {self._shelf.folder}: {error}"
            ) from error
        self._finish(before, copy)

    def put(self, wanted: Snapshot) -> None:
        """Write a copy to the disks; can be repeated after a kill."""
        backup = self._backup(wanted)
        if plan := self._plans.pop(wanted.tag, None):
            backup.write(plan)
            return
        with backup.prepared() as plan:
            backup.write(plan)

    def _backup(self, wanted: Snapshot) -> StandaloneBackup:
        entry = self._shelf.entry(wanted)
        if entry is None:
            raise Refused(f"the snapshot {wanted.name} was deleted meanwhile")
        place = self._shelf.place(wanted) / entry.copy
        return StandaloneBackup(self._context, self.guest, place)
