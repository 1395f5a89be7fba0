"""Lost nodes: who was lost, since when, who saw it, and how it was fenced.

Pure. Called by ``finding``. A node that was cut off believes that the others are lost.
Its view does not count if it was fenced, or if more nodes say the opposite. Where both
views count, and both sides rejoin, the losses are one partition.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.heartbeat.records.event import (
    BOOTED,
    CONNECTION,
    FENCED,
    FENCING,
    FOUND,
    JOINED,
    LINK_DOWN,
    LOST,
    SILENT,
    START,
    Event,
)

ONE_CUT_S = 60.0
"""Within which both sides of a cut notice it."""
ONE_LOSS_S = 10.0
"""How much earlier a node that is cut off may log the loss than the others."""
FENCED_S = 600.0
PLANNED_S = 1.0
HELD = 0.1
"""An idle ring holds the token for this part of its timeouts: corosync.conf(5)."""
LINKS_S = 30.0
"""How long before the loss of a node a link to it may have failed with it."""


class Blackout(NamedTuple):
    """No node ran from ``dark_s`` until ``booted_s``; ``parts`` are the nodes' losses.

    ``resumed_s`` is when Pacemaker started the first resource again. ``returns`` says
    when each node had started, or was proven off. ``outlived`` has the last sign of
    each remote host that was lost later than the members.
    """

    dark_s: float
    booted_s: float
    resumed_s: float
    returns: Mapping[str, float]
    parts: tuple[Loss, ...]
    outlived: Mapping[str, float]


class Loss(NamedTuple):
    """A node that was lost, or fenced while it was a member.

    ``began_s`` is its last sign of life, by the others. ``orders`` and ``ends`` are the
    events of its fencing, ``own`` what the node itself reports of that time.
    ``is_silent``: it did not leave in order. ``booted_s`` is its next start.

    The loss of the whole cluster has no ``node``, but a ``blackout``.
    """

    node: str
    began_s: float
    error_s: float = 0.0
    seers: tuple[str, ...] = ()
    links: frozenset[str] = frozenset()
    orders: tuple[Event, ...] = ()
    ends: tuple[Event, ...] = ()
    own: tuple[Event, ...] = ()
    back_s: float | None = None
    is_silent: bool = False
    blackout: Blackout | None = None
    source: str = "corosync"  # what has noticed it
    booted_s: float = math.inf

    @property
    def has_booted(self) -> bool:
        """Return whether it has started anew since."""
        return math.isfinite(self.booted_s)

    @property
    def off(self) -> Event | None:
        """Return the first proof that the node is off."""
        return next((one for one in self.ends if one.is_ok), None)

    @property
    def is_fenced(self) -> bool:
        """Return whether anybody wanted to fence it: it did not leave on purpose."""
        return bool(self.orders or self.ends)

    @property
    def is_failure(self) -> bool:
        """Return whether it failed, also in a cluster that does not fence."""
        return self.is_fenced or self.is_silent or self.blackout is not None

    @property
    def ends_guests(self) -> bool:
        """Return whether its guests cannot have run on, as after a short cut."""
        is_gone = self.back_s is None or self.has_booted
        return self.off is not None or (self.is_failure and is_gone)

    @property
    def struck_s(self) -> float:
        """When its guests were down at the latest."""
        return self.blackout.dark_s if self.blackout else self.began_s

    def struck_on(self, node: str) -> float:
        """Return ``struck_s`` for the guests of one node."""
        outlived = self.blackout.outlived if self.blackout else {}
        return outlived.get(node, self.struck_s)

    @property
    def released_s(self) -> float:
        """Since when Pacemaker could start its guests elsewhere."""
        if self.blackout:
            return self.blackout.resumed_s
        return self.off.at_s if self.off else self.began_s

    def explains(self, event: Event) -> bool:
        """Return whether the event's node was lost by this at the event's time.

        A node that is cut off reports the guests of all others as ended with them.
        """
        back_s = self.released_s if self.blackout else self.back_s or math.inf
        is_over = event.at_s - event.error_s > max(back_s, self.released_s) + ONE_LOSS_S
        # A member is fenced first and lost then; the plan comes just before the order.
        first_s = min([self.began_s, *(one.at_s - PLANNED_S for one in self.orders)])
        has_begun = first_s <= event.at_s + event.error_s
        is_current = has_begun and not is_over
        return self.concerns(event.node) and self.ends_guests and is_current

    def is_before_fencing(self, event: Event) -> bool:
        """Return whether the event's node was lost by then, and not yet fenced."""
        if self.off is None or event.node != self.node:
            return False
        return self.began_s <= event.at_s <= self.off.at_s

    def has_spared(self, of_guest: Sequence[Event]) -> bool:
        """Return whether the guest with these events ran on: only daemons were lost."""
        back_s = self.blackout.booted_s if self.blackout else self.back_s
        if self.off is not None or back_s is None:
            return False
        for event in of_guest:
            is_new = event.kind == START and event.at_s > self.struck_s
            if is_new and (event.is_ok or self.concerns(event.node)):
                return False
            if event.kind == FOUND and event.at_s + event.error_s > back_s:
                return self.concerns(event.node)
        return False

    def concerns(self, node: str) -> bool:
        """Return whether a node was lost with it."""
        return node in (self.blackout.returns if self.blackout else (self.node,))


def find(events: Sequence[Event]) -> list[Loss]:
    """Return the losses in the order in which they began."""
    seen = [e for e in events if e.kind in (LOST, JOINED, FENCING, FENCED)]
    probes = [e for e in events if e.kind == FOUND]
    done: list[Loss] = []
    open_: dict[str, Loss] = {}
    mistaken: set[tuple[str, str]] = set()  # a node that is cut off, and whom it blames
    for event in sorted([*seen, *probes], key=lambda one: one.at_s):
        if event.kind == FOUND:
            if event.node in open_:
                open_[event.node] = _probed(open_[event.node], event)
            continue
        node = event.subject
        known = open_.get(node)
        if event.kind == LOST and _is_outvoted(event, seen):
            mistaken.add((event.node, node))
        elif event.kind in (LOST, JOINED):
            mistaken.discard((event.node, node))
        is_proof = event.kind == FENCED and event.is_ok
        if event.kind == JOINED:
            if (
                known
                and known.back_s is None
                and event.at_s > known.began_s + event.error_s
            ):
                open_[node] = known._replace(back_s=event.at_s)
        elif is_proof or (event.node, node) not in mistaken:
            if known is not None and not _goes_on(known, event, seen):
                done.append(known)
                known = None
            open_[node] = _grown(known, event)
    found = [*done, *open_.values()]
    return sorted(
        (_complete(one, events) for one in found), key=lambda one: one.began_s
    )


def by_partition(losses: Sequence[Loss]) -> list[list[Loss]]:
    """Group the losses of nodes that have lost each other; any other stays alone."""
    groups: list[list[Loss]] = []
    for loss in losses:
        own = [loss]
        others = []
        for group in groups:
            if any(_are_mutual(loss, one) for one in group):
                own += group
            else:
                others.append(group)
        groups = [*others, sorted(own, key=lambda one: (one.began_s, one.node))]
    return groups


def _are_mutual(one: Loss, other: Loss) -> bool:
    """Return whether two nodes missed each other at the same time, and both ran on."""
    if one.node not in other.seers or other.node not in one.seers:
        return False
    if one.back_s is None or other.back_s is None:
        return False
    if any(loss.ends_guests or not loss.is_failure for loss in (one, other)):
        return False
    return max(one.began_s, other.began_s) < min(one.back_s, other.back_s)


def _probed(loss: Loss, probe: Event) -> Loss:
    """A node that has lost only Pacemaker never leaves Corosync, and never joins it."""
    has_left = bool(loss.seers or loss.off)
    if has_left or loss.back_s is not None:
        return loss
    return loss._replace(back_s=probe.at_s)


def _goes_on(loss: Loss, event: Event, events: Sequence[Event]) -> bool:
    """Return whether an event belongs to a loss.

    A return ends no loss whose fencing is under way: the fencer carries out its order.
    """
    back_s = loss.back_s
    if back_s is None:
        return True
    off = loss.off
    is_failed_end = event.kind == FENCED and not event.is_ok
    if is_failed_end and loss.orders and event.at_s - back_s < FENCED_S:
        return True
    if off is None and loss.orders:
        steps = (e for e in events if e.kind in (FENCING, FENCED) and e.at_s >= back_s)
        off = next((e for e in steps if e.subject == loss.node), None)
    if off is None or off.kind != FENCED or not off.is_ok or event.kind == FENCING:
        return False
    return 0 <= off.at_s - back_s < FENCED_S and event.at_s - off.at_s < ONE_CUT_S


def _error_s(event: Event) -> float:
    """Return how much later than its last token a node may have been lost."""
    return event.error_s + HELD * event.took_s


def _grown(loss: Loss | None, event: Event) -> Loss:
    """Return the loss with one event more."""
    if loss is None:
        loss = Loss(event.subject, event.began_s, _error_s(event))
    if event.kind == FENCING:
        return loss._replace(orders=(*loss.orders, event))
    if event.kind == FENCED:
        return loss._replace(ends=(*loss.ends, event))
    if not loss.seers or event.began_s < loss.began_s:
        loss = loss._replace(began_s=event.began_s, error_s=_error_s(event))
    if event.result == CONNECTION:
        loss = loss._replace(source=CONNECTION)
    seers = tuple(sorted({*loss.seers, event.node}))
    is_silent = loss.is_silent or event.text == SILENT
    return loss._replace(seers=seers, is_silent=is_silent, back_s=None)


def _is_outvoted(loss: Event, events: Sequence[Event]) -> bool:
    """Return whether a node reports others as lost, because it was cut off itself."""
    other, accuser = loss.subject, loss.node
    losses = [
        e for e in events if e.kind == LOST and abs(e.at_s - loss.at_s) < ONE_CUT_S
    ]
    against = {e.node for e in losses if e.subject == accuser}
    if not against:
        return False
    if loser := _first_off(loss, events):
        return loser == accuser
    is_fenced, is_other_fenced = (
        any(
            e.kind in (FENCING, FENCED)
            and e.subject == node
            and -ONE_CUT_S < e.at_s - loss.at_s < FENCED_S
            for e in events
        )
        for node in (accuser, other)
    )
    if is_fenced != is_other_fenced:
        return is_fenced
    return len(against) > len({e.node for e in losses if e.subject == other})


def _first_off(loss: Event, events: Sequence[Event]) -> str:
    """Return which of two nodes that fence each other has lost; "" if neither has."""
    for event in events:
        is_later = -ONE_LOSS_S < event.at_s - loss.at_s < FENCED_S
        if not is_later or event.subject not in (loss.node, loss.subject):
            continue
        if event.kind == FENCED and event.is_ok:
            return event.subject
        if event.kind == JOINED and event.at_s > loss.at_s:
            break
    return ""


def _complete(loss: Loss, events: Sequence[Event]) -> Loss:
    """Add which links failed, and what the node itself has recorded.

    It shows that the node ran on only if it is about a node that has outlived it.
    """
    links = {
        e.text
        for e in events
        if e.kind == LINK_DOWN
        and e.subject == loss.node
        and -LINKS_S < e.at_s - loss.began_s < LINKS_S
    }
    off = loss.off
    end_s = off.at_s if off else loss.began_s + ONE_CUT_S
    boots = [
        e.at_s
        for e in events
        if e.kind == BOOTED and e.subject == loss.node
        if loss.began_s < e.at_s <= (loss.back_s or math.inf) + e.error_s
    ]
    first_s = {LOST: loss.began_s - ONE_LOSS_S, LINK_DOWN: loss.began_s - loss.error_s}
    end_s = min([end_s, *boots])
    own = tuple(
        e
        for e in events
        if e.node == loss.node
        and e.subject in loss.seers
        and first_s.get(e.kind, math.inf) < e.at_s + e.error_s
        and e.at_s <= end_s
    )
    booted_s = min(boots, default=math.inf)
    return loss._replace(links=frozenset(links), own=own, booted_s=booted_s)
