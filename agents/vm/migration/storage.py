"""The disks of a guest before a migration: shared, to be copied, or a reason to refuse.

Called by ``preflight``. A file on a local file system is refused, as libvirt would do,
with what to do about it. If it is unknown whether a disk is shared (a block device, a
volume, an unknown file system), it counts as shared, except if disks are to be copied:
a shared disk that is copied onto itself is destroyed. libvirt alone would copy every
writable disk.
"""

from __future__ import annotations

import os

from vmha.agents.domainxml.devices import Disk, disks
from vmha.agents.domainxml.document import Document
from vmha.agents.hypervisor import migration, resources
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.migration import Transfer
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError

ANSWERS_S = 3.0
STAT = "/usr/bin/stat"
# Local file systems, as named by stat -f; two nodes cannot mount one at the same time.
LOCAL = (
    "bcachefs",
    "btrfs",
    "ext2/ext3",
    "f2fs",
    "jfs",
    "overlayfs",
    "ramfs",
    "reiserfs",
    "tmpfs",
    "xfs",
    "zfs",
)
SHARED = ("nfs", "cifs", "smb2", "ceph", "gfs/gfs2", "ocfs2", "gpfs", "lustre", "afs")


class Storage:
    """The disks of one guest, compared with a target."""

    def __init__(
        self, document: Document, target: Connection, deadline: Deadline
    ) -> None:
        self._disks = _of(document)
        self._target = target
        self._deadline = deadline

    def problem(self, transfer: Transfer, is_unsafe: bool) -> str:
        """Return why the guest must not migrate there, "" if no reason is known.

        Sets ``transfer.disks`` to the disks to copy. Raises AgentError if the target
        does not answer.
        """
        kinds = {disk.target: _kind(disk, self._deadline) for disk in self._disks}
        problem = _unshared(self._disks, kinds, transfer, is_unsafe)
        if problem:
            return problem
        for disk in self._disks:
            if not _stays(disk, kinds, transfer):
                problem = self._absence(disk, _is_copied(disk, transfer))
            if problem:
                return problem
        return ""

    def _absence(self, disk: Disk, is_copied: bool) -> str:
        """Return the problem of a missing path, unless libvirt creates the file."""
        if disk.is_optional or not disk.path:
            return ""
        limit = self._deadline.part(ANSWERS_S)
        if not migration.is_absent(self._target, limit, disk.path):
            return ""
        if not is_copied:
            return (
                f"its disk {disk.path} does not exist there; make the storage available"
            )
        folder = os.path.dirname(disk.path)
        if resources.has_pool_at(self._target, limit, folder):
            return ""
        return (
            f"there is no image {disk.path} to copy into; create it there, as large as "
            f"disk {disk.target} (qemu-img create), or a storage pool for its folder"
        )


def unshared(
    document: Document, transfer: Transfer, is_unsafe: bool, deadline: Deadline
) -> str:
    """Return why the disks keep a guest from migrating to any node, "" if not."""
    found = _of(document)
    kinds = {disk.target: _kind(disk, deadline) for disk in found}
    return _unshared(found, kinds, transfer, is_unsafe)


def _of(document: Document) -> list[Disk]:
    return [disk for disk in disks(document) if disk.path or disk.kind == "volume"]


def _kind(disk: Disk, deadline: Deadline) -> str:
    """Return "local", "shared" or "unknown" for a disk's file system.

    Uses a program that can be abandoned, because the file system may hang.
    """
    if disk.kind != "file":
        return "unknown"
    argv = [STAT, "--file-system", "--format=%T", "--", disk.path]
    try:
        said = process.run(argv, deadline.part(ANSWERS_S)).stdout.strip()
    except AgentError:
        return "unknown"
    if said in LOCAL:
        return "local"
    return "shared" if said in SHARED else "unknown"


def _unshared(
    found: list[Disk], kinds: dict[str, str], transfer: Transfer, is_unsafe: bool
) -> str:
    problem = _copies_problem(found, kinds, transfer)
    if problem or is_unsafe:
        return problem
    return next((_local(d) for d in found if _stays(d, kinds, transfer)), "")


def _is_copied(disk: Disk, transfer: Transfer) -> bool:
    return disk.target in transfer.disks and bool(transfer.copy)


def _stays(disk: Disk, kinds: dict[str, str], transfer: Transfer) -> bool:
    """Return whether the guest writes to a disk that only this node would have."""
    is_local = kinds[disk.target] == "local"
    return is_local and disk.is_written and not _is_copied(disk, transfer)


def _copies_problem(
    found: list[Disk], kinds: dict[str, str], transfer: Transfer
) -> str:
    """Decide which disks to copy; return what the administrator must decide."""
    if not transfer.copy or transfer.disks:
        return ""
    written = [disk for disk in found if disk.is_written]
    unclear = [disk for disk in written if kinds[disk.target] == "unknown"]
    if unclear:
        return (
            "name the disks to copy with --migrate-disks in migrate_options; "
            f"{unclear[0].target} {unclear[0].path} may be shared with that node, and "
            "a shared disk must not be copied onto itself"
        )
    transfer.disks = [d.target for d in written if kinds[d.target] == "local"]
    if not transfer.disks:
        transfer.copy = ""
    return ""


def _local(disk: Disk) -> str:
    return (
        f"put its disk {disk.path} on shared storage, or set migration_copy_storage; "
        "its file system is local to this node"
    )
