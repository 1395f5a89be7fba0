"""The records that Pacemaker's alert agent has appended on this node, as events.

Called by ``vmha node-events`` and by the sender of messages. The agent is
``history/alerts/alert``, a shell script: one line for each event, fields separated by
tabs. The files belong to the user hacluster, so nothing in them is trusted.
Source of the values: Pacemaker Administration, "Alerts", and lib/lrmd/lrmd_alerts.c.
"""

from __future__ import annotations

import os
import re
import stat
from typing import NamedTuple

from vmha.agents.protocol.text import one_line
from vmha.heartbeat.records import event
from vmha.heartbeat.records.clock_steps import NO_STEPS, Steps
from vmha.heartbeat.records.event import ALERT, OK, Event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

FOLDERS = ("/var/log/vmha/alerts", "/run/vmha-alerts")
"""The second one is for the time when the disk of the first is full."""
MOST_BYTES = 64 * 1024 * 1024

_OPEN = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
_END = "."
_MEMBERSHIP = {"lost": event.LOST, "member": event.JOINED}
_OPERATIONS = (
    *(event.START, event.STOP, event.MONITOR),
    *(event.MIGRATE_TO, event.MIGRATE_FROM),
)
_CANCELLED, _TIMED_OUT = 1, 2  # pcmk_exec_status; cancelled: replaced by another one
_NOT_RUNNING = "7"  # what a probe expects
FAILED, TIMEOUT = "failed", "timeout"
_BY = re.compile(rf" by (\S+|{event.HUMAN}) for ")
_UNFENCING = "Operation on "  # so begins its description; its task is that of fencing


class Records(NamedTuple):
    """Events, and how many lines could not be read."""

    events: tuple[Event, ...]
    mangled: int = 0


class _Fields(NamedTuple):
    """One line as the agent writes it."""

    epoch: str
    microseconds: str
    kind: str
    node: str
    resource: str
    task: str
    interval_ms: str
    exit_code: str
    expected: str
    status: str
    took_ms: str
    description: str
    end: str


def parsed(text: bytes, node: str) -> Records:
    """Return the events in some lines of ``node``'s records.

    What is no news is left out: probes, successful monitors, cancelled operations,
    attributes.
    """
    events = []
    mangled = 0
    for line in text.decode(errors="replace").split("\n"):
        if not line:
            continue
        try:
            found = _event(_Fields(*line.split("\t")), node)
        except (TypeError, ValueError, OverflowError):
            mangled += 1
            continue
        if found is not None:
            events.append(found)
    return Records(tuple(events), mangled)


def _event(said: _Fields, node: str) -> Event | None:
    """Return the event of one line; raises ValueError if the line is damaged."""
    if said.end != _END or not said.node:
        raise ValueError
    error_s = 0.0 if said.microseconds else 0.5
    at_s = int(said.epoch) + int(said.microseconds or "0") / 1e6 + error_s
    if said.kind == "node":
        kind = _MEMBERSHIP.get(said.description)
        return Event(at_s, kind, said.node, node, ALERT, error_s) if kind else None
    if said.kind == "fencing":
        return _fencing(said, at_s, error_s)
    if said.kind == event.WAKE:  # written by vmha power, not by Pacemaker
        text = one_line(said.description)
        failed = Event(at_s, event.WAKE, said.node, node, ALERT, error_s, text=text)
        return failed._replace(result=FAILED)
    if said.kind == event.SHUTDOWN:
        text = one_line(said.description)
        return Event(at_s, event.SHUTDOWN, said.node, node, ALERT, error_s, text=text)
    if said.kind == event.PAUSED:  # written by the guest's monitor
        text = one_line(said.description)
        return Event(
            at_s, event.DEGRADED, said.resource, node, ALERT, error_s, text=text
        )
    return _operation(said, at_s, error_s) if said.kind == "resource" else None


def _fencing(said: _Fields, at_s: float, error_s: float) -> Event | None:
    """Return a fencing; its node is the one that has carried it out."""
    text = one_line(said.description)
    if text.startswith(_UNFENCING):
        return None
    by = _BY.search(text)
    result = OK if int(said.exit_code) == 0 else FAILED
    where = by[1] if by else ""
    return Event(
        at_s, event.FENCED, said.node, where, ALERT, error_s, result=result, text=text
    )


def _operation(said: _Fields, at_s: float, error_s: float) -> Event | None:
    """Return an operation; a failed monitor "took" its interval."""
    status = int(said.status)
    is_degraded = status == 0 and said.exit_code in event.DEGRADED_CODES
    is_done = is_degraded or (status == 0 and said.exit_code == said.expected)
    resource = said.resource.partition(":")[0]
    if said.task == event.ASYNCMON:
        reported = Event(at_s, event.MONITOR, resource, said.node, ALERT, error_s)
        return reported._replace(result=said.exit_code)
    if said.task not in _OPERATIONS or status == _CANCELLED:
        return None
    is_monitor = said.task == event.MONITOR
    if is_monitor and is_degraded:
        return Event(at_s, event.DEGRADED, resource, said.node, ALERT, error_s)
    if is_monitor and (is_done or said.expected == _NOT_RUNNING):
        return None
    took_ms = said.interval_ms if is_monitor else said.took_ms
    failure = TIMEOUT if status == _TIMED_OUT else said.exit_code
    return Event(
        at_s,
        said.task,
        resource,
        said.node,
        ALERT,
        error_s,
        int(took_ms or "0") / 1000,
        OK if is_done else failure,
        "" if is_done else one_line(said.description),
    )


def read(
    node: str, since_s: float, folders: Iterable[str] = FOLDERS, steps: Steps = NO_STEPS
) -> Records:
    """Return this node's records since a time, in their order."""
    events = []
    mangled = 0
    for path, status in files(folders).items():
        if status.st_mtime >= steps.earliest_s(since_s):
            found = parsed(content(path), node)
            corrected = steps.corrected(found.events)
            events += [one for one in corrected if one.at_s >= since_s]
            mangled += found.mangled
    return Records(tuple(sorted(events)), mangled)


def files(folders: Iterable[str] = FOLDERS) -> dict[str, os.stat_result]:
    """Return the files with records; there may be none."""
    found = {}
    for folder in folders:
        try:
            entries = list(os.scandir(folder))
        except OSError:
            continue
        for entry in entries:
            status = entry.stat(follow_symlinks=False)
            if stat.S_ISREG(status.st_mode):
                found[entry.path] = status
    return found


def content(path: str, offset: int = 0) -> bytes:
    """Return a file's content from an offset; b"" if it cannot be read."""
    try:
        with os.fdopen(os.open(path, _OPEN), "rb") as file:
            file.seek(offset)
            return file.read(MOST_BYTES)
    except OSError:
        return b""
