"""The journal of a run, and the removal of what it has made.

The journal is written before anything is made. Guest and folder have a random name, so
nothing of the cluster's owner can be taken for them.
"""

from __future__ import annotations

import re
import secrets
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.acceptance import counter
from vmha.heartbeat.acceptance.commands import OK, Commands
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.text.record import Record

FOLDER = Path("/var/lib/vmha/acceptance")
MEMORY = "128M"
_GUEST = re.compile(r"acceptance-[0-9a-f]{8}")


class Journal(NamedTuple):
    """``folder`` is shared, and gets a subfolder with the guest's name.

    ``is_creating``: ``vmha create`` was not seen to end. ``is_restoring``: a restore
    may be open.
    """

    guest: str
    storage: str = ""
    folder: str = ""
    is_creating: bool = False
    is_restoring: bool = False

    @property
    def scratch(self) -> Path:
        """Return the folder for the guest's backups and its moved disk."""
        return Path(self.folder, self.guest)


JOURNAL = Record("acceptance run", Journal)


def new_guest() -> str:
    """Return a name for the throw-away guest."""
    return f"acceptance-{secrets.token_hex(4)}"


def read() -> Journal | None:
    """Return the journal of a run that has not cleaned up; raises BadRecord."""
    path = FOLDER / "run.json"
    journal = JOURNAL.load(path)
    if journal and not _GUEST.fullmatch(journal.guest):
        raise JOURNAL.damaged(path, f"{journal.guest!r} is no throw-away guest")
    return journal


def write(journal: Journal) -> Journal:
    """Store the journal, and return it."""
    durable.make_folders(FOLDER)
    JOURNAL.save(FOLDER / "run.json", journal)
    return journal


def prepare_create(journal: Journal) -> list[str]:
    """Write the guest's image, and return the command line that makes the guest."""
    image = FOLDER / "counter.raw"
    image.write_bytes(counter.image())
    words = ["create", journal.guest, f"--image={image}", "--network=none"]
    words += ["--cpu=1", f"--memory={MEMORY}"]
    if journal.storage:
        words.append(f"--storage={journal.storage}")
    return words


def remove(
    commands: Commands, journal: Journal, is_being_deleted: Callable[[str], object]
) -> None:
    """Delete guest, folder and journal; raises AgentError, NotRun or OSError."""
    context = commands.context
    guest = journal.guest
    if journal.is_creating:
        if guest not in context.view().guests:
            # Only a second vmha create deletes what a killed one has left.
            commands.change(*prepare_create(journal), "--no-start")
        journal = write(journal._replace(is_creating=False))
    is_guest = guest in context.view().guests
    if is_guest:
        _end_open_work(commands, journal)
    if is_guest or is_being_deleted(guest):
        removal = commands.change("remove", guest, "--delete-disks")
        for path, why in removal.plan.get("keeps", {}).items():
            if not (journal.folder and Path(path).is_relative_to(journal.scratch)):
                raise Refused(f"{path} stays ({why}): delete it yourself")
    if journal.folder and vfs.exists(journal.scratch):
        _delete_own_files(journal)
        if vfs.exists(journal.scratch):
            context.notice(f"warning: {journal.scratch} stays: it has other files")
    shutil.rmtree(FOLDER)


def _delete_own_files(journal: Journal) -> None:
    """Delete what has the guest's name, and the run's folders if they are then empty.

    Other guests may be there: ``vmha create`` chooses the folder of the existing disks.
    """
    folders = [journal.scratch / name for name in ("backups", "disks")]
    for folder in folders:
        for path in list(vfs.glob(folder, f"*{journal.guest}*")):
            if vfs.is_dir(path):
                shutil.rmtree(path)
            else:
                path.unlink()
    for folder in (*folders, journal.scratch):
        if vfs.is_dir(folder) and not any(folder.iterdir()):
            folder.rmdir()


def _end_open_work(commands: Commands, journal: Journal) -> None:
    """Delete the second copy of the disk that a restore or a move keeps."""
    guest = journal.guest
    if journal.is_restoring:
        # Both fail if the restore has not begun. If it is still open, remove says so.
        confirmation = commands.run("backup", "confirm", guest, "--yes")
        if confirmation.code != OK:
            commands.run("backup", "revert", guest, "--yes")
    for flag in ("--abort", "--confirm"):  # after the switch, --abort finishes a move
        move = storage_moves.read(commands.context.view().cib.meta(guest))
        if move and move.has_switched == (flag == "--confirm"):
            commands.require("move", guest, flag, "--yes")
