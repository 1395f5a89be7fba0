"""One cycle at the receiver: new images take its blocks, and one record commits them.

Called by ``receiver`` under the store's ``exclusive`` lock. The replica itself is only
read here. Paths and image headers are made here, and never come from the line.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.records.replicas import FILES, Age, Image, Replica
from vmha.heartbeat.site import blocks, store
from vmha.heartbeat.site.blocks import DELTA, Tick, Writer
from vmha.heartbeat.site.wire import Commit, Cycle
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.images import COPIED
from vmha.heartbeat.storage.progress import SPARE_BYTES
from vmha.heartbeat.storage.work import Failed, flush
from vmha.heartbeat.text.sizes import size

MOST_DELTAS = 190
"""libvirt follows a chain of at most 200 images."""
MOST_DISKS = 256
LARGEST_BYTES = 2**50
SECTOR = 512
_NAME, _TARGET = r"\w[\w.:-]{0,199}", r"[a-z0-9]{1,32}"
_FILE = rf"{_NAME}(/{_NAME}){{0,3}}"
_LEAKS = 3  # of qemu-img check: a killed receiver leaves them, and they lose nothing


def check(cycle: Cycle) -> None:
    """Raise Refused unless a cycle's names and sizes are acceptable."""
    _check_names(_NAME, cycle.guest, cycle.moment)
    _check_names(_TARGET, *cycle.sizes)
    if not 0 < len(cycle.sizes) <= MOST_DISKS or cycle.moment == cycle.base:
        raise Refused(f"a cycle needs a new moment, and 1 to {MOST_DISKS} disks")
    for target, size_bytes in cycle.sizes.items():
        if not 0 < size_bytes <= LARGEST_BYTES or size_bytes % SECTOR:
            raise Refused(f"disk {target} cannot have {size_bytes} bytes")


def _check_names(pattern: str, *names: str) -> None:
    for name in names:
        if not re.fullmatch(pattern, name):
            raise Refused(f"the name {name[:40]!r} is not accepted in a replica")


def used_bytes(path: str) -> int:
    """Return the room that a file takes, 0 if it is gone."""
    try:
        return os.stat(path).st_blocks * 512
    except FileNotFoundError:
        return 0


class Staging(ExitStack):
    """The open images of a cycle; methods raise Refused or OSError."""

    def __init__(self, folder: Path, cycle: Cycle, tick: Tick) -> None:
        super().__init__()
        self._folder = folder
        self._cycle = cycle
        self._tick = tick
        self._stored = store.load(folder)
        self._replica = self._stored or Replica(cycle.uuid, cycle.guest, ())
        self._below = {image.target: image for image in self._replica.images}
        self._staged = store.staged(folder)
        self._writers: dict[str, Writer] = {}

    def begin(self, is_resumed: bool) -> None:
        """Open the images; a resumed cycle finds all that was confirmed to it."""
        self._check_base()
        if not is_resumed:
            self._renew()
        elif self._staged.moment != self._cycle.moment or not all(
            vfs.exists(image.path) for image in self._staged.images
        ):
            raise Refused(f"another cycle of {self._cycle.guest} has replaced this one")
        for image in self._staged.images:
            if not vfs.exists(image.path):
                self._create(image)
            else:
                if not is_resumed:
                    self._check_tables(image)
                if backing := self._backing(image):  # merged since, perhaps
                    words = ["rebase", "-u", "-f", COPIED, *backing, image.path]
                    blocks.qemu_img(words, self._tick)
            writing = blocks.writing(image.path, COPIED, self._tick)
            self._writers[image.target] = self.enter_context(writing)

    def _check_base(self) -> None:
        cycle = self._cycle
        what = f"the replica of {self._cycle.guest}"
        if self._replica.is_promoted:
            raise Refused(f"{what} was started here, and takes no changes")
        if cycle.base != self._replica.moment:
            raise Refused(f"{what} is not at the moment on which these changes build")
        for target, size_bytes in cycle.sizes.items():
            below = self._below.get(target)
            is_same = below is not None and below.size_bytes == size_bytes
            if not (is_same and cycle.base) and target not in cycle.compared:
                raise Refused(f"{what} has no base for the changes of {target}")
            if below is not None:
                self._check_below(below, size_bytes)

    def _check_below(self, below: Image, size_bytes: int) -> None:
        guest = self._cycle.guest
        if len(below.deltas) >= MOST_DELTAS:
            raise Refused(f"a site drill has held {guest} for too long: end it")
        if not os.path.exists(below.path):
            raise Refused(
                f"{below.path} is missing: mount its storage, or run "
                f"`vmha site forget {guest}` there for a new replica"
            )
        if vfs.is_block_device(Path(below.path)):
            with open(below.path, "rb") as device:
                flush(device.fileno())  # another node may have written it
                has_bytes = device.seek(0, os.SEEK_END)
            if below.kind == "raw" and has_bytes != size_bytes:
                raise Refused(f"resize the device {below.path} to {size_bytes} bytes")

    def _renew(self) -> None:
        """Record this cycle's images; those of compared disks are used again."""
        cycle = self._cycle
        kept = {}
        for image in self._staged.images:
            is_same = cycle.sizes.get(image.target) == image.size_bytes
            if is_same and image.target in cycle.compared:
                kept[image.target] = image
            else:
                Path(image.path).unlink(missing_ok=True)
        durable.sync_folder(self._folder)  # no record will name the deleted ones
        chosen = tuple(kept.get(target) or self._new(target) for target in cycle.sizes)
        self._staged = store.Staged(cycle.moment, cycle.base, chosen, cycle.guest)
        text = store.STAGED_FORMAT.text(self._staged)
        write_atomically(str(self._folder / store.STAGED), text)

    def _new(self, target: str) -> Image:
        path = self._folder / f"{target}.qcow2"
        unique = os.urandom(6).hex()
        if target in self._below:
            path = self._folder / f"{target}-{unique}{DELTA}"
        elif vfs.exists(path) or str(path) in self._replica.dropped:
            path = self._folder / f"{target}-{unique}.qcow2"
        return Image(target, str(path), COPIED, self._cycle.sizes[target])

    def _backing(self, image: Image) -> list[str]:
        below = self._below.get(image.target)
        return ["-b", below.top[0], "-F", below.top[1]] if below else []

    def _create(self, image: Image) -> None:
        new = f"{self._folder}/new{DELTA}"
        below = self._below.get(image.target)
        words = ["create", "-q", "-u", "-f", COPIED, *self._backing(image), new]
        with images.written(new):
            blocks.qemu_img([*words, str(image.size_bytes)], self._tick)
        if below and below.deltas and below.size_bytes < image.size_bytes:
            # The image may have data there which only a smaller delta hides.
            with blocks.writing(new, COPIED, self._tick) as writer:
                writer.put(below.size_bytes, image.size_bytes - below.size_bytes, b"")
                writer.verify()
        durable.rename(new, image.path)

    def _check_tables(self, image: Image) -> None:
        words = ["check", "-q", "-U", "-f", COPIED, blocks.alone(image.path)]
        try:
            blocks.qemu_img(words, self._tick)
        except Failed as error:
            if error.exit_code < 0:  # it was killed, which says nothing of the image
                raise
            if error.exit_code != _LEAKS:
                os.unlink(image.path)
                raise Refused(f"{image.path} was damaged: {error}") from error

    def writer(self, target: str, at: int, length: int) -> Writer:
        """Return the writer of a disk that has this range."""
        if not 0 <= at <= at + length <= self._cycle.sizes.get(target, -1):
            raise Refused(f"the cycle has no such range in {target[:40]!r}")
        return self._writers[target]

    def put(self, target: str, at: int, length: int, data: bytes) -> None:
        """Write a range; without data it becomes a hole."""
        length = len(data) or length
        _check_room(self._folder, len(data))
        self.writer(target, at, length).put(at, length, data)

    def verify(self) -> None:
        """Flush all disks, and read back what is new."""
        for writer in self._writers.values():
            writer.verify()

    def lacking(self, files: Mapping[str, str]) -> list[str]:
        """Return the names of the small files whose content is not here."""
        _check_names(_FILE, *files)
        _check_names("[0-9a-f]{64}", *files.values())
        return [n for n in files if store.content(self._folder, files[n]) is None]

    def keep(self, content: bytes) -> None:
        """Store a small file under its checksum."""
        _check_room(self._folder, len(content))
        file = self._folder / FILES / hashlib.sha256(content).hexdigest()
        file.parent.mkdir(mode=0o700, exist_ok=True)
        write_atomically(str(file), content)
        with file.open("rb") as written:
            flush(written.fileno())

    def finished(self, commit: Commit, age: Age) -> Replica:
        """Close and check the images, and return the record that commits them."""
        self.verify()
        self.close()
        if names := self.lacking(commit.files):
            raise Refused(f"{names[0]} does not read back as it was sent")
        after = []
        removed = dict(self._below)
        cycle = self._cycle
        for image in self._staged.images:
            self._check_tables(image)
            if below := removed.pop(image.target, None):
                deltas = (*below.deltas, image.path)
                after.append(below._replace(size_bytes=image.size_bytes, deltas=deltas))
            else:
                after.append(image)
        _check_merge(after)
        own = [i.path for i in removed.values() if Path(i.path).parent == self._folder]
        return Replica(
            cycle.uuid,
            cycle.guest,
            tuple(after),
            cycle.moment,
            age,
            cycle.epoch,
            commit.files,
            commit.entry,
            commit.sent_bytes,
            dropped=(*self._replica.dropped, *own),
        )

    def require_current(self) -> None:
        """Raise Refused if another writer has come between; only under ``locked``."""
        store.require_unchanged(self._folder, self._stored)
        if store.staged(self._folder) != self._staged:
            raise Refused(f"another cycle of {self._cycle.guest} has replaced this one")


def _check_merge(after: list[Image]) -> None:
    """Refuse deltas for whose merge there is no room: a failover needs that merge."""
    needed: dict[int, int] = {}
    for image in after:
        if image.deltas and os.path.isfile(image.path):
            growth = sum(map(used_bytes, image.deltas))
            if image.kind == "raw":  # a qcow2 image may have snapshots
                growth = min(growth, max(0, image.size_bytes - used_bytes(image.path)))
            device = os.stat(image.path).st_dev
            needed[device] = needed.get(device, 0) + growth
            _check_room(Path(image.path).parent, needed[device])


def _check_room(folder: Path, needed_bytes: int) -> None:
    """Leave room for the guests that run on this storage: QEMU would pause them."""
    total, _, free = shutil.disk_usage(folder)
    needed_bytes += min(SPARE_BYTES, total // 10)
    if free < needed_bytes:
        raise Refused(
            f"{folder} has {size(free)} free, and the cycle needs at least "
            f"{size(needed_bytes)}: make room there"
        )
