"""One guest's mirror on both nodes: made, grown and deleted. Raises AgentError.

Both nodes zero all new room. So their copies are equal without a resync, and no guest
reads what a former one has written. A new mirror is unfinished until ``keep``, and only
an unfinished one is deleted without being asked for.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import count

from vmha.agents.mirror import marks
from vmha.agents.mirror.resource import Mirror, Volume, new_secret
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import RELAYED_S
from vmha.heartbeat.storage import local_mirror, volumes
from vmha.heartbeat.storage.local_mirror import MirrorInventory, Reply, Request
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.volumes import DATA, GROWTH, METADATA, LogicalVolume
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

# Above those that people usually choose for DRBD by hand.
FIRST_MINOR, FIRST_PORT = 200, 7800
ANSWERS_S = local_mirror.STEP_S + 30
TRIES = 5
RECEIVE = """\
set -eu
[ ! -e {path} ] || exit 0
(umask 022; mkdir -p "$(dirname {path})")
umask 077
new={path}.vmha-new.$$
trap 'rm -f "$new"' EXIT
cat >"$new"
[ "$(stat -c %s "$new")" = {size} ]
chmod {mode:o} "$new"
sync "$new"
mv "$new" {path}
sync "$(dirname {path})"
"""
MirrorInventories = Mapping[str, MirrorInventory]


class Pair:
    """The mirror ``name``, from one of its two nodes."""

    def __init__(self, context: Context, name: str) -> None:
        nodes = context.nodes
        link = local_mirror.link()
        if link is None:
            raise Refused(f"{nodes.own} has no disk for mirrors: see vmha setup --help")
        self._context = context
        self._nodes = nodes
        self.name = name
        self.link = link
        self.names = sorted(host.node for host in link)

    def look(self) -> dict[str, MirrorInventory]:
        """Return what each node has."""
        return {node: reply.stock for node, reply in self._both("look").items()}

    def planned(self, sizes: Sequence[int]) -> Mirror:
        """Return the mirror that ``make`` would make now, or raise why it would not."""
        volumes.require_name(self.name)
        inventories = self.look()
        self._require_unfinished(inventories)
        self.require_room_for(inventories, sizes)
        return self._numbered(inventories, len(sizes))

    def require_room_for(
        self, inventories: MirrorInventories, sizes: Sequence[int]
    ) -> None:
        """Raise Refused unless these disks fit in the place of its present ones."""
        needed = sum(map(volumes.needed_bytes, sizes))
        for node, inventory in inventories.items():
            left = sum(part.size_bytes for part in inventory.parts)
            self.require_room(node, inventory, needed - left)

    @contextmanager
    def alone(self) -> Iterator[None]:
        """Be the only command that makes or deletes this mirror."""
        with marks.held(self.name, local_mirror.COMMAND, Deadline(1)):
            peer = self.link.peer.node
            if self._one(peer, Request("look", self.name)).stock.is_busy:
                raise Refused(f"a command on {peer} is changing the mirror {self.name}")
            yield

    def make(self, sizes: Sequence[int]) -> Mirror:
        """Make it with empty disks, while ``alone``; after a failure, ``discard``."""
        self.discard()
        self._allocate(dict(enumerate(sizes)))
        # All commands begin on the same node, which so decides a race for numbers.
        first, second = self.names
        for _ in range(TRIES):
            new = self._numbered(self.look(), len(sizes))
            define = Request(
                "define", self.name, (), new.volumes, new.port, new_secret()
            )
            if self._one(first, define).is_taken:
                continue
            if self._one(second, define).is_taken:
                break
            self._one(self._nodes.own, Request("equate", self.name, (), new.volumes))
            return new
        raise Refused("others have taken the mirror's port or devices: try again")

    def send(self, source: str, path: str) -> None:
        """Copy a file of this node to ``path`` on each node that has nothing there."""
        status = os.stat(source)
        mode = status.st_mode & 0o666
        quoted = shlex.quote(path)
        script = RECEIVE.format(path=quoted, size=status.st_size, mode=mode)
        for node in self.names:
            words = ["sh", "-c", 'exec "$@" <"$0"', source]
            words += self._nodes.words(node, script)
            done = process.run(words, Deadline(RELAYED_S), self._nodes.environ)
            if done.exit_code:
                why = " ".join(done.stderr.split()) or "it is incomplete"
                raise Refused(f"{path} was not copied to {node}: {why}")

    def keep(self) -> None:
        """Finish it; call this before the cluster can start a guest on it."""
        self.in_sync(self.look())
        self._both("keep")

    def discard(self) -> None:
        """Delete it if it is unfinished; any other one is refused."""
        inventories = self.look()
        self._require_unfinished(inventories)
        for node in (
            node
            for node, inventory in inventories.items()
            if inventory.state.is_primary
        ):
            self._one(node, Request("demote", self.name))
        if any(inventory.parts for inventory in inventories.values()):
            self._both("delete")

    def delete(self) -> None:
        """Delete it, its data and ``local_mirror.files``, unless a node uses it."""
        for node, inventory in self.look().items():
            if inventory.state.is_primary:
                if not all(part.is_unfinished for part in inventory.parts):
                    raise Refused(f"the mirror {self.name} is in use on {node}")
                self._one(node, Request("demote", self.name))
        self._both("delete")

    def unused(self, inventories: MirrorInventories) -> Iterator[Volume]:
        """Yield the volumes that it can get next."""
        numbers = (n for inventory in inventories.values() for n in inventory.sizes)
        for number, minor in enumerate(
            _minors(inventories), max(numbers, default=-1) + 1
        ):
            yield volumes.volume(self.name, number, minor)

    def add(self, volume: Volume, size_bytes: int) -> None:
        """Give it an empty disk, also under a guest; after a failure, ``prune``."""
        self.in_sync(self.look())
        self._allocate({volume.number: size_bytes})
        for node in self.names:
            self._one(node, Request("attach", self.name, (), (volume,)))
        self._one(self._nodes.own, Request("equate", self.name, (), (volume,)))
        self._both("keep")
        self._both("enter", volume)

    def prune(self, *added: Volume) -> None:
        """Delete what an unfinished growth has left, and volumes that ``add`` made."""
        for volume in added:
            self._both("withdraw", volume)
        self._both("prune", *added)

    def grow(self, volume: Volume, size_bytes: int) -> None:
        """Give a disk at least this size, also under a guest; it can be repeated."""
        self.prune()
        inventories = self.look()
        size_bytes = volumes.rounded(size_bytes)
        self.in_sync(inventories)
        parts = {
            node: LogicalVolume(GROWTH, volume.number, self.name, more_bytes, True)
            for node, inventory in inventories.items()
            if (more_bytes := size_bytes - inventory.sizes[volume.number]) > 0
        }
        self._each({n: Request("allocate", self.name, (p,)) for n, p in parts.items()})
        self._zero(parts)
        self._each({n: Request("extend", self.name, (p,)) for n, p in parts.items()})
        whole = LogicalVolume(DATA, volume.number, self.name, size_bytes)
        node = max(inventories, key=lambda name: inventories[name].state.is_primary)
        self._one(node, Request("resize", self.name, (whole,), (volume,)))

    def in_sync(self, inventories: MirrorInventories) -> Mirror:
        """Return it as this node has it; raises Refused unless both are up to date."""
        mirror = inventories[self._nodes.own].mirror
        if mirror and all(
            s.mirror and s.state.is_in_sync for s in inventories.values()
        ):
            return mirror
        raise Refused(f"the mirror {self.name} is not in sync: see vmha mirror")

    def require_room(
        self, node: str, inventory: MirrorInventory, needed_bytes: int
    ) -> None:
        """Raise Refused if a node's volume group is too full."""
        if needed_bytes > inventory.free_bytes:
            free = size(inventory.free_bytes)
            raise Refused(
                f"the disk for mirrors on {node} has {free} free, "
                f"but {self.name} needs {size(needed_bytes)}"
            )

    def _require_unfinished(self, inventories: MirrorInventories) -> None:
        for node, inventory in inventories.items():
            is_kept = not all(part.is_unfinished for part in inventory.parts)
            if is_kept or (inventory.mirror and not inventory.parts):
                raise Refused(
                    f"{node} still has the disks of a guest {self.name}: choose "
                    "another name, or delete them with "
                    f"vmha remove {shlex.quote(self.name)} --delete-disks"
                )
            if inventory.files and not inventory.parts:
                text = "choose another name, or move it away"
                raise Refused(f"{inventory.files[0]} exists already on {node}: {text}")

    def _numbered(self, inventories: MirrorInventories, disks: int) -> Mirror:
        ports = {port for inventory in inventories.values() for port in inventory.ports}
        port = next(port for port in count(FIRST_PORT) if port not in ports)
        new = map(
            partial(volumes.volume, self.name), range(disks), _minors(inventories)
        )
        return Mirror(self.name, port, tuple(new), *self.link)

    def _allocate(self, sizes: Mapping[int, int]) -> None:
        kinds = ((DATA, volumes.rounded), (METADATA, volumes.metadata_bytes))
        parts = tuple(
            LogicalVolume(kind, number, self.name, room(size_bytes), True)
            for number, size_bytes in sizes.items()
            for kind, room in kinds
        )
        self._each(dict.fromkeys(self.names, Request("allocate", self.name, parts)))
        for part in parts:
            if part.kind == DATA:
                self._zero(dict.fromkeys(self.names, part))

    def _zero(self, parts: Mapping[str, LogicalVolume]) -> None:
        watch = Watch(f"a disk of {self.name}", self._context.progress)
        due = {node: Request("zero", self.name, (p,)) for node, p in parts.items()}
        while due:
            last = min(due.values(), key=lambda request: request.offset)
            watch(last.offset / last.parts[0].size_bytes, last.offset, "zeroing")
            due = {
                node: due[node]._replace(offset=reply.offset)
                for node, reply in self._each(due).items()
                if reply.offset is not None
            }

    def _both(self, step: str, *named: Volume) -> dict[str, Reply]:
        return self._each(
            dict.fromkeys(self.names, Request(step, self.name, (), named))
        )

    def _one(self, node: str, request: Request) -> Reply:
        return self._each({node: request})[node]

    def _each(self, requests: Mapping[str, Request]) -> dict[str, Reply]:
        asked = {node: partial(self._ask, node, r) for node, r in requests.items()}
        replies = {}
        for node, reply in together(asked, Deadline(ANSWERS_S)).items():
            if isinstance(reply, AgentError):
                raise Refused(f"{node}: {reply}") from reply
            if reply.refused:
                raise Refused(f"{node}: {reply.refused}")
            replies[node] = reply
        return replies

    def _ask(self, node: str, request: Request) -> Reply:
        return local_mirror.CALL.ask(self._context, node, request, Deadline(ANSWERS_S))


def _minors(inventories: MirrorInventories) -> Iterator[int]:
    used = {minor for inventory in inventories.values() for minor in inventory.minors}
    return (minor for minor in count(FIRST_MINOR) if minor not in used)
