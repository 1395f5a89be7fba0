"""Restore in place: a copy's images take the place of the guest's own.

Called by ``vmha backup restore`` on a node that has the guest's disks. The images are
made first, beside the guest's own, while it still runs. Then it is stopped everywhere,
its disks are exchanged (``exchange``), and it starts again. Its former disks stay until
somebody confirms or reverts. What is under way is written down in the guest's folder of
copies, so that a restore that was killed is finished, or taken back, by the next
command.
"""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Callable, NamedTuple

from vmha.agents.domainxml import firmware
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.backup import disks, images, verification
from vmha.heartbeat.backup.hold import exclusive, held
from vmha.heartbeat.backup.progress import Watch
from vmha.heartbeat.backup.restore import exchange
from vmha.heartbeat.backup.restore.exchange import FORMER, NEW, Progress, progress
from vmha.heartbeat.records.copies import NVRAM, TPM
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from vmha.agents.domainxml.document import Document
    from vmha.heartbeat.records.copies import CopiedDisk, Copy

STATE, LOCK = "restore.json", "restore.lock"

Say = Callable[[str], None]
Stopped = Callable[[Callable[[], bool]], "AbstractContextManager[None]"]


class Restore(NamedTuple):
    """A restore that was begun: of which copy, which disks, and when it was done.

    ``paths`` are as ``exchange`` takes them. ``done_s`` is 0.0 until the guest has its
    new disks. Once it is confirmed, its former ones are no use any more.
    """

    copy: str
    paths: tuple[str, ...]
    began_s: float
    done_s: float = 0.0
    is_confirmed: bool = False


class Restoring:
    """The restores of one guest; ``folder`` is its folder of copies.

    ``stopped`` keeps the guest stopped on all nodes while the context is open
    (``cluster.downtime``). ``definition`` returns the one with which it starts next.
    """

    def __init__(
        self,
        folder: Path,
        definition: Callable[[], Document],
        stopped: Stopped,
        say: Say,
    ) -> None:
        self._definition = definition
        self._folder = folder
        self._stopped = stopped
        self._say = say

    def state(self) -> Restore | None:
        """Return the restore that is under way, or not confirmed yet."""
        try:
            pairs = json.loads((self._folder / STATE).read_text("utf-8"))
        except FileNotFoundError:
            return None
        restore = Restore(**{**pairs, "paths": tuple(pairs["paths"])})
        if restore.is_confirmed:  # a killed command has not deleted everything
            self._forget(restore, FORMER)
            return None
        return restore

    def restore(self, copy: Copy) -> None:
        """Put the images of a copy in the place of the guest's own.

        Raises Refused; the guest then runs on as it was.
        """
        with exclusive(self._folder / LOCK):
            self._restore(copy)

    def _restore(self, copy: Copy) -> None:
        before = self.state()
        if before is not None and before.done_s:
            raise Refused(
                f"the disks from before the restore of {before.copy} are still there: "
                "confirm or revert that restore first"
            )
        if before is not None:
            self._finish(before)  # a killed command has got as far as the exchange
            raise Refused(
                f"the restore of {before.copy}, which was killed, is finished"
            )
        with held(self._folder, copy.name):
            pairs = dict(self._sources(copy))
            restore = Restore(copy.name, tuple(pairs), time.time())
            for path in pairs:
                if os.path.lexists(f"{path}.{FORMER}"):
                    raise Refused(
                        f"{path}.{FORMER} is from a restore whose record is lost: move "
                        "it away, or delete it"
                    )
            self._say(f"verifying {copy.name}")
            verification.check_chain(self._folder, copy.name)
            try:
                for path, make in pairs.items():
                    make(f"{path}.{NEW}")
                self._write(restore)
            except (OSError, AgentError) as error:
                exchange.remove(restore.paths, NEW)
                raise Refused(f"the guest was not changed: {_reason(error)}") from error
            except KeyboardInterrupt:
                self._forget(restore, NEW)
                raise
            self._finish(restore)

    def _sources(self, copy: Copy) -> Iterator[tuple[str, Callable[[str], None]]]:
        """Yield the path of each file that is replaced, and what makes the new one."""
        place, definition = self._folder / copy.name, self._definition()
        _check_fit(copy, definition)
        for disk in copy.disks:
            file, source = place / disk.file, disk.source
            if exchange.is_device(source) and disk.kind == exchange.RAW:
                path = exchange.stand_in(self._folder, disk.target)
                yield path, self._content(disk, file)
            elif os.path.isfile(source):
                # A link may be this node's alone.
                yield os.path.realpath(source), self._image(file, source, disk.kind)
            else:
                raise Refused(
                    f"disk {disk.target} ({source or 'on the network'}) is no file or "
                    "raw block device on this node and cannot be exchanged; restore "
                    "the guest beside this one with --as NAME --disks FOLDER, or write "
                    "the copy into the disk with qemu-img (RBD: docs/storage.md)"
                )
        for own, copied in _firmware(place, definition):
            if copied.exists() and os.path.isfile(own):
                yield os.path.realpath(own), partial(_like, own, copied)

    def _image(self, file: Path, source: str, kind: str) -> Callable[[str], None]:
        def make(new: str) -> None:
            watch = Watch(source, self._say, os.path.dirname(new))
            Path(new).touch(0o600)  # nobody else reads it while it is written
            images.copy(str(file), images.COPIED, new, watch, kind)
            _owned_like(source, new)

        return make

    def _content(self, disk: CopiedDisk, file: Path) -> Callable[[str], None]:
        """Return what prepares a block device, which can only be written later."""

        def make(new: str) -> None:
            free = shutil.disk_usage(self._folder).free
            if free < disk.size_bytes:
                raise Refused(
                    f"{self._folder} has {size(free)} free, and to keep what "
                    f"{disk.source} has now may need {size(disk.size_bytes)}"
                )
            exchange.prepare(disk.source, disk.size_bytes, str(file), new)

        return make

    def _finish(self, restore: Restore) -> None:
        """Stop the guest, exchange its disks and start it; continues after a kill."""
        self._say("stopping the guest")
        is_exchanged = False
        try:
            with self._stopped(lambda: progress(restore.paths) is not Progress.PARTLY):
                self._check_unused(restore)
                exchange.put_in(restore.paths, self._say)
                is_exchanged = True
        except AgentError:
            if progress(restore.paths) is Progress.NOT_BEGUN:
                self._forget(restore, NEW)
            raise
        finally:
            # Also if the guest does not start, or Ctrl-C has waited for its start.
            if is_exchanged:
                self._write(restore._replace(done_s=time.time()))

    def _check_unused(self, restore: Restore) -> None:
        """Raise Refused while any emulator of any node has an image open."""
        for path in restore.paths:
            exchange.check_present(path)
            holder = images.lock(path) if os.path.exists(path) else ""
            if holder:
                raise Refused(f"{path} may still be in use: {holder}")

    def revert(self) -> None:
        """Give the guest the images back that it had before the restore."""
        with exclusive(self._folder / LOCK):
            restore = self._known()
            with self._stopped(lambda: progress(restore.paths) is not Progress.PARTLY):
                self._check_unused(restore)
                exchange.take_back(restore.paths, self._say)
                self._forget(restore, NEW)

    def confirm(self) -> None:
        """Delete the images that the guest had before the restore."""
        with exclusive(self._folder / LOCK):
            restore = self._known()
            if not restore.done_s:
                raise Refused(
                    f"the restore of {restore.copy} has not ended: repeat it first"
                )
            if progress(restore.paths) is not Progress.DONE:
                raise Refused("a revert was killed: repeat it first")
            self._write(restore._replace(is_confirmed=True))
            self._forget(restore, FORMER)

    def _known(self) -> Restore:
        restore = self.state()
        if restore is None:
            raise Refused("there is no restore to confirm or revert")
        return restore

    def _forget(self, restore: Restore, suffix: str) -> None:
        """Delete what the restore has left, when it is taken back or confirmed."""
        exchange.remove(restore.paths, suffix)
        (self._folder / STATE).unlink(missing_ok=True)

    def _write(self, restore: Restore) -> None:
        try:
            write_atomically(str(self._folder / STATE), json.dumps(restore._asdict()))
        except OSError as error:
            raise Refused(
                f"{self._folder} cannot be written: {error.strerror}; repair that, and "
                "repeat the command"
            ) from error


def _firmware(place: Path, definition: Document) -> Iterator[tuple[str, Path]]:
    """Yield the files of UEFI variables and TPM state, each with that of the copy.

    A key to the old disks may be sealed in the old state. A state that is not
    persistent is deleted by the stop.
    """
    yield firmware.nvram_path(definition), place / NVRAM
    if firmware.keeps_tpm_state(firmware.with_kept_tpm(definition)):
        own = Path(firmware.TPM_FOLDER, definition.text_at("uuid"))
        for copied in (place / TPM).glob("*/*.permall"):
            yield str(own / copied.relative_to(place / TPM)), copied


def _check_fit(copy: Copy, definition: Document) -> None:
    """Raise Refused unless the guest has the same disks as when it was copied.

    An old path may be another guest's by now. A restored image is neither encrypted nor
    an overlay: a backing store would show through where the guest had zeros.
    """
    now = {(one.target, one.source, one.kind) for one in disks.chosen(definition)[0]}
    then = {(one.target, one.source, one.kind) for one in copy.disks}
    instead = "restore the guest beside this one with --as"
    for target, _, _ in sorted(now ^ then):
        raise Refused(
            f"disk {target} was added, removed, moved or converted since {copy.name}: "
            f"give the guest the disks in that copy's domain.xml, or {instead}"
        )
    for disk in copy.disks:
        for part in (".//encryption", "backingStore/source"):
            if definition.parts(f"devices/disk/target[@dev='{disk.target}']/../{part}"):
                raise Refused(
                    f"the definition of disk {disk.target} has <encryption> or "
                    f"<backingStore>, and a restored image has neither: {instead}"
                )


def _like(old: str, source: Path, new: str) -> None:
    Path(new).touch(0o600)
    shutil.copyfile(source, new)
    _owned_like(old, new)


def _owned_like(old: str, new: str) -> None:
    """Give a file the owner and mode of the one that it replaces."""
    status = os.stat(old)
    os.chown(new, status.st_uid, status.st_gid)
    os.chmod(new, status.st_mode & 0o7777)


def _reason(error: Exception) -> str:
    return error.strerror or "" if isinstance(error, OSError) else str(error)
