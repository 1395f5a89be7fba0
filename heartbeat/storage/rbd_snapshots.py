"""Snapshots of a guest's images in Ceph. Methods raise AgentError.

Each image gets the snapshot vmha-NAME. A record in the pool lists the images. It is
written last and deleted first, so a snapshot with a record is whole. Snapshots that
others have taken are neither listed nor deleted.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage.interface import Snapshots, VolumeSnapshot
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.rbd_pool import Pool
from vmha.heartbeat.text.record import Record

PREFIX = "vmha-"
_NAME = re.compile(r"[^\s/@]+")


class SnapshotRecord(NamedTuple):
    """The names of the images, and what the caller has noted."""

    images: tuple[str, ...]
    notes: Mapping[str, str]


FORMAT = Record("RBD snapshot", SnapshotRecord)


class RbdSnapshots(Snapshots):
    """``images`` returns the names of the images that ``owner`` has now."""

    def __init__(
        self, pool: Pool, owner: str, images: Callable[[], list[str]], say: Say
    ) -> None:
        self._pool = pool
        self._owner = owner
        self._images = images
        self._say = say

    def listing(self) -> list[VolumeSnapshot]:
        """Ask each image, and read the records."""
        return [self._described(*pair) for pair in self._holders().items()]

    def take(self, name: str, paths: Sequence[str], notes: Mapping[str, str]) -> None:
        """Take it of each image, and then write the record."""
        pool = self._pool
        if not _NAME.fullmatch(name):
            raise Refused(f"Ceph takes no snapshot with the name {name!r}")
        own = {pool.image(image).path: image for image in self._images()}
        if foreign := [path for path in paths if path not in own]:
            raise Refused(f"{foreign[0]} is no image of {self._owner} in {pool}")
        if name in self._holders():
            raise Refused(f"there is a snapshot {name} already")
        pool.erase(self._record(name))  # that of images which were lost
        record = SnapshotRecord(tuple(own[path] for path in paths), notes)
        for image in record.images:
            pool.take(image, PREFIX + name)
        pool.write(self._record(name), FORMAT.text(record))

    def roll_back(self, name: str) -> None:
        """Refuse while any client has one of the images open: Ceph would not."""
        images = self._holders().get(name)
        if not images or not self._described(name, images).is_whole:
            raise Refused(f"the snapshot {name} is missing or incomplete")
        self._pool.require_unused(images)
        for image in images:
            watch = Watch(f"reverting {image}", self._say)
            self._pool.roll_back(image, PREFIX + name, watch)

    def delete(self, name: str) -> None:
        """Delete the record, and then each image's part."""
        self._pool.erase(self._record(name))
        for image in self._holders().get(name, ()):
            self._pool.remove_snapshot(image, PREFIX + name)

    def delete_all(self) -> None:
        """Delete them before their images; refused if these have others too."""
        for image in self._images():
            for snapshot in self._pool.snapshots(image):
                if not snapshot.startswith(PREFIX):
                    raise Refused(
                        f"vmha has not taken the snapshot {self._pool.name}/{image}@"
                        f"{snapshot}: delete it first with rbd snap rm"
                    )
        for name in self._holders():
            self.delete(name)

    def _holders(self) -> dict[str, list[str]]:
        """Return the images that have each snapshot, the oldest snapshot first."""
        parts = [
            (number, snapshot.removeprefix(PREFIX), image)
            for image in self._images()
            for snapshot, number in self._pool.snapshots(image).items()
            if snapshot.startswith(PREFIX)
        ]
        holders: dict[str, list[str]] = {}
        for _, name, image in sorted(parts):
            holders.setdefault(name, []).append(image)
        return holders

    def _described(self, name: str, images: Sequence[str]) -> VolumeSnapshot:
        paths = tuple(self._pool.image(image).path for image in images)
        text = self._pool.read(self._record(name))
        if text is None:
            return VolumeSnapshot(name, paths, {}, is_whole=False)
        record = FORMAT.read(text, f"{self._record(name)} in {self._pool}")
        return VolumeSnapshot(name, paths, record.notes, {*images} == {*record.images})

    def _record(self, name: str) -> str:
        return f"{PREFIX}{self._owner}@{name}"
