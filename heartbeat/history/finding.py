"""Finds incidents in events: what happened, how long guests were down, and why.

Pure. ``incidents`` is what the command, alerts, drills and the ledger call. Things that
happen to several guests together, for one reason, are one incident.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Sequence
from itertools import takewhile
from typing import Callable, TypeVar

from vmha.heartbeat.history import blackouts, failover, losses, operations, wording
from vmha.heartbeat.history.incident import (
    COMMAND,
    DRILL,
    FAILOVER,
    GUEST,
    MIGRATION,
    MOVE,
    POWER,
    Incident,
    Stage,
)
from vmha.heartbeat.history.outages import Down, Move, follow
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event

TOGETHER_S = 10.0
"""Guests that fail or start within this time of each other share a line."""
MOVING_S = 120.0
DRILL_S = 900.0
"""What begins later is never a drill's, also if it still waits for its node to boot."""

ORDERS = (kinds.STANDBY, kinds.MAINTENANCE, kinds.HEALTH, kinds.STORAGE, kinds.QUORUM)

SHUTDOWNS = {
    kinds.SHUTDOWN: (
        "the cluster was shut down",
        "An administrator ran vmha shutdown.",
    ),
    kinds.UPS: (
        "guests were shut down after a power failure",
        "The UPS was on battery, or NUT forced a shutdown.",
    ),
}

Item = TypeVar("Item")


def incidents(
    events: Iterable[Event], guests: Collection[str], now_s: float
) -> list[Incident]:
    """Return what happened to nodes and guests, the earliest first."""
    known = sorted(events)
    orders = [one for one in known if one.kind in ORDERS]
    lost = blackouts.among(losses.find(known), known, guests)
    own: dict[str, list[Event]] = {guest: [] for guest in guests}
    for event in known:
        if event.subject in own:
            own[event.subject].append(event)
    lives = []
    made_s = operations.made_s(known)
    for guest in sorted(own):
        suffered = _suffered(lost, own[guest], made_s.get(guest, -math.inf))
        lives.append(follow(guest, own[guest], suffered, orders))
    downs = [down for life in lives for down in life.downs]
    of_guests = [event for guest in own for event in own[guest]]
    found = []
    for group in losses.by_partition(lost):
        its = [down for down in downs if down.loss in group]
        if len(group) > 1:
            found.append(failover.of_partition(group, its, known))
        else:
            found.append(failover.of(group[0], its, known))
    found += map(_of_shutdown, _shutdowns(downs))
    alone = [down for down in downs if down.loss is None and not _shut_down_by(down)]
    found += [_of_downs(few) for few in _together(alone, _of_down, TOGETHER_S)]
    moves = [move for life in lives for move in life.moves]
    found += [_of_moves(few) for few in _together(moves, _of_move, MOVING_S)]
    starts = [start for life in lives for start in life.starts]
    found += [_of_starts(few) for few in _together(starts, _of_start, TOGETHER_S)]
    named = {down.why for down in downs} | {move.order for move in moves}
    commands = [e for e in of_guests if e.kind == kinds.COMMAND and e not in named]
    found += map(_of_command, commands)
    blind = [one for one in of_guests if one.kind == kinds.UNCHECKED]
    found += [_of_unchecked(few) for few in _together(blind, _of_start, TOGETHER_S)]
    return sorted(_with_drills(found, known, now_s), key=lambda one: one.at_s)


def _suffered(
    lost: Sequence[losses.Loss], of_guest: Sequence[Event], made_s: float
) -> list[losses.Loss]:
    """Return the losses that may have ended a guest; none did before it was made."""
    if of_guest and of_guest[0].at_s < made_s:  # an earlier guest had its name
        made_s = -math.inf
    return [
        loss
        for loss in lost
        if _struck_s(loss, of_guest) > made_s and not loss.has_spared(of_guest)
    ]


def _struck_s(loss: losses.Loss, of_guest: Sequence[Event]) -> float:
    """Return when a guest was down at the latest: a remote host may outlive members."""
    hosts = {event.node for event in of_guest if event.at_s < loss.booted_s}
    return max(map(loss.struck_on, hosts), default=loss.struck_s)


def _together(
    items: Sequence[Item], about: Callable[[Item], tuple[str, float]], within_s: float
) -> list[list[Item]]:
    """Group items with the same key that follow each other within a time."""
    groups: list[list[Item]] = []
    last: dict[str, tuple[list[Item], float]] = {}
    for item in sorted(items, key=lambda one: about(one)[1]):
        key, at_s = about(item)
        group, before_s = last.get(key, ([], 0.0))
        if not group or at_s - before_s > within_s:
            group = []
            groups.append(group)
        group.append(item)
        last[key] = group, at_s
    return groups


def _of_down(down: Down) -> tuple[str, float]:
    """Return what guests must share for one line; each migration has its own reason."""
    cause = down.outage.cause
    why = down.why
    own = down.outage.guest if cause == MIGRATION else ""
    return f"{cause} {down.node} {own}{wording.by(why)}", down.outage.began_s


def _of_move(move: Move) -> tuple[str, float]:
    return f"{move.source}{wording.by(move.order)}", move.arrival.at_s


def _of_start(start: Event) -> tuple[str, float]:
    return "", start.at_s


def _of_downs(downs: Sequence[Down]) -> Incident:
    """Return guests that failed or were stopped together, without their node."""
    outages = tuple(down.outage for down in downs)
    node = downs[0].node
    first = downs[0]
    retries = wording.retries(first.why, first.failed_starts)
    reason = f"{wording.reason(first.why)} {retries}".strip()
    stages = []
    for down in downs[: wording.MOST_NAMED]:
        one = down.outage
        stages.append(Stage(one.began_s, f"{one.guest} is down", "", one.error_s))
        if one.ended_s is not None and down.to:
            text = f"{one.guest} {'answers' if one.answered else 'runs'} on {down.to}"
            stages.append(Stage(one.ended_s, text, "", one.error_s))
    return Incident(
        first.outage.began_s,
        GUEST,
        first.outage.guest if len(downs) == 1 else node,
        wording.fate(outages, node, first.why),
        tuple(sorted(stages, key=lambda stage: stage.at_s)),
        outages,
        reason,
        all(one.ended_s is not None for one in outages),
        tuple(one.guest for one in outages),
        tuple(sorted({node, *(down.to for down in downs if down.to)})),
    )


def _shut_down_by(down: Down) -> str:
    """Return SHUTDOWN or UPS if the guest was stopped with the cluster, else ""."""
    why = down.why
    if down.loss or why is None or why.kind != kinds.COMMAND:
        return ""
    return why.text if why.text in SHUTDOWNS else ""


def _shutdowns(downs: Sequence[Down]) -> list[list[Down]]:
    """Group the guests of each shutdown, which lasts until one of them runs again."""
    groups: list[list[Down]] = []
    by = ""
    until_s = 0.0
    for down in sorted(filter(_shut_down_by, downs), key=lambda d: d.outage.began_s):
        if _shut_down_by(down) != by or down.outage.began_s > until_s:
            groups.append([])
            by = _shut_down_by(down)
            until_s = math.inf
        groups[-1].append(down)
        until_s = min(until_s, down.outage.ended_s or math.inf)
    return groups


def _of_shutdown(downs: Sequence[Down]) -> Incident:
    incident = _of_downs(downs)
    what, cause = SHUTDOWNS[_shut_down_by(downs[0])]
    return incident._replace(
        subject="",
        sentence=f"{what}; {wording.down(incident.outages)}",
        cause=cause,
        nodes=tuple(sorted({*incident.nodes, *(down.node for down in downs)})),
    )


def _of_moves(moves: Sequence[Move]) -> Incident:
    """Return live migrations away from one node."""
    arrivals = [move.arrival for move in moves]
    guests = [one.subject for one in arrivals]
    nodes = sorted({one.node for one in arrivals})
    source = moves[0].source
    origin = f" from {source}" if source else ""
    return Incident(
        arrivals[0].began_s,
        MOVE,
        guests[0] if len(guests) == 1 else source,
        f"{wording.named(guests)} moved live{origin} to {wording.places(arrivals)}"
        f"{wording.by(moves[0].order)}",
        tuple(
            Stage(one.at_s, f"{one.subject} runs on {one.node}", "", one.error_s)
            for one in arrivals[: wording.MOST_NAMED]
        ),
        cause=wording.reason(moves[0].order),
        guests=tuple(guests),
        nodes=tuple(sorted({*nodes, *([source] if source else [])})),
    )


def _of_starts(starts: Sequence[Event]) -> Incident:
    """Return guests that started and had not failed before."""
    guests = [one.subject for one in starts]
    nodes = sorted({one.node for one in starts})
    # Two lists side by side would be read as pairs.
    where = f"{len(nodes)} nodes" if nodes[1:] else nodes[0]
    return Incident(
        starts[0].began_s,
        GUEST,
        guests[0] if len(guests) == 1 else "",
        f"{wording.named(guests)} started on {where}",
        guests=tuple(guests),
        nodes=tuple(nodes),
    )


def _of_unchecked(starts: Sequence[Event]) -> Incident:
    """Return starts for which another node did not answer."""
    guests = tuple(dict.fromkeys(one.subject for one in starts))
    nodes = tuple(dict.fromkeys(one.node for one in starts))
    silent = wording.named(one.text for one in starts)
    sentence = (
        f"{wording.named(guests)} started on {wording.places(starts)} without "
        f"the check for a second copy: {silent} did not answer"
    )
    at_s = starts[0].at_s
    return Incident(at_s, GUEST, guests[0], sentence, guests=guests, nodes=nodes)


def _of_command(command: Event) -> Incident:
    """Return a command that did not stop its guest."""
    guest = command.subject
    sentence = f"vmha {command.text} was run for {guest}"
    return Incident(command.at_s, COMMAND, guest, sentence, guests=(guest,))


def _with_drills(
    found: list[Incident], events: Sequence[Event], now_s: float
) -> list[Incident]:
    """Mark what a drill has caused, and add drills that harmed no guest."""
    for drill in (one for one in events if one.kind == kinds.DRILL):
        later = [one for one in events if one.at_s >= drill.at_s and one != drill]
        # One drill runs at a time, so what follows the next one's begin is not its own.
        before_next = list(takewhile(lambda one: one.kind != kinds.DRILL, later))
        ends = [
            one
            for one in before_next
            if one.kind == kinds.DRILLED and one.subject == drill.subject
        ]
        deaths = [  # of the node that runs it, which then records no end
            one
            for one in later
            if one.kind == kinds.FENCED and one.subject == drill.node
        ]
        nexts = [one for one in later if one.kind == kinds.DRILL]
        last_s = min(
            [*(end.at_s for end in ends + deaths + nexts), drill.at_s + DRILL_S]
        )
        is_over = bool(ends or deaths or nexts) or now_s - drill.at_s > DRILL_S
        its = _caused(drill, found, last_s, is_over and not ends)
        title = f"Drill {drill.text}".rstrip()
        if not its:
            sentence = f"{title} on {drill.subject}; no guest was down"
            made = Incident(drill.at_s, DRILL, drill.subject, sentence, is_over=is_over)
            stages = (_of_drill(ends[0]),) if ends else ()
            found = [*found, made._replace(nodes=(drill.subject,), stages=stages)]
        found = [_drilled(one, title, ends[:1]) if one in its else one for one in found]
    return found


def _caused(
    drill: Event, found: Sequence[Incident], last_s: float, lacks_end: bool
) -> list[Incident]:
    """Return the incidents of a drill, which makes one fault.

    A second failover is real. If the drill's end was not recorded, so is all that
    begins after its first guests run again.
    """
    its: list[Incident] = []
    for one in sorted(found, key=lambda one: one.at_s):
        is_within = drill.at_s - 1.0 <= one.at_s <= last_s or _lasts(one, drill)
        if one.kind == DRILL or not is_within or drill.subject not in _subjects(one):
            continue
        if one.kind == FAILOVER and any(other.kind == FAILOVER for other in its):
            break
        its.append(one)
        ended_s = [outage.ended_s or last_s for outage in one.outages]
        if lacks_end and ended_s:
            last_s = min(last_s, max(ended_s))
    return its


def _subjects(incident: Incident) -> tuple[str, ...]:
    """Return the guests and nodes whose drill may have caused an incident."""
    nodes = () if incident.kind == FAILOVER else incident.nodes
    return (incident.subject, *incident.guests, *nodes)


def _lasts(incident: Incident, drill: Event) -> bool:
    """Return whether the drill's guest was down at its beginning.

    A drill takes only guests that run. So its outage began with it, and the last proof
    of life is from before.
    """
    return any(
        one.guest == drill.subject
        and one.began_s <= drill.at_s
        and (one.ended_s is None or one.ended_s >= drill.at_s)
        for one in incident.outages
    )


def _drilled(incident: Incident, title: str, ends: Sequence[Event]) -> Incident:
    """Mark an incident; no drill plans a failed migration or a power failure."""
    if any(one.cause in (MIGRATION, POWER) for one in incident.outages):
        return incident
    outages = tuple(one._replace(cause=DRILL) for one in incident.outages)
    return incident._replace(
        kind=DRILL,
        sentence=f"{title}: {incident.sentence}",
        stages=(*incident.stages, *(_of_drill(end) for end in ends)),
        outages=outages,
        cause="It was a drill.",
    )


def _of_drill(end: Event) -> Stage:
    """Return the verdict of a drill as a stage."""
    text = "the drill ended as forecast"
    if not end.is_ok:
        text = f"the drill did not end as forecast ({end.result})"
    return Stage(end.at_s, text, "vmha drill", kind=kinds.DRILLED if end.is_ok else "")
