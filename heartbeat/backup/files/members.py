"""Reads a tar archive from a stream, as entries. It never extracts anything itself."""

from __future__ import annotations

import posixpath
import tarfile
from collections.abc import Iterator
from typing import IO, cast

from vmha.heartbeat.backup.files import tree
from vmha.heartbeat.backup.files.tree import Entry, Receiver, shown
from vmha.heartbeat.storage.work import BLOCK, Failed, Work


class _Counted:
    """A stream that tells the work of each read, and knows where its data end."""

    def __init__(self, stream: IO[bytes], work: Work) -> None:
        self._stream = stream
        self._work = work
        self.length = 0
        self.zeros_from = 0

    def read(self, count: int) -> bytes:
        self._work.advance()
        block = self._stream.read(count)
        if block != bytes(len(block)):
            self.zeros_from = self.length + len(block.rstrip(b"\0"))
        self.length += len(block)
        return block


def read(stream: IO[bytes], folder: str, receive: Receiver, work: Work) -> None:
    """Deliver all members of the archive of a guest's folder; raises Failed."""
    counted = _Counted(stream, work)
    try:
        with tarfile.open(fileobj=counted, mode="r|", encoding="utf-8") as archive:  # type: ignore[call-overload]
            for member in _members(archive):
                content = archive.extractfile(member) if member.isreg() else None
                receive(_entry(member, folder), content)
            end = archive.offset
    except (tarfile.TarError, ValueError) as error:
        raise _damaged(folder, str(error)) from error
    # tarfile takes a damaged or missing header for the end. The true end is all zeros.
    while counted.read(BLOCK):
        pass
    if counted.zeros_from > end or counted.length < end + tarfile.BLOCKSIZE:
        raise _damaged(folder, f"it has no header at byte {end}")


def _members(archive: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    """Yield the members, which tarfile would otherwise all keep in memory."""
    while member := archive.next():
        if "GNU.sparse.realsize" in member.pax_headers:
            _correct_sparse(archive, member)
        yield member
        archive.members.clear()  # type: ignore[attr-defined]


def _correct_sparse(archive: tarfile.TarFile, member: tarfile.TarInfo) -> None:
    """Give a sparse file its true name and size (GNU tar's manual, "PAX 1").

    tarfile lets the headers "path" and "size" override them. GNU tar writes those for
    a name that is long or not ASCII, and for 8 GiB of data.
    """
    member.name = member.pax_headers.get("GNU.sparse.name", member.name)
    member.size = int(member.pax_headers["GNU.sparse.realsize"])
    extents = cast("list[tuple[int, int]]", member.sparse or [])
    end = member.offset_data + sum(length for _, length in extents)
    archive.offset = end + -end % tarfile.BLOCKSIZE


def _entry(member: tarfile.TarInfo, folder: str) -> Entry:
    target = ""
    if member.isreg():
        kind = tree.FILE
    elif member.isdir():
        kind = tree.FOLDER
    elif member.issym():
        kind = tree.LINK
        target = member.linkname
    elif member.islnk():
        kind = tree.HARD_LINK
        target = _path(member.linkname, folder)
    else:
        kind = tree.SPECIAL if member.isdev() else tree.UNKNOWN
    access = (member.mode & 0o7777, member.uid, member.gid)
    path = _path(member.name, folder)
    return Entry(path, kind, member.size, *access, member.mtime, target)


def _path(name: str, folder: str) -> str:
    if name.startswith("/") or ".." in name.split("/") or "\0" in name:
        raise _damaged(folder, f"it has the name {shown(name)}")
    return posixpath.normpath(posixpath.join(folder, name))


def _damaged(folder: str, reason: str) -> Failed:
    return Failed(f"the archive of {shown(folder)} is damaged: {reason}", 1)
