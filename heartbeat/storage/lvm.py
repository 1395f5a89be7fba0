"""The kind of storage for a SAN: one logical volume for each disk, on a shared LUN.

``lvm_group`` does the work, and ``ocf:vmha:VolumeGroup`` keeps all volumes active on
all members (docs/decisions/0064). A volume's name has its owner.
"""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import ClassVar

from vmha.agents.cib import Configuration, storages
from vmha.agents.domainxml.document import Document, parse
from vmha.agents.lvm import activation, volumes
from vmha.agents.lvm.volumes import DISK, GROWTH, SharedVolume
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.render import lvm as rules
from vmha.heartbeat.storage.interface import DiskForm, Space, Volume
from vmha.heartbeat.storage.lvm_group import STEP_S, OwnVolumes, free_ranges
from vmha.heartbeat.storage.shared import Capacity, SharedStorage
from vmha.heartbeat.storage.volumes import require_name, rounded
from vmha.heartbeat.text.sizes import MIB, size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

_GAPS = range(1000, 1_000_000)  # above the numbers that ``make`` gives


class LvmStorage(SharedStorage):
    """The logical volumes of one guest."""

    noun = "shared volume group"
    form = DiskForm(
        "block", "dev", {"type": "raw", "cache": "none", "discard": "unmap"}
    )
    parameter = storages.LVM
    is_exclusive = False  # a restore forbids the start in the CIB, as for files
    helpers: ClassVar[Mapping[str, str]] = {**rules.LOCKING, rules.GROUP: rules.AGENT}

    def __str__(self) -> str:
        return f"the LVM storage {self.name}"

    @property
    def _group(self) -> str:
        return self.settings.place

    @cached_property
    def _own(self) -> OwnVolumes:
        return OwnVolumes(self._context, self._group, self.owner)

    @classmethod
    def capacity(cls, settings: storages.NamedStorage, deadline: Deadline) -> Capacity:
        """Ask LVM without a lock, so that this also answers while dlm waits."""
        what = ("--nolocking", settings.place)
        ((total, free),) = volumes.report(deadline, "vgs", "vg_size,vg_free", *what)
        return Capacity(int(total), int(free))

    @classmethod
    def named_in(cls, context: Context, definition: Document) -> str:
        """Return the storage and the owner in the paths of its volumes."""
        devices = definition.attributes(".//source", "dev")
        named = list(filter(None, map(volumes.at, devices)))
        if not named or context.is_saved:
            return ""
        cib = Configuration(context.cluster.read(context.deadline()))
        for settings in cls.configured(cib):
            if settings.place == named[0].group:
                storage = cls(context, f"{settings.name}/{named[0].owner}")
                storage.require_owner(definition, [volume.path for volume in named])
                return storage.name
        return ""

    def require_owner(self, definition: Document, paths: Sequence[str]) -> None:
        """Refuse a definition whose volumes are gone, or a newer guest's by now."""
        finished = {disk.path for disk in self._disks() if not disk.is_unfinished}
        if others := sorted({*paths} - finished):
            raise Refused(
                f"{others[0]} is no finished volume of {self}: correct the definition, "
                "or make the guest again"
            )
        if vfs.exists(path := Path(self.files[0])):
            owner = parse(path.read_text("utf-8"), str(path))
            if owner.text_at("uuid") != definition.text_at("uuid"):
                raise Refused(
                    f"the definition names disks of {self}, which belongs to the guest "
                    f"of {path}: that has another UUID"
                )

    @classmethod
    def is_volume(cls, path: str) -> bool:
        """Return whether it is /dev/GROUP/vmha-diskNUMBER-OWNER."""
        return volumes.at(path) is not None

    @classmethod
    def of_key(cls, key: str) -> tuple[str, Volume] | None:
        """Read STORAGE:PATH."""
        storage, _, path = key.partition(":")
        disk = volumes.at(path)
        return (f"{storage}/{disk.owner}", Volume(key, path, path)) if disk else None

    @property
    def hosts(self) -> list[str]:
        """Return the members that have the group active, unless that has failed."""
        state = self._context.state(self._context.deadline())
        members = state.members.values()
        return sorted(m.name for m in members if m.is_online and not m.is_standby)

    def remarks(self, sizes: Sequence[int], free_bytes: int) -> list[str]:
        """Say that no disk is thin."""
        return [f"its disks take their whole size in the volume group {self._group}"]

    def planned(self, sizes: Sequence[int]) -> list[Volume]:
        """Check the name and the room."""
        require_name(self.owner)
        activation.require_active(self._group)
        self._unfinished()
        self.require_room(sizes)
        return [self.volume(number) for number in range(len(sizes))]

    def require_room(self, sizes: Sequence[int]) -> None:
        """Count its present volumes as free."""
        present = sum(_whole_mib(volume.size_bytes) for volume in self._own.listing())
        self.require_free(sum(map(_whole_mib, sizes)) - present)

    def require_free(self, needed_bytes: int) -> None:
        """Refuse if the group has less room."""
        free_bytes = sum(free_ranges(self._group, Deadline(STEP_S)).values())
        if needed_bytes > free_bytes:
            raise Refused(
                f"the storage {self.storage_name} has {size(free_bytes)} free, but "
                f"{self.owner} needs {size(needed_bytes)}"
            )

    def make(self, sizes: Sequence[int]) -> list[Volume]:
        """Make and zero them here, and activate them on all members."""
        self.discard_volumes()
        for number, size_bytes in enumerate(sizes):
            self._own.create(self._disk(number, size_bytes))
        self._own.synchronize()
        return [self.volume(number) for number in range(len(sizes))]

    def volume_paths(self) -> list[str]:
        """Ask LVM."""
        return [volume.path for volume in self._own.listing()]

    def keep_volumes(self) -> None:
        """Remove their tag."""
        self._own.keep(self._disks())

    def discard_volumes(self) -> None:
        """Delete them if all have the tag."""
        self._own.remove(self._unfinished())

    def delete_volumes(self) -> None:
        """Deactivate them on all members, and delete them."""
        self._own.remove(self._own.listing())

    def is_lost(self) -> bool:
        """Return whether the group has no finished volume; refused without the LUN."""
        return all(volume.is_unfinished for volume in self._own.listing())

    def require_current(self, remedy: str) -> None:
        """Refuse on a node that cannot use the group."""
        activation.require_active(self._group)

    def find(self, path: str) -> Volume | None:
        """Ask LVM."""
        numbers = {disk.path: disk.number for disk in self._disks()}
        return self.volume(numbers[path]) if path in numbers else None

    def find_lost(self, path: str) -> Volume | None:
        """Return one with its owner in its name that is missing or unfinished."""
        named = volumes.at(path)
        if named is None or self.volume(named.number).path != path:
            return None
        if any(disk.path == path and not disk.is_unfinished for disk in self._disks()):
            return None
        return self.volume(named.number)

    def size_bytes(self, volume: Volume) -> int:
        """Ask LVM; 0 for one that does not exist."""
        return sum(d.size_bytes for d in self._disks() if d.path == volume.path)

    @contextmanager
    def opened(self) -> Iterator[None]:
        """They stay active afterwards, as on all members."""
        self.open_for_guest()
        yield

    def open_for_guest(self) -> None:
        """Activate on this node what a killed command has not."""
        activation.provide([self.volume(0).path], Deadline(STEP_S))

    def require_resizable(
        self, guest: str, offline: Sequence[str], sizes: Collection[int]
    ) -> None:
        """Refuse sizes that are not whole extents."""
        if any(size_bytes != rounded(size_bytes) for size_bytes in sizes):
            raise Refused(f"give the disks of {guest} sizes in whole MiB")

    def space(self) -> Space:
        """Ask LVM."""
        activation.require_active(self._group)
        return _Space(self, self._disks())

    def add(self, volume: Volume, size_bytes: int) -> None:
        """Make it; of an earlier attempt only a finished volume is used."""
        earlier = [disk for disk in self._disks() if disk.path == volume.path]
        if all(disk.is_unfinished for disk in earlier):
            self._own.remove(earlier)
            new = self._disk(_number(volume), size_bytes)
            self._own.create(new)
            self._own.keep([new])
        self._own.synchronize()

    def grow(self, volume: Volume, size_bytes: int) -> None:
        """Append zeroed room, and show it to all members."""
        self.prune()
        disk = self._disk(_number(volume), self.size_bytes(volume))
        if disk.size_bytes < size_bytes:
            self._own.extend(disk, rounded(size_bytes))
            self._own.synchronize()

    def prune(self, *added: Volume) -> None:
        """Also give all members the size that a killed growth has reached."""
        paths = {volume.path for volume in added}
        own = self._own.listing()
        self._own.remove([v for v in own if v.kind == GROWTH or v.path in paths])
        self._own.synchronize()

    def volume(self, number: int) -> Volume:
        """Return its volume with a number, which need not exist."""
        path = self._disk(number, 0).path
        return Volume(f"{self.storage_name}:{path}", path, path)

    def _disk(self, number: int, size_bytes: int) -> SharedVolume:
        exact = rounded(size_bytes)
        return SharedVolume(self._group, self.owner, number, DISK, exact, True)

    def _disks(self) -> list[SharedVolume]:
        return [volume for volume in self._own.listing() if volume.kind == DISK]

    def _unfinished(self) -> list[SharedVolume]:
        """Return all its volumes; refused if a guest may have used one."""
        own = self._own.listing()
        if not all(volume.is_unfinished for volume in own):
            raise Refused(
                f"the storage {self.storage_name} still has the disks of a guest "
                f"{self.owner}: choose another name, or delete them with "
                f"vmha remove {shlex.quote(self.owner)} --delete-disks"
            )
        return own


class _Space(Space):
    def __init__(self, storage: LvmStorage, disks: Sequence[SharedVolume]) -> None:
        self._storage = storage
        self._sizes = {disk.number: disk.size_bytes for disk in disks}
        self._needed_bytes = 0

    def existing(self) -> list[Volume]:
        return [self._storage.volume(number) for number in self._sizes]

    def unused(self, count: int) -> list[Volume]:
        """The random gap keeps them from the path of a lost or deleted disk.

        The definition or a backup may still name that path.
        """
        first = max(self._sizes, default=0) + secrets.choice(_GAPS)
        return [self._storage.volume(number) for number in range(first, first + count)]

    def take(self, volume: Volume, size_bytes: int) -> None:
        more_bytes = size_bytes - self._sizes.get(_number(volume), 0)
        self._needed_bytes += _whole_mib(max(0, more_bytes))
        self._storage.require_free(self._needed_bytes)


def _number(volume: Volume) -> int:
    disk = volumes.at(volume.path)
    if disk is None:
        raise Refused(f"{volume.path} is not a logical volume that vmha has made")
    return disk.number


def _whole_mib(size_bytes: int) -> int:
    return size_bytes + -size_bytes % MIB
