"""Where a guest has its snapshots, and which there are. It changes nothing.

The guest's disks decide how a snapshot is made: inside qcow2 images, by its storage, or
else as a copy. All raises AgentError.
"""

from __future__ import annotations

import os
from functools import cached_property, partial

from vmha.agents.cib import Configuration
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.domain import disks, snapshot
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.lookup import definition_of, disks_of_others
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render.backup import backed_up
from vmha.heartbeat.snapshot import listing, shelf
from vmha.heartbeat.snapshot.shelf import Place, Shelf
from vmha.heartbeat.snapshot.volumes import VolumeGuest


class Catalog:
    """All guests at one moment. A folder is read once, also one that hangs."""

    def __init__(self, context: Context, cib: Configuration) -> None:
        self.context = context
        self.cib = cib
        self.cluster = cib.options.get("cluster-name", "")
        self.backups = backed_up(cib)
        self._surveys: dict[str, list[Place] | AgentError] = {}

    def of(self, guest: str) -> GuestCatalog:
        """Return the part of one guest."""
        return GuestCatalog(self, Guest.of(self.cib, guest))

    def places(self, folder: str) -> list[Place]:
        """Return what ``shelf.survey`` does."""
        if folder not in self._surveys:
            try:
                self._surveys[folder] = shelf.survey(folder)
            except AgentError as error:
                self._surveys[folder] = error
        survey = self._surveys[folder]
        if isinstance(survey, AgentError):
            raise survey
        return survey


class GuestCatalog:
    """The snapshots of one guest whose definition this node can read."""

    def __init__(self, catalog: Catalog, guest: Guest) -> None:
        self._catalog = catalog
        self.guest = guest
        self.definition: Document = definition_of(guest.name, guest.parameters)
        self.is_container = folders.is_container(self.definition)
        self.disks = [] if self.is_container else disks.chosen(self.definition)[0]

    @cached_property
    def on_volumes(self) -> VolumeGuest | None:
        """The guest, if its storage makes the snapshots of all its disks."""
        catalog = self._catalog
        return VolumeGuest.of(catalog.context, catalog.cib, self.guest, self.definition)

    @property
    def why_copied(self) -> str:
        """Why a new snapshot is a copy, "" if it is none."""
        if self.on_volumes:
            return ""
        return next(filter(None, map(snapshot.not_inside, self.disks)), "")

    @property
    def copies_shelf(self) -> Shelf | None:
        """Where its copies are; None without a folder for backups."""
        backup = self._catalog.backups.get(self.guest.name)
        return self._shelf(backup.folder) if backup and self.disks else None

    @property
    def memory_shelf(self) -> Shelf | None:
        """Where its memory is saved; None if there is no such folder."""
        if self.on_volumes:
            return self.copies_shelf
        if not self.disks or snapshot.not_inside(self.disks[0]):
            return None
        return self._shelf(os.path.dirname(self.disks[0].source))

    @property
    def shelves(self) -> set[Shelf]:
        """Each of these two that it has."""
        return set(filter(None, (self.copies_shelf, self.memory_shelf)))

    def _shelf(self, folder: str) -> Shelf:
        owner = declared_uuid(self.definition) or self.guest.name.replace(".", "%")
        return Shelf(folder, owner, self._catalog.cluster)

    def places(self, own: Shelf | None) -> list[Place]:
        """Return what one of its shelves has."""
        if own is None:
            return []
        every = self._catalog.places(own.folder)
        return [place for place in every if place.path.parent == own.path]

    def snapshots(self) -> list[Snapshot]:
        """Return all, the newest first; also those with a problem.

        The storage's own snapshots stay usable while the backups' folder fails.
        """
        known = self._own()
        try:
            known = [self._with_memory(own) for own in known]
            known += self.copies()
        except AgentError as error:
            if self.why_copied:
                raise
            self._catalog.context.notice(
                f"warning: copies and saved memory of {self.guest.name} are left out: "
                f"{error}"
            )
        return sorted(known, key=lambda each: (each.made_s, each.name), reverse=True)

    def _own(self) -> list[Snapshot]:
        if self.on_volumes:
            return self.on_volumes.snapshots()
        others = partial(disks_of_others, self._catalog.cib, self.guest.name)
        return listing.of_definition(self.definition, others)

    def _with_memory(self, own: Snapshot) -> Snapshot:
        """An older release may have replaced it by another one with the same tag."""
        for _, name, ends_s, entry, problem in self.places(self.memory_shelf):
            if (name, ends_s) != (own.name, own.ends_s):
                continue
            if problem:
                return own._replace(problem=problem)
            if entry and entry.memory_sha256 and entry.made_s == own.made_s:
                return own._replace(has_memory=True)
        return own

    def copies(self) -> list[Snapshot]:
        """Return those that are copies, or whose record there cannot be read."""
        copies = []
        targets = [disk.target for disk in self.disks]
        for _, name, ends_s, entry, problem in self.places(self.copies_shelf):
            if problem:
                copies.append(Snapshot(name, 0.0, ends_s, problem=problem))
            elif entry and entry.copy:
                missing = tuple(disk for disk in targets if disk not in entry.disks)
                made_s = entry.made_s
                copies.append(Snapshot(name, made_s, ends_s, missing, is_copy=True))
        return copies
