"""The events of all nodes, by this node's clock.

Called by history, drills, alerts and the ledger. The nodes are asked at the same time,
over ssh as root, without prompts, known hosts only. A node that did not answer is
returned with the reason, never left out.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, guest_nodes
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import connections, ownership, remote, sleepers
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.records import clocks, node, remote_hosts, state
from vmha.heartbeat.records.clocks import Comparison
from vmha.heartbeat.records.event import (
    AGENT,
    AWAY,
    CLUSTER,
    FENCED,
    FOUND,
    JOINED,
    LOG,
    LOST,
    MONITOR,
    SAME_S,
    START,
    STOP,
    Event,
    merged,
    read,
)
from vmha.heartbeat.records.node import Place, Written

MEMBERSHIP = (LOST, JOINED)
ANSWER_S = 2.0
"""For ssh, of the time that a node has to answer."""
BEHIND_S = 30.0
"""A node whose clock is further behind is asked again, by its own clock."""


class Gathered(NamedTuple):
    """What happened, and what is missing of it.

    ``unasked`` are the nodes that did not answer, ``unread`` the sources that a node
    could not read; both with the reason. ``guests`` are the cluster's virtual machines.
    """

    events: list[Event]
    unasked: Mapping[str, str]
    guests: frozenset[str] = frozenset()
    nodes: tuple[str, ...] = ()
    unread: Mapping[str, str] = {}


class NodeRecords(NamedTuple):
    """What a node has written down, and how its clock compares with this one."""

    written: Written
    clock: Comparison


def gather(since_s: float, environ: Mapping[str, str], deadline: Deadline) -> Gathered:
    """Ask all nodes for what has happened since a moment.

    Raises AgentError if this node belongs to no cluster.
    """
    place = node.here(deadline)
    cib = Configuration(place.cib)
    away = [
        Event(time.time(), AWAY, guest, place.own, CLUSTER, text=site)
        for guest, site in ownership.taken_over(cib).items()
    ]
    names = connections.hosts(cib)
    rests = sleepers.read(cib)
    asleep = [n for n in names if n in rests and rests[n].state == sleepers.ASLEEP]
    questions = {
        name: partial(_own, since_s, place, deadline)
        if name == place.own
        else partial(_other, name, since_s, remote.Nodes(place.own, environ), deadline)
        for name in names
        if name not in asleep
    }
    answers = together(questions, deadline)
    told = {n: a for n, a in answers.items() if isinstance(a, NodeRecords)}
    for name, records in told.items():
        if {name, place.own}.intersection(cib.remote_hosts):
            told[name] = records._replace(clock=clocks.least(records.clock))
    unasked = {n: str(a) for n, a in answers.items() if isinstance(a, AgentError)}
    unasked.update(dict.fromkeys(asleep, "it is asleep"))
    known = [e for name in unasked for e in state.operations(place.cib, name)]
    now_s = time.time()  # a silent node's clock cannot be compared, and may be ahead
    known = [e for e in known if since_s < e.at_s < now_s + BEHIND_S]
    events = [*by_one_clock(told, place.own), *known, *away]
    inside = guest_nodes.of(place.cib)
    events = [e for e in events if not (e.subject in inside and e.kind in MEMBERSHIP)]
    events = [e for e in events if not is_of_instance(e, cib)]
    return Gathered(
        sorted(remote_hosts.explained(merged(events), cib)),
        unasked,
        frozenset(cib.of_agents(GUEST_AGENTS)),
        tuple(names),
        {
            f"{name}: {source}": reason
            for name, answer in told.items()
            for source, reason in answer.written.unknown.items()
        },
    )


def is_of_instance(event: Event, cib: Configuration) -> bool:
    """Return whether an event may be of a secondary, and so is none of its guest.

    A lockstep guest starts by a promotion, which only its agent records as a start.
    """
    operations = (START, STOP, MONITOR, FOUND)
    is_pacemakers = event.kind in operations and event.source != AGENT
    return is_pacemakers and cib.is_lockstep(event.subject)


def by_one_clock(answers: Mapping[str, NodeRecords], own: str) -> list[Event]:
    """Return the events of all nodes, with their times by the clock of ``own``."""
    rings = answers[own].written.rings if own in answers else {}
    misdated = [span for one in answers.values() for span in one.written.misdated]
    logged = [
        event
        for answer in answers.values()
        for event in answer.written.events
        if event.kind == FENCED and event.source != CLUSTER
    ]
    found: list[Event] = []
    for name, answer in answers.items():
        events = node.well_dated(answer.written.events, misdated)
        events = [event for event in events if not _is_copy(event, logged)]
        if name == own:
            found += events
            continue
        known = [answer.clock, *clocks.of_rings(rings, answer.written.rings)]
        for event in events:
            clock = clocks.nearest(event.at_s, known)
            at_s = event.at_s - clock.offset_s
            error_s = event.error_s + clock.error_s
            found.append(event._replace(at_s=at_s, error_s=error_s))
    return merged(found)


def _is_copy(event: Event, logged: Iterable[Event]) -> bool:
    """Return whether a fencer has copied this entry from a node that has logged it.

    It keeps the time of that node's clock (Pacemaker, fenced_history.c).
    """
    if (event.kind, event.source) != (FENCED, CLUSTER):
        return False
    return any(
        (one.subject, one.is_ok) == (event.subject, event.is_ok)
        and abs(one.at_s - event.at_s) <= SAME_S + one.error_s + event.error_s
        for one in logged
    )


def _own(since_s: float, place: Place, deadline: Deadline) -> NodeRecords:
    told = node.tell(since_s, place, deadline)
    return NodeRecords(told, Comparison(time.time(), 0.0, 0.0))


def _other(
    name: str, since_s: float, nodes: remote.Nodes, deadline: Deadline
) -> NodeRecords:
    records = _asked(name, since_s, nodes, deadline)
    if records.clock.offset_s + records.clock.error_s < -BEHIND_S:
        return _asked(name, max(0.0, since_s + records.clock.offset_s), nodes, deadline)
    return records


def _asked(
    name: str, since_s: float, nodes: remote.Nodes, deadline: Deadline
) -> NodeRecords:
    asked_s = time.time()
    limit_s = max(1.0, deadline.remaining_s() - ANSWER_S)
    words = f"node-events --json --since {since_s:.0f} --limit {limit_s:.0f}"
    return parse(nodes.call(name, words.split(), deadline).stdout, name, asked_s)


def parse(text: str, name: str, asked_s: float) -> NodeRecords:
    """Read a node's answer that came now; raises Refused for what is none."""
    answered_s = time.time()
    answer = node.FORMAT.read(text, "its answer")
    events = []
    for raw in answer.events:
        try:
            events.append(read(raw, "an event in its answer", name, LOG))
        except BadRecord as error:
            answer.unknown["events"] = str(error)
    clock = clocks.of_answer(asked_s, answer.began_s, answer.ended_s, answered_s)
    written = Written(events, answer.rings, answer.unknown, answer.misdated)
    return NodeRecords(written, clock)
