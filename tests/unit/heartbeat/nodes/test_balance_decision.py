"""Which guest leaves a crowded host, and why usually none does."""

from __future__ import annotations

import pytest

from vmha.heartbeat.nodes.balance import decision
from vmha.heartbeat.nodes.balance.decision import Past, decide
from vmha.heartbeat.nodes.balance.load import GuestLoad, Host, Load, Pair

NOW_S = 1e9
HOUR_S = 3600.0
CPUS, MEMORY = 10.0, 100_000.0
WAITS = 0.2


def loaded(
    *hosts: dict[str, float],
    memory: float = 4000.0,
    peak: float = 1.0,
    waits: dict[str, float] | None = None,
) -> Load:
    """Return hosts n1, n2 … of ten processors, each with what its guests use of them.

    Guests wait where more than nine are used.
    """
    found, guests = {}, {}
    for number, own in enumerate(hosts, 1):
        node, used = f"n{number}", sum(own.values())
        waited = (waits or {}).get(node, WAITS if used > 9 else 0.0)
        needs = Pair(used, memory * len(own))
        found[node] = Host(Pair(CPUS, MEMORY), needs, Pair(waited, 0.0))
        for name, cpu in own.items():
            most = Pair(cpu * peak, memory)
            guests[name] = GuestLoad(node, Pair(cpu, memory), most)
    return Load(found, guests)


def even(count: int, cpu: float, prefix: str = "g") -> dict[str, float]:
    return {f"{prefix}{number}": cpu for number in range(count)}


CROWDED = even(10, 1.0)


def test_nobody_waits_so_nothing_moves() -> None:
    answer = decide(loaded(even(7, 1.0), {}), (), NOW_S)
    assert (answer.move, answer.reason, answer.subject) == (None, decision.CALM, "n1")


def test_a_full_host_whose_guests_do_not_wait_is_left_alone() -> None:
    assert decide(loaded(CROWDED, {}, waits={"n1": 0.0}), (), NOW_S).move is None


def test_guests_that_wait_on_a_free_host_are_not_moved_but_noticed() -> None:
    """Their processors are pinned or limited: they would wait anywhere."""
    load = loaded(even(2, 1.0), {}, waits={"n1": 0.5})
    assert decide(load, (), NOW_S).reason == decision.CALM
    assert decision.waiting(load) == ["n1"]


def test_the_cheapest_guest_that_is_large_enough_goes_to_the_emptiest_host() -> None:
    load = loaded({"small": 0.3, "right": 2.0, "huge": 7.0}, even(4, 1.0), {"x": 1.0})
    huge = load.guests["huge"]._replace(needs=Pair(7.0, 60_000.0))
    load.guests["huge"] = huge  # type: ignore[index]
    move = decide(load, (), NOW_S).move
    assert move is not None
    assert (move.guest, move.source, move.target) == ("right", "n1", "n3")


def test_no_host_gets_crowded_by_a_move_even_at_the_guests_peak() -> None:
    target = even(6, 1.0, "t")
    assert decide(loaded(CROWDED, target), (), NOW_S).move is not None
    answer = decide(loaded(CROWDED, target, peak=3.0), (), NOW_S)
    assert (answer.move, answer.reason) == (None, decision.FULL)


def test_if_all_hosts_are_crowded_nothing_moves() -> None:
    load = loaded(CROWDED, even(10, 1.0, "h"), even(10, 0.95, "i"))
    assert decide(load, (), NOW_S).reason == decision.FULL


def test_a_guest_that_costs_more_than_it_helps_stays() -> None:
    load = loaded({"only": 9.3}, {}, memory=45_000, waits={"n1": WAITS})
    assert decide(load, (), NOW_S).reason == decision.FULL  # n2 would be as crowded
    load = loaded({"a": 4.2, "b": 4.1}, {}, memory=45_000, waits={"n1": WAITS})
    assert decide(load, (), NOW_S).reason == decision.SMALL


def test_short_memory_moves_a_guest_too() -> None:
    load = loaded(even(24, 0.1), {})
    assert decide(load, (), NOW_S).move is None
    host = load.hosts["n1"]._replace(waits=Pair(0.0, 0.3))
    move = decide(load._replace(hosts={**load.hosts, "n1": host}), (), NOW_S).move
    assert move is not None
    assert move.target == "n2"


@pytest.mark.parametrize(
    ("past", "reason"),
    [
        ([Past(NOW_S - 23 * HOUR_S, name) for name in CROWDED], decision.PAUSED),
        ([Past(NOW_S - 23 * HOUR_S, "x", has_failed=True)], decision.FAILED),
        ([Past(NOW_S - 60.0, f"x{n}") for n in range(4)], decision.BUDGET),
        ([Past(NOW_S - 25 * HOUR_S, name, has_failed=True) for name in CROWDED], ""),
    ],
    ids=["a pause for each guest", "none after a failure", "few in an hour", "a day"],
)
def test_earlier_moves_count_for_a_day(past: list[Past], reason: str) -> None:
    answer = decide(loaded(CROWDED, {}), past, NOW_S)
    assert (answer.move is None, answer.reason) == (bool(reason), reason)


def test_what_was_refused_is_not_proposed_again() -> None:
    load = loaded(CROWDED, {}, {})
    held: set[tuple[str, str]] = set()
    while move := decide(load, (), NOW_S, held).move:
        assert (move.guest, move.target) not in held
        held.add((move.guest, move.target))
    assert len(held) == 20
    assert decide(load, (), NOW_S, held).reason == decision.REFUSED


def test_spreading_fills_a_host_that_has_come_back_and_then_stops() -> None:
    load = loaded(even(3, 1.0, "a"), even(3, 1.0, "b"), {}, memory=20_000)
    assert decision.unused(load) == {"n3"}
    assert decide(load, (), NOW_S).move is None
    limits = decision.spreading(load)
    count = 0
    while move := decide(load, (), NOW_S, limits=limits).move:
        load, count = load.moved(move.guest, move.target), count + 1
    assert count == 2
    assert {host.needs.cpu for host in load.hosts.values()} == {2.0}
