"""The folder that is served: its signed checksums, and its replacement in one step.

A release is made beside the folder. A failure, also a kill, leaves the folder as it
was. Nothing in it is signed again or deleted unless the same key has signed it before.
"""

from __future__ import annotations

import ctypes
import fcntl
import hashlib
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from checkout import BuildError

from release.key import Key
from release.tools import run

SUMS = "SHA256SUMS"
SIGNATURE = "SHA256SUMS.asc"
AT_FDCWD = -100
RENAME_EXCHANGE = 2


@contextmanager
def replacing(folder: Path) -> Iterator[Path]:
    """Yield an empty folder, which takes the place of ``folder`` if all goes well."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    work = folder.with_name(f".{folder.name}.building")
    with _locked(folder.parent):
        shutil.rmtree(work, ignore_errors=True)  # of a build that was killed
        work.mkdir(mode=0o700)
        try:
            new = work / "release"
            new.mkdir()
            yield new
            run("chmod", "-R", "a+rX,go-w", new)
            run("sync", new, *new.rglob("*"))
            _exchange(new, folder)
            run("sync", folder.parent)
        finally:
            shutil.rmtree(work, ignore_errors=True)


def seal(folder: Path, key: Key) -> None:
    """List each file with its checksum, and sign the list."""
    lines = [f"{digest}  {name}\n" for name, digest in _digests(folder).items()]
    (folder / SUMS).write_text("".join(lines), encoding="utf-8")
    key.sign(folder / SUMS, folder / SIGNATURE)


def check(folder: Path, key: Key) -> None:
    """Raise BuildError unless the folder is missing, empty, or as the key sealed it."""
    if not folder.exists() or not any(folder.iterdir()):
        return
    if not (folder / SUMS).exists():
        raise BuildError(f"{folder} is neither empty nor a release: name a new folder")
    if not key.has_signed(folder / SUMS, folder / SIGNATURE):
        raise BuildError(
            f"{folder / SUMS} is not signed by {key.fingerprint}: use the key that "
            "its users trust, or a new folder"
        )
    signed = {}
    for line in (folder / SUMS).read_text(encoding="utf-8").splitlines():
        digest, _, name = line.partition("  ")
        signed[name] = digest
    present = _digests(folder)
    for name in sorted({*signed, *present}):
        if name not in signed:
            raise BuildError(f"{folder / name} is no part of a release: move it away")
        if present.get(name) != signed[name]:
            raise BuildError(f"{folder / name} is missing or has changed: restore it")


def _digests(folder: Path) -> dict[str, str]:
    digests = {}
    for path in sorted(folder.rglob("*")):
        name = str(path.relative_to(folder))
        if path.is_symlink():
            raise BuildError(f"{path} is no part of a release: move it away")
        if path.is_file() and name not in (SUMS, SIGNATURE):
            digests[name] = hashlib.sha256(path.read_bytes()).hexdigest()
    return digests


@contextmanager
def _locked(parent: Path) -> Iterator[None]:
    descriptor = os.open(parent, os.O_RDONLY)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise BuildError(f"another release is being built in {parent}") from error
        yield
    finally:
        os.close(descriptor)


def _exchange(new: Path, folder: Path) -> None:
    if not folder.exists():
        new.rename(folder)
        return
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.renameat2(AT_FDCWD, bytes(new), AT_FDCWD, bytes(folder), RENAME_EXCHANGE):
        reason = os.strerror(ctypes.get_errno())
        raise BuildError(
            f"{folder} cannot be replaced in one step ({reason}): "
            "use a folder on a local file system that is no mount point"
        )
