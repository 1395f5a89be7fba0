"""New and larger disks of a mirrored guest. Functions raise AgentError.

Both nodes must zero them, which takes minutes. So the command does that itself, and
sends only the short edits to the nodes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from vmha.agents.cib import Configuration
from vmha.agents.mirror.resource import Volume
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.pair import Pair
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Edit
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import local_mirror, volumes

SLOWEST_BYTES_S, USUAL_BYTES_S = 10e6, 200e6  # of zeroing


class Room:
    """A mirror that is in sync, and the room that a resize will take from it."""

    def __init__(self, context: Context, name: str) -> None:
        self._pair = Pair(context.nodes, name)
        self._inventories = self._pair.look()
        mirror = self._pair.in_sync(self._inventories)
        self._volumes = {volume.device: volume for volume in mirror.volumes}
        self._needed = dict.fromkeys(self._inventories, 0)

    @property
    def sizes(self) -> Mapping[str, int]:
        """The bytes of its devices."""
        return {
            path: local_mirror.size_bytes(volume)
            for path, volume in self._volumes.items()
        }

    def added(self, wanted: Sequence[int]) -> Iterator[Edit]:
        """Yield the edits that make new volumes."""
        for size_bytes, volume in zip(wanted, self._pair.unused(self._inventories)):
            yield self._edit(kinds.VOLUME, volume, "", size_bytes)

    def grown(self, device: str, size_bytes: int) -> Edit:
        """Return the edit that grows a volume."""
        before = str(self.sizes[device])
        return self._edit(kinds.EXTEND, self._volumes[device], before, size_bytes)

    def _edit(self, kind: str, volume: Volume, before: str, size_bytes: int) -> Edit:
        for node, inventory in self._inventories.items():
            has = sum(
                p.size_bytes for p in inventory.parts if p.number == volume.number
            )
            self._needed[node] += max(0, volumes.needed_bytes(size_bytes) - has)
            self._pair.require_room(node, inventory, self._needed[node])
        name = f"{self._pair.name}/{volume.number}/{volume.minor}"
        return Edit(" and ".join(self._pair.names), kind, name, before, str(size_bytes))


def require_both_nodes(cib: Configuration, guest: str, state: Observed) -> None:
    """Raise Refused while a node of the guest's mirror is offline."""
    offline = [
        n for n, s in state.nodes.items() if n in cib.members and not s.is_online
    ]
    if offline and (cib.parameters(guest) or {}).get("mirror"):
        raise Refused(
            f"{offline[0]} is offline, and the mirror of {guest} must be in sync for a "
            f"resize: bring {offline[0]} back, and see vmha mirror"
        )


def room(
    context: Context,
    cib: Configuration,
    guest: str,
    asked: HardwareRequest,
    defining: Collection[str],
) -> Room | None:
    """Return the room if the request needs any; both nodes must define the guest."""
    name = (cib.parameters(guest) or {}).get("mirror")
    if not name:
        return None
    if lacking := set(cib.members) - set(defining):
        node = min(lacking)
        raise Refused(f"{node} lacks the definition of {guest}: copy it there first")
    if any(n != volumes.rounded(n) for n in asked.disks.values()):
        raise Refused(f"give the mirrored disks of {guest} sizes in whole MiB")
    return Room(context, name) if asked.disks or asked.new_disks else None


def volume_of(edit: Edit) -> Volume:
    """Return the volume of a VOLUME or EXTEND."""
    name, number, minor = edit.name.split("/")
    return volumes.volume(name, int(number), int(minor))


def zeroed_bytes(edits: Sequence[Edit]) -> int:
    """Return how much each node must zero."""
    own = (edit for edit in edits if edit.kind in kinds.OF_MIRROR)
    return sum(int(edit.after) - int(edit.before or 0) for edit in own)


def carry_out(context: Context, step: str, edit: Edit) -> bool:
    """Do or undo a VOLUME or EXTEND; return whether a volume has the new size."""
    pair = Pair(context.nodes, edit.name.partition("/")[0], context.progress)
    volume = volume_of(edit)
    if step == kinds.DO:
        (pair.add if edit.kind == kinds.VOLUME else pair.grow)(volume, int(edit.after))
    elif step == kinds.UNDO:
        if edit.kind == kinds.VOLUME:
            pair.prune(volume)
        else:
            pair.prune()
    return local_mirror.size_bytes(volume) >= int(edit.after)
