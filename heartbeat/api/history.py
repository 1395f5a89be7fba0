"""``vmha history``: the incidents in what all nodes have recorded."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import NamedTuple

from vmha.heartbeat.history import finding, operations, recent, silences
from vmha.heartbeat.history.incident import Incident
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.operations import RecordedOperation
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records.gathering import Gathered
from vmha.heartbeat.text.durations import DAY


class History(NamedTuple):
    """``unasked`` nodes and ``unread`` sources may have more; each has its reason."""

    incidents: Sequence[Incident]
    since_s: float
    unasked: Mapping[str, str]
    unread: Mapping[str, str]
    operations: Sequence[RecordedOperation] = ()

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {
            "incidents": [
                {
                    **incident._asdict(),
                    "stages": [stage._asdict() for stage in incident.stages],
                    "outages": [
                        {**outage._asdict(), "planned": outage.is_planned}
                        for outage in incident.outages
                    ],
                }
                for incident in self.incidents
            ],
            "operations": [operation._asdict() for operation in self.operations],
            "unasked": dict(self.unasked),
            "unread": dict(self.unread),
        }


def history(
    context: Context, name: str = "", last: str = "", since_s: float | None = None
) -> History:
    """Return the incidents since a time, by default those of a week."""
    context.progress("asking all nodes for their records")
    # The last incident is mostly a recent one, and a year of logs takes long.
    starts = [context.now_s() - days * DAY for days in ((7, 365) if last else (7,))]
    for start_s in starts if since_s is None else [since_s]:
        first_s = recent.horizon_s(start_s, context.now_s())
        records = recent.recorded(first_s, context.environ, context.deadline())
        selected = _select(records, name, last, first_s, context.now_s())
        incidents = [i for i in selected if recent.lasts_into(i, start_s)]
        if incidents:
            break
    events = [] if last else [e for e in records.events if e.at_s >= start_s]
    ran = operations.among(events, name)
    return History(incidents, start_s, records.unasked, records.unread, ran)


def _select(
    records: Gathered, name: str, last: str, first_s: float, now_s: float
) -> Sequence[Incident]:
    """Return the incidents that concern a guest or a node, or the last one of a kind.

    Of a guest only its own part is shown. One that was deleted is still in the records.
    """
    known = {*records.nodes, *records.guests, *(e.subject for e in records.events)}
    if name and name not in known:
        raise CannotDo(f"the cluster has no node or guest {name}{_guess(name, known)}")
    is_guest = name and name not in records.nodes
    guests = {name} if is_guest else set(records.guests)
    gaps = Ledger().as_written(now_s).gaps
    incidents = silences.counted(
        finding.incidents(records.events, guests, now_s),
        [gap for gap in gaps if gap.guest in guests and gap.span[1] >= first_s],
        now_s,
    )
    if name:
        incidents = [i for i in incidents if name in (*i.guests, *i.nodes, i.subject)]
    if last:
        incidents = [i for i in incidents if i.kind == last][-1:]
    return incidents


def _guess(name: str, known: set[str]) -> str:
    near = get_close_matches(name, sorted(known), 1)
    return f"; did you mean {near[0]}?" if near else ""
