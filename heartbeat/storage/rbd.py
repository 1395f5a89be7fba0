"""The kind of storage for Ceph: one raw, thin image for each disk, opened by QEMU.

The images of OWNER are vmha-OWNER-diskN. The object vmha-OWNER in the same pool says
whether they are finished, and which cluster has made them. Images without it count as
finished: somebody has imported them. No host has any state but libvirt's secret.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Collection, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

from vmha.agents import ceph
from vmha.agents.cib import Configuration, storages
from vmha.agents.domainxml import rbd
from vmha.agents.domainxml.document import Document, parse
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage.images import SECTOR
from vmha.heartbeat.storage.interface import RBD, Space, Volume
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.rbd_pool import ANSWERS_S, OBJECT_BYTES, Pool
from vmha.heartbeat.storage.rbd_snapshots import PREFIX, RbdSnapshots
from vmha.heartbeat.storage.shared import Capacity, SharedStorage
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.render.model import GuestEntry

_IMAGE = re.compile(rf"{PREFIX}(?P<owner>.+)-disk(?P<number>\d+)(-[0-9a-f]{{8}})?")


class OwnerRecord(NamedTuple):
    """It is written before the first image, and deleted after the last one."""

    cluster: str
    is_finished: bool


FORMAT = Record("RBD owner", OwnerRecord)


class RbdStorage(SharedStorage):
    """The images of one guest in a pool."""

    noun = "Ceph storage"
    form = RBD
    parameter = storages.RBD
    is_exclusive = False  # Ceph lets two writers take turns

    @cached_property
    def _pool(self) -> Pool:
        return Pool.named(self.settings)

    @property
    def snapshots(self) -> RbdSnapshots:
        """Return those of Ceph."""
        say = self._context.progress
        return RbdSnapshots(self._pool, self.owner, self._images, say)

    @classmethod
    def capacity(cls, settings: storages.NamedStorage, deadline: Deadline) -> Capacity:
        """Ask Ceph; a quota counts, and so do other pools on the same disks."""
        stored_bytes, free_bytes = Pool.named(settings, deadline).usage()
        return Capacity(stored_bytes + free_bytes, free_bytes)

    @classmethod
    def named_in(cls, context: Context, definition: Document) -> str:
        """Read the owner from the names of the images."""
        images = [image for image in rbd.images(definition) if _owner(image.name)]
        if not images or context.is_saved:
            return ""
        first = images[0]
        cib = Configuration(context.cluster.read(context.deadline()))
        for settings in cls.configured(cib):
            if Pool.named(settings).image(first.name) == first:
                storage = cls(context, f"{settings.name}/{_owner(first.name)}")
                storage._require_guest(definition, images)
                return storage.name
        raise Refused(
            f"no storage has the pool and the user of {first.path}: add one to "
            "storages with vmha edit"
        )

    @classmethod
    def is_volume(cls, path: str) -> bool:
        """Return whether it is QEMU's name of an image."""
        return rbd.at(path) is not None

    @classmethod
    def of_key(cls, key: str) -> tuple[str, Volume] | None:
        """Read STORAGE/OWNER, a space, and the path."""
        name, _, path = key.partition(" ")
        return (name, Volume(key, path, path)) if cls.is_volume(path) else None

    def objections(self, guest: GuestEntry, deadline: Deadline) -> list[Refusal]:
        """Object to each online host that cannot use the pool."""
        reasons = self._unable_hosts(deadline.part(ANSWERS_S))
        return [Refusal("ceph-host", reason, "--force") for reason in reasons]

    def _unable_hosts(self, limit: Deadline) -> list[str]:
        script = ceph.script([self._pool.image("")], "", limit)
        run = self._context.nodes.run
        questions = {host: partial(run, host, script, limit) for host in self.hosts}
        return [
            f"{host} cannot use {self._pool}: {why}"
            for host, answer in together(questions, limit).items()
            if (why := str(answer).strip())
        ]

    def remarks(self, sizes: Sequence[int], free_bytes: int) -> list[str]:
        """Say that the disks are thin, and where the guest could not start."""
        thin = f"its disks are in {self._pool}, and take room as they are written"
        return [thin, *self._unable_hosts(Deadline(ANSWERS_S))]

    def planned(self, sizes: Sequence[int]) -> list[Volume]:
        """Refuse a name that has images, and disks that could fill the pool."""
        new = self._first_volumes(len(sizes))
        if not all(self.is_volume(volume.path) for volume in new):
            raise Refused(f"Ceph takes no image for {self.owner}: choose another name")
        if why := ceph.obstacle([self._pool.image("")], "", Deadline(ANSWERS_S)):
            raise Refused(f"{self._context.nodes.own} cannot use {self._pool}: {why}")
        self._require_unfinished()
        self._pool.require_room(sum(sizes))
        return new

    def require_room(self, sizes: Sequence[int]) -> None:
        """Refuse only a full pool; ``images.fill`` knows how much is written."""
        self._pool.require_room(len(sizes) * OBJECT_BYTES)

    def make(self, sizes: Sequence[int]) -> list[Volume]:
        """Write the record, and make the images."""
        self.discard_volumes()
        self._write(is_finished=False)
        new = self._first_volumes(len(sizes))
        for volume, size_bytes in zip(new, sizes):
            self.add(volume, size_bytes)
        return new

    def volume_paths(self) -> list[str]:
        """List the pool."""
        return [self._pool.image(image).path for image in self._remains()]

    def keep_volumes(self) -> None:
        """Change the record."""
        self._write(is_finished=True)

    def discard_volumes(self) -> None:
        """Delete them if the record allows it."""
        self._require_unfinished()
        self.delete_volumes()

    def delete_volumes(self) -> None:
        """Check all images before the first one is deleted, with vmha's snapshots."""
        if remains := self._remains():
            self._require_own_cluster()
            self._pool.require_unused(self._images())
            self.snapshots.delete_all()
            for image in remains:
                self._remove(image)
        self._pool.erase(PREFIX + self.owner)

    def is_lost(self) -> bool:
        """Ask the pool; if that is missing or silent, nothing is known."""
        return not self._images() or self._is_unfinished()

    def find(self, path: str) -> Volume | None:
        """Look for the image in the pool."""
        image = self._name_in(path)
        return self._volume(image) if image and self._pool.has(image) else None

    def find_lost(self, path: str) -> Volume | None:
        """Return it if the path has the owner's name, and the pool no such image."""
        image = self._name_in(path)
        return self._volume(image) if image and not self._pool.has(image) else None

    def size_bytes(self, volume: Volume) -> int:
        """Ask Ceph; an image that does not exist has 0."""
        image = self._name_of(volume)
        return self._pool.size_bytes(image) if self._pool.has(image) else 0

    def opened(self) -> AbstractContextManager[None]:
        """Do nothing: QEMU's tools are clients of Ceph."""
        return nullcontext()

    def open_for_guest(self) -> None:
        """Give this host's libvirt the key."""
        ceph.provide([self._pool.image("")], SYSTEM, Deadline(ANSWERS_S))

    def require_resizable(
        self, guest: str, offline: Sequence[str], sizes: Collection[int]
    ) -> None:
        """Refuse parts of a sector; Ceph needs no host."""
        if any(size_bytes % SECTOR for size_bytes in sizes):
            raise Refused(f"give the disks of {guest} sizes in whole KiB")

    def space(self) -> Space:
        """List the images."""
        return _Space(self, self._pool, self._images())

    def add(self, volume: Volume, size_bytes: int) -> None:
        """Make an image of whole sectors; Ceph refuses a name that is in use."""
        image = self._name_of(volume)
        if image in self._remains() and not self._pool.has(image):
            self._remove(image)
        self._pool.create(image, size_bytes + -size_bytes % SECTOR)

    def grow(self, volume: Volume, size_bytes: int) -> None:
        """Resize the image; a running guest learns that from libvirt."""
        self._pool.grow(self._name_of(volume), size_bytes)

    def prune(self, *added: Volume) -> None:
        """Delete these images; a growth is one step, and leaves nothing."""
        for image in map(self._name_of, added):
            if self._pool.has(image):
                self._pool.require_unused([image])
            if image in self._remains():
                self._remove(image)

    def _remove(self, image: str) -> None:
        self._pool.remove(image, Watch(f"deleting {image}", self._context.progress))

    def _first_volumes(self, count: int) -> list[Volume]:
        return [self._volume(_image(self.owner, number)) for number in range(count)]

    def _volume(self, image: str) -> Volume:
        return _volume(self.name, self._pool.image(image))

    def _remains(self) -> list[str]:
        """Return the owner's images, and those that a killed deletion has left."""
        own = (name for name in self._pool.names() if _owner(name) == self.owner)
        return sorted(set(own), key=_number)

    def _images(self) -> list[str]:
        return [image for image in self._remains() if self._pool.has(image)]

    def _name_in(self, path: str) -> str:
        """Return the image at a path if it could be the owner's, else ""."""
        image = rbd.at(path)
        if image is None or image != self._pool.image(image.name):
            return ""
        return image.name if _owner(image.name) == self.owner else ""

    def _name_of(self, volume: Volume) -> str:
        image = self._name_in(volume.path)
        if not image:
            raise Refused(f"{volume.path} is no image of {self}")
        return image

    def _record(self) -> OwnerRecord | None:
        name = PREFIX + self.owner
        text = self._pool.read(name)
        return None if text is None else FORMAT.read(text, f"{name} in {self._pool}")

    def _write(self, is_finished: bool) -> None:
        record = OwnerRecord(self._cluster(), is_finished)
        self._pool.write(PREFIX + self.owner, FORMAT.text(record))

    def _cluster(self) -> str:
        return self._cib().options.get("cluster-name", "")

    def _is_unfinished(self) -> bool:
        record = self._record()
        return record is not None and not record.is_finished

    def _require_own_cluster(self) -> None:
        """Another cluster's stopped guest would look like a removed one of this."""
        record = self._record()
        if record and record.cluster != self._cluster():
            raise Refused(
                f"the images of {self.owner} in {self._pool} are from the cluster "
                f"{record.cluster}; if that no longer has the guest, run rados --pool "
                f"{self._pool.name} rm {PREFIX}{self.owner}"
            )

    def _require_unfinished(self) -> None:
        if not self._remains():
            return
        self._require_own_cluster()
        if self._is_unfinished():
            return
        if users := self.users(self._cib()):
            raise Refused(f"{users[0]} uses {self}: choose another name")
        raise Refused(
            f"{self._pool} has the disks of an earlier {self.owner}: choose another "
            f"name, or delete them with vmha remove {self.owner} --delete-disks"
        )

    def _require_guest(self, definition: Document, images: Sequence[rbd.Image]) -> None:
        """An old definition may name images that a newer guest has got."""
        for image in images:
            if self.find(image.path) is None:
                raise Refused(f"{image.path} is no image of {self}")
        self._require_own_cluster()
        if self._is_unfinished():
            raise Refused(f"{self} is unfinished: make the guest again")
        if vfs.exists(path := Path(self.files[0])):
            owner = parse(path.read_text("utf-8"), str(path))
            if declared_uuid(owner) != declared_uuid(definition):
                raise Refused(
                    f"the definition names disks of {self}, which belongs to the "
                    f"guest of {path}: that has another UUID"
                )


class _Space(Space):
    """What is added must fit into the pool, although it takes no room yet."""

    def __init__(self, storage: RbdStorage, pool: Pool, images: Sequence[str]) -> None:
        self._storage = storage
        self._pool = pool
        self._images = images
        self._needed_bytes = 0

    def existing(self) -> list[Volume]:
        return self._volumes(self._images)

    def unused(self, count: int) -> list[Volume]:
        """The random part keeps them from the path of a lost or removed disk."""
        first = max(map(_number, self._images), default=-1) + 1
        names = (_image(self._storage.owner, first + n) for n in range(count))
        return self._volumes([f"{name}-{secrets.token_hex(4)}" for name in names])

    def take(self, volume: Volume, size_bytes: int) -> None:
        self._needed_bytes += max(0, size_bytes - self._storage.size_bytes(volume))
        self._pool.require_room(self._needed_bytes)

    def _volumes(self, images: Sequence[str]) -> list[Volume]:
        return [_volume(self._storage.name, self._pool.image(name)) for name in images]


def _image(owner: str, number: int) -> str:
    return f"{PREFIX}{owner}-disk{number}"


def _volume(storage: str, image: rbd.Image) -> Volume:
    return Volume(f"{storage} {image.path}", image.path, image.path)


def _owner(image: str) -> str:
    match = _IMAGE.fullmatch(image)
    return match["owner"] if match else ""


def _number(image: str) -> int:
    match = _IMAGE.fullmatch(image)
    return int(match["number"]) if match else -1
