"""Copies one running guest into the folder of copies, on the node where it runs.

Called by ``vmha backup``. The guest never waits for the folder, which may be slow, full
or gone: QEMU shows the disks of one moment, and keeps what the guest overwrites in
files of this node (``SCRATCH``). If these take too much room, the backup gives way.
"""

from __future__ import annotations

import os
import shutil
import time
from pathlib import Path
from typing import Callable, NamedTuple

from vmha.agents.domainxml import document, firmware
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.backup import access, disks, hold, images
from vmha.heartbeat.backup.create import chain
from vmha.heartbeat.backup.definition import resolved
from vmha.heartbeat.backup.images import Export
from vmha.heartbeat.backup.progress import SPARE_BYTES
from vmha.heartbeat.backup.safeguard import GaveWay
from vmha.heartbeat.cluster.checkpoints import PREFIX, keep_only
from vmha.heartbeat.records.copies import (
    CHECKPOINT,
    DEFINITION,
    NVRAM,
    RECORD,
    TPM,
    CopiedDisk,
    Copy,
    Owner,
)
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.hypervisor.backups import Backups
    from vmha.heartbeat.backup.disks import Disk
    from vmha.heartbeat.backup.safeguard import Safeguard

SCRATCH = "/var/lib/vmha/backup"
SOCKET = "vmha.sock"  # no longer than libvirt's monitor.sock beside it
STALLS_S = 300.0

Report = Callable[[str], None]


class Site(NamedTuple):
    """Where a copy is made: the guest's folder of copies, and files of this node."""

    folder: Path
    node: str
    owner: Owner
    scratch: Path = Path(SCRATCH)
    spare_bytes: int = SPARE_BYTES

    @property
    def mark(self) -> str:
        """Return what only the XML of vmha's jobs contains: their scratch folder."""
        return f"{self.scratch}/"

    def check_room(self) -> None:
        """Raise GaveWay before the files for overwritten data have no room left.

        QEMU would pause the guest.
        """
        free = shutil.disk_usage(self.scratch).free
        if free < self.spare_bytes:
            raise GaveWay(
                f"{self.scratch} on {self.node} has only {size(free)} free, "
                f"and a backup needs {size(self.spare_bytes)}"
            )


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
        self._left_out = ""
        self._socket = ""

    def copy(self, copies: Sequence[Copy], wants_full: str = "") -> Copy:
        """Return the new copy, not verified yet; ``copies`` has the newest first.

        ``wants_full`` is the reason for a full copy that somebody wants. Raises
        AgentError; then nothing is left of it.
        """
        self._clear()
        definition = self._backups.definition()
        running = document.parse(self._backups.running_definition(), self._guest)
        self._socket = str(access.own_folder(running.child("name")) / SOCKET)
        chosen, left_out = disks.chosen(resolved(running, self._backups.uri))
        if not chosen:
            raise Refused(f"guest {self._guest} has no disk that can be copied")
        chosen = [
            one._replace(is_old=one.records_changes and images.is_old(one.source))
            for one in chosen
        ]
        self._left_out = ", ".join(left_out)
        base = chain.base(copies, chosen, time.time())
        if wants_full:
            base = chain.Base(None, wants_full)
        if base.copy is not None:
            base = self._recorded(base.copy)
        # A killed backup may have left the checkpoint of a copy that never came.
        last = f"{PREFIX}{copies[0].name}" if copies else ""
        self._keep_only(chosen, last)
        taken = {name.removeprefix(PREFIX) for name in self._backups.checkpoints()}
        with hold.begun(self._site.folder, self._site.owner, copies, taken) as place:
            copy = self._made(definition, chosen, base, place)
        self._keep_only(chosen, f"{PREFIX}{copy.name}", last)
        return copy

    def _keep_only(self, chosen: list[Disk], kept: str, last: str = "") -> None:
        paths = {one.target: one.source for one in chosen if one.records_changes}
        for problem in keep_only(self._backups, paths, kept, last):
            self._say(f"{self._guest}: an old bitmap may be left: {problem}")

    def _clear(self) -> None:
        """End the job that a killed backup of this guest has left; raises Refused."""
        self._backups.end(self._site.mark)
        # libvirt would let ours wait, with the guest frozen, and begin it too late.
        if self._backups.job():
            raise Refused(
                f"libvirt has another backup job of guest {self._guest}: wait for its "
                "end, or end it with virsh domjobabort"
            )

    def _recorded(self, last: Copy) -> chain.Base:
        """Make sure that libvirt has the changes since the last copy; else say why.

        libvirt looks into the disks only if it is given a checkpoint. Of a guest that
        is defined on this node it keeps those whose changes were lost, too.
        """
        try:
            text = (self._site.folder / last.name / CHECKPOINT).read_text("utf-8")
            self._backups.restore_checkpoint(text)
        except (OSError, AgentError):
            reason = f"changes since {last.name} were lost, as when a node dies"
            return chain.Base(None, reason)
        return chain.Base(last)

    def _made(
        self, definition: str, chosen: list[Disk], base: chain.Base, place: Path
    ) -> Copy:
        name, at_s = place.name, time.time()
        parent = base.copy.name if base.copy else ""
        try:
            self._begin(chosen, name, parent)
            self._transfer(chosen, place, parent)
            self._keep_checkpoint(place, name)
        finally:
            if self._backups.end(self._site.mark):
                self._guard.done()  # else the guard goes on
        self._keep_state(place, definition)
        return self._record(place, name, at_s, chosen, base)

    def _begin(self, chosen: list[Disk], name: str, parent: str) -> None:
        """Start the job, if possible while the guest's file systems stand still."""
        access.make_searchable(self._site.scratch.parent, self._site.scratch)
        self._site.check_room()
        scratch = str(self._site.scratch / f"{self._guest}-")
        base = f"{PREFIX}{parent}" if parent else ""
        job = disks.backup_xml(chosen, self._socket, scratch, base, name)
        checkpoint = disks.checkpoint_xml(chosen, f"{PREFIX}{name}")
        with self._guard.frozen(self._backups, self._say):
            self._backups.begin(job, checkpoint)

    def _transfer(self, chosen: list[Disk], place: Path, parent: str) -> None:
        """Copy all disks; raises GaveWay if the cluster has ended the job meanwhile."""
        try:
            for disk in chosen:
                self._copy_disk(disk, place, parent)
        except Refused as error:
            if isinstance(error, GaveWay) or self._site.mark in self._backups.job():
                raise
        if self._site.mark not in self._backups.job():
            raise GaveWay("the cluster needed the guest")

    def _copy_disk(self, disk: Disk, place: Path, parent: str) -> None:
        file = f"{disk.target}.{images.COPIED}"
        target = str(place / file)
        watch = _Watch(self._site, self._say, f"{self._guest}: copying {disk.target}")
        if parent and disk.records_changes:
            export = Export(self._socket, disk.target, place.name)
            images.copy_changes(export, target, f"../{parent}/{file}", watch)
        else:
            export = Export(self._socket, disk.target)
            images.copy(export.image, "raw", target, watch)

    def _keep_checkpoint(self, place: Path, name: str) -> None:
        """Keep the checkpoint for the node where the guest runs next time."""
        checkpoint = f"{PREFIX}{name}"
        if checkpoint in self._backups.checkpoints():
            text = disks.alone(self._backups.description(checkpoint))
            (place / CHECKPOINT).write_text(text, "utf-8")

    def _keep_state(self, place: Path, definition: str) -> None:
        """Keep what a guest has besides its disks: definition, UEFI variables, TPM."""
        write_atomically(str(place / DEFINITION), definition)
        parsed = document.parse(definition, self._guest)
        nvram = firmware.nvram_path(parsed)
        if nvram and os.path.isfile(nvram):
            shutil.copyfile(nvram, place / NVRAM)
        tpm = Path(firmware.TPM_FOLDER, parsed.text_at("uuid"))
        is_moved = firmware.tpm_source(parsed)  # then libvirt's folder has an old state
        if firmware.has_emulated_tpm(parsed) and not is_moved and tpm.is_dir():
            shutil.copytree(tpm, place / TPM)

    def _record(
        self, place: Path, name: str, at_s: float, chosen: list[Disk], base: chain.Base
    ) -> Copy:
        """Write the record, which makes the copy whole."""
        copied = []
        for disk in chosen:
            file = f"{disk.target}.{images.COPIED}"
            size = images.size_bytes(str(place / file))
            copied.append(CopiedDisk(disk.target, file, disk.source, disk.kind, size))
        copy = Copy(
            self._guest,
            name,
            at_s,
            self._site.node,
            tuple(copied),
            sum(one.stat().st_blocks * 512 for one in place.iterdir()),
            base.copy.name if base.copy else "",
            base.reason,
            self._guard.frozen_s,
            left_out=self._left_out,
            cluster=self._site.owner.cluster,
            uuid=self._site.owner.uuid or "",
        )
        write_atomically(str(place / RECORD), copy.text())
        return copy


class _Watch:
    """Looks after a backup while a disk is copied."""

    def __init__(self, site: Site, say: Report, what: str) -> None:
        self._site = site
        self._say = say
        self._what = what
        self._share = -1.0
        self._moved_s = time.monotonic()

    def __call__(self, share: float) -> None:
        """Report the share that is done; raises GaveWay if nothing goes on."""
        self._site.check_room()
        if share != self._share:
            self._share, self._moved_s = share, time.monotonic()
            self._say(f"{self._what}: {100 * share:.0f} %")
        if time.monotonic() - self._moved_s > STALLS_S:
            raise GaveWay(f"{self._site.folder} has taken no data for {STALLS_S:.0f} s")
