"""Copies a disk that QEMU shows over NBD, and compares the new file with it.

Called for a backup while the job runs. Why the changes are compared through a mask:
docs/decisions, "A copy is compared with the export".
"""

from __future__ import annotations

import json
import os
import re
from functools import partial
from tempfile import TemporaryFile
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.images import COMPARE, COPIED, QEMU_IMG, QEMU_IO, named
from vmha.heartbeat.storage.work import Reader, Work

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from vmha.heartbeat.storage.progress import Watch

CLUSTER = 64 * 1024
"""Of a copy. The mask is as fine: its clusters have 32 parts."""
MASK = "cluster_size=2M,extended_l2=on"
MOST_READ = 1024**2
MOST_ZEROED = 1024**3
"""Of one command of qemu-io, which keeps what it reads in memory."""
AT_ONCE = 64
"""Parts that qemu-io reads at the same time: a guest's changes are many small ones."""
CREATE = (QEMU_IMG, "create", "-q", "-f", COPIED)
REBASE = (QEMU_IMG, "rebase", "-u", "-f", COPIED, "-F", COPIED)
SHRINK = (QEMU_IMG, "resize", "-q", "--shrink", "-f", COPIED)
_READ = re.compile(rb"^(?:qemu-io> )*read (\d+)/\d+ bytes", re.M)
_FAILED = re.compile(rb"failed: (.*)")


class Export(NamedTuple):
    """A disk that QEMU shows at a socket.

    ``bitmap`` names its changes since the image ``previous``, whose path begins at the
    folder of the new file. Without these the whole disk is copied.
    """

    socket: str
    name: str
    bitmap: str = ""
    previous: str = ""

    @property
    def options(self) -> dict[str, object]:
        """Return how QEMU's tools open it. No URI: the path has the guest's name."""
        server = {"type": "unix", "path": self.socket}
        return {"driver": "nbd", "export": self.name, "server": server}


class Changes(NamedTuple):
    """The size of a disk, and the starts and ends of its changed parts; in bytes."""

    size_bytes: int
    parts: list[tuple[int, int]]

    def between(self) -> Iterator[tuple[int, int]]:
        """Yield the starts and ends of the parts that have not changed."""
        starts = [0, *(end for _, end in self.parts)]
        return zip(starts, [*(start for start, _ in self.parts), self.size_bytes])


def copy(
    export: Export,
    target: str,
    watch: Watch,
    compression: str = "",
    also: Reader | None = None,
) -> tuple[int, str]:
    """Copy a disk or its changes; return the disk's size and the file's checksum.

    The flushed file was equal to the export. Raises Refused or OSError.
    """
    if export.previous:
        how = partial(
            _copy_changes,
            export=export,
            target=target,
            compression=compression,
            also=also,
        )
        return _checked(how, target, watch)
    return copy_image(
        named({"file": export.options}), "raw", target, watch, compression, also
    )


def copy_image(
    source: str,
    kind: str,
    target: str,
    watch: Watch,
    compression: str = "",
    also: Reader | None = None,
) -> tuple[int, str]:
    """Do the same for all of an image in the format ``kind``."""
    return _checked(
        lambda work: _copy_all(work, source, kind, target, compression, also),
        target,
        watch,
    )


def _checked(
    write: Callable[[Work], str], target: str, watch: Watch
) -> tuple[int, str]:
    made = []

    def task(work: Work) -> None:
        checksum = write(work)
        images.check_new(work, target)
        made.append((images.size_bytes(target), checksum))

    Work(task).wait(watch)
    return made[0]


def _copy_all(
    work: Work,
    source: str,
    kind: str,
    target: str,
    compression: str,
    also: Reader | None,
) -> str:
    packed = ["-c", "-o", f"compression_type={compression}"] if compression else []
    work.begin("copying")
    with images.written(target) as cache:
        words = [*images.CONVERT, "-t", cache, "-f", kind, "-O", COPIED, *packed]
        work.run([*words, source, target])
        images.pad(target)
    with images.comparing(work, target):
        words = [*COMPARE, "-f", kind, "-F", COPIED, source, target]
        return work.run_and_hash(words, target, also)


def _copy_changes(
    work: Work, export: Export, target: str, compression: str, also: Reader | None
) -> str:
    """The new file first stands on the export, and then on the previous copy.

    Reading a part copies it into the file (copy-on-read).
    """
    work.begin("looking for changes")
    changed = changes(work, export)
    wanted = sum(end - start for start, end in changed.parts)
    source = {"driver": "raw", "file": export.options}
    image = {"driver": COPIED, "file": {"driver": "file", "filename": target}}
    writer: dict[str, object] = {**image, "backing": source}
    words = [*CREATE]
    size_bytes = changed.size_bytes
    if compression:
        words += ["-o", f"compression_type={compression}"]
        writer = {"driver": "compress", "file": writer}
        size_bytes += -size_bytes % CLUSTER  # that driver knows only whole clusters
    work.begin("copying", wanted)
    with images.written(target) as cache:
        work.run([*words, target, str(size_bytes)])
        said = work.run([QEMU_IO, "-C", "-t", cache, named(writer)], _reading(changed))
        if missing := wanted - sum(map(int, _READ.findall(said))):
            why = b"".join(_FAILED.findall(said)[:1]).decode(errors="replace")
            raise Refused(f"{missing} bytes of the changes were not copied: {why}")
        if size_bytes != changed.size_bytes:
            work.run([*SHRINK, target, str(changed.size_bytes)])
        work.run([*REBASE, "-b", export.previous, target])
        images.pad(target)
    with TemporaryFile() as file:
        mask = f"/proc/{os.getpid()}/fd/{file.fileno()}"
        _make_mask(work, mask, changed)
        over = {"driver": COPIED, "file": {"driver": "file", "filename": mask}}
        # For each piece that it compares, QEMU searches the rest of a cached table.
        over["l2-cache-entry-size"] = "4096"
        both = [named({**over, "backing": one}) for one in (source, image)]
        with images.comparing(work, target):
            return work.run_and_hash([*COMPARE, *both], target, also)


def changes(work: Work, export: Export) -> Changes:
    """Return which clusters of a disk have changed.

    QEMU's client shows the bitmap in the place of the allocation: what has changed is
    "no data" (qapi/block-core.json, x-dirty-bitmap).
    """
    options = {**export.options, "x-dirty-bitmap": f"qemu:dirty-bitmap:{export.bitmap}"}
    words = [QEMU_IMG, "map", "--output=json", "-f", "nbd", named(options)]
    said = work.ask(words)
    try:
        extents = json.loads(said, object_hook=_extent)
    except ValueError:
        raise Refused(f"qemu-img map said: {said[:200].decode('latin-1')}") from None
    size_bytes = max((end for _, end, _ in extents), default=0)
    parts: list[tuple[int, int]] = []
    for start, end, is_changed in extents:
        if is_changed:  # the bitmap of an image with small clusters is finer
            first = start - start % CLUSTER
            if parts and first <= parts[-1][1]:
                first = parts.pop()[0]
            parts.append((first, min(size_bytes, end + -end % CLUSTER)))
    return Changes(size_bytes, parts)


def _extent(pairs: dict[str, int]) -> tuple[int, int, bool]:
    return pairs["start"], pairs["start"] + pairs["length"], not pairs["data"]


def _make_mask(work: Work, path: str, changed: Changes) -> None:
    """Make an image of zeros that lets the changed parts of a backing file through."""
    work.run([*CREATE, "-o", MASK, path, str(changed.size_bytes)])
    pieces = _pieces(changed.between(), MOST_ZEROED)
    commands = "".join(f"write -q -z {start} {length}\n" for start, length in pieces)
    work.run([QEMU_IO, "-t", "unsafe", "-f", COPIED, path], commands)


def _pieces(parts: Iterable[tuple[int, int]], most: int) -> Iterator[tuple[int, int]]:
    """Yield starts and lengths."""
    for start, end in parts:
        for at in range(start, end, most):
            yield at, min(most, end - at)


def _reading(changed: Changes) -> str:
    """Return qemu-io's commands that read all changes, so many at a time."""
    lines = []
    for number, (start, length) in enumerate(_pieces(changed.parts, MOST_READ), 1):
        lines.append(f"aio_read {start} {length}\n")
        if number % AT_ONCE == 0:
            lines.append("aio_flush\n")
    return "".join([*lines, "aio_flush\n"])
