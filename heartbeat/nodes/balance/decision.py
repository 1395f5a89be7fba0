"""Which one move helps most, or why there is none. Pure.

Called after each measurement. A host is crowded if its guests wait *and* it is filled
above a limit. A move takes a guest from a crowded host to one that stays below the
limit even at the guest's peak. So what lies above the limits, summed over all hosts
(``excess``), falls with every move, by LEAST_GAIN or more, and no move makes another
one necessary: with the same load there are at most ``excess / LEAST_GAIN`` moves.
Loads change, so a moved guest also stays where it is for PAUSE_S, which rules out that
it comes back, and there are at most HOURLY moves in an hour.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable
from typing import NamedTuple

from vmha.heartbeat.nodes.balance.load import Host, Load, Pair
from vmha.heartbeat.render.timeouts import LINK_MIB_PER_S, PASSES

HOUR_S = 3600.0
PAUSE_S = 24 * HOUR_S
HOURLY = 4
LEAST_GAIN = 0.02
"""Of a host's processors or memory."""
COPIES = 2.0
"""Processors that are busy while a guest's memory is copied: one on either host."""
SPREAD = 0.1
"""How far above the mean a host may be filled if guests are to be spread."""


class Limits(NamedTuple):
    """A host is crowded if it is filled above ``filled``, and guests wait ``waits``.

    Both are shares, of what the host has and of time.
    """

    filled: Pair
    waits: Pair


WAITING = Limits(Pair(0.8, 0.9), Pair(0.05, 0.05))


class Past(NamedTuple):
    """An earlier move; ``at_s`` is seconds since 1970."""

    at_s: float
    guest: str
    has_failed: bool = False


class Move(NamedTuple):
    """A live migration, which copies the guest's memory for about ``copied_s``.

    What it gains and costs are shares of the source, for an hour.
    """

    guest: str
    source: str
    target: str
    gain: float
    cost: float
    copied_s: float


# Why there is no move, the nearest to one last.
CALM = "calm"
FAILED = "failed"
BUDGET = "budget"
FULL = "full"
SMALL = "small"
PAUSED = "paused"
REFUSED = "refused"
_ORDER = (FULL, SMALL, PAUSED, REFUSED)


class BalanceDecision(NamedTuple):
    """The move, or the code of the reason why there is none.

    ``subject`` is the host it is about, of FAILED the guest.
    """

    move: Move | None
    reason: str = ""
    subject: str = ""


def spreading(load: Load) -> Limits:
    """Return limits that fill all hosts about alike, whether or not guests wait.

    The mean does not change with a move, so neither do these limits.
    """
    hosts = load.hosts.values()
    means = (
        sum(host.needs[at] for host in hosts) / sum(host.has[at] for host in hosts)
        for at in (0, 1)
    )
    cpu, memory = (
        min(most, mean + SPREAD) for most, mean in zip(WAITING.filled, means)
    )
    return Limits(Pair(cpu, memory), Pair(0.0, 0.0))


def excess(host: Host, limits: Limits) -> float:
    """Return how much of a host's needs lies above the limits, as shares of it."""
    return sum(max(0.0, a - b) for a, b in zip(host.shares, limits.filled))


def most_moves(load: Load, limits: Limits = WAITING) -> int:
    """Return how many moves there can be at most while the load stays as it is."""
    whole = sum(excess(host, limits) for host in load.hosts.values())
    return min(len(load.guests), math.floor(whole / LEAST_GAIN))


def is_crowded(host: Host, limits: Limits) -> bool:
    """Return whether guests have to leave a host, if that is possible."""
    figures = zip(host.shares, limits.filled, host.waits, limits.waits)
    return any(
        share > filled and waited >= waits for share, filled, waited, waits in figures
    )


def decide(
    load: Load,
    past: Iterable[Past],
    now_s: float,
    held: Collection[tuple[str, str]] = (),
    limits: Limits = WAITING,
) -> BalanceDecision:
    """Return the move that helps most; none of the pairs of guest and target ``held``.

    Those were refused by Pacemaker's forecast, or by a node.
    """
    crowded = [n for n, one in load.hosts.items() if is_crowded(one, limits)]
    if not crowded:
        return BalanceDecision(None, CALM, busiest(load))
    recent = [one for one in past if now_s - one.at_s < PAUSE_S]
    for one in recent:
        if one.has_failed:
            return BalanceDecision(None, FAILED, one.guest)
    worst = max(crowded, key=lambda name: (excess(load.hosts[name], limits), name))
    if sum(now_s - one.at_s < HOUR_S for one in recent) >= HOURLY:
        return BalanceDecision(None, BUDGET, worst)
    paused = {one.guest for one in recent}
    moves: list[tuple[float, float, Move]] = []
    reasons = {FULL}
    for name, guest in load.guests.items():
        if guest.node not in crowded:
            continue
        for move, room in _moves(load, name, limits):
            reason = _objection(move, paused, held)
            reasons.add(reason)
            if not reason:
                moves.append((round(move.gain - move.cost, 6), room, move))
    if moves:
        return BalanceDecision(max(moves)[-1])
    return BalanceDecision(None, max(reasons, key=_ORDER.index), worst)


def _objection(
    move: Move, paused: Collection[str], held: Collection[tuple[str, str]]
) -> str:
    """Return the code of what speaks against a move, "" for nothing."""
    if move.gain - move.cost < LEAST_GAIN:
        return SMALL
    if move.guest in paused:
        return PAUSED
    return REFUSED if (move.guest, move.target) in held else ""


def _moves(load: Load, name: str, limits: Limits) -> Iterable[tuple[Move, float]]:
    """Yield the moves of a guest to hosts that have room, with what they have left."""
    guest = load.guests[name]
    source = load.hosts[guest.node]
    relieved = source.plus(guest.needs, -1)
    gain = excess(source, limits) - excess(relieved, limits)
    copied_s = PASSES * guest.needs.memory / LINK_MIB_PER_S
    cost = COPIES * copied_s / HOUR_S / source.has.cpu
    for target, host in load.hosts.items():
        then = host.plus(guest.peak)
        room = min(most - share for share, most in zip(then.shares, limits.filled))
        is_served = all(a < b for a, b in zip(host.waits, WAITING.waits))
        if target != guest.node and room >= 0 and is_served:
            yield Move(name, guest.node, target, gain, cost, copied_s), room


def busiest(load: Load) -> str:
    """Return the host that is filled most."""
    return max(load.hosts, key=lambda name: (max(load.hosts[name].shares), name))


def waiting(load: Load) -> list[str]:
    """Return the hosts whose guests wait although there is room: no move helps them."""
    return [
        name
        for name, host in load.hosts.items()
        if not is_crowded(host, WAITING)
        and host.waits.cpu >= WAITING.waits.cpu
        and host.shares.cpu <= WAITING.filled.cpu
    ]


def unused(load: Load) -> set[str]:
    """Return the hosts without a guest, as after they have come back."""
    return load.hosts.keys() - {guest.node for guest in load.guests.values()}
