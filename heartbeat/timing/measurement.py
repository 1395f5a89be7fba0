"""What keeps the token from coming round in time, measured on each node.

Two things do: the network, which ``probes`` measures, and pauses in which Corosync
waits for a processor. Corosync notices only pauses near its token, so shorter ones are
read from the kernel: the second number of /proc/PID/task/*/schedstat is the time that a
thread was ready and not running, in nanoseconds (the kernel's sched-stats.rst).
"""

from __future__ import annotations

import os
from functools import partial
from glob import glob
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import running
from vmha.heartbeat.text.record import SAME_VERSION, Record
from vmha.heartbeat.timing import load
from vmha.heartbeat.timing.load import Load
from vmha.heartbeat.timing.probes import Link, Probes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

PORTION_S = 60.0
"""The nodes measure for so long at once: no longer than this do they go on, and stay
busy, when vmha is ended here."""
LEAST_S = 1.0
STEP_S = 0.05
LOOK_S = 0.2
ANSWERS_S = 5.0
SSH_S = 15.0
ALARM = 4
"""Load ends when Corosync did not run for a fourth of the token."""


class Measured(NamedTuple):
    """One node: its timers, its links, and the longest pause of its Corosync.

    ``link_silence_ms`` is how long a pause its links outlast, None without pings.
    ``pause_ms`` and ``has_priority`` are None where the kernel does not tell.
    ``was_busy`` tells that the node had full processors all the time; ``note`` says why
    it had not, though it was asked for.
    """

    node: str
    nodes: int
    token_ms: int
    consensus_ms: int
    link_silence_ms: int | None
    links: tuple[Link, ...]
    pause_ms: float | None
    has_priority: bool | None
    was_busy: bool = False
    note: str = ""


FORMAT = Record("timing answer", Measured, 2, key="form", remedy=SAME_VERSION)


def of_this_node(
    seconds: float, is_busy: bool, receivers: Sequence[str], environ: Mapping[str, str]
) -> Measured:
    """Measure this node; ``receivers`` get traffic while it is busy."""
    settings = running.settings(Deadline(ANSWERS_S))
    process_id = running.pid(Deadline(ANSWERS_S))
    has_priority = running.has_priority(process_id)
    token_ms, consensus_ms = running.timers(settings)
    note = ""
    if is_busy and not has_priority:
        # Full processors could then cost this node its membership.
        is_busy = False
        note = "no load: Corosync has no realtime priority"
    programs = [*load.processors(), *load.traffic(receivers)] if is_busy else []
    work = Load(programs, environ)
    before = running.downs(settings, running.statistics(Deadline(ANSWERS_S)))
    probes = Probes(running.addresses(settings), seconds)
    deadline = Deadline(seconds)
    work.start(deadline)
    try:
        pause_ms, is_alarmed = _watched(process_id, token_ms, deadline, is_busy)
    finally:
        work.stop()
    if is_alarmed:
        note = "the load was ended early: the token was missing for too long"
    elif work.failures:
        note = f"not all load was possible: {work.failures[0]}"
    links = probes.links()
    statistics = running.statistics(Deadline(ANSWERS_S))
    after = running.downs(settings, statistics)
    noticed_ms = running.longest_pause_ms(statistics)
    names = running.names(settings)
    return Measured(
        names.get(settings.get(running.OWN, ""), os.uname().nodename),
        len(names),
        token_ms,
        consensus_ms,
        running.link_silence_ms(settings),
        tuple(_with_downs(link, before, after) for link in links),
        None if pause_ms is None else max(pause_ms, noticed_ms),
        has_priority,
        is_busy and not note,
        note,
    )


def _with_downs(
    link: Link,
    before: Mapping[tuple[str, int], int],
    after: Mapping[tuple[str, int], int],
) -> Link:
    """Add how often Corosync gave a link up; its count begins anew with Corosync."""
    place = link.node, link.link
    return link._replace(downs=max(0, after.get(place, 0) - before.get(place, 0)))


def _watched(
    process_id: int | None, token_ms: int, deadline: Deadline, is_busy: bool
) -> tuple[float | None, bool]:
    """Return the longest pause until the deadline, and whether the load must end."""
    longest_ms = 0.0
    before_ms = waited_ms(process_id)
    look = deadline.part(LOOK_S)
    while not deadline.expired():
        deadline.sleep(STEP_S)
        now_ms = waited_ms(process_id)
        if before_ms is None or now_ms is None:
            return None, False
        longest_ms = max(longest_ms, now_ms - before_ms)
        before_ms = now_ms
        if is_busy and longest_ms > token_ms / ALARM:
            return longest_ms, True
        if is_busy and look.expired():
            look = deadline.part(LOOK_S)
            if running.token_age_ms(Deadline(ANSWERS_S)) > token_ms / 2:
                return longest_ms, True
    return longest_ms, False


def waited_ms(process_id: int | None, proc: str = "/proc") -> float | None:
    """Return how long all threads of a process have waited for a processor so far.

    The sum is at least the wait of the one that held the token up.
    """
    if process_id is None:
        return None
    found = [_waited_ns(path) for path in glob(f"{proc}/{process_id}/task/*/schedstat")]
    known = [waited_ns for waited_ns in found if waited_ns is not None]
    return sum(known) / 1_000_000 if known else None


def _waited_ns(path: str) -> int | None:
    """Return the number of one thread, None where it has ended meanwhile."""
    try:
        with open(path, encoding="ascii") as file:
            return int(file.read().split()[1])
    except (OSError, ValueError, IndexError):
        return None


class Measurements(NamedTuple):
    """The nodes that were measured, and why others were not."""

    measured: tuple[Measured, ...]
    unasked: Mapping[str, str]


def of_all_nodes(
    seconds: float, is_busy: bool, environ: Mapping[str, str]
) -> Measurements:
    """Measure all nodes at the same time; raises where this one has no Corosync.

    A long measurement consists of portions. The nodes are busy in the first one only:
    guests are slower meanwhile.
    """
    whole = Deadline(seconds)
    found = _portion(min(seconds, PORTION_S), is_busy, environ)
    while found.measured and whole.remaining_s() >= LEAST_S:
        portion_s = min(whole.remaining_s(), PORTION_S)
        found = merged(found, _portion(portion_s, False, environ))
    return found


def merged(one: Measurements, other: Measurements) -> Measurements:
    """Return the worst of two measurements of the same cluster."""
    nodes = {found.node: found for found in one.measured}
    for found in other.measured:
        known = nodes.get(found.node)
        nodes[found.node] = found if known is None else _worse(known, found)
    return Measurements(tuple(nodes.values()), {**other.unasked, **one.unasked})


def _worse(one: Measured, other: Measured) -> Measured:
    links = {(link.node, link.link): link for link in one.links}
    for link in other.links:
        known = links.get((link.node, link.link), link)
        links[link.node, link.link] = Link(
            link.node,
            link.link,
            max(known.usual_ms, link.usual_ms),
            _longest(known.worst_ms, link.worst_ms),
            link.downs if known is link else known.downs + link.downs,
            known.note or link.note,
        )
    return other._replace(
        links=tuple(links.values()),
        pause_ms=_longest(one.pause_ms, other.pause_ms),
        has_priority=one.has_priority and other.has_priority,
        was_busy=one.was_busy or other.was_busy,
        note=one.note or other.note,
    )


def _longest(one: float | None, other: float | None) -> float | None:
    """Return the longer time; what was not measured once stays unknown."""
    return None if one is None or other is None else max(one, other)


def _portion(seconds: float, is_busy: bool, environ: Mapping[str, str]) -> Measurements:
    """Measure all nodes once.

    While they are busy, this node sends to all others, as one does that is emptied.
    """
    settings = running.settings(Deadline(ANSWERS_S))
    names = sorted(running.names(settings).values())
    own = running.names(settings).get(settings.get(running.OWN, ""), "")
    others = [name for name in names if name != own]
    deadline = Deadline(seconds + SSH_S)
    nodes = remote.Nodes(own, environ)
    questions = {
        name: partial(of_this_node, seconds, is_busy, others, environ)
        if name == own
        else partial(_other, name, seconds, is_busy, nodes, deadline)
        for name in names
    }
    answers = together(questions, deadline)
    return Measurements(
        tuple(one for one in answers.values() if isinstance(one, Measured)),
        {n: str(one) for n, one in answers.items() if isinstance(one, AgentError)},
    )


def _other(
    node: str,
    seconds: float,
    is_busy: bool,
    nodes: remote.Nodes,
    deadline: Deadline,
) -> Measured:
    words = f"timing --this-node --json --seconds {seconds:g}"
    words += " --load" if is_busy else ""
    return read(nodes.call(node, words.split(), deadline).stdout)


def as_json(measured: Measured) -> dict[str, object]:
    """Return a node's answer for a program, or for ``read`` on another node."""
    return dict(FORMAT.as_json(measured))


def read(text: str) -> Measured:
    """Return what another node has measured; raises Refused for another version's."""
    return FORMAT.read(text, "its answer")
