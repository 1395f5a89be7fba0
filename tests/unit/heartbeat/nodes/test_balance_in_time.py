"""Days of random load on random clusters: balancing ends, harms nothing, and helps.

The timer's way is played through, from the nodes' counters to the decision, with simple
sums in the place of Pacemaker's forecast.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, NamedTuple

import pytest
from lab.clusters.loaded import Loaded

from vmha.heartbeat.nodes.balance import decision, load
from vmha.heartbeat.nodes.balance.decision import Limits, Move, Past, decide
from vmha.heartbeat.nodes.balance.proposal import MOST_TRIALS
from vmha.heartbeat.nodes.balance.rounds import LEAST, MOST

if TYPE_CHECKING:
    from vmha.heartbeat.nodes.balance.load import Load, Round

CLUSTERS, MANY = 200, 10_000
STEP_MIN, DAY_S = 10, 24 * 3600.0
STEPS = 36 * 60 // STEP_MIN


class Day(NamedTuple):
    """One cluster's moves, with their times, and how long its guests waited."""

    moves: list[tuple[float, Move]]
    waited_s: float
    hosts: int


def proposed(
    cluster: Loaded, found: Load, past: list[Past], limits: Limits = decision.WAITING
) -> Move | None:
    """Return the next move that the rules allow."""
    held: set[tuple[str, str]] = set()
    while len(held) < MOST_TRIALS:
        move = decide(found, past, 60.0 * cluster.minute, held, limits).move
        if move is None or cluster.allows(move.guest, move.target):
            return move
        held.add((move.guest, move.target))
    return None


def play(seed: int, is_balanced: bool = True) -> Day:
    """Let the timer balance a cluster for a day and a half."""
    cluster = Loaded(Random(seed))
    sizes = {name: guest.memory_mib for name, guest in cluster.guests.items()}
    rounds: list[Round] = []
    moves: list[tuple[float, Move]] = []
    waited = [0.0]
    past: list[Past] = []
    for _ in range(STEPS if is_balanced else 0):
        cluster.pass_time(STEP_MIN)
        rounds = [*rounds, cluster.round()][-MOST:]
        waited = [*waited, cluster.waited_s][-MOST:]
        if waited[0] == waited[-1]:
            continue  # nobody waits: that takes most of the time, and is no news
        same = load.comparable(rounds)
        if len(same) < LEAST:
            continue
        found = load.of(same, sizes)
        move = proposed(cluster, found, past)
        if move is None:
            continue
        ends(cluster, found, decision.WAITING)
        before = cluster.lost(cluster.places)
        cluster.places[move.guest] = move.target
        assert cluster.is_lawful(), f"seed {seed}: {move} breaks a rule"
        assert cluster.lost(cluster.places) <= before, f"seed {seed}: {move} costs N+1"
        at_s = 60.0 * cluster.minute
        past.append(Past(at_s, move.guest))
        moves.append((at_s, move))
    for _ in range(0 if is_balanced else STEPS):
        cluster.pass_time(STEP_MIN)
    return Day(moves, cluster.waited_s, len(cluster.hosts))


def ends(cluster: Loaded, found: Load, limits: Limits) -> int:
    """Make all moves of one load; return how many there were."""
    places = dict(cluster.places)
    most = decision.most_moves(found, limits)
    count, left = 0, total(found, limits)
    while move := proposed(cluster, found, [], limits):
        found = found.moved(move.guest, move.target)
        cluster.places[move.guest] = move.target
        count += 1
        before, left = left, total(found, limits)
        assert left <= before - decision.LEAST_GAIN + 1e-9
    assert count <= most
    cluster.places = places
    return count


def total(found: Load, limits: Limits) -> float:
    return sum(decision.excess(host, limits) for host in found.hosts.values())


def check(seeds: range, figures: list[str]) -> None:
    waited_s = unbalanced_s = 0.0
    count = hosts = 0
    for seed in seeds:
        day = play(seed)
        last: dict[str, float] = {}
        for at_s, move in day.moves:
            assert at_s - last.get(move.guest, -DAY_S) >= DAY_S, f"seed {seed}: {move}"
            last[move.guest] = at_s
            hour = [one for one, _ in day.moves if 0 <= at_s - one < 3600]
            assert len(hour) <= decision.HOURLY
        waited_s += day.waited_s
        unbalanced_s += play(seed, is_balanced=False).waited_s
        count, hosts = count + len(day.moves), hosts + day.hosts
    figures.append(
        f"balance: {len(seeds)} clusters for 36 h, {count / hosts:.2f} moves for each "
        f"host; guests waited {waited_s / unbalanced_s:.0%} of the time without it"
    )
    assert waited_s < 0.9 * unbalanced_s


def test_guests_are_moved_seldom_and_lawfully_and_wait_less(
    seed: int, figures: list[str]
) -> None:
    check(range(seed, seed + CLUSTERS), figures)


@pytest.mark.long
@pytest.mark.timeout(7200)
def test_the_same_on_ten_thousand_clusters(seed: int, figures: list[str]) -> None:
    check(range(seed, seed + MANY), figures)


def test_spreading_ends_on_every_cluster(seed: int) -> None:
    for number in range(seed, seed + CLUSTERS):
        cluster = Loaded(Random(number))
        first = cluster.round()
        cluster.pass_time(STEP_MIN)
        sizes = {name: guest.memory_mib for name, guest in cluster.guests.items()}
        found = load.of([first, cluster.round()], sizes)
        ends(cluster, found, decision.spreading(found))
