"""The files of the backing folder, whatever names they have or have lost."""

from __future__ import annotations

import itertools
import os
import stat
import subprocess
from collections import Counter
from weakref import WeakValueDictionary

ROOT = 1  # the kernel's number for the top
_OPEN = os.O_PATH | os.O_NOFOLLOW


class Inode:
    """A file or folder. It stays readable after its deletion, while this exists."""

    def __init__(self, number: int, descriptor: int) -> None:
        self.number = number
        self.descriptor = descriptor
        self.path = f"/proc/{os.getpid()}/fd/{descriptor}".encode()

    def __del__(self) -> None:
        os.close(self.descriptor)

    def status(self) -> os.stat_result:
        """Return its present status."""
        return os.fstat(self.descriptor)

    def target(self) -> bytes:
        """Return the text of a symbolic link."""
        return os.readlink(b"", dir_fd=self.descriptor)

    def link(self, path: bytes) -> None:
        """Give it one more name."""
        # Only with a descriptor does Python call linkat(2), which follows /proc.
        os.link(self.path, path, src_dir_fd=self.descriptor, follow_symlinks=True)


class Inodes:
    """One ``Inode`` for each file in use, and the numbers that the kernel knows."""

    def __init__(self, backing: str) -> None:
        self._numbers = itertools.count(ROOT)
        self._by_file: WeakValueDictionary[int, Inode] = WeakValueDictionary()
        self._by_number: dict[int, Inode] = {}
        self._lookups: Counter[int] = Counter()
        self.look_up(os.fsencode(os.path.realpath(backing)))

    def __getitem__(self, number: int) -> Inode:
        return self._by_number[number]

    def at(self, path: bytes) -> Inode:
        """Return the file that has this name; raises OSError."""
        inode = Inode(next(self._numbers), os.open(path, _OPEN))
        return self._by_file.setdefault(inode.status().st_ino, inode)

    def look_up(self, path: bytes) -> Inode:
        """Return a file, and keep it until the kernel forgets it."""
        inode = self.at(path)
        self._by_number[inode.number] = inode
        self._lookups[inode.number] += 1
        return inode

    def forget(self, number: int, lookups: int) -> None:
        """Take back so many lookups."""
        self._lookups[number] -= lookups
        if self._lookups[number] <= 0:
            del self._lookups[number], self._by_number[number]

    def bring_back(self, inode: Inode, path: bytes) -> None:
        """Undo the removal of a name. Linux links no deleted file, so it is copied."""
        status = inode.status()
        if stat.S_ISDIR(status.st_mode):
            os.mkdir(path, stat.S_IMODE(status.st_mode))
        elif status.st_nlink:
            inode.link(path)
        elif stat.S_ISLNK(status.st_mode):
            os.symlink(inode.target(), path)
        else:
            subprocess.run([b"cp", b"-p", inode.path, path], check=True)
        os.lchown(path, status.st_uid, status.st_gid)
        descriptor = os.open(path, _OPEN)
        os.dup2(descriptor, inode.descriptor, inheritable=False)
        os.close(descriptor)
        del self._by_file[status.st_ino]
        self._by_file[inode.status().st_ino] = inode
