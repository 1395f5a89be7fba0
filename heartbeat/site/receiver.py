"""The forced command of a site's key: writes and describes that site's replicas.

It starts and stops nothing. One process serves one connection, and ends at its first
refusal. Whenever it is killed, the record names a whole moment.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import lags, replicas
from vmha.heartbeat.records.replicas import Pairing, Replica
from vmha.heartbeat.site import checksums, pairing, paths, staging, store, survey, wire
from vmha.heartbeat.site.owners import Owners
from vmha.heartbeat.site.wire import Broken, Cycle, Message, State

SILENT_S = 120.0
"""A silent connection is ended; a sender that lives connects again and goes on."""
YIELDS_S = 10.0
"""A connection that is silent for so long gives way to another sender."""
BEATS_S = 1.0
LEAST_BLOCK = 4096
MOST_BLOCK = 64 * 1024**2
MOST_SUMS = 2**20


def _state(_: Context, paired: Pairing, uuid: object) -> object:
    folder = paired.place(str(uuid))
    store.require_mounted(paired)
    left = store.staged(folder).images
    state = State(staged_bytes=sum(staging.used_bytes(image.path) for image in left))
    if replica := store.load(folder):
        sizes = {image.target: image.size_bytes for image in replica.images}
        state = state._replace(sizes=sizes)
        if not replica.is_promoted:
            age_s = replica.age_s()
            known_s = age_s if math.isfinite(age_s) else None
            state = state._replace(moment=replica.moment, age_s=known_s)
    return wire.STATE.as_json(state)


def _peer_status(context: Context, paired: Pairing, _: object) -> object:
    return ownership.PEER_STATUS.as_json(Owners(context, paired).peer_status())


def _inventory(context: Context, paired: Pairing, _: object) -> object:
    owners = Owners(context, paired)
    cib = None if paired.is_single else owners.cib()
    stored = survey.inventory(paired, cib)
    # A single server's records are in the folder, which is now known to answer.
    away = ownership.left_to(cib or owners.cib(), paired.site)
    return lags.INVENTORY.as_json(stored._replace(away=away))


def _hello(_: Context, paired: Pairing, meant: object) -> None:
    if meant != paired.own:
        raise Refused(f"this host belongs to site {paired.own}")


ANSWERS: dict[str, Callable[[Context, Pairing, Any], object]] = {
    "hello": _hello,
    "hosts": pairing.hosts,
    "inventory": _inventory,
    "state": _state,
    "standing": _peer_status,
}
"""The requests that only read, and need no cycle."""


def _check_home(paired: Pairing, own: Replica, parameters: Mapping[str, str]) -> None:
    """An image outside the replica's folder is written only while it is the guest's."""
    place = paired.place(own.uuid)
    if not (outside := [i for i in own.images if Path(i.path).parent != place]):
        return
    home = definition_of(own.guest, parameters)
    if declared_uuid(home) != own.uuid:
        raise Refused(
            f"{own.guest} at site {paired.own} is another guest by now, and "
            f"{outside[0].path} may be its disk: restore the definition with the UUID "
            f"{own.uuid}, or remove {own.guest} there"
        )
    disks = paths.writable(home, [image.path for image in outside])
    writable = {(disk.source, disk.kind) for disk in disks}
    for image in outside:
        if (image.path, image.kind) not in writable:
            raise Refused(
                f"the definition of {own.guest} at site {paired.own} does not have "
                f"{image.path} as a plain {image.kind} disk, so it is not overwritten: "
                "correct that definition"
            )


class Receiver:
    """Serves the key of ``site`` on two descriptors."""

    def __init__(self, context: Context, site: str, ends: tuple[int, int]) -> None:
        self._context = context
        self._site = site
        self._channel = wire.Channel(ends, SILENT_S, self._tick)
        self._held = ExitStack()
        self._turn: tuple[Path, str] | None = None  # the locked folder, and its moment
        self._open: tuple[Cycle, staging.Staging] | None = None
        self._looked_s = self._beat_s = time.monotonic()
        self._answered = replicas.aged(0.0)

    def serve(self) -> None:
        """Answer until the connection ends."""
        try:
            paired = replicas.pairing(self._site)
            with store.refusing(paired.root), self._held:
                while True:
                    self._handle(paired, *self._channel.receive())
        except Broken:
            pass
        except AgentError as error:
            self._refuse(str(error))
        except Exception as error:  # nobody reads the standard error of this process
            kind = type(error).__name__
            self._refuse(
                f"unexpected {kind}: {error}; this is a bug in vmha, please report it"
            )
            raise

    def _refuse(self, reason: str) -> None:
        self._turn = None
        with suppress(Broken):
            self._channel.send(Message(wire.REFUSED, reason))

    def _handle(self, paired: Pairing, request: Message, payload: bytes) -> None:
        verb, body = request.verb, request.body
        if verb in ANSWERS:
            self._answer(ANSWERS[verb](self._context, paired, body))
        elif verb in ("begin", "resume"):
            cycle = wire.CYCLE.of(body, "the request")
            self._answer(self._begin(paired, cycle, verb == "resume"))
        elif self._open is None:
            raise Refused(f"{verb[:40]!r} is no request outside a cycle")
        elif verb == "commit":
            self._commit(paired, *self._open, wire.COMMIT.of(body, "the request"))
        else:
            self._stage(self._open[1], request, payload)

    def _stage(self, staged: staging.Staging, request: Message, payload: bytes) -> None:
        if request.verb == "put":
            staged.put(request.target, request.at, request.length, payload)
        elif request.verb == "sums":
            self._answer(None, self._sums(staged, request, payload))
        elif request.verb == "verify":
            staged.verify()
            self._answer(None)
        elif request.verb == "lacking":
            files = wire.COMMIT.of(request.body, "the request").files
            self._answer(staged.lacking(files))
        elif request.verb == "keep":
            staged.keep(payload)
            self._answer(None)
        else:
            raise Refused(f"{request.verb[:40]!r} is no request of this vmha")

    def _answer(self, body: object, payload: bytes = b"") -> None:
        self._answered = replicas.aged(0.0)
        self._channel.send(Message(wire.DONE, body), payload)

    def _sums(self, staged: staging.Staging, request: Message, packed: bytes) -> bytes:
        block = request.block
        sums = []
        if len(packed) % wire.PART.size or not LEAST_BLOCK <= block <= MOST_BLOCK:
            raise Refused("the request for checksums is not valid")
        parts = list(wire.PART.iter_unpack(packed))
        if sum(-(-length // block) for _, length in parts) > MOST_SUMS:
            raise Refused("the request has too many checksums")
        for part in parts:
            disk = staged.writer(request.target, *part).disk
            for piece in checksums.pieces(part, MOST_BLOCK // block * block):
                sums.append(checksums.sums(disk, *piece, block))
                self._tick()
        return b"".join(sums)

    def _begin(self, paired: Pairing, cycle: Cycle, is_resumed: bool) -> str:
        """Return the replica's moment: the cycle's own if only an answer was lost."""
        self._end_turn()
        staging.check(cycle)
        self._check_guest(paired, cycle)
        folder = store.place(paired, cycle.uuid)
        wait_s = store.WAITS_S if is_resumed else 2 * YIELDS_S
        turn = store.exclusive(folder, cycle.moment, self._tick, wait_s)
        self._held.enter_context(turn)
        self._turn = folder, cycle.moment
        store.merge(folder, self._tick)
        replica = store.load(folder)
        if is_resumed and replica and replica.moment == cycle.moment:
            store.replace(folder, replica, replica)  # its writer may not have flushed
            return cycle.moment
        staged = self._held.enter_context(staging.Staging(folder, cycle, self._tick))
        staged.begin(is_resumed)
        self._open = cycle, staged
        return cycle.base

    def _check_guest(self, paired: Pairing, cycle: Cycle) -> None:
        """Ownership goes by name, and a replica by UUID: both must mean one guest."""
        owners = Owners(self._context, paired)
        own = store.load(paired.place(cycle.uuid))
        stored = [own] if own else replicas.read(paired, self._context.deadline())[0]
        for replica in stored:
            if (replica.guest == cycle.guest) != (replica.uuid == cycle.uuid):
                raise Refused(
                    f"the replica of {replica.guest} has the UUID {replica.uuid}; if "
                    f"that guest is gone, run vmha site forget {replica.guest} there"
                )
        owners.admit(cycle.guest, cycle.epoch, cycle.uuid)
        cib = owners.cib()
        is_resource = cycle.guest in cib.primitives
        if own is None and is_resource:
            raise Refused(f"the own images of {cycle.guest} are not a replica yet")
        if own and is_resource:
            _check_home(paired, own, cib.parameters(own.guest) or {})
        if own and not (is_resource or paired.is_single):
            for image in own.images:
                if Path(image.path).parent != paired.place(own.uuid):
                    raise Refused(
                        f"{own.guest} was removed at site {paired.own}, so {image.path}"
                        " may be another guest's: for a new replica, run vmha site "
                        f"forget {own.guest} there"
                    )

    def _commit(
        self, paired: Pairing, cycle: Cycle, staged: staging.Staging, end: wire.Commit
    ) -> None:
        # The sender measured the age after our last answer. Counted from that answer,
        # any delay on the line makes the replica look older.
        age = self._answered._replace(then_s=max(0.0, end.age_s))
        replica = staged.finished(end, age)
        folder = paired.place(cycle.uuid)
        with store.locked(folder, self._tick):
            if replicas.pairing(self._site).root != paired.root:
                raise Refused("the sites were paired anew during this cycle")
            Owners(self._context, paired).admit(cycle.guest, cycle.epoch, cycle.uuid)
            staged.require_current()
            store.save(folder, replica)
        store.discard(folder)
        self._turn = folder, ""
        with suppress(Broken):
            self._answer(None)
        store.merge(folder, self._tick)
        self._end_turn()

    def _end_turn(self) -> None:
        self._turn = self._open = None
        self._held.close()

    def _tick(self, silent_s: float = 0.0) -> None:
        """Show the sender that work moves, and give the lock to one who needs it.

        That is a failover, this cycle on a new connection, or any cycle if this one is
        silent or committed. Whoever takes the lock finishes the merge.
        """
        now_s = time.monotonic()
        if now_s - self._looked_s < wire.LOOKS_S:
            return
        self._looked_s = now_s
        if silent_s < wire.LOOKS_S and now_s - self._beat_s >= BEATS_S:
            self._beat_s = now_s
            self._channel.beat()
        if self._turn and (others := store.waiting(self._turn[0])):
            moment = self._turn[1]
            if others & {moment, store.AT_ONCE} or silent_s > YIELDS_S or not moment:
                raise wire.Ended
