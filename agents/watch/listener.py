"""The listener: handles libvirt's events and answers the guests' monitors.

Started by ``GuestWatch listen``. It has three threads: libvirt's only queues events;
another one answers monitors from the table of running guests; the main thread handles
the events. If anything is unclear, the answer is "unknown", and the monitor checks the
guest itself. For a start it asks other nodes, in further threads, and checks that the
guest keeps running.
"""

from __future__ import annotations

import os
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from vmha.agents.hypervisor import domains, health, migration
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.events import Events, GuestEvent
from vmha.agents.hypervisor.logins import Logins
from vmha.agents.hypervisor.state import State
from vmha.agents.hypervisor.uri import QEMU
from vmha.agents.protocol import daemon, parameters
from vmha.agents.protocol.agent import PREFIX
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.protocol.log import Log
from vmha.agents.tpm import record as tpms
from vmha.agents.vm.listener import may_skip_inside
from vmha.agents.vm.parameters import PARAMETERS as GUEST_PARAMETERS
from vmha.agents.vm.pause import Pause
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.emulator import ProcessTable
from vmha.agents.vm.presence.record import HALTED, LOST, RecordStore
from vmha.agents.vm.presence.states import PAUSED_BY_DISK
from vmha.agents.vm.watch_socket import (
    FOLDER,
    NOTHING_INSIDE,
    PEER,
    RUNS,
    SOCKET,
    STARTED,
    STAYS_S,
    WATCHED,
)
from vmha.agents.watch import relay
from vmha.agents.watch.checkups import Checkups
from vmha.agents.watch.lives import Lives
from vmha.agents.watch.parameters import NAME, PARAMETERS
from vmha.agents.watch.queue import EventQueue
from vmha.agents.watch.recheck import Recheck
from vmha.agents.watch.running import Running
from vmha.agents.watch.shutdowns import Shutdowns
from vmha.agents.watch.verdict import Verdict

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

UNKNOWN = b"unknown"
MOST_QUESTION = 1 << 20  # bytes
TURN_S = 1.0
LIBVIRT_ANSWERS_S = 3.0
STANDSTILL_S = 5.0  # of libvirt's event loop, which runs each second
STUCK_S = 60.0  # of the main thread; one event takes it at most half of that
UNREPORTED_S = 3.0  # libvirt reports the end of an emulator within milliseconds
AGAIN_S = 0.5
GIVE_UP_S = 60.0  # by then the guest's monitor has checked it


def listen(environ: Mapping[str, str], fork_server: list[str]) -> None:
    """Run as the listener of this node, until the process is ended."""
    daemon.detach()
    os.chdir("/")
    os.umask(0o077)
    log = Log(f"{NAME}({environ.get('OCF_RESOURCE_INSTANCE', 'default')})", environ)
    daemon.log_errors(log)  # Pacemaker then starts a new listener
    daemon.take_lock(FOLDER)
    try:
        _begin(fork_server)
    except OSError as error:
        log.warning(f"each action loads the agent itself: {error}")
    values = parameters.read(PARAMETERS, environ, PREFIX)
    node = environ.get(f"{PREFIX}CRM_meta_on_node", "") or os.uname().nodename
    Listener(values.text("hypervisor"), node, log).run()


def _begin(argv: list[str]) -> None:
    """Start a process whose standard input ends with this process."""
    its, _kept_open = os.pipe()
    as_input = [(os.POSIX_SPAWN_DUP2, its, 0)]
    os.posix_spawn(argv[0], argv, os.environ, file_actions=as_input)
    os.close(its)


class Listener:
    """The listener's state; ``node`` is Pacemaker's name of this node."""

    def __init__(self, uri: str, node: str, log: Log) -> None:
        self._uri = uri
        self._log = log
        self._store = RecordStore()
        self._queue = EventQueue()
        self._running = Running(ProcessTable())
        self._lives = Lives(self._store)
        self._checkups = Checkups(self._store)
        self._shutdowns = Shutdowns(self._store, self._queue, self._has_ended)
        self._events = Events(self._notice, self._lives.note)
        self._recheck = Recheck(self._store, node, log)
        self._logins = Logins()
        self._started: dict[str, GuestEvent] = {}  # by UUID, until they are checked
        self._connection: Connection | None = None
        self._is_complete = False  # all guests were checked since the last connect
        self._problem = ""
        self._turned_s = time.monotonic()

    def run(self) -> None:
        """Answer monitors and handle events, without end."""
        end = bound_socket(SOCKET)
        threading.Thread(target=self._serve, args=(end,), daemon=True).start()
        with ThreadPoolExecutor(1) as pool:
            while True:
                if not (self._is_complete and self._events.is_connected()):
                    self._connect()
                for event in self._queue.take(TURN_S):
                    self._handle(event, pool)
                    self._turned_s = time.monotonic()
                for uuid in self._running.ended(UNREPORTED_S):
                    self._running.remove(uuid)
                    seen = "its emulator ended, and libvirt does not report it"
                    self._notice(GuestEvent(uuid, "", seen))
                self._confirm_starts()
                self._lives.write()
                self._logins.tidy()
                self._turned_s = time.monotonic()

    def _confirm_starts(self) -> None:
        """Notice the guests that did not keep running, whatever libvirt's event was."""
        for uuid, guest in self._started.copy().items():
            if time.monotonic() - guest.at_s < STAYS_S:
                continue
            if self._started.get(uuid) is guest:  # else it was started again
                del self._started[uuid]
            if not self._running.has(guest.uuid, guest.name):
                self._check({guest.uuid})
            if not self._running.has(guest.uuid, guest.name):
                self._notice(guest)

    def _notice(self, event: GuestEvent) -> None:
        """Queue an event; also called in libvirt's thread."""
        self._running.doubt(event.uuid)
        self._checkups.notice(event.uuid, event.is_dumping)
        self._queue.add(event)

    def _connect(self) -> None:
        """Connect if necessary, then check all guests: earlier events are lost."""
        self._is_complete = False
        self._checkups.forget()
        deadline = Deadline(LIBVIRT_ANSWERS_S)
        try:
            if not self._events.is_connected():
                self._connection = self._events.connect(self._uri, deadline)
            active = domains.active_uuids(self._connected(), deadline)
        except AgentError as problem:
            if str(problem) != self._problem:
                self._log.warning(f"monitors check their guests themselves: {problem}")
            self._problem = str(problem)
            return
        self._problem = ""
        self._log.info(f"connected to {self._uri}, which runs {len(active)} guest(s)")
        claims = [c for c in self._store.claims() if c.record.uri == self._uri]
        self._check(active | {claim.record.uuid for claim in claims})
        self._recheck.read_configuration()
        for guest in (claim.record for claim in claims):
            if not self._running.has(guest.uuid, guest.name):
                seen = "it did not run when libvirt answered again"
                self._notice(GuestEvent(guest.uuid, guest.name, seen))
                self._note_missed_pause(guest.uuid)
        self._is_complete = True

    def _note_missed_pause(self, uuid: str) -> None:
        """After a power cut a guest may start, and pause, before the listener runs."""
        with suppress(AgentError):
            deadline = Deadline(LIBVIRT_ANSWERS_S)
            seen = domains.look(self._connected(), deadline, "", uuid)
            if seen.state in PAUSED_BY_DISK:
                self._lives.note("paused", uuid, "io-error")

    def _check(self, uuids: set[str]) -> None:
        """Update the table of running guests for these guests."""
        deadline = Deadline(LIBVIRT_ANSWERS_S)
        running = {}
        self._running.check(uuids)
        for uuid in uuids:
            try:
                seen = domains.look(self._connected(), deadline, "", uuid)
            except AgentError as problem:
                self._log.debug(f"a guest is left to its monitor: {problem}")
                continue
            if seen.state is State.RUNNING:
                running[uuid] = seen.name
            elif not seen.state.is_active:
                self._running.remove(uuid)
        self._running.add(running)

    def _connected(self) -> Connection:
        """Return the connection; ``_connect`` precedes every use."""
        if self._connection is None:
            raise Unreachable(f"there was no connection to {self._uri} yet")
        return self._connection

    def _handle(self, event: GuestEvent, pool: ThreadPoolExecutor) -> None:
        self._check({event.uuid})
        self._shutdowns.follow(event)
        if event.is_dumping:
            self._log.warning(f"guest {event.name} has crashed, and writes a dump")
        if not event.problem and self._has_hidden_panic(event):
            event.problem = "its kernel panicked"
            self._lives.note("paused", event.uuid, "panicked")
        if not event.problem:
            self._end_pause(event)
            return
        is_busy = self._has_job(event.uuid)
        verdict = Verdict.LATER if is_busy else self._recheck.run(event, pool)
        if verdict is Verdict.REPORT:  # once: Pacemaker counts each report
            self._started.pop(event.uuid, None)
            self._shutdowns.note_report(event.uuid)
        if verdict is not Verdict.LATER:
            return
        if time.monotonic() - event.at_s < GIVE_UP_S:
            self._queue.add(event, AGAIN_S)
        else:
            text = "its state is still unclear, so its next monitor decides"
            self._log.warning(f"guest {event.name}: {event.problem}; {text}")

    def _has_ended(self, uuid: str) -> bool:
        """Return whether libvirt has no emulator for the guest; raises AgentError."""
        seen = domains.look(self._connected(), Deadline(LIBVIRT_ANSWERS_S), "", uuid)
        return not seen.state.is_active

    def _has_hidden_panic(self, event: GuestEvent) -> bool:
        """Return whether the guest panicked during a backup, which delays the event."""
        if self._running.has(event.uuid, event.name):
            return False
        if not any(claim.record.uuid == event.uuid for claim in self._store.claims()):
            return False  # a guest in lockstep pauses at each checkpoint
        deadline = Deadline(LIBVIRT_ANSWERS_S)
        try:
            connection = self._connected()
            seen = domains.look(connection, deadline, "", event.uuid)
            if seen.state is not State.HALTED:
                return False
            job = migration.job_under_way(connection, deadline, seen.domain)
        except AgentError:
            return False
        is_backup = job == migration.BACKUP
        return is_backup and health.has_panicked(connection, deadline, seen.domain)

    def _end_pause(self, event: GuestEvent) -> None:
        """Tell the cluster at once that a paused guest executes again."""
        if not self._store.has_marked(HALTED):
            return
        for claim in self._store.claims():
            guest, resource = claim.record, claim.resource
            is_due = guest.uuid == event.uuid and self._store.is_marked(
                resource, HALTED
            )
            if is_due and self._running.has(guest.uuid, guest.name):
                Pause(resource, self._store, {}).end(Deadline(LIBVIRT_ANSWERS_S))

    def _has_job(self, uuid: str) -> bool:
        """Return whether libvirt has a job for the guest, such as a dump after a crash.

        Pacemaker's recovery would end it, and delete the incomplete dump. A backup
        does not count: a replicated guest has one each minute.
        """
        deadline = Deadline(LIBVIRT_ANSWERS_S)
        try:
            connection = self._connected()
            seen = domains.look(connection, deadline, "", uuid)
            if seen.domain is None:
                return False
            job = migration.job_under_way(connection, deadline, seen.domain)
            return job not in ("", migration.BACKUP)
        except AgentError:
            return False

    def _serve(self, end: socket.socket) -> None:
        """Answer monitors; one that has ended meanwhile gets no answer."""
        while True:
            text, address = end.recvfrom(MOST_QUESTION)
            with suppress(OSError):
                if text.startswith(PEER):
                    relay.begin(self._logins, end, text, address)
                else:
                    end.sendto(self._answer(text), address)

    def _answer(self, text: bytes) -> bytes:
        """Return the answer to a monitor's environment, or to an empty question.

        The empty one is GuestWatch's own monitor: without an answer Pacemaker replaces
        the listener.
        """
        is_frozen = (
            self._events.silence_s() > STANDSTILL_S
            or time.monotonic() - self._turned_s > STUCK_S
        )
        if not text:
            state = "connected to" if self._events.is_connected() else "waiting for"
            return b"" if is_frozen else f"{state} {self._uri}".encode()
        environ = environment(text.removeprefix(STARTED))
        resource = environ.get("OCF_RESOURCE_INSTANCE", "")
        self._recheck.remember(resource, environ)
        if is_frozen or not (self._is_complete and self._events.is_connected()):
            return UNKNOWN
        values = parameters.read(GUEST_PARAMETERS, environ, PREFIX)
        guest = identities.recorded(values, self._store, resource)
        if guest is None or guest.uri != self._uri:
            return UNKNOWN
        if text.startswith(STARTED) and guest.driver == QEMU:
            problem = "it did not keep running after its start"
            self._started[guest.uuid] = GuestEvent(guest.uuid, guest.name, problem)
            return WATCHED
        self._checkups.tell_of_dump(resource, guest.uuid)
        if self._running.has(guest.uuid, guest.name):
            if self._store.is_marked(resource, HALTED):
                return UNKNOWN  # the monitor reports the end of the pause
            if self._store.is_marked(resource, LOST):
                return UNKNOWN  # the monitor asks about the storage
            if tpms.read(guest.uuid) and not tpms.has_saver(guest.uuid):
                return UNKNOWN  # the monitor reports the end of its TPM
            if may_skip_inside(environ) and self._checkups.may_skip(
                resource, guest, environ
            ):
                return NOTHING_INSIDE
            return RUNS
        self._queue.add(GuestEvent(guest.uuid, guest.name))  # so that it is checked
        return UNKNOWN


def bound_socket(path: str) -> socket.socket:
    """Return the socket that monitors use; only the owner of the lock may call this."""
    if os.path.lexists(path):
        os.unlink(path)
    end = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    end.bind(path)
    return end


def environment(text: bytes) -> dict[str, str]:
    """Return the environment that a monitor has sent."""
    pairs = (pair.partition(b"=") for pair in text.split(b"\0"))
    return {os.fsdecode(name): os.fsdecode(value) for name, _, value in pairs}
