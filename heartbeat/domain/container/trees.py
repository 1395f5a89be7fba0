"""Trees of files that no container uses: into an archive, out of it, and away.

A function that writes returns only after the storage has the data, and GNU tar has
compared them. All raise Refused or OSError.
"""

from __future__ import annotations

import ctypes
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from vmha.agents.protocol import durable
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work

# ACLs go as extended attributes, which have numbers. With --acls tar stores the names
# that this node has for them.
TAR = ("tar", "--force-local", "--numeric-owner", "--xattrs", "--xattrs-include=*")
CREATE = ("--create", "--sparse", "--sort=name", "--format=posix")
STABLE = "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime"
"""Unchanged files give the same bytes each time, which restic stores once."""
EXTRACT = ("--extract", "--same-owner", "-p", "--delay-directory-restore")
COMPRESSIONS = {"": (), "zstd": ("--zstd",)}
OF_THE_MOUNT = ("security.selinux", "system.nfs4_acl")
"""Some mounts show these attributes for every file, and others cannot store them."""


def pack(tree: str, archive: str, watch: Watch, compression: str = "") -> str:
    """Write a tree into a new archive, and return the archive's checksum."""
    checksums = []
    words = [*TAR, "--file", archive, "--no-unquote", "--directory", tree]

    def task(work: Work) -> None:
        work.begin("archiving", files=2)
        with images.written(archive):
            _run(work, [*words, *CREATE, STABLE, *COMPRESSIONS[compression], "."])
        with images.comparing(work, archive, files=2):
            checksums.append(work.run_and_hash([*words, "--compare"], archive))

    Work(task).wait(watch)
    return checksums[0]


def unpack(archive: str, tree: str, watch: Watch) -> None:
    """Make a new tree from an archive.

    tar stays inside a folder that was empty: it refuses ".." in a name, and makes the
    links that lead out last (its manual, "Security Rules of Thumb").
    """
    words = [*TAR, "--file", archive, "--no-unquote", "--directory", tree]

    def task(work: Work) -> None:
        work.begin("unpacking", os.path.getsize(archive), files=2)
        with written_back(tree):
            _run(work, [*words, *EXTRACT, "--warning=no-timestamp"])
        flush_files(tree, work)
        with images.comparing(work, tree, files=2):
            work.run([*words, "--compare"])

    make_empty(tree)
    watch(0.0)  # there may be no room to begin with
    Work(task).wait(watch)


def _run(work: Work, words: list[str]) -> None:
    """Run tar, which only warns if it loses an attribute."""
    for line in work.run(words).decode(errors="replace").splitlines():
        if not any(name in line for name in OF_THE_MOUNT):
            raise Refused(line)


def make_empty(folder: str) -> None:
    """Make a folder anew, for root alone; files in it inherit no ACL."""
    remove(folder)
    os.mkdir(folder, 0o700)
    for name in ("system.posix_acl_default", "system.posix_acl_access"):
        with suppress(OSError):  # it has none
            os.removexattr(folder, name)


def remove(path: str) -> None:
    """Delete a tree or a file, if it is there. No link is followed."""
    if os.path.islink(path) or not os.path.isdir(path):
        Path(path).unlink(missing_ok=True)
        return
    if mounts_in(path):
        raise Refused(f"{path} is not deleted, because something is mounted in it")

    def task(work: Work) -> None:
        work.run(["rm", "-rf", "--", path])

    Work(task).wait(Watch(f"deleting {path}", lambda _: None))


def flush_files(tree: str, work: Work) -> None:
    """Have the storage keep a tree that is ``written_back``, and that nobody uses.

    Linux does not pass syncfs(2) on to a FUSE server, such as that of GlusterFS
    (fs/fuse/inode.c, fuse_sync_fs). There each file needs a flush of its own.
    """
    if _is_on_fuse(tree):
        durable.sync_tree(tree, work.advance)


def _is_on_fuse(folder: str) -> bool:
    """Find its mount by the device, which is the third field (proc(5), mountinfo)."""
    device = os.stat(folder).st_dev
    numbers = f"{os.major(device)}:{os.minor(device)}".encode()
    for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n")[:-1]:
        if line.split(b" ")[2] == numbers:
            return line.partition(b" - ")[2].startswith(b"fuse")
    return False


@contextmanager
def written_back(folder: str) -> Iterator[None]:
    """Write out a folder's file system afterwards.

    syncfs(2) reports the writes that have failed since the folder was opened.
    """
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield
        if ctypes.CDLL(None, use_errno=True).syncfs(descriptor):
            reason = os.strerror(ctypes.get_errno())
            raise Refused(f"the storage has not taken all of {folder}: {reason}")
    finally:
        os.close(descriptor)


def mounts_in(folder: str) -> set[str]:
    """Return the mount points in a folder, relative to it; "." is the folder itself."""
    real = os.path.realpath(folder)
    lines = Path("/proc/self/mounts").read_bytes().split(b"\n")[:-1]
    escaped = (os.fsdecode(line.split(b" ")[1]) for line in lines)
    points = (re.sub(r"\\(\d{3})", lambda m: chr(int(m[1], 8)), p) for p in escaped)
    return {os.path.relpath(path, real) for path in points if is_within(path, real)}


def is_within(path: str, folder: str) -> bool:
    """Return whether a path is a folder or below it, by their names."""
    return f"{path}/".startswith(f"{folder.rstrip('/')}/")
