"""The new folder on the node that gets a guest's files, under their whole paths.

It is for root alone, because its files keep the guest's numeric owners. Each name in it
is created exclusively, in a folder that was made here: nothing is overwritten, and no
link is followed. It gets no device, no set-ID program, and no link that leads out.
"""

from __future__ import annotations

import errno
import os
import posixpath
import stat
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import PurePosixPath
from typing import IO, NamedTuple

from vmha.agents.protocol import durable
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.files import tree
from vmha.heartbeat.backup.files.tree import Entry, Tree, shown
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.storage.work import BLOCK, Failed, Work

SET_ID = stat.S_ISUID | stat.S_ISGID
MISSING = "missing"
"""The code of a deviation by which data are lacking."""


class Deviation(NamedTuple):
    """How a path of the guest differs on the node."""

    path: str
    code: str
    text: str


class Written(NamedTuple):
    """What a folder has got; ``paths`` are the guest's."""

    paths: list[str]
    files: int
    size_bytes: int
    deviations: list[Deviation]


@contextmanager
def staged(folder: str) -> Iterator[str]:
    """Yield an empty folder that gets this name after the body, or is deleted."""
    taken = Refused(f"{folder} exists: name a new folder with --to")
    if os.path.lexists(folder):
        raise taken
    above, name = os.path.split(folder)
    try:
        staging = tempfile.mkdtemp(prefix=f"{name}.unfinished-", dir=above)
    except OSError as error:
        raise Refused(f"no folder can be made in {above}: {error.strerror}") from error
    try:
        yield staging
        try:
            os.mkdir(folder, 0o700)  # rename(2) would replace another's empty folder
        except FileExistsError:
            raise taken from None
        durable.rename(staging, folder)
    except BaseException:
        with suppress(OSError, Refused):
            trees.remove(staging)
        raise


def fill(folder: str, source: Tree, paths: Sequence[str], work: Work) -> Written:
    """Write files and folders into an empty folder, and flush them."""
    tops = _outermost([source.find(path) for path in paths])
    work.begin("extracting", sum(map(source.size_bytes, tops)))
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        _require_private(descriptor, folder)
        writer = _Writer(descriptor, source.has_guest_root, work)
        with trees.written_back(folder):
            for top in tops:
                for above in reversed(PurePosixPath(top.path).parents):
                    if entry := source.entry(str(above)):
                        writer.add(entry, None)
                source.send(top, writer.add)
            writer.finish()
    finally:
        os.close(descriptor)
    trees.flush_files(folder, work)
    deviations = writer.deviations
    for point, reason in source.gaps.items():
        if any(trees.is_within(point, top.path) for top in tops):
            deviations.append(Deviation(point, MISSING, f"missing: {reason}"))
    deviations += _unmounted(source, tops)
    return Written([t.path for t in tops], writer.files, writer.size_bytes, deviations)


def _unmounted(source: Tree, tops: Sequence[Entry]) -> Iterator[Deviation]:
    """A mount by systemd or by hand looks like an empty folder.

    Windows always has such partitions, for its boot and recovery.
    """
    text = (
        "it may lack files: it is unknown where the guest mounts "
        f"{shown(', '.join(source.unmounted))}; look there with --filesystem"
    )
    for top in tops:
        may_have_mounts = top.path == "/" or not source.is_windows
        if source.unmounted and top.kind == tree.FOLDER and may_have_mounts:
            yield Deviation(top.path, "unmounted", text)


def _require_private(descriptor: int, folder: str) -> None:
    """The owner of the folder above may have replaced it, or a share ignores modes."""
    status = os.fstat(descriptor)
    if status.st_uid != os.geteuid() or status.st_mode & 0o077:
        raise Refused(
            f"other users could read the files in {os.path.dirname(folder)}: "
            "name another place with --to"
        )


def _outermost(entries: Sequence[Entry]) -> list[Entry]:
    tops: list[Entry] = []
    for entry in sorted(entries):
        if entry.kind not in (tree.FILE, tree.FOLDER):
            raise Refused(f"{shown(entry.path)} is no readable file or folder")
        if not any(trees.is_within(entry.path, top.path) for top in tops):
            tops.append(entry)
    return tops


def contained_target(link: Entry, has_guest_root: bool) -> str:
    """Return a target with the same meaning that stays below the root, else "".

    ".." may only come first: after a name, which may be a link, it could lead anywhere.
    """
    names = [name for name in link.target.split("/") if name not in ("", ".")]
    if ".." in names[names.count("..") :] or "\0" in link.target:
        return ""
    if not tree.leaves_root(link):
        return link.target
    if not has_guest_root:
        return ""
    folder = posixpath.dirname(link.path)
    return posixpath.relpath(posixpath.join(folder, link.target), folder)


class _Writer:
    """Works through the folder's descriptor, because another user may rename it."""

    def __init__(self, descriptor: int, has_guest_root: bool, work: Work) -> None:
        self._root = descriptor
        self._has_guest_root = has_guest_root
        self._work = work
        self._folders: dict[str, Entry] = {}
        self.files = 0
        self.size_bytes = 0
        self.deviations: list[Deviation] = []

    def add(self, entry: Entry, content: IO[bytes] | None) -> None:
        self._work.advance()
        if entry.kind == tree.FOLDER and self._is_folder(entry.path):
            return
        if not self._is_folder(posixpath.dirname(entry.path)):
            self._note(entry, MISSING, "missing: its folder was not extracted")
            return
        try:
            self._create(entry, content)
        except OSError as error:
            # NTFS has longer names than Linux, and a share may ignore their case.
            if error.errno not in (errno.ENAMETOOLONG, errno.EEXIST, errno.EILSEQ):
                text = f"{shown(entry.path)} cannot be extracted: {error.strerror}"
                raise Refused(text) from error
            self._note(entry, MISSING, f"missing: {error.strerror}")

    def finish(self) -> None:
        """Folders get their times last: each new name in them changes those."""
        for entry in reversed(self._folders.values()):
            self._work.advance()
            self._set_attributes(entry)

    def _is_folder(self, path: str) -> bool:
        return path == "/" or path in self._folders

    def _create(self, entry: Entry, content: IO[bytes] | None) -> None:
        if entry.kind == tree.FOLDER:
            os.mkdir(f".{entry.path}", 0o700, dir_fd=self._root)
            self._folders[entry.path] = entry
        elif entry.kind == tree.FILE and content:
            self._file(entry, content)
        elif entry.kind == tree.LINK:
            self._link(entry)
        elif entry.kind == tree.HARD_LINK:
            self._hard_link(entry)
        elif entry.kind == tree.SPECIAL:
            self._note(entry, "special", "left out: a device or a pipe")
        else:
            self._note(entry, MISSING, "missing: this kind of file cannot be read")

    def _file(self, entry: Entry, content: IO[bytes]) -> None:
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
        descriptor = os.open(f".{entry.path}", flags, 0o600, dir_fd=self._root)
        with open(descriptor, "wb") as file:
            while block := content.read(BLOCK):
                self._work.advance(len(block))
                if block == bytes(len(block)):
                    file.seek(len(block), os.SEEK_CUR)
                else:
                    file.write(block)
            if file.truncate() != entry.size_bytes:
                raise Failed(f"{shown(entry.path)} was not read to its end", 1)
        self.files += 1
        self.size_bytes += entry.size_bytes
        if entry.mode & SET_ID:
            text = f"set-ID bits removed: its mode was {entry.mode:o}"
            self._note(entry, "set-id", text)
        self._set_attributes(entry._replace(mode=entry.mode & ~SET_ID))

    def _link(self, entry: Entry) -> None:
        target = contained_target(entry, self._has_guest_root)
        what = f"a link to {shown(entry.target)}"
        if not target:
            self._note(entry, "outside-link", f"left out: {what}, which may lead out")
            return
        os.symlink(target, f".{entry.path}", dir_fd=self._root)
        self._set_attributes(entry)
        if target != entry.target:
            self._note(entry, "relative-link", f"made relative: {what}")

    def _hard_link(self, entry: Entry) -> None:
        first = f".{entry.target}"
        mode = 0
        if self._is_folder(posixpath.dirname(entry.target)):
            with suppress(FileNotFoundError):
                mode = os.lstat(first, dir_fd=self._root).st_mode
        if not stat.S_ISREG(mode):  # in another folder, a relative link may lead out
            text = f"missing: a hard link to {shown(entry.target)}, which is no file"
            self._note(entry, MISSING, text)
            return
        os.link(first, f".{entry.path}", src_dir_fd=self._root, dst_dir_fd=self._root)
        self.files += 1

    def _set_attributes(self, entry: Entry) -> None:
        name = f".{entry.path}"
        owner = (entry.uid, entry.gid)
        times = (entry.modified_s, entry.modified_s)
        try:
            os.chown(name, *owner, dir_fd=self._root, follow_symlinks=False)
            if entry.kind != tree.LINK:
                os.chmod(name, entry.mode, dir_fd=self._root)
            os.utime(name, times, dir_fd=self._root, follow_symlinks=False)
        except (OSError, OverflowError, ValueError):
            self._note(entry, "attributes", "its owner, mode or time could not be set")

    def _note(self, entry: Entry, code: str, text: str) -> None:
        self.deviations.append(Deviation(entry.path, code, text))
