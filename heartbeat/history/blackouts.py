"""Times in which no member ran, as after a power cut. No survivor has recorded them.

Pure. Called by ``finding``. The evidence is a Corosync that starts while no other node
shows that it runs, although the last one has not ended in order. A node that does not
answer, and is a member again, may have run: then nothing is claimed. Remote hosts may
outlive it with their guests.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence

from vmha.heartbeat.history.losses import ONE_CUT_S, Blackout, Loss
from vmha.heartbeat.history.outages import INFERRED_S
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import BOOTED, FENCED, HALTED, JOINED, LOST, Event

ERROR_S = 1.0
AFTER_S = 0.001
_OF_NODES = (LOST, JOINED, FENCED, BOOTED, kinds.ALIVE)
_RUNS = (kinds.START, kinds.EXECUTES, kinds.MIGRATE_FROM, kinds.FOUND)
_SIGNS = (
    *(*_OF_NODES, kinds.LINK_DOWN, kinds.LINK_UP, kinds.FENCING, kinds.QUORUM),
    *(kinds.START, kinds.STOP, kinds.MIGRATE_TO, kinds.MIGRATE_FROM, kinds.MONITOR),
    *(kinds.EXECUTES, kinds.ANSWERS, kinds.PAUSED),
)
"""Events that their ``node`` records itself, while it is in the cluster."""


def among(
    losses: Sequence[Loss], events: Sequence[Event], guests: Collection[str]
) -> list[Loss]:
    """Return the losses, with one for each blackout in place of its nodes' losses."""
    nodes = {e.subject for e in events if e.kind in _OF_NODES}
    nodes |= {e.node for e in events if e.kind in (LOST, JOINED)}
    signs = [e for e in events if _is_sign(e) and e.node in nodes]
    # Only a remote host is also a resource.
    remote = nodes & {e.subject for e in events if e.kind == kinds.START}
    found = list(losses)
    for boot in (e for e in events if e.kind == BOOTED):
        returns = {n: _return_s(n, boot, events) for n in nodes - {boot.node}}
        ended = {n: at_s for n, at_s in returns.items() if at_s is not None}
        survivors = returns.keys() - ended.keys()
        if not survivors <= remote or _is_second(boot, found):
            continue
        own = [e for e in signs if e.node not in survivors]
        if ended:
            is_confirmed = any(map(math.isfinite, ended.values()))
        else:  # the only member
            is_confirmed = _restarts_guests(boot, events, guests)
        of_members = [e for e in own if e.node not in remote]
        if is_confirmed and _had_failed(boot, of_members, events):
            loss = _loss(boot, {**ended, boot.node: boot.at_s}, found, own, remote)
            parts = loss.blackout.parts if loss.blackout else ()
            found = [*(one for one in found if one not in parts), loss]
    return sorted(found, key=lambda one: one.began_s)


def _restarts_guests(
    boot: Event, events: Sequence[Event], guests: Collection[str]
) -> bool:
    """Return whether a node has lost its guests, not only its Corosync."""
    runs = [e for e in events if e.subject in guests and _has_run(e)]
    later = [e for e in runs if e.at_s > boot.at_s]
    if first := next((e for e in later if e.node == boot.node), None):
        return first.kind in (kinds.START, kinds.EXECUTES)
    # Pacemaker may start all of them on remote hosts.
    places = {e.subject: e.node for e in runs if e.at_s <= boot.at_s}
    places.update({e.subject: e.node for e in later if e.kind == kinds.FOUND})
    starts = [e for e in events if e.kind == kinds.START and e.at_s > boot.at_s]
    return any(
        start.subject in guests
        and start.began_s < starts[0].at_s + INFERRED_S  # a later one is a person's
        and places.get(start.subject, boot.node) == boot.node
        for start in starts
    )


def _has_run(event: Event) -> bool:
    """Return whether it shows an emulator on its node."""
    if event.kind == kinds.ENDED:
        return event.result in ("destroyed", "shutdown")
    return event.kind in _RUNS


def _is_sign(event: Event) -> bool:
    return event.kind in _SIGNS and event.source != kinds.CLUSTER


def _had_failed(boot: Event, signs: Sequence[Event], events: Sequence[Event]) -> bool:
    """Return whether the node that ran last before a start has not ended in order."""
    last = [e.node for e in signs if e.at_s < boot.at_s][-1:]
    own = [e for e in events if e.node in last and e.at_s < boot.at_s]
    runs = [e.kind for e in own if e.kind in (BOOTED, HALTED)]
    return bool(last) and runs[-1:] != [HALTED]


def _is_second(boot: Event, losses: Sequence[Loss]) -> bool:
    """Return whether it is a node's return from a blackout that is known already."""
    return any(
        one.blackout.returns.get(boot.node) == boot.at_s
        for one in losses
        if one.blackout
    )


def _return_s(node: str, boot: Event, events: Sequence[Event]) -> float | None:
    """Return when a node that did not run at that start had started or was proven off.

    None if it may have run; infinity if nothing was heard of it since.
    """
    for one in events:
        if one.at_s < boot.at_s:
            continue
        is_off = one.kind == FENCED and one.is_ok
        if one.subject == node and (one.kind == BOOTED or is_off):
            return one.at_s
        if (one.node == node and _is_sign(one)) or (
            one.kind == JOINED and one.subject == node
        ):
            return None
    return math.inf


def _loss(
    boot: Event,
    returns: dict[str, float],
    losses: Sequence[Loss],
    signs: Sequence[Event],
    remote: Collection[str],
) -> Loss:
    """Return the blackout; a node that was fenced before it has its own failover."""
    last_s = {e.node: e.at_s + AFTER_S for e in signs if e.at_s < boot.at_s}
    dark_s = max(at_s for node, at_s in last_s.items() if node not in remote)
    outlived = {node: at_s for node, at_s in last_s.items() if at_s > dark_s}
    parts = tuple(
        one
        for one in losses
        if dark_s - ONE_CUT_S < one.began_s <= returns.get(one.node, 0.0)
        and not (one.off and one.off.at_s < boot.at_s)
        and (one.back_s is None or one.back_s > dark_s)
    )
    starts = (e for e in signs if e.kind == kinds.START and e.at_s > boot.at_s)
    resumed_s = next((e.at_s for e in starts), math.inf)
    whole = Blackout(dark_s, boot.at_s, resumed_s, returns, parts, outlived)
    began_s = min([dark_s, *(one.began_s for one in parts)])
    return Loss("", began_s, ERROR_S, booted_s=boot.at_s, blackout=whole)
