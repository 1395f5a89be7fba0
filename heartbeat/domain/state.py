"""The small files of a copy: UEFI variables, TPM state, definition and record.

Called for each copy. The firmware's files are read into memory while the guest is
frozen, so they belong to the disks' moment, and the freeze does not wait for the folder
of copies.
"""

from __future__ import annotations

import grp
import hashlib
import os
import pwd
import stat
from contextlib import suppress
from pathlib import Path

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.tpm import volume
from vmha.heartbeat.domain.disks import nvram_device
from vmha.heartbeat.records.copies import NVRAM, RECORD, TPM, Copy, Origin
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.tpm import IN_COPY

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.domainxml.document import Document

UEFI_VARIABLES, TPM_STATE = "the UEFI variables", "the TPM state"
SWTPM_FILES = "tpm*-00.*"  # such as tpm2-00.permall; not its lock


class State:
    """The firmware's files of a running guest, by their path in the copy."""

    def __init__(self, running: Document) -> None:
        self.contents: dict[str, bytes] = {}
        self.origins: dict[str, Origin] = {}
        self.left_out: list[str] = []
        self.missing_count = 0  # of those, the ones that do not exist
        self._running = running

    def read(self) -> None:
        """Read the files, and name those that cannot be had; raises OSError."""
        kind = "".join(self._running.attributes("os/nvram", "type"))
        if device := nvram_device(self._running):
            self.contents[NVRAM] = images.read_bytes(device)
        elif kind in ("block", "network"):
            self.left_out.append(f"{UEFI_VARIABLES} (on {kind} storage)")
        if nvram := firmware.nvram_path(self._running):
            self._read(UEFI_VARIABLES, nvram, {NVRAM: Path(nvram)})
        if tpm := firmware.tpm_path(self._running):
            self._read(TPM_STATE, tpm, self._tpm_files(Path(tpm)))
        if device := firmware.tpm_volume(self._running):
            uuid = declared_uuid(self._running)
            try:
                self.contents[IN_COPY] = volume.read(device, uuid)
            except Refused as error:
                self.left_out.append(f"{TPM_STATE} ({error})")

    def _tpm_files(self, own: Path) -> dict[str, Path]:
        """Lay out a folder as libvirt's default one, which has a folder per version."""
        if not vfs.is_dir(own):
            return {f"{TPM}/{own.name}": own}
        inside = Path(TPM)
        pattern = f"*/{SWTPM_FILES}"
        if firmware.tpm_source(self._running):
            is_old = "1.2" in self._running.attributes("devices/tpm/backend", "version")
            inside = inside / ("tpm1.2" if is_old else "tpm2")
            pattern = SWTPM_FILES
        files = sorted(vfs.glob(own, pattern))
        return {str(inside / file.relative_to(own)): file for file in files}

    def _read(self, what: str, place: str, files: Mapping[str, Path]) -> None:
        count = len(self.contents)
        for name, file in files.items():
            with suppress(FileNotFoundError):  # swtpm deletes some of its files
                if vfs.is_file(file) and (content := file.read_bytes()):
                    self.origins[name] = origin(str(file))
                    self.contents[name] = content
        if len(self.contents) == count:
            why = (
                "is no file"
                if vfs.is_block_device(Path(place))
                else "is missing or empty"
            )
            self.missing_count += not vfs.is_block_device(Path(place))
            self.left_out.append(f"{what} ({place} {why})")


def origin(path: str) -> Origin:
    """Return the owner and mode of a guest's file; raises OSError."""
    status = os.stat(path)
    user, group = str(status.st_uid), str(status.st_gid)
    with suppress(KeyError):
        user = pwd.getpwuid(status.st_uid).pw_name
    with suppress(KeyError):
        group = grp.getgrgid(status.st_gid).gr_name
    return Origin(path, user, group, stat.S_IMODE(status.st_mode))


def keep(place: Path, contents: Mapping[str, bytes]) -> dict[str, str]:
    """Write files into a copy and return their checksums; raises Refused or OSError."""
    folders = sorted({place / up for name in contents for up in Path(name).parents})
    for folder in folders:
        folder.mkdir(mode=0o700, exist_ok=True)
    for name, content in contents.items():
        _write(place / name, content)
    for folder in folders:
        durable.sync_folder(folder)
    return {name: hashlib.sha256(one).hexdigest() for name, one in contents.items()}


def record(place: Path, copy: Copy) -> None:
    """Write the record, which makes the copy whole; raises Refused or OSError."""
    new = place / f"{RECORD}.{images.NEW}"
    _write(new, copy.text().encode())
    durable.sync_folder(place)  # first the names of the files that it lists
    durable.rename(new, place / RECORD)
    for folder in (place.parent, place.parent.parent):
        durable.sync_folder(folder)


def _write(path: Path, content: bytes) -> None:
    with images.written(str(path)):
        path.write_bytes(content)
    if path.read_bytes() != content:
        raise Refused(f"{path} does not read back as written")
