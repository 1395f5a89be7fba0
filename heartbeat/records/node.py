"""What this node has written down: ``vmha node-events``, and the own node's share.

Called by ``api.node_records`` on each node and by ``gathering`` for this one. Every
source is read at the same time. One that is absent or hangs is under "unknown" with the
reason, and takes nothing from the others.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from lxml import etree

from vmha.agents import pacemaker as tools
from vmha.agents.cib import Configuration
from vmha.agents.protocol import events as log
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.cluster.answers import reason
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.records import (
    alerts,
    clock_steps,
    controller,
    corosync,
    lines,
    pacemaker,
    state,
    written,
)
from vmha.heartbeat.records.clock_steps import Span, Steps
from vmha.heartbeat.records.event import CLUSTER, JOINED, LOST, Event, merged
from vmha.heartbeat.text.record import SAME_VERSION, Record
from vmha.heartbeat.text.times import moment

CIB = "/var/lib/pacemaker/cib/cib.xml"
PACEMAKER_LOG = "/var/log/pacemaker/pacemaker.log"
COROSYNC_LOGS = ("/var/log/corosync/corosync.log", "/var/log/cluster/corosync.log")
STONITH_ADMIN = "/usr/sbin/stonith_admin"
CIB_S = 3.0
READ_S = 1.0
"""For the answer, when the time for reading long logs is over."""
MOST = 50_000
"""Events of one answer; the newest count."""
OLDER = "older events"
"""The source that is named as unread if there are more."""


class Written(NamedTuple):
    """The events of one node, when it formed each ring, and what it could not read.

    ``misdated`` are the times that its clock has shown while it was wrong.
    """

    events: list[Event]
    rings: dict[str, tuple[float, float]]
    unknown: dict[str, str]
    misdated: tuple[Span, ...] = ()


class EventsAnswer(NamedTuple):
    """What ``vmha node-events`` prints; each event is a record of its own."""

    began_s: float
    rings: dict[str, tuple[float, float]]
    unknown: dict[str, str]
    events: list[object]
    ended_s: float
    node: str = ""
    misdated: tuple[Span, ...] = ()


FORMAT = Record(
    "events answer", EventsAnswer, key="form", remedy=SAME_VERSION, is_stamped=True
)


class Place(NamedTuple):
    """This node in its cluster: its name, all nodes' names by their ID, the CIB."""

    own: str
    names: dict[str, str]
    cib: etree._Element


def here(deadline: Deadline) -> Place:
    """Return this node's place; from the saved CIB if Pacemaker does not run.

    Raises AgentError if this node belongs to no cluster.
    """
    part = deadline.part(CIB_S)
    own = os.uname().nodename
    try:
        text = tools.answer(["cibadmin", "--query", "--local"], part, {})
        own = tools.Cluster({}).node_name(part) or own
    except AgentError as silence:
        try:
            text = read_text(CIB, deadline.part(CIB_S))
        except AgentError:
            raise silence from None
    cib = parsed(text, "the CIB")
    nodes = cib.iterfind("configuration/nodes/node")
    return Place(own, {str(n.get("id")): str(n.get("uname")) for n in nodes}, cib)


def tell(since_s: float, place: Place, deadline: Deadline) -> Written:
    """Return what has happened since a moment, each event once."""
    deadline = deadline.part(max(0.0, deadline.remaining_s() - READ_S))
    rings: dict[str, tuple[float, float]] = {}
    skipped: dict[str, str] = {}
    steps = clock_steps.read()

    def of_corosync() -> list[Event]:
        logged = _corosync_lines(since_s, deadline, skipped, steps)
        found, seen = corosync.read(logged, place.names, place.own)
        rings.update(seen)
        return found

    def of_state(events: list[Event]) -> list[Event]:
        return steps.corrected(well_dated(events, steps.misdated))

    questions = {
        "agents": lambda: _of_agents(since_s, place, skipped, steps),
        "alerts": lambda: _of_alerts(since_s, place, skipped, steps),
        "fencing history": lambda: of_state(_fencings(deadline)),
        "CIB": lambda: of_state(state.operations(place.cib, place.own)),
        "Pacemaker's log": lambda: _pacemaker(since_s, place, deadline, skipped, steps),
        "Corosync's log": of_corosync,
        "controller's log": lambda: controller.events(since_s, place.own, deadline),
    }
    if place.own in Configuration(place.cib).remote_hosts:
        del questions["Corosync's log"]
    answers = together(questions, deadline)
    found = [e for a in answers.values() if not isinstance(a, AgentError) for e in a]
    recent = [event for event in merged(found) if event.at_s >= since_s]
    unknown = {n: str(a) for n, a in answers.items() if isinstance(a, AgentError)}
    if len(recent) > MOST:
        skipped[OLDER] = (
            f"only the last {MOST} are read, from {moment(recent[-MOST].at_s)}"
        )
    return Written(recent[-MOST:], rings, {**skipped, **unknown}, steps.misdated)


def well_dated(events: Iterable[Event], misdated: Sequence[Span]) -> list[Event]:
    """Leave out what Pacemaker's state has from a wrong clock.

    Its entries have no order and travel between nodes, so they cannot be corrected.
    The logs have the same events.
    """
    return [
        event
        for event in events
        if event.source != CLUSTER
        or not any(from_s <= event.at_s <= to_s for from_s, to_s in misdated)
    ]


def _of_agents(
    since_s: float, place: Place, skipped: dict[str, str], steps: Steps
) -> list[Event]:
    """Return the agents' events; ``skipped`` gets why one since then is missing."""
    events = []
    first_s = steps.earliest_s(since_s)
    text = _text([f"{log.PATH}.1", log.PATH], first_s)
    for entry in written.entries(text, place.own):
        if not isinstance(entry, Event):
            skipped["agents"] = str(entry)
            continue
        events.append(entry)
        if entry.at_s < first_s:  # so are the lines before it
            skipped.pop("agents", None)
    events = steps.corrected(events)
    older = f"{log.PATH}.1"
    is_rotated = os.path.isfile(older) and os.path.getmtime(older) >= since_s
    if is_rotated and events and events[0].at_s > since_s:
        first = moment(events[0].at_s)
        skipped["older events of agents"] = (
            f"{log.PATH} was full, and begins at {first}"
        )
    return events


def _of_alerts(
    since_s: float, place: Place, skipped: dict[str, str], steps: Steps
) -> list[Event]:
    """Return the events of Pacemaker's alerts; no node reports its own loss."""
    found, mangled = alerts.read(place.own, since_s, steps=steps)
    if mangled:
        skipped["alerts"] = f"damaged lines in {alerts.FOLDERS[0]}: {mangled}"
    for path, status in alerts.files().items():
        if status.st_size > alerts.MOST_BYTES and status.st_mtime >= since_s:
            skipped[f"the end of {path}"] = "the file is too long: rotate it"
    changes = (LOST, JOINED)
    return [e for e in found if e.kind not in changes or e.subject != place.own]


def _text(paths: list[str], since_s: float) -> list[str]:
    """Return the lines of those files that exist and were written since."""
    found: list[str] = []
    for path in paths:
        if os.path.isfile(path) and os.path.getmtime(path) >= since_s:
            with open(path, encoding="utf-8", errors="replace") as file:
                found += file
    return found


def _fencings(deadline: Deadline) -> list[Event]:
    words = [STONITH_ADMIN, "--history=*", "--verbose", "--output-as=xml"]
    result = process.run(words, deadline)
    if result.exit_code != 0 or "<pacemaker-result" not in result.stdout:
        raise Refused(f"the fencer does not answer: {reason(result)}")
    return state.fencings(result.stdout)


def _pacemaker(
    since_s: float,
    place: Place,
    deadline: Deadline,
    skipped: dict[str, str],
    steps: Steps,
) -> list[Event]:
    """Read both logs: the file has more, the journal often the more exact times."""
    found: list[Event] = []
    problems = []
    wanted = pacemaker.WANTED
    sources: tuple[Callable[[], list[lines.LogLine]], ...] = (
        lambda: lines.of_files(
            PACEMAKER_LOG, since_s, wanted, deadline, skipped, steps
        ),
        lambda: lines.of_journal(pacemaker.PROGRAMS, since_s, wanted, deadline, steps),
    )
    for source in sources:
        try:
            read = source()
        except (AgentError, OSError) as problem:
            problems.append(str(problem))
            continue
        found += pacemaker.Reader(place.names, place.own).read(read)
    if len(problems) == len(sources):
        raise Refused("; ".join(problems))
    return found


def _corosync_lines(
    since_s: float, deadline: Deadline, skipped: dict[str, str], steps: Steps
) -> list[lines.LogLine]:
    """Return the lines of the log file, without one those of the journal."""
    wanted: re.Pattern[bytes] = corosync.WANTED
    path = next((path for path in COROSYNC_LOGS if os.path.exists(path)), "")
    if path:
        found = lines.of_files(path, since_s, wanted, deadline, skipped, steps)
        if found and all(line.error_s < lines.WHOLE_S for line in found):
            return found
    try:
        exact = lines.of_journal(("corosync",), since_s, wanted, deadline, steps)
    except AgentError:
        if not path:
            raise
        return found
    return exact or (found if path else [])


def as_json(told: Written, place: Place, began_s: float) -> dict[str, object]:
    """Return the answer to another node; both times are by this node's clock."""
    events: list[object] = [_fields(event) for event in told.events]
    answer = EventsAnswer(
        began_s, told.rings, told.unknown, events, time.time(), place.own, told.misdated
    )
    return dict(FORMAT.as_json(answer))


def _fields(event: Event) -> dict[str, object]:
    """Return the fields that are not at their defaults."""
    defaults = Event._field_defaults
    return {n: v for n, v in event._asdict().items() if v != defaults.get(n)}
