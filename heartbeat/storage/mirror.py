"""The kind of storage for two nodes without a shared one: DRBD on each node's disk.

``pair`` does the work on both nodes, and ``ocf:vmha:Mirror`` keeps it connected. DRBD's
device numbers are used again after a mirror is deleted: a path alone proves no owner.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import ClassVar

from vmha.agents.domainxml.document import Document, parse
from vmha.agents.mirror import coverage, drbd, marks, published, resource, state
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.forecast.state import in_sync
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render import mirror as rules
from vmha.heartbeat.storage import local_mirror, volumes
from vmha.heartbeat.storage.interface import DiskForm, Space, Volume, VolumeStorage
from vmha.heartbeat.storage.pair import Pair

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.render.model import GuestEntry
    from vmha.heartbeat.storage.staging import Staging

DEVICES = "/dev/drbd"


class MirrorStorage(VolumeStorage):
    """A mirror for what the guest writes, and a folder on each node for the rest."""

    noun = "mirror"
    # No discard: afterwards the two disks of a mirror need not read the same.
    form = DiskForm("block", "dev", {"type": "raw", "cache": resource.CACHE})
    has_shared_files = False
    parameter = rules.PARAMETER
    is_exclusive = True
    helpers: ClassVar[Mapping[str, str]] = {rules.ID: published.AGENT}

    def __init__(self, context: Context, name: str) -> None:
        super().__init__(context, name)
        self.folder = local_mirror.FOLDER

    @cached_property
    def _pair(self) -> Pair:
        return Pair(self._context, self.name)

    @classmethod
    def is_default(cls, cib: Configuration) -> bool:
        """Return whether the cluster's nodes are the two of ``vmha setup --mirror``."""
        link = local_mirror.link()
        return link is not None and {host.node for host in link} == {*cib.members}

    @classmethod
    def named_in(cls, context: Context, definition: Document) -> str:
        """Return the mirror whose devices a definition names; it must be in sync."""
        devices = set(definition.attributes(".//source", "dev"))
        if not devices or context.is_saved:
            return ""
        for name in resource.names():
            if devices & {volume.device for volume in resource.read(name).volumes}:
                _require_owner(name, definition)
                _require_usable(Pair(context, name))
                return name
        return ""

    @classmethod
    def owned_by(cls, context: Context, cib: Configuration, guest: str) -> str:
        """Ask the CIB, and for a removed guest both nodes."""
        if local_mirror.link() is None or not resource.NAME.fullmatch(guest):
            return ""
        if guest in cib.primitives:
            return rules.configured(cib.root).get(guest, "")
        inventories = Pair(context, guest).look().values()
        if any(inventory.parts or inventory.mirror for inventory in inventories):
            return guest
        return ""

    @classmethod
    def is_volume(cls, path: str) -> bool:
        """Return whether it is a device of DRBD."""
        return path.startswith(DEVICES)

    @classmethod
    def of_key(cls, key: str) -> tuple[str, Volume] | None:
        """Read MIRROR/NUMBER/MINOR."""
        name, *numbers = key.split("/")
        if len(numbers) != 2 or not all(map(str.isdigit, numbers)):
            return None
        return name, _volume(name, _in_drbd(key))

    @classmethod
    def add_rules(cls, cib: etree._Element, guest: str, name: str) -> None:
        """Add the rule for current data, and the clone of ``ocf:vmha:Mirror``."""
        rules.add(cib, guest, name)

    @classmethod
    def rule_ids(cls, guest: str) -> Collection[str]:
        """Return those of its rule and its order."""
        return rules.ids(guest)

    @classmethod
    def entered_as(cls, guest: GuestEntry, name: str) -> GuestEntry:
        """Give the guest the key ``mirror``."""
        return replace(guest, mirror=name)

    def when_ready(self, cib: etree._Element) -> etree._Element:
        """Let both nodes report it as in sync."""
        return in_sync(cib, [self.name])

    def objections(self, guest: GuestEntry, deadline: Deadline) -> list[Refusal]:
        """Object to a guest that also writes to another disk."""
        if not guest.config:
            return []
        definition = parse(read_text(guest.config, deadline), guest.config)
        gap = coverage.gap(definition, self.name, deadline)
        if not gap:
            return []
        text = (
            f"{guest.name} would not be protected, because {gap}: remove the disk from "
            "the definition, and add a mirrored one later with vmha resize"
        )
        return [Refusal("unmirrored-disk", text, "--force")]

    def remarks(self, sizes: Sequence[int], free_bytes: int) -> list[str]:
        """Say that no disk is thin."""
        both = listed(self.hosts)
        return [f"its disks are mirrored, and take their whole size on each of {both}"]

    def publish(self, staging: Staging, paths: Sequence[str], tpm_uuid: str) -> None:
        """Copy the files to both nodes; they are among those that go with it."""
        for path in paths:
            self._pair.send(str(staging.folder / Path(path).name), path)

    def spread(self, path: str) -> None:
        """Copy the file to the other node."""
        self._pair.send(path, path)

    def copies(self, node: str) -> dict[str, str]:
        """Ask the other node."""
        return {
            other: published.condition_of(inventory.state, is_split=False).value
            for other, inventory in self._pair.look().items()
            if other != node
        }

    @property
    def hosts(self) -> list[str]:
        """Return both nodes."""
        return self._pair.names

    @property
    def files(self) -> tuple[str, str]:
        """Return those in ``folder``."""
        return local_mirror.files(self.name)

    def alone(self) -> AbstractContextManager[None]:
        """Take this node's lock, and ask the other node for its own."""
        return self._pair.alone()

    def planned(self, sizes: Sequence[int]) -> list[Volume]:
        """Ask both nodes for room and unused numbers."""
        return _volumes(self._pair.planned(sizes))

    def require_room(self, sizes: Sequence[int]) -> None:
        """Ask both nodes."""
        self._pair.require_room_for(self._pair.look(), sizes)

    def make(self, sizes: Sequence[int]) -> list[Volume]:
        """Make it on both nodes; another command may have taken the planned numbers."""
        return _volumes(self._pair.make(sizes))

    def keep(self) -> None:
        """Change the tags of its logical volumes."""
        self._pair.keep()

    def discard(self) -> None:
        """Delete it if neither node has finished it."""
        self._pair.discard()

    def paths(self) -> list[str]:
        """Return its devices, logical volumes and files."""
        own: set[str] = set()
        for inventory in self._pair.look().values():
            if inventory.mirror:
                own.update(volume.device for volume in inventory.mirror.volumes)
            own.update(part.path for part in inventory.parts)
            own.update(inventory.files)
        return sorted(own)

    def users(self, cib: Configuration) -> list[str]:
        """Return those that name it in any set of parameters."""
        configured = rules.configured(cib.root)
        return [guest for guest, name in configured.items() if name == self.name]

    def delete(self) -> None:
        """Delete it on both nodes."""
        self._pair.delete()

    def is_lost(self) -> bool:
        """Ask the other node only if this one has no finished volume."""
        own = volumes.listing(Deadline(local_mirror.STEP_S))
        if any(part.mirror == self.name and not part.is_unfinished for part in own):
            return False
        for inventory in self._pair.look().values():
            disks = [volume.disk for volume in inventory.state.volumes]
            is_attached = any(disk not in state.NO_DISK for disk in disks)
            is_kept = not all(part.is_unfinished for part in inventory.parts)
            if is_kept or (is_attached and not inventory.parts):
                return False
        return True

    def require_current(self, remedy: str) -> None:
        """Refuse a split brain, and a copy that is not up to date."""
        if marks.has(self.name, marks.SPLIT):  # the guest could start on the other copy
            raise Refused(f"{self} has a split brain: see vmha mirror")
        with suppress(NotInstalled):
            if state.read(resource.read(self.name)).is_up_to_date:
                return
        raise Refused(
            f"{self} is not up to date on this node (see vmha mirror): run the command "
            f"where it is, or {remedy}"
        )

    def find(self, path: str) -> Volume | None:
        """Look into this node's file of the mirror."""
        own = _volumes(resource.read(self.name))
        return next((volume for volume in own if volume.path == path), None)

    def size_bytes(self, volume: Volume) -> int:
        """Ask the kernel, because DRBD refuses to open a device on a secondary."""
        return local_mirror.size_bytes(_in_drbd(volume.key))

    def opened(self) -> AbstractContextManager[None]:
        """Be its primary."""
        return local_mirror.opened(resource.read(self.name))

    def open_for_guest(self) -> None:
        """Become its primary."""
        drbd.promote(resource.read(self.name), Deadline(local_mirror.STEP_S))

    def close_for_guest(self) -> None:
        """Become its secondary, if this node has it."""
        if self.name in resource.names():
            drbd.demote(resource.read(self.name), Deadline(local_mirror.STEP_S))

    def require_resizable(
        self, guest: str, offline: Sequence[str], sizes: Collection[int]
    ) -> None:
        """Refuse without both nodes, and sizes that are not whole extents."""
        if offline:
            raise Refused(
                f"{offline[0]} is offline, and the mirror of {guest} must be in sync "
                f"for a resize: bring {offline[0]} back, and see vmha mirror"
            )
        if any(size_bytes != volumes.rounded(size_bytes) for size_bytes in sizes):
            raise Refused(f"give the mirrored disks of {guest} sizes in whole MiB")

    def space(self) -> Space:
        """Ask both nodes; it must be in sync."""
        return _Space(self._pair)

    def add(self, volume: Volume, size_bytes: int) -> None:
        """Make and zero the volume on both nodes."""
        self._pair.add(_in_drbd(volume.key), size_bytes)

    def grow(self, volume: Volume, size_bytes: int) -> None:
        """Zero and append the new room on both nodes."""
        self._pair.grow(_in_drbd(volume.key), size_bytes)

    def prune(self, *added: Volume) -> None:
        """Delete them on both nodes."""
        self._pair.prune(*(_in_drbd(volume.key) for volume in added))


class _Space(Space):
    """Each node's volume group must have the room."""

    def __init__(self, pair: Pair) -> None:
        self._pair = pair
        self._inventories = pair.look()
        self._mirror = pair.in_sync(self._inventories)
        self._needed = dict.fromkeys(self._inventories, 0)

    def existing(self) -> list[Volume]:
        return _volumes(self._mirror)

    def unused(self, count: int) -> list[Volume]:
        unused = islice(self._pair.unused(self._inventories), count)
        return [_volume(self._pair.name, volume) for volume in unused]

    def take(self, volume: Volume, size_bytes: int) -> None:
        number = _in_drbd(volume.key).number
        for node, inventory in self._inventories.items():
            has = sum(p.size_bytes for p in inventory.parts if p.number == number)
            self._needed[node] += max(0, volumes.needed_bytes(size_bytes) - has)
            self._pair.require_room(node, inventory, self._needed[node])


def _volume(name: str, volume: resource.Volume) -> Volume:
    key = f"{name}/{volume.number}/{volume.minor}"
    return Volume(key, volume.device, volume.backing)


def _volumes(mirror: resource.Mirror) -> list[Volume]:
    return [_volume(mirror.name, volume) for volume in mirror.volumes]


def _in_drbd(key: str) -> resource.Volume:
    name, number, minor = key.split("/")
    return volumes.volume(name, int(number), int(minor))


def _require_owner(name: str, definition: Document) -> None:
    """An old definition may name devices that a newer guest has got."""
    devices = definition.attributes(".//source", "dev")
    if foreign := resource.read(name).foreign(devices):
        device = foreign[0]
        raise Refused(f"{device} is not of the mirror {name}: correct the definition")
    if vfs.exists(path := Path(local_mirror.files(name)[0])):
        owner = parse(path.read_text("utf-8"), str(path))
        if owner.text_at("uuid") != definition.text_at("uuid"):
            raise Refused(
                f"the definition names disks of the mirror {name}, which belongs to "
                f"the guest of {path}: that has another UUID"
            )


def _require_usable(pair: Pair) -> None:
    inventories = pair.look()
    for inventory in inventories.values():
        if all(part.is_unfinished for part in inventory.parts):
            raise Refused(f"the mirror {pair.name} is unfinished: make the guest again")
    # Without mirrored guests, a mirror is up only where it was last in use.
    if all(inventory.state.is_up for inventory in inventories.values()):
        pair.in_sync(inventories)
