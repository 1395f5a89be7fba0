"""A full backup in a folder of its own, which stands in for a snapshot.

It is in no guest's store, so no retention deletes it, not even that of an older
release. It is written back with the steps of a restore. The caller keeps the guest's
previous data, and records the progress. All raises AgentError or OSError.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import durable
from vmha.heartbeat.backup.restore.exchange import RAW, DeviceSteps, ImageSteps
from vmha.heartbeat.backup.restore.plan import Planner, RestorePlan
from vmha.heartbeat.backup.restore.preparation import prepare
from vmha.heartbeat.backup.selection import named_stores
from vmha.heartbeat.domain import direct, disks, hosts, snapshot
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.firmware import FirmwareSteps
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.restores import Kind, Part
from vmha.heartbeat.storage import kinds

OWN = "-snapshot"  # ends the names of its files; a restore may have the others


def obstacles(definition: Document) -> Iterator[str]:
    """Yield a clause for each disk to which a backup could not be written back."""
    for disk in disks.chosen(definition)[0]:
        defined = Definition.of(definition).disk(disk.target)
        if not disk.source:
            yield f"disk {disk.target} is not a file or a block device"
        elif disk.source.startswith("/dev/") and disk.kind != RAW:
            yield f"disk {disk.target} is {disk.kind} on a block device"
        elif defined and defined.has("backingStore/source"):
            yield f"the definition of disk {disk.target} has <backingStore>"
        elif why := direct.against(definition, disk):
            yield why
    yield from snapshot.shared_disks(definition)


class StandaloneBackup:
    """The backup of a guest in the folder ``place``."""

    def __init__(self, context: Context, guest: str, place: Path) -> None:
        self._context = context
        self._place = place
        self._store = named_stores(context, [guest])[guest]
        self._store.folder = place.parent
        self._volumes = kinds.of_parameters(context, self._store.parameters).volumes
        self._hosts = hosts.of_cluster(context)

    def plan(self) -> RestorePlan:
        """Return what ``write`` replaces; nothing is changed."""
        if self._volumes:
            self._volumes.require_current("wait until it is")
        work = self._place.parent
        planner = Planner(self._store, self._copy(), work, self._hosts, self._volumes)
        planner.keeps_devices = False
        plan = planner.plan(dict, is_forced=True)
        sources = (source._replace(part=_own(source.part)) for source in plan.sources)
        return plan._replace(sources=tuple(sources))

    def _copy(self) -> copies.Copy:
        """Return its record with today's paths: a rename or a move changes them."""
        copy = copies.at(self._place)
        definition = definition_of(self._store.guest, self._store.parameters)
        present = {disk.target: disk for disk in disks.chosen(definition)[0]}
        paths = {disk.source for disk in present.values()}
        followed = []
        origins = dict(copy.origins)
        for copied in copy.disks:
            now = present.get(copied.target)
            if now is None or copied.source in paths:
                followed.append(copied)
            else:
                followed.append(copied._replace(source=now.source, kind=now.kind))
                origins.pop(copied.file, None)
        return copy._replace(disks=tuple(followed), origins=origins)

    @contextmanager
    def prepared(self) -> Iterator[RestorePlan]:
        """Verify it, and make new image files beside the guest's, which may run."""
        plan = self.plan()
        try:
            prepare(plan, self._place.parent, self._place.name, self._context.progress)
            yield plan
        finally:
            for part, *_ in plan.sources:
                if part.kind is not Kind.DEVICE:
                    with suppress(OSError):
                        os.unlink(part.new)

    def write(self, plan: RestorePlan) -> None:
        """Give the stopped guest all that is ``prepared``."""
        with ExitStack() as opened:
            if self._volumes:
                opened.enter_context(self._volumes.opened())
            for part, *_ in plan.sources:
                if note := self._put(part):
                    self._context.notice(f"warning: {note}")

    def _put(self, part: Part) -> str:
        if part.kind is Kind.DEVICE:
            device = DeviceSteps(self._context.progress)
            device.check(part)
            return device.put(part)
        steps = ImageSteps() if part.kind is Kind.IMAGE else FirmwareSteps(self._hosts)
        steps.check(part)
        if os.path.exists(part.path):  # else a killed command has renamed it
            _delete(part.former)
        note = steps.put(part._replace(has_former=steps.keep(part)))
        _delete(part.former)
        return note


def _delete(path: str) -> None:
    Path(path).unlink(missing_ok=True)
    durable.sync_name(path)


def _own(part: Part) -> Part:
    """An image's snapshots can be listed also while it is HELD, as after a kill."""
    if part.kind is not Kind.IMAGE:
        return part
    return part._replace(new=part.new + OWN, former=part.path + snapshot.HELD)
