"""Brings an off-site copy, with those that it needs, back into the folder of copies.

Called by ``vmha backup fetch``. Each copy is verified in a folder of its own before it
takes its place, so nothing damaged arrives. A sound copy that is here stays untouched.
"""

from __future__ import annotations

import math
import os
import shutil
import time
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import renaming, verification
from vmha.heartbeat.backup.create.node import guest_folder
from vmha.heartbeat.backup.offsite import owners
from vmha.heartbeat.backup.offsite.repository import Busy, Repository, Snapshot
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import RECORD
from vmha.heartbeat.storage.progress import Say, Watch

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.backup.store import Store


class Wanted(NamedTuple):
    """Which copy to fetch: the newest up to a moment, or exactly the one ``name``.

    With ``is_foreign`` it may be anybody's; ``owner`` then chooses among several.
    """

    until_s: float = math.inf
    name: str = ""
    is_foreign: bool = False
    owner: str = ""


class Fetched(NamedTuple):
    """The copy that can be restored now, and those that were brought back for it.

    ``failures`` say why newer ones cannot be used.
    """

    copy: str
    names: list[str]
    failures: list[str]


def fetch(store: Store, wanted: Wanted, say: Say) -> Fetched:
    """Fetch the newest wanted copy that comes back sound; raises AgentError."""
    guest_folder(store.settings.folder, store.guest)
    repository = Repository(store.settings.offsite_file)
    snapshots = _candidates(repository, store, wanted)
    stage = store.folder.with_name(f".fetched-{store.folder.name}")
    way = _Way(repository, store, stage, say)
    failures = []
    with exclusive(stage.with_name(f"{stage.name}.lock"), "fetches its backups"):
        for snapshot in snapshots:
            try:
                way.bring(snapshot)
            except Busy:
                raise
            except Refused as error:
                failures.append(f"the off-site backup {snapshot.copy} failed: {error}")
            except OSError as error:
                raise Refused(f"{store.folder} cannot be written: {error}") from error
            else:
                return Fetched(snapshot.copy, way.names, failures)
    others = f"; so did {len(failures) - 1} older ones" if failures[1:] else ""
    raise Refused(failures[0] + others)


def _candidates(repository: Repository, store: Store, wanted: Wanted) -> list[Snapshot]:
    """Return the snapshots that fit, the newest first; raises Refused for none."""
    every = owners.listed(repository, store)
    if not every:
        raise Refused("the repository has no backup of a guest with this name")
    if wanted.is_foreign:
        known = [owners.identified(repository, one) for one in every]
        found = owners.chosen(known, wanted.owner)
    else:
        found = owners.own(repository, every, store.owner)
    if not found:
        reason = "the off-site backups with this name are of another guest or cluster"
        raise Refused(f"{store.unknown or reason}; to fetch one anyway, add --foreign")
    named = [one for one in found if one.copy == wanted.name]
    fitting = named or [one for one in found if one.at_s <= wanted.until_s]
    if not fitting:
        raise Refused(f"no off-site backup is that old; the oldest is {found[-1].copy}")
    return fitting


class _Way:
    """The way of copies from the repository over the ``stage`` into the folder."""

    def __init__(
        self, repository: Repository, store: Store, stage: Path, say: Say
    ) -> None:
        self._repository = repository
        self._store = store
        self._stage = stage
        self._say = say
        self._sound: set[str] = set()
        self.names: list[str] = []

    def bring(self, snapshot: Snapshot) -> None:
        """Make a snapshot's copy restorable, the full one first; raises Refused."""
        for place in snapshot.places:
            name = os.path.basename(place)
            if name not in self._sound and not self._is_here(snapshot, name):
                try:
                    shutil.rmtree(self._stage, ignore_errors=True)  # of a killed one
                    _take_in(self._staged(snapshot, place), self._store.folder / name)
                finally:
                    shutil.rmtree(self._stage, ignore_errors=True)
                self.names.append(name)
            self._sound.add(name)

    def _is_here(self, snapshot: Snapshot, name: str) -> bool:
        """Return whether the folder has a copy, and it is sound now."""
        try:
            copy = copies.at(self._store.folder / name)
        except Refused:
            if reason := self._store.unreadable().get(name):
                raise Refused(reason) from None  # it may be anybody's copy
            return False
        if snapshot.is_tagged and copy.cluster and not snapshot.owner.owns(copy):
            raise Refused(f"the folder has a backup {name} of another guest")
        return self._store.reread(copy, self._say).is_verified

    def _staged(self, snapshot: Snapshot, place: str) -> Path:
        """Restore one copy to the stage, verify it, and return its folder there."""
        guest = self._store.guest
        staged = self._stage / place.lstrip("/")
        record = self._repository.text(snapshot, f"{place}/{RECORD}")
        where = f"the record of the off-site backup {staged.name}"
        size_bytes = copies.FORMAT.read(record, where).size_bytes
        self._stage.mkdir(mode=0o700, exist_ok=True)
        watch = Watch(f"{guest}: fetching {staged.name}", self._say)
        self._repository.restore(snapshot, place, self._stage, watch, size_bytes)
        renaming.record(staged, guest, self._store.former.paths)
        copy = copies.noted(staged, offsite_s=time.time(), untidy="")
        for name in self._sound:  # an image names the one that it builds on
            (staged.parent / name).symlink_to(self._store.folder / name)
        copy = verification.verified(copy, staged.parent, self._say)
        if not copy.is_verified:
            raise Refused(f"{copy.name} came back damaged: {copy.damage}")
        return staged


def _take_in(staged: Path, place: Path) -> None:
    """Move a verified copy to its place; it appears at once and whole.

    A damaged one that is there gets the files one by one, and the record last.
    """
    durable.sync_tree(staged)
    durable.sync_name(place.parent)
    if not vfs.exists(place):
        durable.rename(staged, place)
        return
    files = [one for one in vfs.rglob(staged, "*") if not vfs.is_dir(one)]
    for file in sorted(files, key=lambda one: one == staged / RECORD):
        target = place / file.relative_to(staged)
        durable.make_folders(target.parent, 0o700)
        durable.rename(file, target)
