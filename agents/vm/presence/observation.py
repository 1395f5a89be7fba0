"""Observes a guest through libvirt and the process table, within a time limit.

Called by every action, before and after it acts. libvirt gets a few seconds. If it is
dead, hung or refuses, its state is SILENT, with the reason, and the process table alone
decides.
"""

from __future__ import annotations

import os

from vmha.agents.hypervisor import connection as connections
from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor import uri as uris
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.domains import Sight
from vmha.agents.hypervisor.state import State
from vmha.agents.hypervisor.uri import LXC, QEMU
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.agents.vm.presence.states import Presence, Process, presence

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.agent import Operation
    from vmha.agents.vm.presence.claims import Claims
    from vmha.agents.vm.presence.emulator import Emulator, ProcessTable

LIBVIRT_ANSWERS_S = 2.5
# A migration starts an emulator on the target, and does not take longer than this.
LONGEST_MIGRATION_S = 3600.0
# A restore drill has a folder here, named by its guest's new UUID, while that exists.
TRIALS = "/var/lib/vmha/trials"


class Observation:
    """What libvirt and the process table show of one guest.

    ``silence`` is the reason why libvirt did not answer, "" if it did.
    """

    __slots__ = ("connection", "emulator", "identity", "process", "sight", "silence")

    def __init__(
        self,
        identity: Identity,
        sight: Sight,
        process: Process,
        emulator: Emulator | None,
        connection: Connection | None,
        silence: str,
    ) -> None:
        self.identity = identity
        self.sight = sight
        self.process = process
        self.emulator = emulator
        self.connection = connection
        self.silence = silence

    @property
    def state(self) -> State:
        """Return libvirt's state of the guest."""
        return self.sight.state

    @property
    def presence(self) -> Presence:
        """Return running, not running or unknown."""
        return presence(self.state, self.process)

    def __str__(self) -> str:
        """Return what was seen, as the end of a sentence about the guest."""
        reason = f" {self.sight.reason}" if self.sight.reason else ""
        text = self.silence or f"libvirt has it {self.state.value}{reason}"
        if self.state is State.ABSENT:
            text = "libvirt does not know it"
        if self.state.is_active and self.process in (Process.PRESENT, Process.UNASKED):
            return text
        kind = "container" if self.identity.driver == LXC else "QEMU"
        return f"{text}, and {self.process.value.format(kind=kind)}"


class Observer:
    """Observes guests of this node; keeps its connection open."""

    __slots__ = ("_connection", "_known_table")

    def __init__(self, table: ProcessTable | None = None) -> None:
        self._known_table = table
        self._connection: Connection | None = None

    @property
    def _table(self) -> ProcessTable:
        """Return the process table; a monitor of a running guest does not need it."""
        if self._known_table is None:
            from vmha.agents.vm.presence.emulator import ProcessTable

            self._known_table = ProcessTable()
        return self._known_table

    def connect(self, uri: str, deadline: Deadline) -> Connection:
        """Return a connection to a local ``uri``; raises if that fails."""
        if self._connection is None or self._connection.uri != uri:
            if not uri:
                raise Unreachable("no usable hypervisor URI is known")
            self._connection = connections.connect(uri, deadline)
        return self._connection

    def look(
        self, identity: Identity, deadline: Deadline, with_processes: bool = True
    ) -> Observation:
        """Observe a guest; does not raise if libvirt does not answer.

        ``with_processes=False`` skips the process table if libvirt shows the guest as
        active: the fast path of a recurring monitor.

        It reads the process table of a container in any case. libvirt's connection to a
        container's controller sometimes breaks at the start (9.0.0: one start in 40),
        and libvirt then shows the container as running for ever.
        """
        bound = deadline.part(LIBVIRT_ANSWERS_S)
        sight = Sight(State.SILENT)
        silence = ""
        try:
            connection = self.connect(identity.uri, bound)
            sight = domains.look(connection, bound, identity.name, identity.uuid)
        except AgentError as error:
            silence = str(error)
            self._connection = None
        is_container = identity.driver == LXC
        if sight.state.is_active and not (with_processes or is_container):
            return self._observation(identity, sight, Process.UNASKED, None, silence)
        process, emulator = self._emulator_of(identity, sight)
        if is_container and sight.state.is_active and process is Process.NONE:
            sight.state = State.ENDED
        return self._observation(identity, sight, process, emulator, silence)

    def recent_arrivals(
        self, uri: str, claims: Claims, deadline: Deadline
    ) -> list[Sight]:
        """Return the guests that may have arrived for a resource by a recent migration.

        They belong to no other resource, and their emulator is not older than a
        migration can take, or its age is unknown.
        """
        bound = deadline.part(LIBVIRT_ANSWERS_S)
        found = domains.arrivals(self.connect(uri, bound), bound)
        if not found:
            return []
        ages_s = self._ages_s(uri)
        recent = [s for s in found if ages_s.get(s.uuid, 0.0) < LONGEST_MIGRATION_S]
        records = claims.records() if recent else []
        return [s for s in recent if not any(_accounts(r, s) for r in records)]

    def _ages_s(self, uri: str) -> dict[str, float]:
        """Return the age of emulators by UUID; without those of unknown age.

        If a guest has two processes, the older one counts.
        """
        found: dict[str, float] = {}
        for emulator in self._emulators(uri) or ():
            age_s = self._table.age_s(emulator.pid)
            if age_s is not None:
                found[emulator.uuid] = max(age_s, found.get(emulator.uuid, 0.0))
        return found

    def unclaimed(
        self, uri: str, claims: Claims, deadline: Deadline
    ) -> list[str] | None:
        """Return the running guests that belong to no other resource.

        As names or UUIDs; None if libvirt or the process table does not answer. Used if
        the resource's guest cannot be identified. A drill's guest is no resource's.
        """
        trials = _trials()  # read twice, because a drill may end or begin meanwhile
        # Without a usable URI the guest may also belong to a user's session.
        emulators = self._table.emulators(uri == "" or uris.is_session(uri))
        active = self._active(uri, deadline)
        is_local = uri == "" or uris.is_local(uri)
        if is_local and emulators is None:
            return None
        if active is None and not (is_local and uris.driver(uri) in ("", QEMU, LXC)):
            return None
        running = (active or set()) | {e.label for e in emulators or ()}
        running -= trials | _trials()
        records = claims.records() if running else []
        accounted = {r.uuid for r in records} | {r.name for r in records}
        return sorted(running - accounted)

    def _emulators(self, uri: str) -> list[Emulator] | None:
        """Return the emulators; guests of a session may run as any user."""
        return self._table.emulators(uris.is_session(uri))

    def _active(self, uri: str, deadline: Deadline) -> set[str] | None:
        """Return the UUIDs of libvirt's active guests, None if it does not answer."""
        bound = deadline.part(LIBVIRT_ANSWERS_S)
        try:
            return domains.active_uuids(self.connect(uri, bound), bound)
        except AgentError:
            return None

    def _emulator_of(
        self, identity: Identity, sight: Sight
    ) -> tuple[Process, Emulator | None]:
        from vmha.agents.hypervisor.capabilities import has_process

        is_local = uris.is_local(identity.uri) or identity.uri == ""
        emulators = self._emulators(identity.uri) if is_local else []
        if emulators is None:
            return Process.UNREADABLE, None
        emulator = _matching_emulator(emulators, identity, sight)
        if emulator:
            return Process.PRESENT, emulator
        if any(_may_be(emulator, identity) for emulator in emulators):
            return Process.UNREADABLE, None
        if not (is_local and has_process(identity.driver)):
            return Process.INAPPLICABLE, None
        return (
            Process.BEGUN if self._may_begin(identity, sight) else Process.NONE
        ), None

    def _may_begin(self, identity: Identity, sight: Sight) -> bool:
        """Return whether libvirt may still start a guest that has no process here."""
        is_container = identity.driver == LXC and sight.state is State.SILENT
        return identity.pending or (
            is_container and self._table.may_begin_again(identity.name)
        )

    def _observation(
        self,
        identity: Identity,
        sight: Sight,
        process: Process,
        emulator: Emulator | None,
        silence: str,
    ) -> Observation:
        return Observation(
            identity, sight, process, emulator, self._connection, silence
        )


def _trials() -> set[str]:
    """Return the UUIDs of the guests that drills have made on this node."""
    try:
        return set(os.listdir(TRIALS))
    except OSError:
        return set()


def _accounts(record: Record, sight: Sight) -> bool:
    """Return whether a record belongs to this guest; it may have no UUID yet."""
    if record.uuid:
        return record.uuid == sight.uuid
    return record.name == sight.name


def _matching_emulator(
    emulators: list[Emulator], identity: Identity, sight: Sight
) -> Emulator | None:
    """Return the guest's emulator; name and UUID must match if both are known.

    If no UUID is declared, the name identifies the guest, even if libvirt has another
    UUID for it now: the guest may have been defined again while its old emulator runs.
    """
    uuid = identity.uuid or sight.uuid
    names = ("", identity.name)
    for emulator in emulators:
        fits = not identity.name or emulator.name in names
        if uuid and emulator.uuid == uuid and fits:
            return emulator
    if identity.uuid:
        return None
    drivers = (identity.driver, "") if identity.driver else (QEMU, LXC)
    named = (e for e in emulators if e.name == identity.name and e.driver in drivers)
    return next(named, None)


def _may_be(emulator: Emulator, identity: Identity) -> bool:
    """Return whether a container without known UUID may be the guest."""
    if emulator.driver != LXC or emulator.uuid:
        return False
    return identity.driver == LXC and emulator.name in ("", identity.name)


def running_one(
    observer: Observer, known: list[Identity], deadline: Deadline
) -> Identity:
    """Return the resource's guest: if there are several, the one that runs here."""
    if len(known) > 1:
        for guest in known:
            if observer.look(guest, deadline).presence is Presence.RUNNING:
                return guest
    return known[0]


def host_name() -> str:
    """Return this node's name for messages."""
    return os.uname().nodename


def write_record(
    operation: Operation,
    store: RecordStore,
    seen: Observation,
    pending: bool = False,
) -> None:
    """Record the guest's identity; raises Refused if that fails.

    Without a record the guest cannot be identified if its file or libvirt fails later,
    so the start fails.
    """
    guest = seen.identity
    record = Record(
        seen.sight.name or guest.name,
        seen.sight.uuid or guest.uuid,
        guest.driver,
        guest.uri,
        guest.source,
        pending,
    )
    try:
        if warning := store.write(operation.instance, record):
            operation.log.warning(warning)
    except OSError as error:
        raise Refused(f"the record of {guest} cannot be written: {error}") from error
