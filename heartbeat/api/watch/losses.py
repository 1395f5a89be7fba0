"""What the loss of each node would do now: where its guests go, and how long it takes.

The times are those that ``vmha drill power`` would predict. A forecast takes seconds,
so it runs in a thread. It is shown only for the very state that it was made of.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.cib import number
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import disks
from vmha.heartbeat.cluster.shares import Share
from vmha.heartbeat.doctor import margin
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.drill import prediction
from vmha.heartbeat.drill.fault import POWER
from vmha.heartbeat.drill.plan import detection_s
from vmha.heartbeat.forecast import locks
from vmha.heartbeat.forecast.failures import Forecast, time_limit_s
from vmha.heartbeat.forecast.guests import CPU, memory_name
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.forecast.outcome import Outcome
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.text.durations import duration

RETRY_S = 60.0


class Loss(NamedTuple):
    """``added`` is what the arriving guests take of each node."""

    holds: bool
    sentence: str
    notes: Sequence[str] = ()
    arrivals: Mapping[str, str] = {}
    down: Sequence[str] = ()
    outage_s: Mapping[str, float] = {}
    added: Mapping[str, Mapping[str, int]] = {}


class Outlook(NamedTuple):
    """A cluster's margin, and the losses by node."""

    margin: Margin | None
    losses: Mapping[str, Loss] = {}


class Forecaster:
    """Makes one forecast at a time, and keeps the last."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._wanted: tuple[object, ClusterView, int] | None = None
        self._last = (object(), Outlook(None), context.deadline(0.0))
        self._thread: threading.Thread | None = None

    def outlook(self, view: ClusterView, cib: Cib, wanted: int) -> Outlook | None:
        """Return the forecast of this state, or None and note that it is needed."""
        self._wanted = None
        if not cib.guests or margin.is_large(cib):  # neither waits for a forecast
            place = margin.place(self._context.environ)
            limit = self._context.deadline()
            return Outlook(margin.of(cib, view.state, view.votes, wanted, limit, place))
        basis = margin.basis(cib, view.state, view.votes, wanted)
        known, outlook, valid = self._last
        if known == basis and not valid.expired():
            return outlook
        self._wanted = (basis, view, wanted)
        return None

    def begin(self) -> None:
        """Start the forecast that is needed, unless one is under way."""
        if self._wanted and not self._thread:
            self._thread = threading.Thread(
                None, self._work, args=self._wanted, daemon=True
            )
            self._wanted = None
            self._thread.start()

    def has_ended(self) -> bool:
        """Return True once for each forecast that has ended."""
        if not self._thread or self._thread.is_alive():
            return False
        self._thread = None
        return True

    def _work(self, basis: object, view: ClusterView, wanted: int) -> None:
        outlook = _unknown(wanted, "the forecast has failed")
        kept_s = RETRY_S
        try:
            outlook, kept_s = forecast(self._context, view, wanted), margin.OLDEST_S
        except AgentError as error:
            outlook = _unknown(wanted, str(error))
        finally:
            self._last = (basis, outlook, self._context.deadline(kept_s))


def _unknown(wanted: int, reason: str) -> Outlook:
    return Outlook(Margin(0, wanted, f"{margin.UNKNOWN}: {reason}", is_current=False))


def forecast(context: Context, view: ClusterView, wanted: int) -> Outlook:
    """Ask Pacemaker's scheduler about each failure; raises AgentError."""
    count = max(1, wanted)
    limit_s = time_limit_s(len(view.cib.hosts), len(view.guests), count)
    scheduler = Forecast(view.document, view.votes, context.deadline(limit_s))
    plan = scheduler.promise(count)
    noticed_s = None
    locked = {}
    if not context.is_saved:  # this node's timers and mounts are not a saved CIB's
        noticed_s = detection_s(view.votes, context.deadline())
        locked = disks.of_guests(view.cib, view.guests, context.deadline())
    losses = {}
    for outcome in plan.failures:
        if len(outcome.lost) == 1:
            loss = _loss(view, outcome, scheduler.survives(outcome), noticed_s, locked)
            losses[outcome.lost[0]] = loss
    return Outlook(margin.summed_up(plan, wanted), unless(losses, plan.unknown))


def unless(losses: Mapping[str, Loss], unknown: str) -> Mapping[str, Loss]:
    """Return the losses without their promise if there is a reason against it."""
    return {
        node: Loss(False, f"It is not known what happens if {node} dies: {unknown}.")
        if unknown and loss.holds
        else loss
        for node, loss in losses.items()
    }


def _loss(
    view: ClusterView,
    outcome: Outcome,
    holds: bool,
    noticed_s: float | None,
    locked: Mapping[Share, list[str]],
) -> Loss:
    timed = prediction.of_loss(
        POWER, outcome, view.cib, view.state, noticed_s or 0.0, locked
    )
    outage_s = {} if noticed_s is None else timed.outage_s
    parts = [timed.stays_down] if timed.stays_down else []
    parts += [f"{g} is taken over on {outcome.placed[g]}" for g in outcome.taken_over]
    restarted = outcome.restarted()
    if count := len(restarted):
        who = f"{count} guests start" if count > 1 else f"{min(restarted)} starts"
        parts.append(f"{who} again on {listed(sorted({*restarted.values()}))}")
    if outage_s:
        about = "at least" if None in timed.lock_wait_s.values() else "about"
        parts[-1] += f", after {about} {duration(round(max(outage_s.values())))}"
    if outcome.moved:
        parts.append(f"Pacemaker also moves {listed(sorted(timed.moved))}")
    nothing = "no guest is affected" if holds else "the other nodes lose quorum"
    waiting = {
        share: own
        for share, guests in locked.items()
        if (own := [guest for guest in guests if guest in outcome.placed])
    }
    return Loss(
        holds,
        f"If {timed.lost} dies, {'; '.join(parts) or nothing}.",
        locks.waits(waiting),
        outcome.arrivals(),
        [*(e.guest for e in outcome.unplaced), *(e.guest for e in outcome.preempted)],
        outage_s,
        _added(view, outcome.arrivals()),
    )


def _added(view: ClusterView, arrivals: Mapping[str, str]) -> dict[str, dict[str, int]]:
    names = {"cpu": CPU, "memory_mib": memory_name(view.cib)}
    added = {node: dict.fromkeys(names, 0) for node in arrivals.values()}
    for guest, node in arrivals.items():
        needs = view.cib.utilization(guest) or {}
        for key, name in names.items():
            added[node][key] += number(needs.get(name, "0"))
    return added
