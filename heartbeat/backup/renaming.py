"""Takes a guest's own copies into the folder of its new name; foreign ones stay.

Called by ``vmha rename``, and for a copy that comes back from off site. Only a copy's
record changes: ``verification.definition`` works the rename into its definition.
Functions raise AgentError or OSError, and can be repeated after a kill.
"""

from __future__ import annotations

import fcntl
import shlex
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.backup.hold import NAMES, UNFINISHED
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster.locks import lock_on_storage
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.container.trees import mounts_in
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import copies, live_restores, protection, restores, trials
from vmha.heartbeat.records.copies import DEFINITION, RECORD, Copy, Owner
from vmha.heartbeat.records.renames import Renaming, followed


def record(place: Path, guest: str, paths: Mapping[str, str]) -> Copy:
    """Give a copy the guest's present name and paths, unless it has them."""
    copy = copies.at(place)
    if copy.guest == guest:
        return copy
    disks = (d._replace(source=paths.get(d.source, d.source)) for d in copy.disks)
    origins = {
        file: origin._replace(path=paths.get(origin.path, origin.path))
        for file, origin in copy.origins.items()
    }
    return copies.noted(
        place,
        guest=guest,
        disks=tuple(disks),
        origins=origins,
        former_name=copy.former_name or copy.guest,
        renamed_paths=followed(copy.renamed_paths, paths),
    )


class BackupMove:
    """The copies of one rename; ``store`` is the guest's under its old name."""

    def __init__(self, store: Store, renaming: Renaming) -> None:
        self._store = store
        self._renaming = renaming
        self._owner = Owner(store.cluster, renaming.uuid)
        self.target = store.folder.with_name(name_for(renaming.new))

    def waiting(self) -> list[Copy]:
        """Return the copies to move, the newest first; refuse if one cannot move."""
        store = self._store
        protection.check_declared_mounts(store.settings.folder)
        every = store.read()
        if unreadable := store.unreadable(every):
            raise Refused(min(unreadable.values()))
        is_seen = vfs.exists(store.folder) or vfs.exists(self.target)
        if self._renaming.has_backups and not is_seen:
            raise Refused(f"{store.folder} is missing on this node: mount its storage")
        self._require_no_restore()
        self._arrived()  # an unreadable record there would stop the move halfway
        own = [copy for copy in every if self._owner.owns(copy)]
        if needed := live_restores.needed(store.folder, own):
            raise Refused(f"a live restore reads {max(needed)}: wait for its end")
        if own:
            self._require_movable()
        for copy in own:
            if vfs.exists(taken := self.target / copy.name):
                raise Refused(f"{taken} is another backup: move it away")
        read = [store.folder / copy.name / DEFINITION for copy in own]
        marks = vfs.glob(store.folder, NAMES + UNFINISHED)
        if any(map(_is_locked, [*read, *marks])):
            raise Refused(
                f"a backup of {store.guest} is being written, verified or sent: try "
                "again when that has ended"
            )
        return own

    def require_shared(self, context: Context, hosts: Iterable[str]) -> None:
        """Refuse if another host has copies that this one would leave behind."""
        folder = self._store.folder
        script = f"ls -d {shlex.quote(str(folder))}/{NAMES}/{RECORD} 2>/dev/null || :"
        answers = inventory.of_each(
            context, hosts, lambda host: inventory.run(context, host, script)
        )
        for host, answer in answers.items():
            if not all(vfs.exists(Path(path)) for path in answer.splitlines()):
                raise Refused(
                    f"{host} has backups in {folder} that this node lacks: mount the "
                    "same storage there on every node"
                )

    def carry_out(self, context: Context) -> None:
        """Move the newest first: a copy that waits never lacks one that it needs."""
        store = self._store
        guest = self._renaming.new
        drills = store.trials(context.notice)
        waiting = self.waiting()
        if waiting or drills:
            durable.make_folders(self.target, 0o700)
        self._keep_drills(context, drills)
        for copy in waiting:
            context.progress(f"moving the backup {copy.name}")
            durable.rename(store.folder / copy.name, self.target / copy.name)
        paths = self._renaming.paths
        arrived = [record(place, guest, paths) for place in self._arrived()]
        newest = copies.newest_verified(arrived)
        if newest and newest.offsite_s:
            # The timer sends it again: a new cluster looks only under the new name.
            copies.noted(self.target / newest.name, offsite_s=0.0, untidy="")
        with suppress(OSError):  # it may have foreign copies
            store.folder.rmdir()
        with suppress(OSError, AgentError):  # a cache, which a timer renews too
            folder = store.settings.folder
            moved = copies.read(folder, context.deadline(), guest).get(guest, [])
            protection.note(folder, guest, self._owner, moved)

    def _arrived(self) -> list[Path]:
        """Return its copies in the new folder, whichever name their records have."""
        places = sorted(
            file.parent for file in vfs.glob(self.target, f"{NAMES}/{RECORD}")
        )
        return [place for place in places if self._owner.owns(copies.at(place))]

    def _keep_drills(self, context: Context, drills: list[trials.Trial]) -> None:
        guest = self._renaming.new
        kept, _ = trials.read(self._store.settings.folder, context.deadline(), guest)
        for drill in reversed(drills):
            renamed = drill._replace(guest=guest)
            if renamed not in kept.get(guest, ()):
                trials.add(self.target, renamed)

    def _require_movable(self) -> None:
        for folder in (self._store.folder, self.target):
            if vfs.is_symlink(folder) or "." in mounts_in(str(folder)):
                raise Refused(
                    f"{folder} is a mount point or a link, so the backups cannot move: "
                    "make it a plain folder"
                )

    def _require_no_restore(self) -> None:
        """Its record has the old paths, and its previous disks have the old names."""
        for folder in (self._store.folder, self.target):
            is_open = restores.RestoreRecord(folder, self._store.cluster).read()
            if not (is_open or vfs.exists(folder / restores.FILE)):
                continue
            if folder == self.target:
                raise Refused(f"{folder} has an earlier guest's restore: move it away")
            guest = self._store.guest
            raise Refused(
                f"a restore of {guest} is still open: first run vmha backup confirm "
                f"{guest}, or vmha backup revert {guest}"
            )


def _is_locked(path: Path) -> bool:
    with suppress(FileNotFoundError), path.open("r+b") as file:
        return not lock_on_storage(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    return False
