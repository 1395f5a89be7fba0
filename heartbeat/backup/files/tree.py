"""The files in a backup as the guest saw them, and how a path leads through them.

Paths here are the guest's: none is ever opened on the node. Bytes of a name that are no
UTF-8 are surrogates, as in ``os.fsdecode``.
"""

from __future__ import annotations

import posixpath
import re
from abc import ABC, abstractmethod
from typing import IO, Callable, NamedTuple, Optional

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.container.trees import is_within

FILE, FOLDER, LINK, HARD_LINK = "file", "folder", "link", "hard link"
SPECIAL = "special"
"""A device, a pipe or a socket."""
UNKNOWN = "unknown"
MOST_LINKS = 40  # path_resolution(7)


class Entry(NamedTuple):
    """A name in a guest's file system; ``target`` is that of a link."""

    path: str
    kind: str
    size_bytes: int = 0
    mode: int = 0
    uid: int = 0
    gid: int = 0
    modified_s: float = 0
    target: str = ""


class FileSystem(NamedTuple):
    """A file system in a backup; ``path`` is where the tree has it, "" for nowhere."""

    name: str
    kind: str
    size_bytes: int
    label: str = ""
    path: str = ""


Receiver = Callable[[Entry, Optional[IO[bytes]]], None]
"""Takes an entry, and the content of a file."""


class Tree(ABC):
    """The files in one backup. Its methods raise Refused.

    ``gaps`` are the mount points whose content it lacks, each with the reason.
    ``has_guest_root`` is false for a single file system: absolute links then lead to
    an unknown place. ``unmounted`` names the file systems that have no known place.
    """

    def __init__(self) -> None:
        self.filesystems: list[FileSystem] = []
        self.gaps: dict[str, str] = {}
        self.unmounted: list[str] = []
        self.has_guest_root = True
        self.is_windows = False

    @abstractmethod
    def entry(self, path: str) -> Entry | None:
        """Return what is at a path, if anything; no link leads to it."""

    @abstractmethod
    def children(self, folder: str) -> list[Entry]:
        """Return what is directly in a folder."""

    @abstractmethod
    def size_bytes(self, top: Entry) -> int:
        """Return about how much ``send`` delivers."""

    @abstractmethod
    def send(self, top: Entry, receive: Receiver) -> None:
        """Deliver a file, or a folder with all in it; each folder before its files."""

    def find(self, typed: str) -> Entry:
        """Return what a path means in the guest; links are followed there."""
        names = (from_windows(typed) if self.is_windows else typed).split("/")
        trail = [Entry("/", FOLDER)]
        links = 0
        while names:
            name = names.pop(0)
            if name == ".." and len(trail) > 1:
                trail.pop()
            if name in ("", ".", ".."):
                continue
            entry = self._child(trail[-1], name)
            if entry is None:
                path = posixpath.join(trail[-1].path, name)
                self._refuse_gap(posixpath.join(path, *names))
                raise Refused(f"the backup has no {shown(path)}")
            if entry.kind != LINK:
                trail.append(entry)
                continue
            links += 1
            link = f"{shown(entry.path)} is a link to {shown(entry.target)}"
            if links > MOST_LINKS:
                raise Refused(f"{link}, in a loop of links")
            if not self.has_guest_root and leaves_root(entry):
                raise Refused(f"{link}, which may be on another file system")
            if entry.target.startswith("/"):
                del trail[1:]
            names = [*entry.target.split("/"), *names]
        self._refuse_gap(trail[-1].path)
        return trail[-1]

    def _child(self, folder: Entry, name: str) -> Entry | None:
        if folder.kind != FOLDER:
            raise Refused(f"{shown(folder.path)} is no folder")
        path = posixpath.join(folder.path, name)
        entry = self.entry(path)
        if entry is None and self.is_windows:
            others = self.children(folder.path)
            return next((e for e in others if e.path.lower() == path.lower()), None)
        return entry

    def _refuse_gap(self, path: str) -> None:
        """An empty mount point must not pass for the guest's folder."""
        points = [*self.gaps, *(system.path for system in self.filesystems)]
        nearest = max((p for p in points if is_within(path, p)), key=len, default="")
        if nearest in self.gaps:
            raise Refused(f"{shown(nearest)} cannot be read: {self.gaps[nearest]}")


def leaves_root(link: Entry) -> bool:
    """Return whether a link is absolute, or climbs above the root."""
    folder = posixpath.dirname(link.path).lstrip("/")
    end = posixpath.normpath(posixpath.join(folder, link.target))
    return end.split("/")[0] in ("", "..")


def from_windows(path: str) -> str:
    r"""Return C:\Users as /C/Users."""
    path = path.replace("\\", "/")
    if re.match("[A-Za-z]:", path):
        return f"/{path[0].upper()}/{path[2:]}"
    return path


def shown(name: str) -> str:
    r"""Return a name for a terminal; each unprintable byte is written as \xNN."""
    parts = []
    for character in name:
        if character.isprintable():
            parts.append(character)
        else:
            raw = character.encode(errors="surrogateescape")
            parts += [f"\\x{byte:02x}" for byte in raw]
    return "".join(parts)
