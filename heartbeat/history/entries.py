"""What the ledger says when the lines of all nodes are read together. Pure.

A line is written once and never changed. What is found out later is a later line, and
the last one written counts. So the order of files and doubled lines do not matter.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.history.incident import DRILL, FAILOVER, GUEST, Incident, Outage
from vmha.heartbeat.history.probes import Gap, Probes
from vmha.heartbeat.history.proofs import proven
from vmha.heartbeat.history.spans import Span, joined
from vmha.heartbeat.text.record import Record

SAME_S = 10.0
"""Two incidents of one subject that begin within it may be one, seen better later."""
CLOCKS_S = 0.5
"""By which times differ that were found twice: nodes' clocks are compared over ssh."""
NEAR = 50  # so many of the last entries of a guest are compared with a new one


class LedgerLine(NamedTuple):
    """One line: when it was written, by which node, and its content.

    ``incident`` happened; ``guests`` are all there were from then on; in ``watched``
    the node was in a cluster with quorum; its lines up to ``deleted_s`` were deleted.
    ``served`` are the guests that name a service from then on, and ``probes`` is what
    the node has seen of these services. A line with ``guests`` also names the owner of
    those that are ``away``, and the replicated guests that are ``held`` stopped here.
    """

    written_s: float
    by: str
    incident: Incident | None = None
    guests: tuple[str, ...] | None = None
    watched: Span | None = None
    deleted_s: float | None = None
    served: tuple[str, ...] | None = None
    probes: Probes | None = None
    away: Mapping[str, str] | None = None
    held: tuple[str, ...] | None = None


FORMAT = Record("ledger", LedgerLine)


class Book(NamedTuple):
    """Everything that is known: incidents by time, and which time is known at all.

    ``guests`` has the spans in which each guest was in the configuration.
    ``unreadable`` names the lines that are not counted. Up to ``missing_s`` lines are
    missing; it is infinite if a whole file cannot be read. ``served`` has the spans in
    which a guest named a service; it answered while ``probed``, except in its ``gaps``.
    ``reported_s`` is when the last line with an incident was written. ``away`` has the
    spans in which a guest belonged to another site, by site and guest. ``held`` has
    those in which a replicated guest belonged to no other site, and could not start.
    """

    incidents: tuple[Incident, ...] = ()
    watched: tuple[Span, ...] = ()
    guests: Mapping[str, tuple[Span, ...]] = {}
    unreadable: tuple[BadRecord, ...] = ()
    missing_s: float = -math.inf
    served: Mapping[str, tuple[Span, ...]] = {}
    probed: tuple[Span, ...] = ()
    gaps: tuple[Gap, ...] = ()
    reported_s: float = 0.0
    away: Mapping[str, Mapping[str, tuple[Span, ...]]] = {}
    held: Mapping[str, tuple[Span, ...]] = {}

    @property
    def outages(self) -> dict[str, list[Outage]]:
        """The outages of each guest."""
        found: dict[str, list[Outage]] = {}
        for incident in self.incidents:
            for outage in incident.outages:
                found.setdefault(outage.guest, []).append(outage)
        return found

    def last(self, kind: str) -> Incident | None:
        """Return the last incident of a kind."""
        return next((i for i in reversed(self.incidents) if i.kind == kind), None)


def written(line: LedgerLine) -> str:
    """Return a line as text."""
    content = {n: v for n, v in FORMAT.as_json(line).items() if v is not None}
    return json.dumps(content, separators=(",", ":"))


def read(lines: Iterable[LedgerLine]) -> Book:
    """Put the lines of all nodes together."""
    ordered = sorted(lines, key=lambda line: line.written_s)
    incidents = _Incidents()
    for line in ordered:
        if line.incident is not None:
            incidents.add(line.incident)
    lists = [line for line in ordered if line.guests is not None]
    guests = [(one.written_s, one.guests or ()) for one in lists]
    served = [(one.written_s, one.served) for one in ordered if one.served is not None]
    return Book(
        tuple(incidents.left()),
        tuple(joined(line.watched for line in ordered if line.watched)),
        _existing(guests),
        missing_s=deleted_s(ordered),
        served=_existing(served),
        probed=tuple(joined(line.probes.span for line in ordered if line.probes)),
        gaps=_gaps(ordered),
        reported_s=max((one.written_s for one in ordered if one.incident), default=0.0),
        away=away(ordered),
        held=_existing([(one.written_s, one.held or ()) for one in lists]),
    )


def away(lines: Iterable[LedgerLine]) -> dict[str, dict[str, tuple[Span, ...]]]:
    """Return for each other site when it owned which guest."""
    lists = [(one.written_s, one.away or {}) for one in lines if one.guests is not None]
    lists.sort(key=lambda pair: pair[0])
    sites = {site for _, owners in lists for site in owners.values()}
    found = {}
    for site in sites:
        owned = []
        for written_s, owners in lists:
            guests = tuple(guest for guest in owners if owners[guest] == site)
            owned.append((written_s, guests))
        found[site] = _existing(owned)
    return found


def _gaps(lines: Iterable[LedgerLine]) -> tuple[Gap, ...]:
    """Return each gap as its node has last written it."""
    last = {}
    for line in lines:
        if line.probes:
            for gap in line.probes.gaps:
                last[line.by, gap.guest, gap.span[0], gap.is_silent] = gap
    return tuple(last.values())


def deleted_s(lines: Iterable[LedgerLine]) -> float:
    """Return up to when lines were deleted."""
    times = (line.deleted_s for line in lines if line.deleted_s is not None)
    return max(times, default=-math.inf)


def remains(old: Sequence[LedgerLine], book: Book) -> list[LedgerLine]:
    """Return what takes the place of one node's oldest lines, which are in order.

    It says up to when lines are missing, and keeps what still describes the present:
    the guests, what is not over, the last failover and drill, and proofs of fencing.
    """
    proofs = proven(book.incidents).items()
    lasts = (book.last(FAILOVER), book.last(DRILL))
    needed = [
        incident
        for incident in book.incidents
        if not incident.is_over
        or incident in lasts
        or any(proof in proofs for proof in proven([incident]).items())
    ]
    incidents = [
        line
        for line in old
        if line.incident and any(is_same(line.incident, one) for one in needed)
    ]
    guests = [line for line in old if line.guests is not None][-1:]
    guests += [line for line in old if line.served is not None][-1:]
    last_s, node = old[-1].written_s, old[-1].by
    return [*incidents, *guests, LedgerLine(last_s, node, deleted_s=last_s)]


def _existing(
    lists: Sequence[tuple[float, tuple[str, ...]]],
) -> dict[str, tuple[Span, ...]]:
    """Return when each guest was listed; a list holds until the next one."""
    found: dict[str, list[Span]] = {}
    ends = [written_s for written_s, _ in lists[1:]] + [math.inf]
    for (written_s, guests), end in zip(lists, ends):
        for guest in guests:
            found.setdefault(guest, []).append((written_s, end))
    return {guest: tuple(joined(spans)) for guest, spans in found.items()}


class _Incidents:
    """Incidents in the order in which they were written; later ones replace others."""

    def __init__(self) -> None:
        self._count = 0
        self._all: dict[int, Incident] = {}
        self._of_subject: dict[tuple[str, str], list[int]] = {}
        self._of_guest: dict[str, list[tuple[Outage, int]]] = {}

    def add(self, new: Incident) -> None:
        self._count += 1
        number = self._count
        own = self._of_subject.setdefault((new.kind, new.subject), [])
        for other in own[-NEAR:]:
            if is_same(self._all[other], new):
                own.remove(other)
                del self._all[other]
        own.append(number)
        self._all[number] = new
        for outage in new.outages:
            entries = self._of_guest.setdefault(outage.guest, [])
            near = [
                entry
                for entry in entries[-NEAR:]
                if entry[1] == number or not overlap(entry[0], outage)
            ]
            entries[-NEAR:] = [*near, (outage, number)]

    def left(self) -> Iterator[Incident]:
        """Yield what still holds, by time; one without a sentence was taken back.

        Of a guest whose outage was later found to belong to another incident, nothing
        is left in the first one; without any guest that one is left out.
        """
        outages: dict[int, list[Outage]] = {}
        for entries in self._of_guest.values():
            for outage, number in entries:
                outages.setdefault(number, []).append(outage)
        for number, one in sorted(self._all.items(), key=lambda pair: pair[1].at_s):
            own = set(outages.get(number, ()))
            if one.sentence and (own or not one.outages):
                kept = tuple(outage for outage in one.outages if outage in own)
                yield one._replace(outages=kept)


def overlap(one: Outage, other: Outage) -> bool:
    """Return whether two outages of a guest are the same one, as far as is known."""
    first, second = sorted((one, other), key=lambda outage: outage.began_s)
    if first.is_planned and not second.is_planned and first.ended_s is not None:
        is_next = abs(second.began_s - first.ended_s) <= CLOCKS_S
        if is_next and first.began_s < second.began_s:
            return False  # a planned stop, then a failed start
    error_s = one.error_s + other.error_s
    is_later = second.began_s - first.began_s > error_s + CLOCKS_S
    if is_later and second.began_s >= first.span[1] - CLOCKS_S:
        return False  # it failed again before its first proof of life
    ends = [math.inf if o.ended_s is None else o.ended_s for o in (one, other)]
    return one.began_s <= ends[1] + error_s and other.began_s <= ends[0] + error_s


def is_same(one: Incident, other: Incident) -> bool:
    """Return whether two reports are about the same incident."""
    if (one.kind, one.subject) != (other.kind, other.subject):
        return False
    if abs(one.at_s - other.at_s) > SAME_S:
        return False
    both_stand = bool(one.sentence and other.sentence)
    if one.kind == GUEST and both_stand and bool(one.outages) != bool(other.outages):
        return False  # a remark on a start, and an outage beside it
    pairs = [(a, b) for a in one.outages for b in other.outages if a.guest == b.guest]
    return not pairs or any(overlap(a, b) for a, b in pairs)


def is_repeated(one: object, other: object) -> bool:
    """Return whether both say the same, but for what clocks differ by."""
    if isinstance(one, tuple) and isinstance(other, tuple):
        return len(one) == len(other) and all(map(is_repeated, one, other))
    if isinstance(one, float) and isinstance(other, float):
        return abs(one - other) <= CLOCKS_S
    return one == other


def is_rest(incident: Incident, earlier: Iterable[Incident]) -> bool:
    """Return whether an incident is only the last part of earlier outages.

    Whoever reads just the end of a series of failed starts finds such a part.
    """
    known = [outage for one in earlier for outage in one.outages]
    return bool(incident.outages) and all(
        any(
            whole.guest == part.guest
            and whole.began_s < part.began_s
            and part.span[1] <= whole.span[1] + CLOCKS_S
            for whole in known
        )
        for part in incident.outages
    )


def news(
    known: Sequence[Incident], found: Sequence[Incident], is_complete: bool
) -> list[Incident]:
    """Return what is to be written of the incidents that were found.

    ``is_complete`` tells that every node has answered. If one has not, what is known
    of an incident that is over may be more than what was found now. An incident that
    was going on and is not found any more was a mistake: it is taken back.
    """
    new: list[Incident] = []
    if is_complete:  # first, or it would also take back a new one of the same seconds
        new += map(taken_back, unconfirmed(known, found))
        new += map(taken_back, _one_sided(known, found))
    for one in found:
        before = next((other for other in known if is_same(other, one)), None)
        if before is None or (
            not is_repeated(before, one) and (is_complete or not before.is_over)
        ):
            new.append(one)
    return new


def _one_sided(known: Sequence[Incident], found: Sequence[Incident]) -> list[Incident]:
    """Return the losses of single nodes that are now part of a loss of several.

    During a partition, each side writes down that the other one has failed.
    """
    wholes = [one for one in found if one.kind == FAILOVER and not one.subject]
    parts = []
    for part in known:
        if part.kind != FAILOVER or part.outages or not part.is_over:
            continue
        is_covered = any(
            part.subject in whole.nodes and abs(part.at_s - whole.at_s) <= SAME_S
            for whole in wholes
        )
        if is_covered and not any(is_same(part, one) for one in found):
            parts.append(part)
    return parts


def taken_back(incident: Incident) -> Incident:
    """Return the report that deletes an incident."""
    return incident._replace(is_over=True, outages=(), sentence="")


def unconfirmed(known: Sequence[Incident], found: Sequence[Incident]) -> list[Incident]:
    """Return the incidents that were going on, and were not found again."""
    return [
        one
        for one in known
        if not one.is_over and not any(is_same(one, other) for other in found)
    ]
