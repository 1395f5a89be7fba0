"""Weeks of random load on random clusters: hosts sleep, and are there when needed.

The timer's way is played through every five minutes, with a simple sum in the place of
Pacemaker's forecast. Hosts take ten minutes to boot, and sometimes one dies.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from random import Random

import pytest

from vmha.heartbeat.cluster.sleepers import ASLEEP, AWAKE, WAKING, Rest
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.nodes.balance.load import Host as Loaded
from vmha.heartbeat.nodes.balance.load import Load, Pair
from vmha.heartbeat.nodes.power import decision
from vmha.heartbeat.nodes.power.decision import Host, PowerFacts, decide
from vmha.heartbeat.nodes.power.proposal import most

CLUSTERS, MANY = 4, 100
STEP_S, DAY_S, DAYS = 300.0, 86_400.0, 10
BOOT_S, REPAIR_S = 600.0, 7200.0
ROOMY = 0  # a seed with spare hosts: a few random clusters may all be too small or busy
HAS = Pair(32.0, 256.0)


class Cluster:
    """Equal hosts under one load, which rises and falls with the day."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.names = [f"n{number}" for number in range(self.random.randint(3, 12))]
        self.hosts = {name: Host() for name in self.names}
        self.now_s = 1e9
        self.dead: dict[str, float] = {}
        self.least = self.random.uniform(0.05, 0.4)
        self.more = self.random.uniform(0.0, 0.4)
        self.loads: list[Load] = []
        self.slept: dict[str, list[tuple[float, float]]] = {n: [] for n in self.names}
        self.asleep_s = 0.0

    def share(self) -> float:
        """Return how much of all hosts together is needed."""
        day = math.sin(2 * math.pi * self.now_s / DAY_S)
        return self.least + self.more * (1 + day) / 2 + self.random.uniform(0, 0.01)

    def pass_time(self) -> None:
        """Let hosts boot, die and be repaired; measure what the others do."""
        self.now_s += STEP_S
        for name, host in self.hosts.items():
            since_s = self.now_s - host.rest.since_s
            if host.word == "waking" and since_s >= BOOT_S:
                self.hosts[name] = host._replace(word="standby")
            if self.dead.get(name, math.inf) <= self.now_s:
                del self.dead[name]
                self.hosts[name] = Host(rest=host.rest)
        if not self.dead and self.random.random() < 0.0005:
            name = self.random.choice(self.awake())
            self.dead[name] = self.now_s + REPAIR_S
            self.hosts[name] = self.hosts[name]._replace(word="offline")
        awake = self.awake()
        part = self.share() * len(self.names) / len(awake)
        needs = Pair(HAS.cpu * part, HAS.memory * part)
        if self.loads and self.loads[-1].hosts.keys() != set(awake):
            self.loads = []
        load = Load({name: Loaded(HAS, needs) for name in awake}, {})
        self.loads = [*self.loads, load][-decision.MEASURED :]

    def awake(self) -> list[str]:
        return [name for name, one in self.hosts.items() if one.word == "online"]

    def act(self, answer: decision.PowerDecision) -> None:
        for name in answer.hosts:
            rest, now_s = self.hosts[name].rest, self.now_s
            if answer.what == decision.SLEEP:
                self.hosts[name] = Host("asleep", Rest(ASLEEP, now_s), is_emptied=True)
            elif answer.what == decision.WAKE:
                self.slept[name].append((rest.since_s, now_s))
                until_s = now_s + decision.pause_s(rest, now_s)
                woken = Rest(WAKING, now_s, until_s)
                self.hosts[name] = Host("waking", woken, is_emptied=True)
            elif answer.what == decision.ADMIT:
                self.hosts[name] = Host(rest=Rest(AWAKE, now_s, rest.until_s))

    def check(self, seed: int) -> None:
        """The awake nodes carry the load without one more, and have quorum then."""
        words = [one.word for one in self.hosts.values()]
        count = words.count("asleep")
        self.asleep_s += count * STEP_S
        if count and not self.dead:
            left = len(self.awake()) - 1
            assert 2 * left > len(words), f"seed {seed}: no quorum after a failure"
            assert self.share() * len(words) <= left, f"seed {seed}: no room"
        assert not (count and self.dead), f"seed {seed}: asleep while a node is lost"


def play(seed: int) -> Cluster:
    cluster = Cluster(seed)
    sleepers = most(Quorum(), len(cluster.names))
    for _ in range(round(DAYS * DAY_S / STEP_S)):
        cluster.pass_time()
        hosts = dict(cluster.hosts)
        known = PowerFacts(hosts, cluster.now_s, sleepers, None, cluster.loads)
        cluster.act(decide(known))
        cluster.check(seed)
    return cluster


def check(seeds: Sequence[int], figures: list[str]) -> None:
    asleep_s = hosts = 0.0
    for seed in seeds:
        cluster = play(seed)
        asleep_s += cluster.asleep_s
        hosts += len(cluster.names)
        for name, spans in cluster.slept.items():
            for (fell_s, woke_s), (again_s, _) in zip(spans, spans[1:]):
                assert woke_s - fell_s <= decision.PROOF_S + STEP_S
                is_brief = woke_s - fell_s < decision.ASLEEP_S
                least_s = decision.RESTLESS_S if is_brief else decision.AWAKE_S
                assert again_s - woke_s >= least_s, f"seed {seed}: {name} flaps"
    share = asleep_s / (hosts * DAYS * DAY_S)
    figures.append(f"power: {len(seeds)} clusters for {DAYS} days, {share:.0%} asleep")
    assert asleep_s


def test_hosts_sleep_and_are_there_when_they_are_needed(
    seed: int, figures: list[str]
) -> None:
    check([ROOMY, *range(seed, seed + CLUSTERS)], figures)


@pytest.mark.long
def test_the_same_on_a_hundred_clusters(seed: int, figures: list[str]) -> None:
    check(range(seed, seed + MANY), figures)
