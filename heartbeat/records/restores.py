"""The record of a guest's open restore, in its folder of copies: any node can read it.

Written and read by ``vmha backup restore``, ``confirm`` and ``revert``. Each cluster
has its own folder there, which also keeps the previous content of block devices and
firmware files:

    db1/restore-CLUSTER/restore.json ...
"""

from __future__ import annotations

import enum
import shutil
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.text.record import Record

FILE = "restore.json"
FORCE = "to begin a new restore, add --force"


class Phase(str, enum.Enum):
    """Where a restore is. Each phase is recorded before its work begins."""

    PREPARING = "preparing"  # new images are written; the guest has its own disks
    EXCHANGING = "exchanging"  # the guest must not start
    RESTORED = "restored"  # the guest may have run on the new disks
    REVERTING = "reverting"  # the guest must not start
    CLEANING = "cleaning"  # confirmed or reverted: only unused files are left


class Step(str, enum.Enum):
    """What is finished for one part. The next step may have begun."""

    OLD = "old"
    KEPT = "kept"
    NEW = "new"


class Kind(str, enum.Enum):
    """How a part is exchanged."""

    IMAGE = "image"
    DEVICE = "device"
    FIRMWARE = "firmware"
    FOLDER = "folder"

    @property
    def is_renamed(self) -> bool:
        """Return whether the new content is made beside the part, and gets its name."""
        return self in (Kind.IMAGE, Kind.FOLDER)


class Part(NamedTuple):
    """A disk or a firmware file of the guest, at ``path``.

    ``new`` is the file with what it gets, ``former`` the one that keeps what it had.
    ``has_former`` is False if it was lost before the restore. Then it gets ``owner``
    (user:group) and ``mode``. ``node`` is where the guest ran until the restore.
    """

    kind: Kind
    path: str
    new: str
    former: str
    owner: str = "0:0"
    mode: int = 0o600
    step: Step = Step.OLD
    has_former: bool = False
    node: str = ""


class Restore(NamedTuple):
    """A restore of a copy; ``notes`` say what it does not give back.

    ``may_have_run``: the disks may have more than the restore has put there.
    ``was_mixed``: the disks from before the restore do not belong together either.
    ``uuid`` is that in the guest's definition, None if it is not known. ``converted``
    is the text of the record in the first format from which this one was made.
    """

    copy: str
    phase: Phase
    parts: tuple[Part, ...]
    notes: tuple[str, ...] = ()
    may_have_run: bool = False
    was_mixed: bool = False
    uuid: str | None = None
    converted: str = ""

    @property
    def has_former(self) -> bool:
        """Return whether it keeps a previous disk."""
        return any(p.has_former and p.kind is not Kind.FIRMWARE for p in self.parts)

    @property
    def is_open(self) -> bool:
        """Return whether an exchange has begun and not ended."""
        return self.phase in (Phase.EXCHANGING, Phase.REVERTING)


FORMAT = Record("restore journal", Restore, 2, remedy=FORCE)


class RestoreRecord:
    """The record of one cluster in a guest's folder; each method raises Refused."""

    def __init__(self, guest_folder: Path, cluster: str) -> None:
        self.folder = guest_folder / f"restore-{name_for(cluster)}"
        self._file = self.folder / FILE

    def read(self) -> Restore | None:
        """Return the open restore, None if there is none."""
        return FORMAT.load(self._file)

    def write(self, restore: Restore) -> Restore:
        """Store a restore so that it survives a loss of power, and return it."""
        try:
            self.folder.mkdir(mode=0o700, exist_ok=True)
            FORMAT.save(self._file, restore)
            durable.sync_name(self.folder)
        except OSError as error:
            raise Refused(
                f"{self.folder} cannot be written: {error.strerror}; repair that, and "
                "repeat the command"
            ) from error
        return restore

    def remove_if_unused(self) -> None:
        """Delete the folder if a killed command has left it without any content."""
        with suppress(OSError):
            for draft in vfs.glob(self.folder, f"{FILE}.*.new"):
                draft.unlink()
            self.folder.rmdir()
            durable.sync_name(self.folder)

    def remove(self) -> None:
        """Delete all that is kept with the record, and the record last."""
        try:
            for file in vfs.glob(self.folder, "*"):
                if file != self._file:
                    file.unlink()
            durable.sync_name(self._file)
            self._file.unlink(missing_ok=True)
            durable.sync_name(self._file)  # NFS keeps the folder of an open file
            shutil.rmtree(self.folder, ignore_errors=True)
            durable.sync_name(self.folder)
        except OSError as error:
            reason = (
                f"{error.filename or self.folder} cannot be deleted: {error.strerror}"
            )
            raise Refused(reason) from error
