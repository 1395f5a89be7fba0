"""Outages as the clients of a guest's service see them.

Pure. An outage lasts until the service answers, and a silence outside of all outages is
one more. That is worked out whenever incidents are shown, and never written: a DC with
an older vmha would take such incidents back.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence

from vmha.heartbeat.history import wording
from vmha.heartbeat.history.incident import GUEST, SERVICE, Incident, Outage, Stage
from vmha.heartbeat.history.probes import Gap
from vmha.heartbeat.history.spans import Span, joined, without
from vmha.heartbeat.records.event import ANSWERS

PUBLISHED_S = 120.0
"""So long an outage goes on without an observation; a longer time is unknown."""
ROUND_S = 30.0
"""From one round of probes to the next, at most."""
BOOT_S = 300.0
"""So long after a planned outage a silence is planned, too."""


class _Unanswered:
    """The gaps of one guest, of all members; one that still lasts has no end."""

    def __init__(self, gaps: Sequence[Gap], now_s: float) -> None:
        self.now_s = now_s
        self._all = joined(gap.span for gap in gaps)
        self._answered_s = {gap.span[1] for gap in gaps if gap.is_over}
        self.silent = joined(gap.span for gap in gaps if gap.is_silent)
        self.reasons = sorted(gap for gap in gaps if gap.is_silent)

    def until_s(self, at_s: float) -> float:
        """Return how long an outage goes on that has lasted until a time."""
        last_s = next((b for a, b in self._all if a <= at_s < b), at_s)
        for began_s, ended_s in self.silent:
            if began_s < last_s and began_s <= at_s + PUBLISHED_S:
                at_s = max(at_s, ended_s)
        return last_s if min(last_s, self.now_s) - at_s <= PUBLISHED_S else at_s

    def ended(self, outage: Outage, at_s: float) -> Outage:
        """Return an outage with another end, which may be infinite."""
        is_within = any(began_s <= at_s < ended_s for began_s, ended_s in self._all)
        return outage._replace(
            ended_s=None if at_s == math.inf else at_s,
            answered=at_s in self._answered_s and not is_within,
        )


def counted(
    incidents: Sequence[Incident], gaps: Iterable[Gap], now_s: float
) -> list[Incident]:
    """Return the incidents with the silences of services, the earliest first."""
    by_guest: dict[str, list[Gap]] = {}
    for gap in gaps:
        by_guest.setdefault(gap.guest, []).append(gap)
    outages: dict[str, list[Outage]] = {}
    for incident in incidents:
        for outage in incident.outages:
            outages.setdefault(outage.guest, []).append(outage)
    longer: dict[Outage, Outage] = {}
    found = []
    for guest, own in by_guest.items():
        unanswered = _Unanswered(own, now_s)
        longer.update(_longer(outages.get(guest, ()), unanswered))
        down = [longer.get(one, one).span for one in outages.get(guest, ())]
        silent = [(a, unanswered.until_s(b)) for a, b in unanswered.silent]
        next_s = {began_s for began_s, _ in down}
        for began_s, ended_s in without(silent, down):
            # A silence begins with the last answer, and so before the crash behind it.
            if ended_s not in next_s or ended_s - began_s > ROUND_S:
                found.append(_of_silence((began_s, ended_s), unanswered))
    found += [_prolonged(incident, longer) for incident in incidents]
    return sorted(found, key=lambda incident: incident.at_s)


def _longer(outages: Iterable[Outage], unanswered: _Unanswered) -> dict[Outage, Outage]:
    """Return those of a guest's outages that end later for its service."""
    longer = {}
    next_s = math.inf
    for outage in sorted(outages, key=lambda one: one.began_s, reverse=True):
        ran_s = outage.span[1]
        until_s = min(unanswered.until_s(ran_s), next_s)
        if outage.is_planned and min(until_s, unanswered.now_s) > ran_s + BOOT_S:
            until_s = ran_s + BOOT_S
        if until_s > ran_s and not outage.site:
            longer[outage] = unanswered.ended(outage, until_s)
        next_s = outage.began_s
    return longer


def _prolonged(incident: Incident, longer: dict[Outage, Outage]) -> Incident:
    changed = [longer[one] for one in incident.outages if one in longer]
    if not changed:
        return incident
    stages = [*incident.stages, *_answers(changed)]
    return incident._replace(
        sentence=f"{incident.sentence}; for clients, {wording.down(changed)}",
        stages=tuple(sorted(stages, key=lambda stage: stage.at_s)),
        outages=tuple(longer.get(one, one) for one in incident.outages),
        is_over=incident.is_over and all(one.ended_s is not None for one in changed),
    )


def _answers(outages: Sequence[Outage]) -> list[Stage]:
    """Return a stage for each of the services that answered last."""
    stages = [
        Stage(one.span[1], f"the service of {one.guest} answers", "vmha", kind=ANSWERS)
        for one in outages
        if one.answered
    ]
    return sorted(stages)[-wording.MOST_NAMED :]


def _of_silence(span: Span, unanswered: _Unanswered) -> Incident:
    began_s, ended_s = span
    gap = [one for one in unanswered.reasons if one.span[0] <= began_s][-1]
    outage = unanswered.ended(Outage(gap.guest, began_s, None, SERVICE), ended_s)
    service = f"the service of {gap.guest}"
    how = "is still silent"
    if outage.ended_s is not None:
        how = f"was silent for {wording.lasting(round(ended_s - began_s))}"
    return Incident(
        began_s,
        GUEST,
        gap.guest,
        f"{service} on {gap.node} {how}",
        (Stage(began_s, f"{service} is silent", "vmha"), *_answers([outage])),
        (outage,),
        f"The guest ran, but its service did not answer: {gap.why}.",
        outage.ended_s is not None,
        (gap.guest,),
        (gap.node,),
    )
