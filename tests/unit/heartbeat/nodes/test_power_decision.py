"""Which host sleeps or wakes next: every reason once."""

from __future__ import annotations

import pytest

from vmha.heartbeat.cluster.sleepers import ASLEEP, AWAKE, FAILED, NEVER, WAKING, Rest
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.nodes.balance.load import GuestLoad, Load, Pair
from vmha.heartbeat.nodes.balance.load import Host as Loaded
from vmha.heartbeat.nodes.power import decision
from vmha.heartbeat.nodes.power.decision import (
    ADMIT,
    GIVE_UP,
    NOTHING,
    SLEEP,
    WAKE,
    Host,
    PowerDecision,
    PowerFacts,
    decide,
)
from vmha.heartbeat.nodes.power.proposal import most

NOW_S = 1e9
HOUR_S = 3600.0
SLEEPS = Host("asleep", Rest(ASLEEP, NOW_S - HOUR_S), is_emptied=True)


def load(share: float, *names: str) -> Load:
    """Return equal hosts, filled to this share; the first ones have more guests."""
    has = Pair(10.0, 1000.0)
    needs = Pair(10.0 * share, 1000.0 * share)
    guests = {
        f"{name}-{number}": GuestLoad(name, Pair(0.1, 10.0), Pair(0.1, 10.0))
        for at, name in enumerate(names)
        for number in range(9 - at)
    }
    return Load({name: Loaded(has, needs) for name in names}, guests)


def known(share: float = 0.2, most: int = 1, **changed: Host) -> PowerFacts:
    """Return five idle hosts, but for those that are named."""
    hosts = {**{f"n{number}": Host() for number in range(1, 6)}, **changed}
    awake = [name for name, one in hosts.items() if one.word == "online"]
    return PowerFacts(hosts, NOW_S, most, None, [load(share, *awake)] * 3)


def test_the_host_with_the_least_to_move_goes_to_sleep() -> None:
    assert decide(known()) == PowerDecision(SLEEP, ("n5",), decision.SPARE)
    assert decide(known(), held=["n5"]).hosts == ("n4",)


@pytest.mark.parametrize(
    ("now", "reason"),
    [
        (known(n5=SLEEPS), decision.QUORUM),
        (known(n2=Host("offline")), decision.UNREST),
        (known(n2=Host("standby")), decision.UNREST),
        (known(most=2, n5=SLEEPS._replace(word="waking")), decision.UNREST),
        (known()._replace(loads=[load(0.2, "n1", "n2")]), decision.MEASURES),
        (known(0.4), decision.BUSY),
        (
            known()._replace(
                loads=[load(s, *known().hosts) for s in (0.1, 0.4, 0.1, 0.1)]
            ),
            decision.BUSY,
        ),
        (
            known()._replace(
                hosts={
                    "n1": Host(rest=Rest(AWAKE, NOW_S - 60, NOW_S + 60)),
                    "n2": Host(rest=Rest(NEVER)),
                    "n3": Host(rest=Rest(FAILED)),
                }
            ),
            decision.PAUSED,
        ),
    ],
)
def test_nobody_goes_to_sleep(now: PowerFacts, reason: str) -> None:
    assert decide(now) == PowerDecision(NOTHING, (), reason)


OLD = SLEEPS._replace(rest=Rest(ASLEEP, NOW_S - decision.PROOF_S))


@pytest.mark.parametrize(
    ("now", "answer"),
    [
        (known(n5=SLEEPS, n1=Host("unclean")), decision.NODE_LOST),
        (known(n5=SLEEPS, n1=Host("offline")), decision.NODE_LOST),
        (known(n5=SLEEPS)._replace(is_covered=False), decision.UNCOVERED),
        (known(0.7, n5=SLEEPS), decision.BUSY),
        (known(n5=OLD), decision.PROOF),
    ],
)
def test_a_host_wakes(now: PowerFacts, answer: str) -> None:
    assert decide(now) == PowerDecision(WAKE, ("n5",), answer)


def test_all_wake_if_they_are_needed_and_one_to_prove_that_it_can() -> None:
    assert decide(known(most=2, n4=SLEEPS, n5=OLD)).hosts == ("n5",)
    lost = known(most=2, n1=Host("unclean"), n4=SLEEPS, n5=OLD)
    assert decide(lost).hosts == ("n4", "n5")


def test_a_lost_node_comes_first() -> None:
    """To let a host in may have to wait for another operation."""
    booted = Host("standby", Rest(WAKING, NOW_S - 60), is_emptied=True)
    now = known(n1=Host("unclean"), n4=booted, n5=SLEEPS)
    assert decide(now) == PowerDecision(WAKE, ("n5",), decision.NODE_LOST)


def test_a_host_that_has_booted_takes_guests_whoever_switched_it_on() -> None:
    for state in (WAKING, ASLEEP, AWAKE):
        host = Host("standby", Rest(state, NOW_S - 60), is_emptied=True)
        assert decide(known(n5=host)) == PowerDecision(ADMIT, ("n5",), decision.BACK)


def test_a_host_whose_way_to_sleep_was_interrupted_gets_its_guests_back() -> None:
    for word in ("online", "standby"):
        host = Host(word, is_emptied=True)
        assert decide(known(n5=host)) == PowerDecision(ADMIT, ("n5",), decision.BACK)


def test_a_host_that_does_not_wake_is_given_up_once() -> None:
    late = Host("offline", Rest(WAKING, NOW_S - HOUR_S), is_emptied=True)
    assert decide(known(n5=late)) == PowerDecision(GIVE_UP, ("n5",), decision.LATE)
    failed = late._replace(rest=Rest(FAILED, NOW_S))
    assert decide(known(n5=failed)).what == NOTHING
    back = failed._replace(word="standby")
    assert decide(known(n5=back)).what == NOTHING, "until somebody wakes it"


def test_a_host_that_slept_too_briefly_stays_awake_for_longer() -> None:
    briefly, long = Rest(ASLEEP, NOW_S - HOUR_S), Rest(ASLEEP, NOW_S - 8 * HOUR_S)
    assert decision.pause_s(briefly, NOW_S) == decision.RESTLESS_S
    assert decision.pause_s(long, NOW_S) == decision.AWAKE_S


@pytest.mark.parametrize(
    ("nodes", "votes", "sleepers"),
    [
        (2, Quorum(two_node=True), 0),
        (3, Quorum(), 0),
        (4, Quorum(), 0),
        (5, Quorum(), 1),
        (7, Quorum(), 2),
        (4, Quorum(qdevice=True), 1),
    ],
)
def test_those_awake_keep_quorum_after_one_more_loss(
    nodes: int, votes: Quorum, sleepers: int
) -> None:
    assert most(votes, nodes) == sleepers
