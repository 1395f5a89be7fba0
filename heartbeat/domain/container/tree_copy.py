"""Copies a tree that is in use, so that its container stands still only briefly.

``prepare`` copies files while the container runs. ``capture`` needs the tree at rest:
it lists all names, and copies what has changed. ``finish`` gives the copies their
names. Until then each is named after its inode, so a rename costs nothing.

rsync would do two passes as well. But it misses a change that keeps size and mtime, and
it opens files by path, which a running container can redirect to the node's files. Here
ctime decides, and each file is opened from its folder's descriptor.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress

from vmha.agents.protocol import linux
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.storage.work import Work

TREE = "tree"
SETTLED_NS = 2 * 10**9
"""A file that has changed more recently may change again and keep its ctime."""
PIECE = 64 * 1024**2
DEEPEST = 256
_NO_SHORTCUT = (errno.EXDEV, errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP)
_HAS_CHANGED = (errno.ENOENT, errno.ESTALE, errno.ENODATA, errno.ENXIO)

Attributes = dict[str, bytes]


class TreeCopy:
    """Copies ``source`` to TREE in the empty folder ``place``; raises OSError."""

    def __init__(self, source: str, place: str) -> None:
        self.tree = os.path.join(place, TREE)
        self.size_bytes = 0
        self._source = source
        self._pool = os.path.join(place, "inodes")
        self._mounts = trees.mounts_in(source)
        self._versions: dict[str, tuple[int, int, int]] = {}
        self._names: dict[str, list[str]] = {}
        self._folders: list[tuple[str, os.stat_result, Attributes]] = []
        os.mkdir(self._pool, 0o700)

    def prepare(self, work: Work) -> None:
        """Copy the files that are at rest; a second call copies only changes."""
        # After a flush, the next write to a mapped page changes ctime again.
        with trees.written_back(self._source):
            os.utime(self._pool)  # for the time by the storage's clock
            settled_ns = os.stat(self._pool).st_ctime_ns - SETTLED_NS
        for _, handle, status in self._walk(work, _HAS_CHANGED):
            if not stat.S_ISDIR(status.st_mode) and status.st_ctime_ns < settled_ns:
                with _ignoring(_HAS_CHANGED):
                    self._copy(work, handle, status)

    def capture(self, work: Work, mapped: Collection[int] = ()) -> None:
        """Take the tree as it is; ``mapped`` inodes may have changed without a sign."""
        for path, handle, status in self._walk(work, ()):
            if stat.S_ISDIR(status.st_mode):
                self._folders.append((path, status, _attributes(_path(handle))))
                continue
            inode = _inode(status)
            if inode not in self._names:
                if status.st_ino in mapped:
                    self._versions.pop(inode, None)
                self._copy(work, handle, status)
                self.size_bytes += status.st_blocks * 512
            self._names.setdefault(inode, []).append(path)

    def finish(self, work: Work) -> None:
        """Build the tree that was captured."""
        for path, _, _ in self._folders:
            os.mkdir(os.path.join(self.tree, path), 0o700)
            work.advance()
        for inode, paths in self._names.items():
            first, *others = (os.path.join(self.tree, path) for path in paths)
            os.rename(os.path.join(self._pool, inode), first)
            for other in others:
                os.link(first, other, follow_symlinks=False)
            work.advance()
        for path, status, attributes in reversed(self._folders):
            _give(os.path.join(self.tree, path), status, attributes)
            work.advance()
        trees.remove(self._pool)

    def _walk(
        self,
        work: Work,
        harmless: Collection[int],
        path: str = "",
        parent: int | None = None,
    ) -> Iterator[tuple[str, int, os.stat_result]]:
        """Yield path, O_PATH descriptor and status of all but sockets, from the top."""
        work.advance()
        if path.count("/") > DEEPEST:
            raise Refused(f"{self._source} has more than {DEEPEST} levels of folders")
        name = os.path.basename(path) or self._source
        flags = os.O_PATH | os.O_NOFOLLOW
        with _ignoring(harmless), _opened(name, flags, parent) as handle:
            status = os.fstat(handle)
            if not stat.S_ISSOCK(status.st_mode):
                yield path, handle, status
            if stat.S_ISDIR(status.st_mode) and path not in self._mounts:
                for child in os.listdir(_path(handle)):
                    below = os.path.join(path, child)
                    yield from self._walk(work, harmless, below, handle)

    def _copy(self, work: Work, handle: int, status: os.stat_result) -> None:
        inode = _inode(status)
        version = (status.st_ctime_ns, status.st_mtime_ns, status.st_size)
        if self._versions.get(inode) == version:
            return
        self._versions.pop(inode, None)
        copy = os.path.join(self._pool, inode)
        with suppress(FileNotFoundError):
            os.unlink(copy)
        if stat.S_ISREG(status.st_mode):
            _copy_data(work, handle, copy, status.st_size)
        elif stat.S_ISLNK(status.st_mode):
            os.symlink(os.readlink("", dir_fd=handle), copy)
        else:
            os.mknod(copy, status.st_mode, status.st_rdev)
        _give(copy, status, _attributes(_path(handle)))
        self._versions[inode] = version


def _copy_data(work: Work, handle: int, path: str, size_bytes: int) -> None:
    """Copy all but the holes; Btrfs and XFS share the blocks instead (reflinks)."""
    new = os.O_WRONLY | os.O_CREAT | os.O_EXCL
    with _opened(_path(handle), os.O_RDONLY) as source, _opened(path, new) as target:
        at = 0
        with _ignoring((errno.ENXIO,)):  # only a hole is left
            while at < size_bytes:
                at = os.lseek(source, at, os.SEEK_DATA)
                count = min(PIECE, os.lseek(source, at, os.SEEK_HOLE) - at)
                done = 0
                with _ignoring(_NO_SHORTCUT):
                    done = linux.copy_file_range(source, target, count, at)
                done = done or os.pwrite(target, os.pread(source, count, at), at)
                if not done:
                    raise OSError(errno.ENODATA, "a file has shrunk while it was read")
                at += done
                work.advance(done)
        os.ftruncate(target, size_bytes)


def _attributes(path: str) -> Attributes:
    """Return the extended attributes, which include ACLs and capabilities."""
    names: list[str] = []
    with _ignoring((errno.EOPNOTSUPP,)):
        names = os.listxattr(path)
    return {name: os.getxattr(path, name) for name in names}


def _give(path: str, status: os.stat_result, attributes: Attributes) -> None:
    """Set the owner first: that clears capabilities and the setuid bit."""
    os.lchown(path, status.st_uid, status.st_gid)
    if not stat.S_ISLNK(status.st_mode):
        os.chmod(path, stat.S_IMODE(status.st_mode))
    for name, value in attributes.items():
        with _ignoring((errno.EOPNOTSUPP,) if name in trees.OF_THE_MOUNT else ()):
            os.setxattr(path, name, value, follow_symlinks=False)
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)


def _inode(status: os.stat_result) -> str:
    return f"{status.st_dev}-{status.st_ino}"


def _path(handle: int) -> str:
    """Return a path that leads to the open file itself, also if that is a link."""
    return f"/proc/self/fd/{handle}"


@contextmanager
def _opened(name: str, flags: int, folder: int | None = None) -> Iterator[int]:
    descriptor = os.open(name, flags, 0o600, dir_fd=folder)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


@contextmanager
def _ignoring(numbers: Collection[int]) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in numbers:
            raise
