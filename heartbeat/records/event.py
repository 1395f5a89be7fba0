"""One event: what happened to a node or a resource, when, and who says so.

Every source becomes this one form, so that nothing above it knows a log's format.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from vmha.heartbeat.text.record import Record

LOST, JOINED = "lost", "joined"
"""A node left the cluster's membership, or came (back). A loss "took" the silence
before it, so that it began with the last sign of life."""
SILENT = "silent"
"""Text of LOST: Corosync says that the node did not leave in order."""
CONNECTION = "connection"
"""Result of LOST and JOINED for a remote host, which Corosync does not know."""
BOOTED, HALTED = "booted", "halted"
"""Corosync or pacemaker-remoted has started on a node; it has ended there in order."""
ALIVE = "alive"
"""A node's last sign of life before a change or a gap in the ledger."""
QUORUM = "quorum"
"""A node has lost quorum (``result`` is "lost"), or has it again."""
LINK_DOWN, LINK_UP = "link-down", "link-up"
"""A Corosync link from ``node`` to the node ``subject``; ``text`` is its number."""
FENCING, FENCED = "fencing", "fenced"
"""The fencing of a node was ordered; the node is proven off, or it failed. The order's
``result`` is its reason: LEFT, FAILED_THERE or BY_HAND."""
HUMAN = "a human"
"""Pacemaker's ``node`` of FENCED after ``stonith_admin --confirm``: no device ran."""
WATCHDOG = "watchdog"
"""The ``text`` of FENCED if Pacemaker has only waited for the node to reset itself."""
START, STOP = "start", "stop"
MIGRATE_TO, MIGRATE_FROM = "migrate_to", "migrate_from"
MONITOR = "monitor"
"""An operation of a resource that has ended, with its result; of monitors only those
that failed. These "took" their interval: they begin with the last proof of life."""
FOUND = "found"
"""A probe has found a resource running, as after a restart of Pacemaker alone."""
ASYNCMON = "asyncmon"
"""Pacemaker's operation for ``crm_resource --fail``; it is read as a MONITOR."""
DEGRADED = "degraded"
"""A monitor says that the resource runs, but needs a look. It is no failure."""
UNCHECKED = "unchecked"
"""A guest was started without an answer from the nodes in ``text``."""
EXECUTES, ENDED, ANSWERS = "executes", "ended", "answers"
"""A guest's emulator runs; it is gone; the agent inside the guest answers."""
PAUSED = "paused"
"""The emulator exists and does not execute, because of ``result``."""
PANICKED, HUNG = "panicked", "hung"
"""Results of PAUSED: the emulator may run, but the guest's kernel does not."""
SERVICE_RESTART = "service-restart"
"""vmha is about to report a guest as failed, because its service is silent."""
HEALTH = "health"
"""NodeHealth has a new verdict: ``result`` is good, no-new-guests or leave."""
HARDWARE = "hardware"
"""A node's controller has logged a critical event: ``result`` is the sensor's type."""
STORAGE = "storage"
"""StorageGuard: only this node has lost its storage, or it works again (OK)."""
MIRROR = "mirror"
"""Only in alerts: a guest's mirror has the new state ``result``."""
REPLICA = "replica"
"""The same for its replica at a second site."""
LOCKSTEP = "lockstep"
"""The same for its secondary."""
TICKET = "ticket"
"""The site has lost the lease ``text``, without which Pacemaker stops this guest."""
AWAY, RETURNED = "away", "returned"
"""The other site ``text`` is known to own a guest; it no longer is. These come from the
ledger and the CIB."""
REBOOT = "reboot"
"""An administrator has restarted a guest in place, within "took". ``text`` is ANSWERED
if the agent inside the guest has answered at the end."""
ANSWERED = "answered"
COMMAND = "command"
"""A subcommand of vmha, named by ``text``, has changed a guest; with the ``result``
STOP it is about to stop the guest for that, with MIGRATE_TO to move it to ``node``."""
OPERATION = "operation"
"""The user ``result`` has begun a change; ``text`` is SUBCOMMAND:NAME NAME..."""
SHUTDOWN, UPS = "shutdown", "ups"
"""Texts of COMMAND: a person or a power failure shuts the cluster down. SHUTDOWN is
also the kind of an alert, whose ``subject`` is the phase."""
MAINTAINED = "maintained"
"""A node was away for maintenance, for as long as it "took"."""
DRILL, DRILLED = "drill", "drilled"
"""A drill has begun, and ended. ``text`` names the fault."""
BALANCE, BALANCED = "balance", "balanced"
"""vmha balance begins to move a guest to ``node``, and it has ended; ``text`` is the
node from which it moves."""
SLEEP, WAKE = "sleep", "wake"
"""vmha power has switched a node off that is not needed, and on again."""
STANDBY, MAINTENANCE = "standby", "maintenance"
"""An administrator has taken a node out; ``result`` is "on" or "off". ``subject`` is ""
for the whole cluster. ``text`` names the subcommand if vmha did it."""

OK = "ok"
DEGRADED_CODES = ("190", "191")
SUCCESSES = ("0", "8", *DEGRADED_CODES)
"""Exit codes that Pacemaker counts as success; 8 and 191 are of promoted resources."""
LEFT, FAILED_THERE, BY_HAND = "left", "failed-there", "by-hand"
"""Reasons of a fencing: the node left the cluster, a resource failed there and did not
stop, somebody ordered it."""
WITH_ITS_NODE = "with-its-node"
"""Result of ENDED: Pacemaker recovers the guest from a node that it fences."""

AGENT = "agent"
ALERT = "alert"
CLUSTER = "cluster"
LOG = "log"
CONTROLLER = "controller"
"""Sources: vmha's agents, Pacemaker's alerts, its state, log files, a BMC's log."""
SOURCES = (AGENT, LOG, ALERT, CONTROLLER, CLUSTER)  # of equal times the first counts

SAME_S = 0.5
"""Within which several sources report one event."""


class Event(NamedTuple):
    """Something that happened.

    ``at_s`` is seconds since 1970 by the clock of the node that reads it, and may be
    off by ``error_s``. Of an operation it is the end, and ``took_s`` how long it took.
    ``node`` is where it happened, for a node's own events the one that saw it.
    ``result`` is OK, or the exit code or reason of a failure.
    """

    at_s: float
    kind: str
    subject: str
    node: str
    source: str
    error_s: float = 0.0
    took_s: float = 0.0
    result: str = OK
    text: str = ""

    @property
    def began_s(self) -> float:
        """When an operation began."""
        return self.at_s - self.took_s

    @property
    def is_ok(self) -> bool:
        """Return whether an operation succeeded."""
        return self.result == OK

    @property
    def is_reported(self) -> bool:
        """Return whether it is an ASYNCMON, which has no interval and no reason."""
        return (self.kind, self.result, self.took_s, self.text) == (MONITOR, "1", 0, "")


FORMAT = Record("event", Event)


def read(raw: object, where: str, node: str, source: str) -> Event:
    """Return the event in JSON's objects; raises BadRecord.

    ``node`` and ``source`` hold where it does not name them.
    """
    event = FORMAT.of(raw, where, subject="", node=node, source=source)
    if event.at_s <= 0 or event.error_s < 0 or not event.kind:
        raise FORMAT.damaged(where, "it has no time or no kind")
    return event._replace(took_s=0.0) if event.took_s < 0 else event


def merged(events: Iterable[Event]) -> list[Event]:
    """Return the events in their order, each once, with its most exact time.

    One failover is in the records of agents, in three logs, and in the CIB.
    """
    found: list[Event] = []
    last: dict[tuple[str, str, str, bool], int] = {}
    for event in sorted(events):
        key = (event.kind, event.subject, event.node, event.is_ok)
        # On full storage a guest pauses again within milliseconds.
        if event.kind in (START, MIGRATE_FROM, EXECUTES):
            last.pop((PAUSED, event.subject, event.node, False), None)
        elif event.kind == PAUSED:
            last.pop((EXECUTES, event.subject, event.node, True), None)
        place = last.get(key)
        if place is not None and _is_same(found[place], event):
            found[place] = _both(found[place], event)
        else:
            last[key] = len(found)
            found.append(event)
    return sorted(found)


def _is_same(one: Event, other: Event) -> bool:
    if one.kind in (LINK_DOWN, LINK_UP, OPERATION) and one.text != other.text:
        return False
    return abs(other.at_s - one.at_s) <= SAME_S + one.error_s + other.error_s


def _both(one: Event, other: Event) -> Event:
    """Return the more exact one, with what only the other one knows."""
    best, rest = sorted((one, other), key=_rank)
    took_s = best.took_s or rest.took_s
    text = best.text or rest.text
    operations = (MIGRATE_TO, MIGRATE_FROM, START, STOP, MONITOR)
    if best.source == ALERT and best.kind in operations:
        text = rest.text or text  # an alert has only the word for the exit code
    if best.kind == FENCED and rest.text == WATCHDOG:
        text = WATCHDOG
    if best.kind == START:  # Pacemaker's log also has the time until the agent ran
        took_s = max(took_s, best.at_s - rest.began_s - (rest.error_s - best.error_s))
    return best._replace(took_s=took_s, text=text)


def _rank(event: Event) -> tuple[float, int]:
    known = event.source in SOURCES
    return event.error_s, SOURCES.index(event.source) if known else len(SOURCES)
