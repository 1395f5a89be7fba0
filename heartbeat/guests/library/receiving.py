"""Stores a new image, completely or not at all. Raises CannotDo, Refused or OSError.

It is written into a hidden folder, flushed and checked. Only then does it get its name,
by a hard link, which replaces nothing.
"""

from __future__ import annotations

import errno
import hashlib
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol import durable, vfs
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.guests.library import content, names, origins
from vmha.heartbeat.guests.library.folders import reserve_bytes
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import staging
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.staging import Staging
from vmha.heartbeat.storage.work import flush
from vmha.heartbeat.text.sizes import MIB, size

PREFIX = ".vmha-image"
ABANDONED_S = 3600
REPORTS_BYTES = 8 * MIB
"""An upload is reported this often, and when it pauses: web/upload.js needs that."""
FLUSHES_BYTES = 64 * MIB  # the free space of NFS counts only what is flushed
ALGORITHMS = {64: "sha256", 128: "sha512"}  # by the digits of a checksum
_NO_LINKS = (errno.EPERM, errno.EOPNOTSUPP, errno.ENOSYS)


class NewImage(NamedTuple):
    """``size_bytes`` is None if a server does not tell it; ``checksum`` may be ""."""

    origin: str
    path: Path
    size_bytes: int | None
    checksum: str = ""


class Received(NamedTuple):
    """``checksum`` is SHA-256, unless one of SHA-512 was expected."""

    path: str
    size_bytes: int
    checksum: str


def abandoned(library: Path) -> Iterator[Staging]:
    """Yield what killed commands have left; a live one gives up long before."""
    for attempt in staging.earlier(library, PREFIX):
        with suppress(FileNotFoundError):
            paths = (attempt.folder, *attempt.folder.iterdir())
            if time.time() - max(p.lstat().st_mtime for p in paths) > ABANDONED_S:
                yield attempt


def require_free(path: Path) -> None:
    """Refuse a name that is taken."""
    if os.path.lexists(path):
        raise _taken(path)


def require_room(path: Path, needed_bytes: int, freed_bytes: int = 0) -> None:
    """Refuse an image that would take the room that stays free for guests."""
    top = path.parent.parent
    usage = shutil.disk_usage(path.parent if vfs.exists(path.parent) else top)
    reserve = reserve_bytes(usage.total)
    if usage.free + freed_bytes < needed_bytes + reserve:
        raise CannotDo(
            f"{path.name} does not fit: {top} has {size(usage.free)} free, and "
            f"{size(reserve)} of that must stay free for guests",
            "--storage",
        )


def receive(context: Context, image: NewImage) -> Received:
    """Write, check and publish the image."""
    library = image.path.parent
    if not vfs.exists(library):
        durable.make_folders(library)
        library.chmod(0o755)  # QEMU reads the ISOs, whatever root's umask is
    for earlier in abandoned(library):
        earlier.close()
    attempt = staging.begin(library, PREFIX)
    try:
        try:
            return _receive(context, image, attempt.folder / image.path.name)
        finally:
            attempt.close()
    except KeyboardInterrupt:
        # Cockpit closes the input and then sends SIGTERM, which may hit the cleanup.
        attempt.close()
        raise


def _receive(context: Context, image: NewImage, staged: Path) -> Received:
    name = image.path.name
    digest = hashlib.new(ALGORITHMS.get(len(image.checksum), "sha256"))
    flushed = 0
    with origins.opened(image.origin) as stream, staged.open("xb") as file:
        for block in _watched(context, image, stream.blocks):
            file.write(block)
            digest.update(block)
            if file.tell() - flushed >= FLUSHES_BYTES:
                flushed = file.tell()
                flush(file.fileno())
        context.progress(f"{name}: checking")
        staged.chmod(0o644 if names.kind_of(name) == names.ISO else 0o600)
        file.flush()
        flush(file.fileno())
        size_bytes = file.tell()
    if image.checksum not in ("", digest.hexdigest()):
        text = f"{name} has another checksum, {digest.hexdigest()}, and was not kept"
        raise CannotDo(text, "--checksum")
    content.require_usable(staged, context.progress)
    _publish(staged, image.path)
    return Received(str(image.path), size_bytes, digest.hexdigest())


def _watched(
    context: Context, image: NewImage, blocks: Iterator[bytes]
) -> Iterator[bytes]:
    """Yield the blocks while there is room for the rest, and report the progress."""
    total = image.size_bytes
    origin = origins.shown(image.origin)
    done = reported = measured = 0
    reported_s = time.monotonic()

    def say(text: str) -> None:
        context.progress(text, done_bytes=done, size_bytes=total)

    watch = Watch(image.path.name, say)
    say(f"{image.path.name}: receiving")
    for block in blocks:
        if total is not None and done + len(block) > total:
            raise CannotDo(f"{origin} has more than {total} bytes, and was not kept")
        if done + len(block) > measured:
            measured = done + REPORTS_BYTES
            require_room(image.path, total - done if total else REPORTS_BYTES)
        yield block
        done += len(block)
        is_due = not block or time.monotonic() - reported_s >= 1
        is_due |= image.origin == origins.INPUT and done - reported >= REPORTS_BYTES
        if is_due and done > reported:
            reported = done
            reported_s = time.monotonic()
            if total:
                watch(done / total, done)
            else:
                say(f"{image.path.name}: {size(done)}")
    if done < (total or 1):
        raise CannotDo(
            f"{origin} has ended early, after {size(done)}, and was not kept"
        )


def _publish(staged: Path, path: Path) -> None:
    try:
        os.link(staged, path)
    except FileExistsError:
        if not path.samefile(staged):  # NFS may have repeated the request: link(2)
            raise _taken(path) from None
    except OSError as error:
        if error.errno not in _NO_LINKS:
            raise
        with exclusive(path.with_name(f".{path.name}.lock"), f"adds {path.name}"):
            require_free(path)
            staged.rename(path)
    durable.sync_name(path)


def _taken(path: Path) -> CannotDo:
    text = f"{path.name} exists already in {path.parent}: choose another name"
    return CannotDo(f"{text}, or delete that file first", "--name")
