"""libvirt's events about guests, each as one ``GuestEvent``.

Called by GuestWatch. libvirt's event loop runs in its own thread, so a handler only
passes the event on. Events are lost while there is no connection: after each
``connect`` the caller must check every guest.

Source: virDomainEventType with its details, virConnectDomainEventID (libvirt-domain.h).
"""

from __future__ import annotations

import _thread
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import libvirt

from vmha.agents.hypervisor import connection as connections
from vmha.agents.hypervisor.connection import Connection, Pending
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused

BEAT_S = 1.0
# The connection counts as lost after 3 unanswered messages, sent every 3 s.
KEEPALIVE_S = 3
KEEPALIVES = 3

_PROBLEMS = {
    libvirt.VIR_DOMAIN_EVENT_STOPPED: {
        libvirt.VIR_DOMAIN_EVENT_STOPPED_DESTROYED: "it was destroyed",
        libvirt.VIR_DOMAIN_EVENT_STOPPED_CRASHED: "it crashed",
        libvirt.VIR_DOMAIN_EVENT_STOPPED_FAILED: "its emulator failed",
    },
    libvirt.VIR_DOMAIN_EVENT_SUSPENDED: {
        libvirt.VIR_DOMAIN_EVENT_SUSPENDED_IOERROR: "a disk I/O error paused it",
        libvirt.VIR_DOMAIN_EVENT_SUSPENDED_WATCHDOG: "its watchdog paused it",
        libvirt.VIR_DOMAIN_EVENT_SUSPENDED_API_ERROR: "a failed operation paused it",
    },
    libvirt.VIR_DOMAIN_EVENT_CRASHED: {
        libvirt.VIR_DOMAIN_EVENT_CRASHED_PANICKED: "its kernel panicked",
        libvirt.VIR_DOMAIN_EVENT_CRASHED_CRASHLOADED: "its crash kernel was loaded",
    },
}
# What a guest's life consists of, and its result: kinds of heartbeat.records.event.
_LIFE = {
    libvirt.VIR_DOMAIN_EVENT_STARTED: {
        libvirt.VIR_DOMAIN_EVENT_STARTED_BOOTED: ("executes", "ok"),
        libvirt.VIR_DOMAIN_EVENT_STARTED_RESTORED: ("executes", "ok"),
    },
    libvirt.VIR_DOMAIN_EVENT_RESUMED: {
        libvirt.VIR_DOMAIN_EVENT_RESUMED_UNPAUSED: ("executes", "ok"),
        libvirt.VIR_DOMAIN_EVENT_RESUMED_MIGRATED: ("executes", "ok"),
    },
    libvirt.VIR_DOMAIN_EVENT_SUSPENDED: {
        libvirt.VIR_DOMAIN_EVENT_SUSPENDED_IOERROR: ("paused", "io-error"),
        libvirt.VIR_DOMAIN_EVENT_SUSPENDED_WATCHDOG: ("paused", "watchdog"),
    },
    libvirt.VIR_DOMAIN_EVENT_CRASHED: {
        libvirt.VIR_DOMAIN_EVENT_CRASHED_PANICKED: ("paused", "panicked"),
    },
    libvirt.VIR_DOMAIN_EVENT_STOPPED: {
        libvirt.VIR_DOMAIN_EVENT_STOPPED_SHUTDOWN: ("ended", "shutdown"),
        libvirt.VIR_DOMAIN_EVENT_STOPPED_DESTROYED: ("ended", "destroyed"),
        libvirt.VIR_DOMAIN_EVENT_STOPPED_CRASHED: ("ended", "crashed"),
        libvirt.VIR_DOMAIN_EVENT_STOPPED_FAILED: ("ended", "crashed"),
        libvirt.VIR_DOMAIN_EVENT_STOPPED_MIGRATED: ("ended", "migrated"),
    },
}
_MEMORY_FAILURES = (
    libvirt.VIR_DOMAIN_EVENT_MEMORY_FAILURE_ACTION_FATAL,
    libvirt.VIR_DOMAIN_EVENT_MEMORY_FAILURE_ACTION_RESET,
)


class GuestEvent:
    """One event of a guest.

    ``problem`` is a clause that says what happened, "" after an ordinary event: a
    start, a migration, a shutdown from inside. ``at_s`` is monotonic. ``is_dumping``:
    a crash dump in the guest begins, or none can be under way; else None.
    """

    __slots__ = ("at_s", "is_dumping", "name", "problem", "uuid")

    def __init__(
        self, uuid: str, name: str, problem: str = "", is_dumping: bool | None = None
    ) -> None:
        self.uuid = uuid
        self.name = name
        self.problem = problem
        self.is_dumping = is_dumping
        self.at_s = time.monotonic()


def lifecycle_problem(event: int, detail: int) -> str:
    """Return the clause for a lifecycle event, "" for an ordinary one."""
    return _PROBLEMS.get(event, {}).get(detail, "")


def dumping(event: int, detail: int) -> bool | None:
    """Return what a lifecycle event says of a crash dump, as in ``GuestEvent``."""
    if event == libvirt.VIR_DOMAIN_EVENT_CRASHED:
        return bool(detail == libvirt.VIR_DOMAIN_EVENT_CRASHED_CRASHLOADED)
    if event in (libvirt.VIR_DOMAIN_EVENT_STARTED, libvirt.VIR_DOMAIN_EVENT_STOPPED):
        return False
    return None


def life(event: int, detail: int) -> tuple[str, str] | None:
    """Return what a lifecycle event means for the guest's life, and its result."""
    return _LIFE.get(event, {}).get(detail)


class Events:
    """Subscribes to one libvirt; both functions run in libvirt's thread.

    ``handler`` gets what may need a check, ``note`` what belongs to a guest's life: its
    kind, the guest's UUID, and the result.
    """

    __slots__ = ("_beat_s", "_handler", "_lost", "_note", "_opening", "_subscriptions")

    def __init__(
        self,
        handler: Callable[[GuestEvent], None],
        note: Callable[[str, str, str], None],
    ) -> None:
        """Start libvirt's event loop: once in a process, before any connection."""
        self._handler = handler
        self._note = note
        self._beat_s = time.monotonic()
        self._lost = True
        self._opening: Pending | None = None
        self._subscriptions: list[int] = []
        libvirt.virEventRegisterDefaultImpl()
        libvirt.virEventAddTimeout(int(BEAT_S * 1000), self._tick, None)
        _thread.start_new_thread(_run, ())

    def connect(self, uri: str, deadline: Deadline) -> Connection:
        """Open a connection and subscribe; raises AgentError if that fails.

        While libvirt hangs, all calls wait for the same attempt, because an abandoned
        one would keep a thread and one of the daemon's client slots.
        """
        self._opening = self._opening or connections.opening(uri)
        try:
            connection = connections.opened(self._opening, uri, deadline)
        finally:
            if self._opening.wait(0):
                self._opening = None
        self._lost = False  # before the subscription, so that no close is missed
        try:
            self._subscribe(connection, deadline)
        except AgentError:
            self._lost = True
            self._unsubscribe(connection, deadline)
            raise
        return connection

    def is_connected(self) -> bool:
        """Return whether the connection exists; libvirt's keepalive checks it."""
        return not self._lost

    def silence_s(self) -> float:
        """Return for how long the event loop has not run."""
        return time.monotonic() - self._beat_s

    def _subscribe(self, connection: Connection, deadline: Deadline) -> None:
        handle = connection.handle
        connection.call(
            "watch the connection", deadline, handle.registerCloseCallback, self._end, 0
        )
        with suppress(Refused):  # a driver without a daemon has no keepalive
            keep = handle.setKeepAlive
            connection.call("watch libvirt", deadline, keep, KEEPALIVE_S, KEEPALIVES)
        self._subscriptions = []
        for number, callback in self._callbacks().items():
            register = handle.domainEventRegisterAny
            what = "subscribe to events"
            try:
                identifier = connection.call(
                    what, deadline, register, None, number, callback, None
                )
                self._subscriptions.append(identifier)
            except Refused:
                if number == libvirt.VIR_DOMAIN_EVENT_ID_LIFECYCLE:
                    raise  # without the others, the next monitor finds the problem

    def _unsubscribe(self, connection: Connection, deadline: Deadline) -> None:
        """Close a connection that cannot be used; each subscription keeps it open."""
        handle = connection.handle
        what = "end the subscription to events"
        with suppress(AgentError):
            for identifier in self._subscriptions:
                end = handle.domainEventDeregisterAny
                connection.call(what, deadline, end, identifier)
            connection.call(what, deadline, handle.unregisterCloseCallback)
        connection.close(deadline)

    def _callbacks(self) -> dict[int, Callable[..., None]]:
        return {
            libvirt.VIR_DOMAIN_EVENT_ID_LIFECYCLE: self._lifecycle,
            libvirt.VIR_DOMAIN_EVENT_ID_IO_ERROR_REASON: self._io_error,
            libvirt.VIR_DOMAIN_EVENT_ID_WATCHDOG: self._watchdog,
            libvirt.VIR_DOMAIN_EVENT_ID_MEMORY_FAILURE: self._memory,
            libvirt.VIR_DOMAIN_EVENT_ID_AGENT_LIFECYCLE: self._agent,
            libvirt.VIR_DOMAIN_EVENT_ID_REBOOT: self._reboot,
        }

    def _lifecycle(
        self, _handle: Any, domain: Any, event: int, detail: int, _opaque: Any
    ) -> None:
        found = life(event, detail)
        if found:
            self._note(found[0], domain.UUIDString(), found[1])
        self._pass_on(domain, lifecycle_problem(event, detail), dumping(event, detail))

    def _reboot(self, _handle: Any, domain: Any, _opaque: Any) -> None:
        self._pass_on(domain, "", is_dumping=False)

    def _agent(
        self, _handle: Any, domain: Any, state: int, _reason: int, _opaque: Any
    ) -> None:
        """Note that the agent inside the guest answers; its silence says nothing."""
        if state == libvirt.VIR_CONNECT_DOMAIN_EVENT_AGENT_LIFECYCLE_STATE_CONNECTED:
            self._note("answers", domain.UUIDString(), "ok")
            self._pass_on(domain, "", is_dumping=False)

    def _io_error(
        self, _handle: Any, domain: Any, _path: str, alias: str, action: int, *_: Any
    ) -> None:
        paused = action == libvirt.VIR_DOMAIN_EVENT_IO_ERROR_PAUSE
        self._pass_on(domain, f"disk {alias} had an I/O error" if paused else "")

    def _watchdog(self, _handle: Any, domain: Any, _action: int, _opaque: Any) -> None:
        self._pass_on(domain, "its watchdog fired")

    def _memory(
        self, _handle: Any, domain: Any, _recipient: int, action: int, *_: Any
    ) -> None:
        fatal = action in _MEMORY_FAILURES
        self._pass_on(domain, "it used broken memory of this node" if fatal else "")

    def _pass_on(
        self, domain: Any, problem: str, is_dumping: bool | None = None
    ) -> None:
        self._handler(
            GuestEvent(domain.UUIDString(), domain.name(), problem, is_dumping)
        )

    def _end(self, _handle: Any, _reason: int, _opaque: Any) -> None:
        self._lost = True

    def _tick(self, _timer: int, _opaque: Any) -> None:
        self._beat_s = time.monotonic()


def _run() -> None:
    while True:
        libvirt.virEventRunDefaultImpl()
