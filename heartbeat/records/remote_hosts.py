"""The loss and the return of a remote host, from the operations of its connection.

Pure. Called by ``gathering``. Corosync knows nothing of a remote host, and Pacemaker
calls it lost only when it stops the connection, long after its last sign of life.

Since 2.1.7 the DC also logs each connected host as lost, when it refreshes its cache
(lib/cluster/membership.c). So that line counts only beside the end of a connection.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.records.event import (
    CONNECTION,
    FENCED,
    JOINED,
    LOST,
    MIGRATE_TO,
    MONITOR,
    STOP,
    Event,
)

TIMEOUTS = ("timeout", "timed out", "did not respond")
"""In the result or the reason of a monitor: daemons/controld/controld_remote_ra.c."""
ONE_END_S = 10.0
"""Between the end of a connection and the line in which another member notes it."""


def explained(events: Iterable[Event], cib: Configuration) -> Iterator[Event]:
    """Yield the events, with a loss in place of each failed monitor of a connection."""
    monitors = {host: connections.monitor(cib, host) for host in cib.remote_hosts}
    events = list(events)
    of_hosts: dict[str, list[Event]] = {host: [] for host in monitors}
    for event in sorted(events, key=lambda one: one.at_s):
        if event.subject in of_hosts:
            of_hosts[event.subject].append(event)
    for event in events:
        if event.subject not in monitors:
            yield event
        elif event.kind == LOST and not _has_ended(event, of_hosts[event.subject]):
            continue
        elif event.kind == MONITOR and not event.is_ok:
            yield _loss(event, monitors[event.subject])
        elif event.kind in (LOST, JOINED):
            yield event._replace(result=CONNECTION)
        else:
            yield event


def _has_ended(loss: Event, of_host: Sequence[Event]) -> bool:
    """Return whether a connection ended near a logged loss, and was not renewed."""
    has_ended = False
    migrated_from = set()
    for event in of_host:
        if event.at_s > loss.at_s + ONE_END_S:
            break
        if event.kind == JOINED and event.at_s < loss.at_s:
            has_ended = False
        elif event.kind == MIGRATE_TO and event.is_ok:
            migrated_from.add(event.node)
        elif event.kind == STOP and event.node in migrated_from:
            migrated_from.remove(event.node)
        elif event.kind in (STOP, FENCED) and event.is_ok:
            has_ended = has_ended or event.at_s > loss.at_s - ONE_END_S
    return has_ended


def _loss(failure: Event, monitor: connections.Monitor | None) -> Event:
    """A silent host died between its last answer and the question that timed out."""
    loss = failure._replace(kind=LOST, took_s=0.0, result=CONNECTION, text="")
    said = f"{failure.result} {failure.text}".lower()
    if monitor is None or not any(word in said for word in TIMEOUTS):
        return loss  # the host has closed the connection, which is noticed at once
    half_s = monitor.interval_s / 2
    at_s = failure.at_s - monitor.timeout_s - half_s
    return loss._replace(at_s=at_s, error_s=failure.error_s + half_s)
