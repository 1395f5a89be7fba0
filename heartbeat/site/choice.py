"""The other site that a command means: the one that is named, or has its guests."""

from __future__ import annotations

from collections.abc import Sequence

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.site.owners import Owners


def other_site(context: Context, site: str, guests: Sequence[str]) -> Pairing:
    """Return the pairing that is named, or that has these guests."""
    pairings = replicas.pairings()
    if not pairings:
        raise Refused("this node is not paired with a site: see vmha site pair")
    if site and site not in pairings:
        raise unknown("other site", site, pairings)
    chosen = [pairings[site]] if site else list(pairings.values())
    if len(chosen) > 1:
        chosen = [p for p in chosen if {*guests} <= {*Owners(context, p).all()}]
    if len(chosen) != 1:
        raise BadUsage(f"name the other site with --site: {', '.join(pairings)}")
    return chosen[0]
