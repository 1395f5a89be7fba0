"""The changes that a power cut may lose, and how each of them is undone.

The backing folder always has what programs see. The rules are those of fsync(2) and
open(2), but for the one on renames, which is that of a journal:

- fsync and fdatasync of a file keep its content and size, but not its name.
- fsync of a folder keeps the names in it, but not its own name, and no content.
- A write with O_SYNC or O_DSYNC keeps itself. O_DIRECT and close keep nothing.
- A rename is atomic, so a flush of either folder keeps it.
- Changes of one name stay in order. Changes of different names do not.

Not modelled: torn writes, and the loss of owners, modes and times. Unflushed content
survives in all files or in none.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from typing import NamedTuple

from lab.storage.inodes import ROOT, Inode, Inodes

BLOCK = 65536


class Name(NamedTuple):
    """An entry of a folder."""

    folder: Inode
    name: bytes

    @property
    def path(self) -> bytes:
        """Its path, wherever the folder is now."""
        return self.folder.path + b"/" + self.name


class NameChange(NamedTuple):
    """A creation has only ``new``, a removal only ``old``, and a rename has both."""

    old: Name | None = None
    new: Name | None = None
    deleted: Inode | None = None

    @property
    def names(self) -> set[Name]:
        """The entries that it changes."""
        return {name for name in (self.old, self.new) if name}


class FlushedContent:
    """A file at its last flush: its size, and the blocks that have changed since."""

    def __init__(self, inode: Inode) -> None:
        self._inode = inode
        self._size = inode.status().st_size
        self._blocks: dict[int, bytes] = {}  # by offset, without trailing zeros

    def save(self, start: int, end: int) -> None:
        """Remember a range that is about to change."""
        with open(self._inode.path, "rb", buffering=0) as file:
            for offset in range(start - start % BLOCK, end, BLOCK):
                if offset not in self._blocks:
                    length = max(0, min(BLOCK, self._size - offset))
                    block = os.pread(file.fileno(), length, offset)
                    self._blocks[offset] = block.rstrip(b"\0")

    def write(self, start: int, data: bytes) -> None:
        """Take in a synchronous write to a range that was saved."""
        self._size = max(self._size, start + len(data))
        while data:
            within = start % BLOCK
            part, data = data[: BLOCK - within], data[BLOCK - within :]
            block = bytearray(self._blocks[start - within].ljust(BLOCK, b"\0"))
            block[within : within + len(part)] = part
            self._blocks[start - within] = bytes(block).rstrip(b"\0")
            start += len(part)

    def restore(self) -> None:
        """Give the file this content again."""
        with open(self._inode.path, "r+b", buffering=0) as file:
            for offset, block in self._blocks.items():
                if offset < self._size:
                    os.pwrite(file.fileno(), block.ljust(BLOCK, b"\0"), offset)
            file.truncate(self._size)


class Unflushed:
    """All changes of one server that no flush has covered yet."""

    def __init__(self, inodes: Inodes) -> None:
        self._inodes = inodes
        self._contents: dict[Inode, FlushedContent] = {}
        self._changes: list[NameChange] = []

    def content(self, inode: Inode) -> FlushedContent:
        """Return the flushed content of a file that is about to change."""
        return self._contents.setdefault(inode, FlushedContent(inode))

    def add(self, change: NameChange) -> None:
        """Note a change that has been made."""
        self._changes.append(change)

    def flush_file(self, inode: Inode) -> None:
        """Keep a file's content."""
        self._contents.pop(inode, None)

    def flush_folder(self, folder: Inode) -> None:
        """Keep a folder's names."""
        self._keep([], {folder})

    def flush_all(self) -> None:
        """Keep everything."""
        self._contents.clear()
        self._changes.clear()

    def lose(self, surviving: str) -> None:
        """Undo all changes but the ``surviving`` ones; see ``Storage.cut_power``."""
        if surviving == "names":
            self._changes.clear()
        elif surviving == "removals":
            self._keep([change for change in self._changes if change.deleted], set())
        elif surviving == "last name":
            self._keep(self._changes[-1:], set())
        elif surviving == "data":
            self._contents.clear()
        for content in self._contents.values():
            content.restore()
        # A lost folder goes last: earlier changes may be in a folder that moved there.
        lost = tempfile.mkdtemp(dir=self._inodes[ROOT].path)
        for number, (old, new, deleted) in enumerate(reversed(self._changes)):
            if new:
                os.rename(new.path, old.path if old else b"%s/%d" % (lost, number))
            if deleted and (name := new or old):
                self._inodes.bring_back(deleted, name.path)
        shutil.rmtree(lost)
        self.flush_all()

    def _keep(self, changes: list[NameChange], folders: set[Inode]) -> None:
        """Keep these changes, all in these folders, and the earlier ones they need."""
        names: set[Name] = set()
        left = []
        for change in reversed(self._changes):
            is_needed = any(n in names or n.folder in folders for n in change.names)
            if is_needed or any(change is kept for kept in changes):
                names |= change.names
                if change.deleted:
                    folders.add(change.deleted)  # a folder was emptied before
            else:
                left.append(change)
        self._changes = left[::-1]
