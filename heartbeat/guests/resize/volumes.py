"""New and larger disks of a guest whose storage has volumes. Raises AgentError.

Their hosts must zero them, which takes minutes. So the command does that itself, and
sends only the short edits to the nodes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Edit
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage.interface import Storage, Volume, VolumeStorage
from vmha.heartbeat.storage.kinds import of_volume, volume_of

SLOWEST_BYTES_S, USUAL_BYTES_S = 10e6, 200e6  # of zeroing


class Room:
    """A storage that can grow now, and the room that a resize will take from it."""

    def __init__(self, storage: VolumeStorage) -> None:
        self.form = storage.form
        self._storage = storage
        self._space = storage.space()
        self._volumes = {volume.path: volume for volume in self._space.existing()}

    @property
    def sizes(self) -> Mapping[str, int]:
        """The bytes of its volumes, by their paths."""
        return {
            path: self._storage.size_bytes(volume)
            for path, volume in self._volumes.items()
        }

    def added(self, wanted: Sequence[int]) -> Iterator[Edit]:
        """Yield the edits that make new volumes."""
        for size_bytes, volume in zip(wanted, self._space.unused(len(wanted))):
            yield self._edit(kinds.VOLUME, volume, "", size_bytes)

    def grown(self, device: str, size_bytes: int) -> Edit:
        """Return the edit that grows a volume."""
        before = str(self.sizes[device])
        return self._edit(kinds.EXTEND, self._volumes[device], before, size_bytes)

    def _edit(self, kind: str, volume: Volume, before: str, size_bytes: int) -> Edit:
        self._space.take(volume, size_bytes)
        hosts = " and ".join(self._storage.hosts)
        return Edit(hosts, kind, volume.key, before, str(size_bytes))


def require_resizable(
    storage: Storage,
    cib: Configuration,
    state: Observed,
    guest: str,
    asked: HardwareRequest,
) -> None:
    """Raise Refused for what the storage cannot do, before any node is asked."""
    if volumes := storage.volumes:
        nodes = state.nodes
        offline = [n for n in nodes if n in cib.members and not nodes[n].is_online]
        volumes.require_resizable(guest, offline, asked.disks.values())


def room(
    storage: Storage,
    cib: Configuration,
    guest: str,
    asked: HardwareRequest,
    defining: Collection[str],
) -> Room | None:
    """Return the room if the request needs any; all members must define the guest."""
    volumes = storage.volumes
    if volumes is None:
        return None
    if lacking := set(cib.members) - set(defining):
        node = min(lacking)
        raise Refused(f"{node} lacks the definition of {guest}: copy it there first")
    return Room(volumes) if asked.disks or asked.new_disks else None


def path_of(edit: Edit) -> str:
    """Return the path of the volume of a VOLUME or EXTEND."""
    return volume_of(edit.name).path


def zeroed_bytes(edits: Sequence[Edit]) -> int:
    """Return how much each host must zero."""
    own = (edit for edit in edits if edit.kind in kinds.OF_VOLUMES)
    return sum(int(edit.after) - int(edit.before or 0) for edit in own)


def carry_out(context: Context, step: str, edit: Edit) -> bool:
    """Do or undo a VOLUME or EXTEND; return whether a volume has the new size."""
    storage = of_volume(context, edit.name)
    volume = volume_of(edit.name)
    size_bytes = int(edit.after)
    is_new = edit.kind == kinds.VOLUME
    if step == kinds.DO and is_new:
        storage.add(volume, size_bytes)
    elif step == kinds.DO:
        storage.grow(volume, size_bytes)
    elif step == kinds.UNDO and is_new:
        storage.prune(volume)
    elif step == kinds.UNDO:
        storage.prune()
    return storage.size_bytes(volume) >= size_bytes
