"""``vmha backup files`` and ``extract``: single files from a backup, on this node."""

from __future__ import annotations

import os
import posixpath
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, NamedTuple, TypeVar

from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import hold, verification
from vmha.heartbeat.backup.files import appliance, destination
from vmha.heartbeat.backup.files.archives import Archives
from vmha.heartbeat.backup.files.destination import Written
from vmha.heartbeat.backup.files.tree import FOLDER, Entry, FileSystem, Tree, shown
from vmha.heartbeat.backup.selection import latest_s, named_backup, named_stores
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster.interruption import ended_by_hangup
from vmha.heartbeat.domain.container.trees import is_within
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.records.copies import Copy, flaw
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work

STALLS_S = 900.0
"""libguestfs reports no progress while it builds and boots its appliance."""
SCRATCH = "/var/tmp"  # noqa: S108 - a private folder is made there; /tmp may be memory
Result = TypeVar("Result")


class FileSource(NamedTuple):
    """A guest's backup, chosen as for a restore, and perhaps one file system in it.

    With ``is_unverified`` no checksum is compared, and ``at`` may name a damaged one.
    """

    guest: str
    at: str = ""
    is_foreign: bool = False
    filesystem: str = ""
    is_unverified: bool = False


class FileListing(NamedTuple):
    """What is at a path; ``gaps`` are its mount points that cannot be read, and why."""

    copy: Copy
    filesystems: list[FileSystem]
    entries: list[Entry]
    gaps: dict[str, str]


class Extraction(NamedTuple):
    """The new folder with files from a backup."""

    copy: Copy
    folder: str
    written: Written
    is_verified: bool

    @property
    def is_complete(self) -> bool:
        """Return whether no data are lacking."""
        return all(d.code != destination.MISSING for d in self.written.deviations)


def list_files(context: Context, source: FileSource, path: str = "") -> FileListing:
    """Return a folder's entries or one file; without a path, only the file systems."""

    def listed(tree: Tree, _: Work) -> FileListing:
        if not path:
            return FileListing(copy, tree.filesystems, [], tree.gaps)
        top = tree.find(path)
        entries = sorted(tree.children(top.path)) if top.kind == FOLDER else [top]
        gaps = {p: r for p, r in tree.gaps.items() if posixpath.dirname(p) == top.path}
        return FileListing(copy, tree.filesystems, entries, gaps)

    with _held(context, source) as (store, copy):
        watch = Watch(source.guest, context.progress)
        return _read(copy, store.folder / copy.name, source.filesystem, listed, watch)


def extract(
    context: Context,
    source: FileSource,
    paths: Sequence[str],
    folder: str = "",
    only_files: bool = False,
) -> Extraction:
    """Copy files and folders into a new folder, which appears only when all is done."""
    if not all(paths):
        raise BadUsage("a path is empty: / stands for all files", "PATH")

    def filled(tree: Tree, work: Work) -> Written:
        if only_files and any(tree.find(path).kind == FOLDER for path in paths):
            raise Refused("--stdout takes one file: for a folder, use --to")
        return destination.fill(staging, tree, paths, work)

    with _held(context, source) as (store, copy), ExitStack() as steps:
        folder = os.path.abspath(folder or f"{store.folder.name}-{copy.name}")
        if is_within(os.path.realpath(folder), os.path.realpath(store.settings.folder)):
            text = f"{folder} is in the backup folder: name another place with --to"
            raise BadUsage(text, "--to")
        staging = steps.enter_context(destination.staged(folder))
        say: Callable[[str], None] = context.progress
        if not source.is_unverified:
            checking = verification.checked(store.folder, copy.name, say)
            say = steps.enter_context(checking)
        watch = Watch(source.guest, say, os.path.dirname(folder))
        watch(0.0)  # there may be no room to begin with
        place = store.folder / copy.name
        written = _read(copy, place, source.filesystem, filled, watch)
    has_checksums = all(disk.sha256 for disk in copy.disks)
    return Extraction(copy, folder, written, has_checksums and not source.is_unverified)


def send(context: Context, source: FileSource, path: str, out: IO[bytes]) -> None:
    """Write one file's content, but no byte before all of it is read and checked."""
    with ended_by_hangup(), TemporaryDirectory(prefix="vmha-file-", dir=SCRATCH) as own:
        result = extract(context, source, [path], f"{own}/files", only_files=True)
        file = Path(result.folder + result.written.paths[0])
        if not result.is_complete or vfs.is_symlink(file) or not vfs.is_file(file):
            why = "; ".join(deviation.text for deviation in result.written.deviations)
            raise Refused(f"{shown(path)} was not read: {why or 'it is no file'}")
        with file.open("rb") as content:
            shutil.copyfileobj(content, out)
        out.flush()


@contextmanager
def _held(context: Context, source: FileSource) -> Iterator[tuple[Store, Copy]]:
    """Yield the chosen backup; no node deletes it or its chain meanwhile."""
    if not context.is_root:
        raise Refused("only root can read the files in a backup")
    store = named_stores(context, [source.guest])[source.guest]
    copy = _chosen(context, store, source)
    if not copy.is_container:
        appliance.library()
    elif source.filesystem:
        text = f"{source.guest} is a container: leave --filesystem out"
        raise BadUsage(text, "--filesystem")
    if copy.left_out and not copy.is_container:
        context.notice(f"the backup {copy.name} lacks {copy.left_out}")
    try:
        with ended_by_hangup(), hold.held(store.folder, copy.name):
            verification.check_present(store.folder, copy.name)
            yield store, copy
    except OSError as error:
        raise Refused(f"the files of {source.guest} were not read: {error}") from error


def _chosen(context: Context, store: Store, source: FileSource) -> Copy:
    every = store.read()
    allowed = [copy for copy in every if source.is_foreign or store.owner.owns(copy)]
    until_s = latest_s(source.at)
    named = [copy for copy in allowed if copy.name == source.at.strip()]
    for copy in named or [copy for copy in allowed if copy.at_s <= until_s][:1]:
        reason = flaw(copy, every)
        if reason and named and source.is_unverified:
            context.notice(f"files from {copy.name} may be wrong: {reason}")
            return copy
        if reason:
            context.notice(
                f"the backup {copy.name} is not used ({reason}); to read it anyway: "
                f"--at {copy.name} --unverified"
            )
    return named_backup(store, source.at, source.is_foreign)


def _read(
    copy: Copy,
    place: Path,
    filesystem: str,
    use: Callable[[Tree, Work], Result],
    watch: Watch,
) -> Result:
    """Open a backup's tree and use it, as work that is ended if it stalls."""
    results = []

    def task(work: Work) -> None:
        if copy.is_container:
            results.append(use(Archives(copy, place, work), work))
            return
        with appliance.launched(copy, place, scratch, work) as tree:
            tree.mount(filesystem)
            results.append(use(tree, work))

    watch.stalls_s = STALLS_S
    # libguestfs's own temporary folder is open to all users.
    with TemporaryDirectory(prefix="vmha-files-") as scratch:
        Work(task).wait(watch)
    return results[0]
