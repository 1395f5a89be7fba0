"""What has happened lately: the events of all nodes, made into incidents.

The one place where the command, the ledger and the report ask ``records.gathering``.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.history.incident import Incident

if TYPE_CHECKING:
    from vmha.heartbeat.records.gathering import Gathered

WEEK_S = 7 * 86400.0
BEFORE_S = 86400.0


class Recent(NamedTuple):
    """Incidents, and the nodes that did not answer, or not in full, with the reason."""

    incidents: Sequence[Incident]
    unasked: Mapping[str, str]


def look(
    since_s: float,
    guests: Sequence[str],
    environ: Mapping[str, str],
    deadline: Deadline,
    now_s: float,
) -> Recent:
    """Return the incidents since a time; raises AgentError."""
    from vmha.heartbeat.history.finding import incidents
    from vmha.heartbeat.records.node import OLDER

    found = recorded(since_s, environ, deadline)
    cut = {
        node: why
        for node in found.nodes
        if (why := found.unread.get(f"{node}: {OLDER}"))
    }
    return Recent(incidents(found.events, guests, now_s), {**cut, **found.unasked})


def recorded(
    since_s: float, environ: Mapping[str, str], deadline: Deadline
) -> Gathered:
    """Return the nodes' events with those of the ledger; raises AgentError."""
    from vmha.heartbeat.history.ledger import Ledger
    from vmha.heartbeat.records.gathering import gather

    found = gather(since_s, environ, deadline)
    return found._replace(events=[*found.events, *Ledger().signs(since_s)])


def horizon_s(since_s: float, now_s: float) -> float:
    """Return from when to read for the incidents since a time.

    An incident is understood only with what came before it. So every question about
    the last week reads the same records.
    """
    return max(0.0, min(since_s, now_s - WEEK_S) - BEFORE_S)


def lasts_into(incident: Incident, since_s: float) -> bool:
    """Return whether an incident, or one of its outages, is not older than a time."""
    ends = [math.inf if o.ended_s is None else o.ended_s for o in incident.outages]
    return max([incident.at_s, *ends]) >= since_s
