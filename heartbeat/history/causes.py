"""The cause that an event shows, and the orders by which guests leave a node.

Pure. Called by ``outages``.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from vmha.agents.protocol import crashes
from vmha.heartbeat.history.incident import (
    ADMIN,
    CRASH,
    HANG,
    HOST,
    MAINTENANCE,
    PANIC,
    STORAGE,
    UNKNOWN,
)
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event

TAKEN_OUT_S = 3600.0
"""How long after an administrator's order a guest leaves because of it."""
NOTED_S = 120.0
"""How long after a stop the sites' timer may note the lost lease that has caused it."""
NOT_RUNNING, FAILED_PROMOTED = "7", "9"
ENDS = {"crashed": CRASH, "shutdown": ADMIN, "destroyed": ADMIN}
PAUSES = {
    "io-error": STORAGE,
    "watchdog": HANG,
    kinds.HUNG: HANG,
    kinds.PANICKED: PANIC,
}
_LABELS = {crashes.PANIC: PANIC, crashes.HANG: HANG}
_REASONS = ("on", "leave", "lost")
"""Results of events by which guests leave a node."""
_SILENCE = re.compile(r" for (\d{1,9}) s\b")


def of_monitor(event: Event) -> str:
    """Return the cause that a failed monitor shows."""
    if label := crashes.cause_of(event.text):
        return _LABELS[label]
    if crashes.has_lost_storage(event.text):
        return STORAGE
    if event.is_reported:
        return UNKNOWN
    if event.result == FAILED_PROMOTED and "QEMU hangs" not in event.text:
        return CRASH
    return CRASH if event.result == NOT_RUNNING else HANG


def alive_s(event: Event) -> float:
    """Return the last sign of life before a failure.

    Monitors succeed while a hang is not yet certain. Only the exit reason carries the
    length of the silence through Pacemaker.
    """
    silence = _SILENCE.search(event.text)
    if silence and crashes.cause_of(event.text) == crashes.HANG:
        return event.at_s - int(silence[1])
    return event.began_s


def order(orders: Sequence[Event], node: str, at_s: float) -> Event | None:
    """Return what made guests leave a node at that time, if anything did."""
    before = [
        one
        for one in orders
        if one.subject in ("", node) and -1.0 <= at_s - one.at_s < TAKEN_OUT_S
    ]
    last = before[-1] if before else None
    if last and last.kind == kinds.STANDBY and len(before) > 1:
        own = before[-2]  # vmha empties a node before it sets the standby
        if own.kind == last.kind and own.text and own.result == last.result:
            last = own
    return last if last and last.result in _REASONS else None


def lost_lease(of_guest: Sequence[Event], stop: Event) -> Event | None:
    """Return the loss of a lease that explains a stop: no start lies between them."""
    for loss in (one for one in of_guest if one.kind == kinds.TICKET):
        if not -NOTED_S < stop.at_s - loss.at_s < TAKEN_OUT_S:
            continue
        first_s, last_s = sorted((loss.at_s, stop.at_s))
        starts = (one for one in of_guest if one.kind == kinds.START)
        if not any(first_s < start.began_s < last_s for start in starts):
            return loss
    return None


def of_order(event: Event | None) -> str:
    """Return the cause of a stop that follows an order, or none."""
    if event is None:
        return ADMIN
    causes = {kinds.HEALTH: HOST, kinds.QUORUM: HOST, kinds.STORAGE: STORAGE}
    return causes.get(event.kind, MAINTENANCE)
