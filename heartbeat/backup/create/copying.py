"""Copies one running guest into the folder of copies, on the node where it runs.

Called by ``vmha backup``. The guest never waits for the folder, which may be slow, full
or gone: see ``job``.
"""

from __future__ import annotations

import hashlib
import time
from contextlib import suppress
from pathlib import Path
from typing import Callable, NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.restore.blocks import SUFFIX, BlockChecksums
from vmha.heartbeat.backup import hold
from vmha.heartbeat.backup.create import chain
from vmha.heartbeat.cluster.checkpoints import PREFIX, keep_only
from vmha.heartbeat.domain import disks, export, state
from vmha.heartbeat.domain.export import Export
from vmha.heartbeat.domain.job import CheckedWatch, Job, Scratch
from vmha.heartbeat.records.copies import (
    CHECKPOINT,
    DEFINITION,
    CopiedDisk,
    Copy,
    Origin,
    Owner,
)
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.domainxml.document import Document
    from vmha.agents.hypervisor.backups import Backups
    from vmha.heartbeat.domain.disks import SourceDisk
    from vmha.heartbeat.domain.freeze import Safeguard

Report = Callable[[str], None]


class Site(NamedTuple):
    """Where a copy is made: the guest's folder of copies, and files of this node.

    A copy that ``is_temporary`` is no backup, and leaves the guest's bitmaps alone.
    """

    folder: Path
    node: str
    owner: Owner
    compression: str = ""
    is_temporary: bool = False

    @property
    def guarded_folder(self) -> str:
        """Return the folder if guests need its storage, so that it must not fill up."""
        return str(self.folder) if self.is_temporary else ""

    @property
    def scratch(self) -> Scratch:
        """Return where QEMU keeps what the guest overwrites meanwhile."""
        return Scratch(self.node)


class Copier:
    """Makes one copy of one guest; ``say`` gets sentences about its progress."""

    def __init__(
        self, guest: str, site: Site, backups: Backups, guard: Safeguard, say: Report
    ) -> None:
        self._guest = guest
        self._site = site
        self._backups = backups
        self._guard = guard
        self._say = say
        self._origins: dict[str, Origin] = {}
        self._blocks: dict[str, bytes] = {}

    def copy(
        self, stored: Document | None, copies: Sequence[Copy], wants_full: str = ""
    ) -> Copy:
        """Return the new copy, verified; ``copies`` has the newest first.

        ``wants_full`` is the reason for a full copy that somebody wants, ``stored``
        the guest's definition. Raises AgentError; then nothing is left of it.
        """
        self._job = Job(self._guest, self._backups, self._site.scratch, stored)
        chosen = self._job.disks
        self._origins = origins_of(self._guest, chosen, self._say)
        if self._site.is_temporary:
            with hold.begun(self._site.folder, self._site.owner, ()) as place:
                return self._made(chain.Base(None), place)
        base = chain.base(copies, chosen, time.time())
        if wants_full:
            base = chain.Base(None, wants_full)
        if base.copy is not None:
            base = self._recorded(base.copy)
        # A killed backup may have left the checkpoint of a copy that never came.
        last = f"{PREFIX}{copies[0].name}" if copies else ""
        self._keep_only(last)
        taken = {name.removeprefix(PREFIX) for name in self._backups.checkpoints()}
        with hold.begun(self._site.folder, self._site.owner, copies, taken) as place:
            copy = self._made(base, place)
        self._keep_only(f"{PREFIX}{copy.name}", last)
        return copy

    def _keep_only(self, kept: str, last: str = "") -> None:
        for problem in keep_only(self._backups, self._job.recording, kept, last):
            self._say(f"{self._guest}: an old bitmap may be left: {problem}")

    def _recorded(self, last: Copy) -> chain.Base:
        """Make sure that libvirt has the changes since the last copy; else say why.

        libvirt looks into the disks only if it is given a checkpoint. Of a guest that
        is defined on this node it keeps those whose changes were lost, too.
        """
        try:
            content = (self._site.folder / last.name / CHECKPOINT).read_bytes()
            digest = hashlib.sha256(content).hexdigest()
            if last.checksums.get(CHECKPOINT, digest) != digest:
                return chain.Base(None, f"{last.name} is damaged")
            self._backups.restore_checkpoint(content.decode(errors="replace"))
        except (OSError, AgentError):
            reason = f"changes since {last.name} were lost, as when a node dies"
            return chain.Base(None, reason)
        return chain.Base(last)

    def _made(self, base: chain.Base, place: Path) -> Copy:
        name = place.name
        at_s = time.time()
        job = self._job
        parent = base.copy.name if base.copy else ""
        begins = "" if self._site.is_temporary else f"{PREFIX}{name}"
        try:
            self._site.scratch.prepare()
            with self._guard.frozen(self._backups, self._say):
                self._state = job.firmware(self._say)
                job.begin(begins, parent and f"{PREFIX}{parent}", name)
            with job.reading():
                copied = [self._copy_disk(disk, place, parent) for disk in job.disks]
            checkpoint = self._checkpoint(name)
        finally:
            if job.end():
                self._guard.done()  # else the guard goes on
        files = {DEFINITION: job.definition.encode(), **checkpoint, **self._blocks}
        return self._record(place, at_s, copied, files | self._state.contents, base)

    def _copy_disk(self, disk: SourceDisk, place: Path, parent: str) -> CopiedDisk:
        file = file_of(disk)
        shown = Export(self._job.socket, disk.target)
        if parent and disk.records_changes:
            shown = shown._replace(bitmap=place.name, previous=f"../{parent}/{file}")
        what = f"{self._guest}: {disk.target}"
        watch = CheckedWatch(
            what, self._say, self._site.scratch.check_room, self._site.guarded_folder
        )
        blocks = BlockChecksums()
        made = export.copy(
            shown, str(place / file), watch, self._site.compression, blocks.update
        )
        self._blocks[file + SUFFIX] = blocks.content(made[1])
        return CopiedDisk(disk.target, file, disk.source, disk.kind, *made)

    def _checkpoint(self, name: str) -> dict[str, bytes]:
        """Return the checkpoint's file, for the node where the guest runs next time."""
        checkpoint = f"{PREFIX}{name}"
        if checkpoint not in self._backups.checkpoints():
            return {}
        return {CHECKPOINT: disks.alone(self._backups.description(checkpoint)).encode()}

    def _record(
        self,
        place: Path,
        at_s: float,
        copied: list[CopiedDisk],
        files: dict[str, bytes],
        base: chain.Base,
    ) -> Copy:
        """Write the small files, and then the record: all is flushed and compared."""
        checksums = state.keep(place, files)
        copy = Copy(
            self._guest,
            place.name,
            at_s,
            self._site.node,
            tuple(copied),
            sum(one.stat().st_blocks * 512 for one in place.iterdir()),
            base.copy.name if base.copy else "",
            base.reason,
            self._guard.frozen_s,
            cluster=self._site.owner.cluster,
            uuid=self._site.owner.uuid or "",
            verified_s=time.time(),
            checksums=checksums,
            origins={**self._origins, **self._state.origins},
            left_out=", ".join([*self._job.left_out, *self._state.left_out]),
        )
        state.record(place, copy)
        return copy


def origins_of(
    guest: str, chosen: Sequence[SourceDisk], say: Report
) -> dict[str, Origin]:
    """Return what a restore needs to know of the images if they are lost."""
    found = {}

    def task(_: Work) -> None:
        for disk in chosen:
            with suppress(OSError):  # an image on the network has no path
                found[file_of(disk)] = own = state.origin(disk.source)
                with suppress(Refused):  # its content is copied all the same
                    options = images.options(disk.source, disk.kind)
                    found[file_of(disk)] = own._replace(options=options)

    Work(task).wait(Watch(f"{guest}: reading its images", say))
    return found


def file_of(disk: SourceDisk) -> str:
    """Return the name of a disk's image in a copy."""
    return f"{disk.target}.{images.COPIED}"
