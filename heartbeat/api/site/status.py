"""``vmha site status``: each replica's lag, as both sites answer now."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records import lags, replicas
from vmha.heartbeat.records.lags import Lag
from vmha.heartbeat.site import survey
from vmha.heartbeat.site.owners import Owners


class SiteStatus(NamedTuple):
    """``problems`` are those that no replica's state shows."""

    sites: list[str]
    replicas: Sequence[Lag]
    problems: Sequence[str]

    @property
    def is_well(self) -> bool:
        """Whether every replica is known to be current."""
        return not self.problems and all(lag.is_current for lag in self.replicas)


def status(context: Context, guests: Sequence[str] = ()) -> SiteStatus:
    """Ask both sites. The replicas here are shown also while Pacemaker is down."""
    if not context.is_root:
        raise CannotDo("vmha site status needs root; vmha status shows the lag too")
    pairings = replicas.pairings()
    problems = []
    try:
        cib = Configuration(_cib(context, pairings.values()))
    except AgentError as error:
        if not pairings:
            raise
        cib = Configuration(etree.fromstring(survey.NO_CIB))
        problems.append(f"Only the replicas that are here can be shown: {error}")
    notes = survey.ask(cib)
    every = lags.of(cib, notes)
    known = [lag.guest for lag in every]
    if strange := [guest for guest in guests if guest not in known]:
        names = listed(known) if known else "none"
        raise CannotDo(f"{strange[0]} has no replica (replicas: {names})", "GUEST")
    shown = [lag for lag in every if lag.guest in (guests or known)]
    for lag in shown:
        if lag.state != lags.CONTESTED and not ownership.is_away(cib, lag.guest):
            why = ownership.why_held(cib, lag.guest)
            if why:
                problems.append(f"{lag.guest} cannot start: {why}")
    if not guests:
        for here, there in notes.values():
            faults = (here.problem, there.problem, *here.inventory.unreadable)
            said = {"", *(lag.why for lag in shown)}
            problems += [
                why for why in dict.fromkeys(faults) if why.rstrip(".") not in said
            ]
    return SiteStatus(sorted(notes), shown, problems)


def _cib(context: Context, pairings: Iterable[replicas.Pairing]) -> etree._Element:
    """Return the CIB; for a single server, one with the owners of all its guests."""
    records = [Owners(context, paired).all() for paired in pairings if paired.is_single]
    if not records:
        return context.cluster.read(context.deadline())
    held = {g: ownership.Holding(own[g], True) for own in records for g in own}
    return ownership.changed(etree.fromstring(survey.NO_CIB), held)
