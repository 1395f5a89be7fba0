"""The folder in which a new guest's files are written, until the cluster has the guest.

Used by ``vmha create`` and ``vmha clone``, each with its own prefix of the name.

It is on the guest's storage, so every node finds what a killed command has left. Files
leave it only after their sizes and times are recorded there. They are taken back only
while all still have these: a guest may have run on them since.
"""

from __future__ import annotations

import os
import shutil
import stat
import uuid
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage.images import written
from vmha.heartbeat.text.record import Record

RECORD = ".published.json"
TPM_STATE = "tpm2-00.permall"


class Published(NamedTuple):
    """The size and the time of change (ns) of each file or tree, by its name."""

    files: dict[str, list[int]]
    tpm_uuid: str = ""  # of a guest that brings the state of its TPM


FORMAT = Record("files of a new guest", Published, is_stamped=True)


class Staging(NamedTuple):
    """One attempt to make a guest. Methods raise OSError or AgentError."""

    folder: Path

    def publish(self, paths: Collection[str], tpm_uuid: str = "") -> None:
        """Give the files their final paths; one that was not written stays missing."""
        has_tpm = bool(tpm_uuid) and vfs.exists(self.folder / TPM_STATE)
        tpm = tpm_file(tpm_uuid)
        targets = list(paths)
        if has_tpm:
            targets.append(str(tpm))
        require_free(targets)
        durable.sync_tree(self.folder)
        names = [Path(path).name for path in paths]
        stamps = {name: s for name in names if (s := _stamp(self.folder / name))}
        published = Published(stamps, tpm_uuid if has_tpm else "")
        FORMAT.save(self.folder / RECORD, published)
        if has_tpm:  # on another mount; libvirt gives the inner folder to swtpm
            durable.make_folders(tpm.parent, 0o700)
            tpm.parent.parent.chmod(0o711)
            with written(str(tpm)):
                tpm.write_bytes((self.folder / TPM_STATE).read_bytes())
        for name in stamps:
            (self.folder / name).rename(self.folder.parent / name)
        durable.sync_folder(self.folder.parent)

    def published(self) -> list[Path]:
        """Return the files that have left this folder; none if one has changed."""
        stamps = self._stamps()
        return [*stamps] if _are_unchanged(stamps) else []

    def has_changed(self) -> bool:
        """Return whether a guest may have run on the published files."""
        return not _are_unchanged(self._stamps())

    def used_bytes(self) -> int:
        """Return the room that ``take_back`` frees."""
        tops = (self.folder, *self.published())
        return sum(512 * status.st_blocks for top in tops for status in _walk(top))

    def _stamps(self) -> dict[Path, list[int]]:
        """Return the recorded stamps of the published files that are still there."""
        record = FORMAT.load(self.folder / RECORD) or Published({})
        stamps = {
            path: stamp
            for name, stamp in record.files.items()
            if os.path.lexists(path := self.folder.parent / Path(name).name)
        }
        if record.tpm_uuid and vfs.exists(tpm := tpm_file(record.tpm_uuid)):
            staged = (self.folder / TPM_STATE).read_bytes()
            stamps[tpm] = _stamp(tpm) if staged.startswith(tpm.read_bytes()) else []
        return stamps

    def take_back(self) -> None:
        """Delete all that this attempt has made."""
        for path in reversed(self.published()):
            if vfs.is_dir(path):
                # At once: a half deleted tree would count as changed.
                path.rename(self.folder / path.name)
            else:
                path.unlink()
            durable.sync_name(path)
            if path.name == TPM_STATE:
                with suppress(OSError):  # they hold other files
                    path.parent.rmdir()
                    path.parent.parent.rmdir()
        self.close()

    def close(self) -> None:
        """Leave the published files to the guest."""
        (self.folder / RECORD).unlink(missing_ok=True)
        # NFS keeps a file that is still open; the next attempt removes it.
        shutil.rmtree(self.folder, ignore_errors=True)
        durable.sync_name(self.folder)


def tpm_file(guest_uuid: str) -> Path:
    """Return where libvirt keeps the state of a guest's TPM 2.0."""
    return Path(TPM_FOLDER, Path(guest_uuid).name, "tpm2", TPM_STATE)


def _stamp(path: Path) -> list[int]:
    try:
        status = path.lstat()
    except FileNotFoundError:
        return []
    if not stat.S_ISDIR(status.st_mode):
        return [status.st_size, status.st_mtime_ns]
    # A container's tree. Its own ctime changes when it is published.
    _, *inside = _walk(path)
    changes_ns = [status.st_mtime_ns, *(entry.st_ctime_ns for entry in inside)]
    return [sum(entry.st_size for entry in inside), max(changes_ns)]


def _are_unchanged(stamps: Mapping[Path, list[int]]) -> bool:
    return all(_stamp(path) == stamp for path, stamp in stamps.items())


def _walk(path: Path) -> Iterator[os.stat_result]:
    """Yield the status of a path, then of all that is in it. No link is followed."""
    waiting = [path]
    while waiting:
        entry = waiting.pop()
        status = entry.lstat()
        yield status
        if stat.S_ISDIR(status.st_mode):
            waiting.extend(entry.iterdir())


def earlier(folder: Path, prefix: str) -> list[Staging]:
    """Return the unfinished attempts in a folder; ``prefix`` has the guest's name."""
    paths = vfs.glob(folder, f"{prefix}.{'[0-9a-f]' * 32}")
    return [Staging(path) for path in paths if not vfs.is_symlink(path)]


def begin(folder: Path, prefix: str) -> Staging:
    """Make the folder of a new attempt."""
    own = folder / f"{prefix}.{uuid.uuid4().hex}"
    own.mkdir(mode=0o700)
    durable.sync_name(own)
    return Staging(own)


def require_free(paths: Iterable[str], attempts: Iterable[Staging] = ()) -> None:
    """Raise Refused if a file exists that none of these attempts has made."""
    left = {str(path) for attempt in attempts for path in attempt.published()}
    for path in paths:
        if os.path.lexists(path) and path not in left:
            raise Refused(
                f"{path} exists already: choose another name, or move it away"
            )
