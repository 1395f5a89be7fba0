"""This node's part of the mirrors: the steps that make, grow and delete one.

``pair`` sends them to both nodes, to the other one by ``vmha node-volumes``.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import NamedTuple

from vmha.agents.mirror import drbd, marks, resource, state
from vmha.agents.mirror.resource import Host, Mirror, Volume
from vmha.agents.mirror.state import MirrorState
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.storage import volumes
from vmha.heartbeat.storage.volumes import DATA, GROWTH, METADATA, LogicalVolume
from vmha.heartbeat.text.record import SAME_VERSION, Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

LINK_FILE = "/var/lib/vmha/mirror.json"
FOLDER = "/var/lib/libvirt/images/vmha"  # on each node, for definitions and seeds
STEP_S = 300.0
TURN_S = 10.0
CONNECTS_S = 60.0
POLL_S = 0.2
COMMAND, STEP = "command", "step"  # locks
LISTENS = "0A"  # in /proc/net/tcp


class Link(NamedTuple):
    """The ends of the network that ``vmha setup --mirror`` has chosen."""

    own: Host
    peer: Host


class Request(NamedTuple):
    """A method of ``LocalMirror``, and what it needs of the rest."""

    step: str
    name: str
    parts: tuple[LogicalVolume, ...] = ()
    volumes: tuple[Volume, ...] = ()
    port: int = 0
    secret: str = ""
    offset: int = 0


class MirrorInventory(NamedTuple):
    """What a node has of one mirror, and what is free or used for all of them."""

    parts: tuple[LogicalVolume, ...] = ()
    mirror: Mirror | None = None
    state: MirrorState = MirrorState(())
    files: tuple[str, ...] = ()
    is_busy: bool = False
    free_bytes: int = 0
    minors: tuple[int, ...] = ()
    ports: tuple[int, ...] = ()

    @property
    def sizes(self) -> dict[int, int]:
        """The bytes of each disk's logical volume, by its number."""
        return {p.number: p.size_bytes for p in self.parts if p.kind == DATA}


class Reply(NamedTuple):
    """``is_taken``: another mirror was quicker to use the port or a minor."""

    stock: MirrorInventory = MirrorInventory()
    offset: int | None = None
    is_taken: bool = False
    refused: str = ""


LINK = Record("mirror's link", Link, is_stamped=True)
REQUEST = Record("volumes request", Request, remedy=SAME_VERSION)
REPLY = Record("volumes answer", Reply, remedy=SAME_VERSION)


def link() -> Link | None:
    """Return the link, None on a node that is not set up for mirrors."""
    return LINK.load(LINK_FILE)


def files(name: str) -> tuple[str, str]:
    """Return the definition and the seed of a guest, which go with its mirror."""
    return f"{FOLDER}/{name}.xml", f"{FOLDER}/{name}-seed.iso"


@contextmanager
def primary(mirror: Mirror) -> Iterator[None]:
    """Make the devices of a stopped guest usable on this node."""
    try:
        drbd.promote(mirror, Deadline(STEP_S))
        yield
    finally:
        drbd.demote(mirror, Deadline(STEP_S))


def _handle(_context: Context, request: Request, _deadline: Deadline) -> Reply:
    return answered(request)  # a step has its own deadline, not the caller's


CALL = NodeCall(["node-volumes"], REQUEST, REPLY, _handle)


def answered(request: Request) -> Reply:
    """Carry out a step; a failure is part of the answer."""
    step = request.step
    deadline = Deadline(STEP_S)
    if step.startswith("_") or step not in vars(LocalMirror):
        return Reply(refused=f"there is no step {step}: {SAME_VERSION}")
    if not resource.NAME.fullmatch(request.name):
        return Reply(refused=f"{request.name!r} cannot be the name of a mirror")
    # Extents, ports and minors belong to all mirrors. No mirror can have this name.
    shared = marks.held("@all", STEP, deadline) if step != "zero" else nullcontext("")
    try:
        with marks.held(request.name, STEP, deadline), shared:
            return getattr(LocalMirror(request, deadline), step)() or Reply()
    except (AgentError, OSError) as error:
        return Reply(refused=str(error))


class LocalMirror:
    """Each public method is a step."""

    def __init__(self, request: Request, deadline: Deadline) -> None:
        self._request = request
        self._name = request.name
        self._deadline = deadline

    def look(self) -> Reply:
        """Change nothing."""
        mirror = self._mirror()
        inventory = MirrorInventory(
            tuple(self._parts()),
            mirror,
            state.read(mirror) if mirror else MirrorState(()),
            tuple(filter(os.path.lexists, files(self._name))),
            bool(marks.token_of(self._name, COMMAND)),
            volumes.free_bytes(self._deadline),
            *_used(),
        )
        return Reply(inventory)

    def allocate(self) -> None:
        """Make logical volumes."""
        for part in self._request.parts:
            volumes.create(part, self._deadline)

    def zero(self) -> Reply:
        """Zero a new logical volume for one turn; a killed command leaves no work."""
        path = self._request.parts[0].path
        turn = self._deadline.part(TURN_S)
        return Reply(offset=volumes.zero(path, self._request.offset, turn))

    def define(self) -> Reply:
        """Write the file of a new mirror, and bring it up."""
        request = self._request
        (minors, ports) = _used()
        ends = link()
        if ends is None:
            raise Refused("it is not set up for mirrors: run vmha setup --mirror again")
        if self._mirror():
            raise Refused(f"it has the mirror {self._name} already")
        if request.port in ports or any(v.minor in minors for v in request.volumes):
            return Reply(is_taken=True)
        mirror = Mirror(self._name, request.port, request.volumes, *ends)
        resource.write(mirror, request.secret)
        for volume in mirror.volumes:
            drbd.create_metadata(mirror, volume, self._deadline)
        drbd.up(mirror, self._deadline)
        return Reply()

    def attach(self) -> None:
        """Give a running mirror another volume, but not yet its file.

        The cluster would stop a guest whose file has a volume that is not up to date.
        """
        for volume in self._request.volumes:
            if volume.minor in _used()[0]:
                raise Refused(f"{volume.device} was taken meanwhile: try again")
            drbd.add_volume(resource.read(self._name), volume, self._deadline)

    def equate(self) -> None:
        """Declare new volumes, which both nodes have zeroed, up to date."""
        new = resource.read(self._name)._replace(volumes=self._request.volumes)

        def have_met() -> bool:
            return all(v.peer_disk == "Inconsistent" for v in state.read(new).volumes)

        if not self._deadline.part(CONNECTS_S).until(have_met, POLL_S):
            raise Refused(
                f"DRBD does not reach {new.peer.address} ({state.read(new)}): allow "
                f"TCP port {new.port} between the nodes"
            )
        for volume in new.volumes:
            drbd.declare_equal(volume, self._deadline)

    def enter(self) -> None:
        """Write attached volumes into the file, and give them the others' role."""
        mirror = resource.read(self._name)
        new = mirror._replace(volumes=self._request.volumes)
        patience = self._deadline.part(CONNECTS_S)
        if not patience.until(lambda: state.read(new).is_in_sync, POLL_S):
            raise Refused(f"the new volume is not in sync ({state.read(new)})")
        with marks.held(self._name, marks.ROLE, self._deadline):
            self._rewrite(mirror, (*mirror.volumes, *new.volumes))
            if state.read(mirror).is_primary:
                drbd.set_role(new, "primary", self._deadline)

    def withdraw(self) -> None:
        """Take a volume out of the file again; refused while it is open."""
        mirror = resource.read(self._name)
        (volume,) = self._request.volumes
        if volume in mirror.volumes:
            alone = mirror._replace(volumes=(volume,))
            if state.read(alone).is_primary:
                drbd.set_role(alone, "secondary", self._deadline)
            self._rewrite(mirror, tuple(v for v in mirror.volumes if v != volume))

    def prune(self) -> None:
        """Delete what an unfinished addition or growth has left."""
        mirror = resource.read(self._name)
        drbd.remove_other_volumes(mirror, self._deadline)
        named = {volume.number for volume in self._request.volumes}
        unused = [p for p in self._parts() if p.is_unfinished or p.number in named]
        used = {path for v in mirror.volumes for path in (v.backing, v.metadata)}
        volumes.remove([p for p in unused if p.path not in used], self._deadline)

    def extend(self) -> None:
        """Append a zeroed logical volume to its disk."""
        number = self._request.parts[0].number
        own = {part.kind: part for part in self._parts() if part.number == number}
        needed = volumes.metadata_bytes(own[DATA].size_bytes + own[GROWTH].size_bytes)
        if own[METADATA].size_bytes < needed:
            volumes.extend(own[METADATA].path, needed, self._deadline)
        volumes.append(own[DATA], own[GROWTH], self._deadline)

    def resize(self) -> None:
        """Let DRBD use the new size; it does that only with a primary."""
        mirror = resource.read(self._name)
        (volume,) = self._request.volumes
        wanted = self._request.parts[0].size_bytes
        now = state.read(mirror)
        if not now.is_in_sync:
            raise Refused(f"the mirror {self._name} is no longer in sync ({now})")
        has_primary = now.is_primary or now.is_peer_primary
        with nullcontext() if has_primary else primary(mirror):
            drbd.resize(volume, self._deadline, is_zeroed=True)
            patience = self._deadline.part(CONNECTS_S)
            if not patience.until(lambda: size_bytes(volume) >= wanted, POLL_S):
                raise Refused(f"{volume.device} has not taken its new size")

    def keep(self) -> None:
        """Record that a guest may use the mirror."""
        volumes.keep([p for p in self._parts() if p.kind != GROWTH], self._deadline)

    def demote(self) -> None:
        """End the role that a killed command has left."""
        drbd.demote(resource.read(self._name), self._deadline)

    def delete(self) -> None:
        """Delete all of it; the logical volumes go last, as they say whose it is."""
        if mirror := self._mirror():
            drbd.down(mirror, self._deadline)
        for path in files(self._name):
            Path(path).unlink(missing_ok=True)
        marks.clear(self._name, marks.SPLIT)
        resource.remove(self._name)
        volumes.remove(self._parts(), self._deadline)

    def _mirror(self) -> Mirror | None:
        return resource.read(self._name) if self._name in resource.names() else None

    def _parts(self) -> list[LogicalVolume]:
        return [p for p in volumes.listing(self._deadline) if p.mirror == self._name]

    def _rewrite(self, mirror: Mirror, listed: tuple[Volume, ...]) -> None:
        resource.write(mirror._replace(volumes=listed), resource.secret_of(self._name))


def size_bytes(volume: Volume) -> int:
    """Return the size that a guest sees, also on a secondary; 0 while it is down."""
    try:
        return 512 * int(Path(f"/sys/block/drbd{volume.minor}/size").read_bytes())
    except FileNotFoundError:
        return 0


def _used() -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Return the minors and ports that a new mirror cannot have."""
    mirrors = [resource.read(name) for name in resource.names()]
    minors = {*state.minors(), *(v.minor for m in mirrors for v in m.volumes)}
    ports = {mirror.port for mirror in mirrors}
    for table in vfs.glob(Path("/proc/net"), "tcp*"):
        rows = (line.split() for line in table.read_text("ascii").splitlines()[1:])
        ports.update(int(row[1][-4:], 16) for row in rows if row[3] == LISTENS)
    return tuple(sorted(minors)), tuple(sorted(ports))


@contextmanager
def opened(mirror: Mirror) -> Iterator[None]:
    """Be the primary of a stopped guest's mirror; raises AgentError.

    The lock keeps the agents from demoting it. If this process is killed, the mark has
    ``ocf:vmha:Mirror`` demote it, and so the other node can continue.
    """
    with (
        primary(mirror),
        marks.held(mirror.name, marks.ROLE, Deadline(STEP_S)),
    ):
        marks.put(mirror.name, marks.SURPLUS)
        yield
