"""The snapshots of a container: copies of its folders, beside them.

    FOLDER.vmha-snapshots/TAG/tree

The tag has the container's UUID, so a new container in the same folders inherits none.
One without a UUID belongs to the container that has the folders.

A snapshot appears and disappears by a rename. A revert first makes new trees, then
moves all present ones into a snapshot, and only then puts the new ones in place. So
while the folders do not belong together one is missing, and no node can start the
container. After a kill the next revert finishes the work. All raise Refused.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import snapshot
from vmha.heartbeat.domain.container import moment, trees
from vmha.heartbeat.domain.container.folders import Folder, check_replaceable
from vmha.heartbeat.domain.container.moment import STAGE
from vmha.heartbeat.domain.container.tree_copy import TREE, TreeCopy
from vmha.heartbeat.domain.freeze import Standstill
from vmha.heartbeat.domain.snapshot import KEPT_S, Snapshot, Stopped
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import Work
from vmha.heartbeat.text.times import stamp

SHELF = ".vmha-snapshots"
UUID_FIELD = "uuid="
KEPT = "kept"
"""Marks on the first shelf that the open revert has kept all former trees."""


def snapshots(folders: Sequence[Folder], uuid: str) -> list[Snapshot]:
    """Return the snapshots of the container with a UUID, the newest first."""
    with _failing("the snapshots cannot be read"):
        every = snapshot.read({folder.target: _tags(folder) for folder in folders})
    return [kept for kept in every if _owner(kept) in ("", uuid)]


def owned(new: Snapshot, uuid: str) -> Snapshot:
    """Return a snapshot whose tag has the UUID in a container's definition, if any."""
    return new._replace(further=(UUID_FIELD + uuid,)) if uuid else new


def _owner(kept: Snapshot) -> str:
    fields = (field for field in kept.further if field.startswith(UUID_FIELD))
    return next(fields, "").removeprefix(UUID_FIELD)


def _tags(folder: Folder) -> dict[str, int]:
    shelf = Path(folder.source + SHELF)
    if not vfs.exists(shelf):
        os.stat(folder.source)  # without its storage nothing is known
        return {}
    whole = (place for place in shelf.iterdir() if vfs.exists(place / TREE))
    return {place.name: int(place.stat().st_mtime) for place in whole}


def create(
    folders: Sequence[Folder], new: Snapshot, standstill: Standstill | StopProof
) -> None:
    """Make a snapshot of a container that runs here, or is stopped."""
    with _failing("the snapshot cannot be written"), moment.staged(folders):
        copies = moment.take(folders, standstill, lambda _: None).copies
        for folder, copied in copies.items():
            _flush(copied.tree, folder, lambda _: None)
            _shelve(copied.tree, folder, new)


def _flush(tree: str, folder: Folder, say: Say) -> None:
    Work(partial(trees.flush_files, tree)).wait(Watch(f"flushing {folder.source}", say))


def delete(folders: Sequence[Folder], old: Snapshot) -> None:
    """Delete a snapshot."""
    having = [folder for folder in folders if vfs.exists(_place(folder, old))]
    with _failing("the snapshot cannot be deleted"), moment.staged(having):
        for folder in having:
            durable.rename(_place(folder, old), Path(folder.source + STAGE, TREE))
            with suppress(OSError):  # it has others
                os.rmdir(folder.source + SHELF)


class Reverting:
    """The reverts of one container, as ``reverting.Reverting``.

    ``taken`` has the paths of other guests. ``is_held``: a killed command has left the
    container stopped.
    """

    def __init__(
        self,
        folders: Sequence[Folder],
        uuid: str,
        taken: Mapping[str, str],
        stopped: Stopped,
        is_held: bool,
        say: Say,
    ) -> None:
        self._folders = folders
        self._uuid = uuid
        self._taken = taken
        self._stopped = stopped
        self._is_held = is_held
        self._say = say

    def check(self, wanted: Snapshot) -> None:
        """Raise Refused if the folders cannot be reverted to a snapshot."""
        if wanted.missing:
            raise Refused(
                f"nothing was changed: snapshot {wanted.name} does not have "
                f"{', '.join(wanted.missing)}, so the folders would not belong together"
            )
        for folder in self._folders:
            check_replaceable(folder.source, self._taken)

    def revert(self, wanted: Snapshot) -> Snapshot:
        """Revert to a snapshot; return the one with what the container had before."""
        self.check(wanted)
        with _failing("the guest was not changed"), moment.staged(self._folders):
            copies = {own.source: self._copied(own, wanted) for own in self._folders}
            mark = Path(self._folders[0].source + SHELF, KEPT)
            is_resumed = self._is_held and (vfs.exists(mark) or not self._is_whole())
            if not is_resumed:
                mark.unlink(missing_ok=True)
                durable.sync_name(mark)
            self._say("stopping the guest")
            unfinished = "the revert has not ended; repair this, then repeat it"
            with self._stopped(self._is_whole), _failing(unfinished):
                before = self._kept(is_resumed)
                mark.touch()
                durable.sync_name(mark)
                for source, tree in copies.items():
                    durable.rename(tree, source)
        with suppress(OSError):
            mark.unlink()
        return before

    def _is_whole(self) -> bool:
        return all(os.path.isdir(folder.source) for folder in self._folders)

    def _copied(self, folder: Folder, wanted: Snapshot) -> str:
        copied = TreeCopy(str(_place(folder, wanted) / TREE), folder.source + STAGE)
        with trees.written_back(folder.source + STAGE):
            Work(copied.capture).wait(moment.watch(folder, self._say))
            Work(copied.finish).wait(moment.watch(folder, self._say))
        _flush(copied.tree, folder, self._say)
        return copied.tree

    def _kept(self, is_resumed: bool) -> Snapshot:
        """Move the present trees into a snapshot; a killed revert has begun one."""
        known = snapshots(self._folders, self._uuid)
        now_s = max([time.time(), *(other.made_s + 1 for other in known)])
        before = owned(snapshot.before_revert(now_s, now_s + KEPT_S), self._uuid)
        rest = before._replace(name=f"interrupted-{stamp(now_s)}")
        if is_resumed:
            begun = (s for s in known if s.name.startswith(snapshot.BEFORE_REVERT))
            before = next(begun, before)
        present = [own for own in self._folders if os.path.lexists(own.source)]
        for folder in present:
            is_kept = vfs.exists(_place(folder, before) / TREE)
            _shelve(folder.source, folder, rest if is_kept else before)
        return before


def _place(folder: Folder, kept: Snapshot) -> Path:
    return Path(folder.source + SHELF, kept.tag)


def _shelve(tree: str, folder: Folder, kept: Snapshot) -> None:
    """Make a tree the folder's part of a snapshot."""
    place = _place(folder, kept)
    place.parent.mkdir(mode=0o700, exist_ok=True)
    place.mkdir(mode=0o700, exist_ok=True)
    for made in (place.parent, place):  # else the tree would be lost with them
        durable.sync_name(made)
    durable.rename(tree, place / TREE)
    os.utime(place, (kept.made_s, kept.made_s))
    durable.sync_folder(place)


@contextmanager
def _failing(result: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        reason = ": ".join(str(w) for w in (error.filename, error.strerror) if w)
        raise Refused(f"{result}: {reason}") from error
