"""The secondary's copy of the disk, and the name that decides who goes on.

The copy lies beside the disk and has two hard links. QEMU opens DISK.lockstep-ID, and
keeps that name for life, as libvirt and AppArmor expect. DISK.lockstep-ID.valid is the
right to take over: the primary removes it, or the secondary renames it to DISK. The
storage lets only one of them succeed.

NFS may report a repeated request as failed though it was done. So the outcome is read
from the inode that DISK has afterwards. All functions raise OSError if it is unknown.
"""

from __future__ import annotations

import errno
import os
import re
import shutil
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import durable, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

VALID = ".valid"
SPARE_BYTES = 64 << 20
_ENDING = r"\.lockstep-[0-9a-f]{16}"


class Displaced(Refused):
    """The definition's disk is no longer the file that this QEMU writes to."""


class Disk(NamedTuple):
    """A primary's disk: the definition's path, its inode, and QEMU's name for it."""

    path: str
    inode: int
    opened_as: str


class Original:
    """The disk that a copy would replace, as the secondary's node sees it.

    Only a primary revokes a copy. Without one, somebody may restore the disk or start
    the guest by hand, and a late takeover would discard that.
    """

    def __init__(self, copy: str) -> None:
        self._path = disk_of(copy)
        self._inode = _inode(self._path)
        self._written_ns: int | None = None

    def has_changed(self, is_at_rest: bool) -> bool:
        """Return whether it was replaced, or written since it was first at rest."""
        with open(self._path, "rb") as file:
            status = os.fstat(file.fileno())
        if is_at_rest and self._written_ns is None:
            self._written_ns = status.st_mtime_ns
        is_written = self._written_ns not in (None, status.st_mtime_ns)
        return is_written or status.st_ino != self._inode


def disk_of(copy: str) -> str:
    """Return the disk that a copy belongs to; any other path is returned as it is."""
    return re.sub(f"{_ENDING}$", "", copy)


def create_image(path: str, kind: str, size_bytes: int, deadline: Deadline) -> None:
    """Make a file an empty image of the format ``kind``."""
    argv = ["qemu-img", "create", "-q", "-f", kind, path, str(size_bytes)]
    result = process.run(argv, deadline)
    if result.exit_code:
        raise Refused(f"{path} could not be created: {result.stderr.strip()}")


def create(
    disk: Disk, kind: str, size_bytes: int, backing_bytes: int, deadline: Deadline
) -> str:
    """Create an empty copy with both its names, and return QEMU's."""
    like = os.stat(disk.path)
    folder = os.path.dirname(disk.path)
    needed = min(size_bytes, like.st_blocks * 512 + backing_bytes) + SPARE_BYTES
    if shutil.disk_usage(folder).free < needed:
        raise Refused(f"the disk's copy needs {needed >> 20} MiB free in {folder}")
    copy = _new_file(disk.path)
    create_image(copy, kind, size_bytes, deadline)
    os.chmod(copy, like.st_mode & 0o777)
    with suppress(PermissionError):  # NFS with root_squash
        os.chown(copy, like.st_uid, like.st_gid)
    durable.sync_file(copy)
    os.link(copy, copy + VALID)
    durable.sync_folder(folder)
    return copy


def is_valid(copy: str) -> bool:
    """Return whether the copy still has its right; NFS may say so for too long."""
    os.close(os.open(os.path.dirname(copy), os.O_RDONLY))  # NFS asks the server anew
    try:
        os.stat(copy + VALID)
    except FileNotFoundError:
        return False
    return True


def require_shared(copy: str) -> None:
    """Prove that this node sees the copy that the primary's node has just made."""
    with suppress(FileNotFoundError):
        _refresh(disk_of(copy))
        if is_valid(copy):
            return
    raise Refused(f"{os.path.dirname(copy)} is not shared between the nodes")


def claim(path: str) -> Disk:
    """Return the disk for a cold start; no older secondary can replace it any more."""
    path = os.path.realpath(path)
    _refresh(path)
    _revoke_all(path)
    return Disk(path, _inode(path), path)


def revoke(disk: Disk) -> None:
    """Take the right to take over from all copies; raises Displaced if too late."""
    _require_own(disk)  # else the copies are those of the new primary
    _revoke_all(disk.path)
    _require_own(disk)


def as_disk(copy: str) -> Disk:
    """Return what a copy is once it has taken over."""
    return Disk(disk_of(copy), _inode(copy), copy)


def take_over(disk: Disk) -> None:
    """Make a copy the definition's disk; raises Displaced if it has been dropped."""
    durable.sync_file(disk.opened_as)
    try:
        os.rename(disk.opened_as + VALID, disk.path)
    except FileNotFoundError:
        _refresh(disk.path)
    durable.sync_folder(os.path.dirname(disk.path))
    _require_own(disk)


def has_taken_over(copy: str) -> bool:
    """Return whether a copy has become the disk."""
    try:
        return _inode(copy) == _inode(disk_of(copy))
    except FileNotFoundError:
        return False


def remove(copy: str) -> None:
    """Remove a copy's names. One that has taken over lives on as the disk."""
    if copy != disk_of(copy):
        for name in (copy + VALID, copy):
            with suppress(FileNotFoundError):
                os.unlink(name)


def sweep(disk: Disk) -> None:
    """Remove the copies that have lost their right; that can take long."""
    for copy in _beside(disk.path, ""):
        if copy != disk.opened_as and not is_valid(copy):
            remove(copy)


def _revoke_all(path: str) -> None:
    is_certain = False
    for name in _beside(path, VALID):
        with suppress(FileNotFoundError):
            os.unlink(name)
            is_certain = True
    if not is_certain:
        _refresh(path)
    durable.sync_folder(os.path.dirname(path))


def _require_own(disk: Disk) -> None:
    if _inode(disk.path) != disk.inode:
        raise Displaced(f"{disk.path} is not the file that this half writes to")


def _beside(path: str, suffix: str) -> list[str]:
    folder, name = os.path.split(path)
    pattern = re.compile(re.escape(name) + _ENDING + re.escape(suffix))
    return [os.path.join(folder, n) for n in os.listdir(folder) if pattern.fullmatch(n)]


def _new_file(path: str) -> str:
    name = f"{path}.lockstep-{os.urandom(8).hex()}"
    os.close(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
    return name


def _refresh(path: str) -> None:
    """Change the folder: the reply shows an NFS client that its cache is old."""
    try:
        remove(_new_file(path))
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        os.utime(os.path.dirname(path))


def _inode(path: str) -> int:
    with open(path, "rb") as file:  # unlike stat(), this asks an NFS server
        return os.fstat(file.fileno()).st_ino
