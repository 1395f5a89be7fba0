"""What ``vmha mirror`` does on one node; the other one runs ``vmha node-mirror``.

Each step that gives up data checks the kernel's state once more.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from functools import partial
from typing import NamedTuple

from vmha.agents.mirror import drbd, marks, resource, state
from vmha.agents.mirror.resource import Mirror
from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.storage import local_mirror, mirror_status, volumes
from vmha.heartbeat.storage.mirror_status import MirrorStatus
from vmha.heartbeat.storage.volumes import LogicalVolume
from vmha.heartbeat.text.record import SAME_VERSION, Record
from vmha.heartbeat.text.sizes import size

LOOK, PARTS, REBUILD, ADOPT = "look", "parts", "rebuild", "adopt"
DISCARD, CONNECT, OVERWRITE, TRUST = "discard", "connect", "overwrite", "trust"
INVALIDATE = "invalidate"
VERIFY, VERIFIED = "verify", "verified"
LOOK_S = 45.0
STEP_S = 180.0


class Request(NamedTuple):
    """A step on the mirror ``name``; the rest is the peer's, for REBUILD and ADOPT."""

    step: str
    name: str = ""
    parts: tuple[LogicalVolume, ...] = ()
    peer_file: str = ""


class Reply(NamedTuple):
    """The answer to LOOK, by mirror, or to PARTS."""

    sides: dict[str, MirrorStatus] = {}  # noqa: RUF012 - never changed in place
    parts: tuple[LogicalVolume, ...] = ()
    refused: str = ""

    def side(self, name: str) -> MirrorStatus:
        """Return a mirror's side, or why it is unknown."""
        why = self.refused or f"it has no {resource.path_of(name)}"
        absent = MirrorStatus(problem=why, is_missing=not self.refused)
        return self.sides.get(name, absent)


REQUEST = Record("mirror request", Request, remedy=SAME_VERSION)
REPLY = Record("mirror answer", Reply, remedy=SAME_VERSION)


def look(context: Context, nodes: Iterable[str]) -> dict[str, Reply]:
    """Ask nodes for all their sides; a silent one has ``refused``."""
    requests = dict.fromkeys(nodes, Request(LOOK))
    replies = CALL.ask_each(context, requests, context.deadline(LOOK_S))
    return {
        node: Reply(refused=str(reply)) if isinstance(reply, AgentError) else reply
        for node, reply in replies.items()
    }


def sides_of(
    context: Context, nodes: Iterable[str], name: str
) -> dict[str, MirrorStatus]:
    """Ask nodes for their side of one mirror."""
    return {node: reply.side(name) for node, reply in look(context, nodes).items()}


def take(context: Context, node: str, request: Request) -> Reply:
    """Let a node take a step; raises Refused."""
    limit = context.deadline(LOOK_S if request.step == LOOK else LOOK_S + STEP_S)
    try:
        reply = CALL.ask(context, node, request, limit)
    except AgentError as error:
        raise Refused(f"{node}: {error}") from error
    if reply.refused:
        raise Refused(f"{node}: {reply.refused}")
    return reply


def _handle(_context: Context, request: Request, _deadline: Deadline) -> Reply:
    return answered(request)  # a step has its own deadline, not the caller's


CALL = NodeCall(["node-mirror"], REQUEST, REPLY, _handle)


def answered(request: Request) -> Reply:
    """Take a step on this node; a failure is part of the answer."""
    deadline = Deadline(STEP_S)
    changes: dict[str, Callable[[Mirror, Deadline], None]] = {
        DISCARD: _discard,
        INVALIDATE: _invalidate,
        CONNECT: _connect,
        OVERWRITE: _overwrite,
        TRUST: _trust,
        REBUILD: partial(_rebuild, request.parts),
        VERIFY: drbd.verify,
        VERIFIED: _note_verified,
    }
    try:
        if request.step == LOOK:
            return Reply({name: mirror_status.look(name) for name in resource.names()})
        if request.step == PARTS:
            return Reply(parts=tuple(volumes.listing(deadline)))
        if request.step == ADOPT:
            _adopt(request, deadline)
            return Reply()
        if request.step not in changes:
            raise Refused(f"there is no step {request.step}: {SAME_VERSION}")
        changes[request.step](resource.read(request.name), deadline)
    except (AgentError, OSError) as error:
        return Reply(refused=str(error))
    return Reply()


def _require(mirror: Mirror, holds: bool) -> None:
    if not holds:
        now = state.read(mirror)
        raise Refused(f"the mirror {mirror.name} has changed ({now}): see vmha mirror")


def _discard(mirror: Mirror, deadline: Deadline) -> None:
    with marks.held(mirror.name, marks.ROLE, deadline):
        now = state.read(mirror)
        _require(mirror, not (now.is_primary or now.is_connected))
        drbd.outdate(mirror, deadline)  # no guest starts on what is being given up
        drbd.connect(mirror, deadline, discards=True)


def _invalidate(mirror: Mirror, deadline: Deadline) -> None:
    """Give up a side that DRBD has not compared yet, at the cost of a full resync.

    DRBD heeds discard-my-data only if it finds a split brain itself. Otherwise it may
    take this side for the newer one, unless it is inconsistent (drbd_sync_handshake()).
    """
    with marks.held(mirror.name, marks.ROLE, deadline):
        now = state.read(mirror)
        _require(mirror, not (now.is_primary or now.is_connected))
        drbd.disconnect(mirror, deadline)
        drbd.invalidate(mirror, deadline)
        drbd.connect(mirror, deadline)


def _connect(mirror: Mirror, deadline: Deadline) -> None:
    """The guest may start on the chosen copy, also before the peer is reached."""
    marks.clear(mirror.name, marks.SPLIT)
    drbd.connect(mirror, deadline)


def _overwrite(mirror: Mirror, deadline: Deadline) -> None:
    """A new connection would copy less, but nothing at all while no guest writes."""
    with marks.held(mirror.name, marks.ROLE, deadline):
        now = state.read(mirror)
        _require(mirror, now.is_in_sync and not now.is_primary)
        pairs = zip(mirror.volumes, now.volumes)
        differing = tuple(volume for volume, seen in pairs if seen.out_of_sync_kib)
        drbd.invalidate(mirror._replace(volumes=differing or mirror.volumes), deadline)


def _trust(mirror: Mirror, deadline: Deadline) -> None:
    now = state.read(mirror)
    _require(mirror, not now.is_peer_primary and not now.is_up_to_date)
    drbd.declare_current(mirror, deadline)
    marks.clear(mirror.name, marks.SPLIT)


def _rebuild(parts: Iterable[LogicalVolume], mirror: Mirror, limit: Deadline) -> None:
    pairs = zip(mirror.volumes, state.read(mirror).volumes)
    lost = {volume: seen for volume, seen in pairs if seen.disk in state.NO_DISK}
    _require(mirror, all(seen.peer_disk == state.UP_TO_DATE for seen in lost.values()))
    missing = {path for volume in lost for path in (volume.backing, volume.metadata)}
    missing -= {part.path for part in volumes.listing(limit)}
    for part in parts:
        if part.path in missing:
            volumes.create(part, limit)
    for volume in lost:
        drbd.create_metadata(mirror, volume, limit)
    drbd.up(mirror, limit)


def _adopt(request: Request, limit: Deadline) -> None:
    """Make an empty half. The file comes last, so nothing attaches former metadata."""
    name = request.name
    theirs = resource.parse(request.name, request.peer_file)
    mirror = theirs._replace(own=theirs.peer, peer=theirs.own)
    secret = resource.secret_in(name, request.peer_file)
    if local_mirror.link() != (mirror.own, mirror.peer):
        text = f"it is not set up for mirrors at {mirror.own.address}"
        raise Refused(f"{text}: run vmha setup with --mirror again")
    drbd.load(limit)
    _require(mirror, not state.read(mirror).is_up)
    paths = {path for v in mirror.volumes for path in (v.backing, v.metadata)}
    wanted = [part for part in request.parts if part.path in paths]
    former = [part for part in volumes.listing(limit) if part.mirror == name]
    needed_bytes = sum(part.size_bytes for part in wanted)
    free_bytes = volumes.free_bytes(limit) + sum(part.size_bytes for part in former)
    if needed_bytes > free_bytes:
        raise Refused(
            f"its disk for mirrors has {size(free_bytes)} free, but {name} needs "
            f"{size(needed_bytes)}: add a disk with vgextend {volumes.GROUP}"
        )
    resource.remove(name)
    volumes.remove(former, limit)
    for part in wanted:
        volumes.create(part, limit)
    for volume in mirror.volumes:
        drbd.blank_metadata(volume, limit)
    resource.write(mirror, secret)
    if daemon.holder(marks.FOLDER):  # otherwise the start of the clone does it
        drbd.up(mirror, limit)


def _note_verified(mirror: Mirror, _: Deadline) -> None:
    times = {s.digest: s.verified_s for s in map(mirror_status.look, resource.names())}
    times[mirror_status.look(mirror.name).digest] = time.time()
    write_atomically(mirror_status.VERIFIED_FILE, mirror_status.VERIFIED.text(times))
