"""Moves that balance a cluster, with Pacemaker's own scheduler as the judge."""

from __future__ import annotations

import time
from random import Random
from typing import TYPE_CHECKING

import pytest
from lab.clusters.loaded import Loaded

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync import quorum
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.state import of_file, settled
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.balance import decision, load, trial
from vmha.heartbeat.nodes.balance.decision import Move, decide

if TYPE_CHECKING:
    from lxml import etree

CLUSTERS, MANY = 2, 200
MOST_REFUSED = 8
ALL_S = 3600.0  # for all moves of a cluster; the command has a limit for each one
PAIR = """\
cluster: {name: pair}
nodes:
  n1:
    capacity: {cpu: 64, memory_mib: 8192}
    fencing: [[{agent: fence_vmha_ipmi, ip: 10.0.9.1, password_file: /b}]]
  n2:
    capacity: {cpu: 64, memory_mib: 8192}
    fencing: [[{agent: fence_vmha_ipmi, ip: 10.0.9.2, password_file: /b}]]
  n3:
    capacity: {cpu: 64, memory_mib: 8192}
    fencing: [[{agent: fence_vmha_ipmi, ip: 10.0.9.3, password_file: /b}]]
guests:
  a: {cpu: 1, memory_mib: 1024, runs_on: n1}
  b: {cpu: 1, memory_mib: 1024, runs_on: n1}
  c: {cpu: 1, memory_mib: 1024, runs_on: n2}
  d: {cpu: 1, memory_mib: 6144, runs_on: n2}
"""


def of(text: str) -> Forecast:
    file = parse(text, "vmha.yaml")
    return Forecast(of_file(file), quorum.of_file(file), Deadline(ALL_S)).settled()


def to(guest: str, source: str, target: str) -> Move:
    return Move(guest, source, target, 0.2, 0.0, 10.0)


def judged(forecast: Forecast, move: Move) -> str:
    """Return the code of the forecast's objection, "" for none."""
    found = trial.objection(forecast, forecast.plan(1), move, time.time() + 600)
    return found.code if found else ""


def after(forecast: Forecast, move: Move) -> Forecast:
    """Return the cluster after a move, without the constraint."""
    wanted = {move.guest: move.target}
    then = forecast.of(moves.placed(forecast.document, wanted, time.time() + 600))
    return forecast.of(moves.released(settled(then.document, then.now), wanted))


def without_stickiness(cib: etree._Element) -> None:
    for pair in cib.iter("nvpair"):
        if pair.get("name") == "resource-stickiness":
            pair.set("value", "0")


def test_a_guest_moves_alive_and_stays() -> None:
    forecast = of(PAIR)
    assert judged(forecast, to("a", "n1", "n3")) == ""
    then = after(forecast, to("a", "n1", "n3"))
    assert (then.now.where("a"), then.now.actions) == ("n3", ())


def test_a_rule_forbids_a_move() -> None:
    apart = of(PAIR + "rules:\n  - {spread: [a, c]}\n")
    assert judged(apart, to("a", "n1", "n2")) == trial.FORBIDDEN
    assert judged(apart, to("a", "n1", "n3")) == ""
    together = of(PAIR + "rules:\n  - {together: [a, b]}\n")
    assert judged(together, to("a", "n1", "n3")) == trial.FORBIDDEN


def test_a_guest_that_cannot_move_live_is_left_alone() -> None:
    forecast = of(PAIR)
    for pair in forecast.document.iter("nvpair"):
        if pair.get("name") == "allow-migrate":
            pair.set("value", "false")
    found = forecast.of(forecast.document)
    assert judged(found, to("a", "n1", "n3")) == trial.FORBIDDEN


def test_a_guest_that_would_come_back_is_not_moved() -> None:
    forecast = of(PAIR.replace("runs_on: n1}\n  b", "runs_on: n1, prefer: [n1]}\n  b"))
    assert judged(forecast, to("a", "n1", "n3")) == ""  # its stickiness is stronger
    without_stickiness(forecast.document)
    assert judged(forecast.of(forecast.document), to("a", "n1", "n3")) == trial.RETURNS


def test_a_move_that_costs_the_spare_node_is_not_made() -> None:
    """d needs a node that has 6 GiB free when n2 is lost."""
    text = PAIR.replace("b: {cpu: 1, memory_mib: 1024", "b: {cpu: 1, memory_mib: 2100")
    assert judged(of(text), to("a", "n1", "n3")) == ""
    large = text.replace("a: {cpu: 1, memory_mib: 1024", "a: {cpu: 1, memory_mib: 2049")
    assert judged(of(large), to("a", "n1", "n3")) == trial.LESS_SAFE


def balance(seed: int) -> int | None:
    """Balance a random cluster to the end; return the moves, None if it is not fit."""
    cluster = Loaded(Random(seed))
    forecast = of(cluster.file())
    if forecast.now.actions or any(
        forecast.now.where(guest) != node for guest, node in cluster.places.items()
    ):
        return None
    first = cluster.round()
    cluster.pass_time(10)
    sizes = {name: guest.memory_mib for name, guest in cluster.guests.items()}
    found = load.of([first, cluster.round()], sizes)
    limits = decision.spreading(found)
    most, count = decision.most_moves(found, limits), 0
    held: set[tuple[str, str]] = set()
    plan = forecast.plan(1)
    while move := decide(found, (), 0.0, held, limits).move:
        if trial.objection(forecast, plan, move, time.time() + 600):
            held.add((move.guest, move.target))
            if len(held) == MOST_REFUSED:
                break
            continue
        then = after(forecast, move)
        assert then.now.where(move.guest) == move.target
        tolerates, plan = plan.tolerates, then.plan(1)
        assert plan.tolerates >= tolerates, f"seed {seed}: {move}"
        cluster.places[move.guest] = move.target
        assert cluster.is_lawful(), f"seed {seed}: {move}"
        forecast, found = then, found.moved(move.guest, move.target)
        count += 1
    assert count <= most
    return count


def check(seed: int, wanted: int, figures: list[str]) -> None:
    counts: list[int] = []
    # Random clusters often need no move: draw more if none has needed one.
    while len(counts) < (wanted if any(counts) else 3 * wanted):
        count = balance(seed)
        counts += [] if count is None else [count]
        seed += 1
    figures.append(f"balance: {sum(counts)} moves forecast on {len(counts)} clusters")
    assert any(counts)


def test_balancing_ends_and_pacemaker_agrees_to_each_move(
    seed: int, figures: list[str]
) -> None:
    check(seed, CLUSTERS, figures)


@pytest.mark.long
@pytest.mark.timeout(7200)
def test_the_same_on_many_clusters(seed: int, figures: list[str]) -> None:
    check(seed, MANY, figures)
