"""The files in a container's backup, which has a tar archive for each folder.

An archive has no index. It is read once for the names, and again for the contents.
"""

from __future__ import annotations

import posixpath
import subprocess
from functools import partial
from pathlib import Path, PurePosixPath
from typing import IO

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import NotInstalled
from vmha.agents.protocol.process import PATH
from vmha.heartbeat.backup.files import members
from vmha.heartbeat.backup.files.tree import (
    FILE,
    FOLDER,
    HARD_LINK,
    UNKNOWN,
    Entry,
    FileSystem,
    Receiver,
    Tree,
)
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.container.trees import is_within
from vmha.heartbeat.records.copies import ARCHIVE, DEFINITION, Copy
from vmha.heartbeat.storage.work import Failed, Work

ZSTD = b"\x28\xb5\x2f\xfd"  # RFC 8878, 3.1.1


class Archives(Tree):
    """The folders of a container, each at its mount point."""

    def __init__(self, copy: Copy, place: Path, work: Work) -> None:
        super().__init__()
        self._place = place
        self._work = work
        self._entries: dict[str, Entry] = {}
        self._contents: dict[str, tuple[FileSystem, str]] = {}
        """For each file, its archive and the first of its names there."""
        for disk in sorted(copy.disks):
            path = posixpath.normpath(disk.target)
            archive = FileSystem(disk.file, ARCHIVE, disk.size_bytes, path=path)
            self.filesystems.append(archive)
        self._find_gaps(copy)
        work.begin("reading names", sum(disk.size_bytes for disk in copy.disks))
        for archive in self.filesystems:
            self._cover(archive.path)
            self._read(archive, partial(self._note, archive))

    def _find_gaps(self, copy: Copy) -> None:
        text = (self._place / DEFINITION).read_text("utf-8", "replace")
        for target, source in folders.every_mount(document.parse(text, DEFINITION)):
            reason = f"the container mounts {source} there, which has no own archive"
            self.gaps[target] = reason
        for name in copy.left_out_names:
            if name.startswith("/"):
                self.gaps[posixpath.normpath(name)] = "the backup has left it out"
        for archive in self.filesystems:
            self.gaps.pop(archive.path, None)

    def _cover(self, point: str) -> None:
        """Hide what a mount hides, and add the folders that lead to it."""
        for path in [path for path in self._entries if is_within(path, point)]:
            del self._entries[path]
        for path in map(str, reversed(PurePosixPath(point).parents)):
            self._entries.setdefault(path, Entry(path, FOLDER, mode=0o755))

    def _note(self, archive: FileSystem, entry: Entry, _: IO[bytes] | None) -> None:
        self._work.advance(entry.size_bytes)
        first = entry
        if entry.kind == HARD_LINK:
            first = self._entries.get(entry.target, Entry(entry.path, UNKNOWN))
        self._entries[entry.path] = first._replace(path=entry.path)
        self._contents[entry.path] = (archive, first.path)

    def entry(self, path: str) -> Entry | None:
        """Return what is at a path, if anything."""
        return self._entries.get(path)

    def children(self, folder: str) -> list[Entry]:
        """Return what is directly in a folder."""
        below = (entry for entry in self._below(folder) if entry.path != folder)
        return [entry for entry in below if posixpath.dirname(entry.path) == folder]

    def size_bytes(self, top: Entry) -> int:
        """Return the size of the files."""
        return sum(entry.size_bytes for entry in self._below(top.path))

    def send(self, top: Entry, receive: Receiver) -> None:
        """Deliver all; the content of a hard link may be outside the folder."""
        waiting: dict[tuple[FileSystem, str], list[Entry]] = {}
        for entry in self._below(top.path):
            if entry.kind == FILE:
                waiting.setdefault(self._contents[entry.path], []).append(entry)
            else:
                receive(entry, None)

        def pick(archive: FileSystem, member: Entry, content: IO[bytes] | None) -> None:
            if content and (archive, member.path) in waiting:
                first, *others = waiting.pop((archive, member.path))
                receive(first, content)
                for other in others:
                    receive(other._replace(kind=HARD_LINK, target=first.path), None)

        for archive in sorted({archive for archive, _ in waiting}):
            self._read(archive, partial(pick, archive))
        if waiting:
            raise Failed(f"the archives in {self._place} lack the content of a file", 1)

    def _below(self, top: str) -> list[Entry]:
        return [entry for entry in self._entries.values() if is_within(entry.path, top)]

    def _read(self, archive: FileSystem, receive: Receiver) -> None:
        with (self._place / archive.name).open("rb", buffering=0) as file:
            is_compressed = file.read(len(ZSTD)) == ZSTD
            file.seek(0)
            if not is_compressed:
                members.read(file, archive.path, receive, self._work)
                return
            with _decompressing(file) as zstd:
                assert zstd.stdout  # noqa: S101
                members.read(zstd.stdout, archive.path, receive, self._work)
            if zstd.returncode:
                raise Failed(f"zstd cannot decompress {file.name}", zstd.returncode)


def _decompressing(file: IO[bytes]) -> subprocess.Popen[bytes]:
    argv = ["zstd", "--decompress", "--quiet", "--quiet"]
    try:
        return subprocess.Popen(
            argv, stdin=file, stdout=subprocess.PIPE, env={"PATH": PATH}
        )
    except FileNotFoundError:
        raise NotInstalled("the backup is compressed: install zstd") from None
