"""What hosts and guests need, and how long they wait for it: smoothed, and pure.

Made from the counters of several rounds. Of the intervals between them the median
counts, so that a short peak moves nobody; a guest's highest interval is its peak, for
which a new host must have room. What a guest needs is the time that its processors ran
and the time that they waited: it would have used both.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from statistics import median
from typing import NamedTuple

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.nodes.balance.counters import Reading

    Round = Mapping[str, Reading]


class Pair(NamedTuple):
    """One figure for processors and one for memory: both amounts, or both shares."""

    cpu: float
    memory: float


class GuestLoad(NamedTuple):
    """A running guest, with what it needs, and the most that it needed for a while."""

    node: str
    needs: Pair
    peak: Pair


class Host(NamedTuple):
    """A node: what it has, and what its guests and everything else there need.

    ``waits``: for how much of the processors' time guests waited for one, and for how
    much of the time some process waited for memory.
    """

    has: Pair
    needs: Pair
    waits: Pair = Pair(0.0, 0.0)

    @property
    def shares(self) -> Pair:
        """The needs as shares of what there is; above 1 where it is not enough."""
        return Pair(self.needs.cpu / self.has.cpu, self.needs.memory / self.has.memory)

    def plus(self, more: Pair, sign: int = 1) -> Host:
        """Return the host with other needs."""
        cpu, memory = (a + sign * b for a, b in zip(self.needs, more))
        return self._replace(needs=Pair(max(0.0, cpu), max(0.0, memory)))


class Load(NamedTuple):
    """All hosts and guests, by their names, measured for ``measured_s`` seconds."""

    hosts: Mapping[str, Host]
    guests: Mapping[str, GuestLoad]
    measured_s: float = 0.0

    def moved(self, name: str, target: str) -> Load:
        """Return the load after a guest has moved."""
        guest = self.guests[name]
        hosts = {
            **self.hosts,
            guest.node: self.hosts[guest.node].plus(guest.needs, -1),
            target: self.hosts[target].plus(guest.needs),
        }
        guests = {**self.guests, name: guest._replace(node=target)}
        return self._replace(hosts=hosts, guests=guests)


def comparable(rounds: Sequence[Round]) -> Sequence[Round]:
    """Return the last rounds in which nothing moved, started, stopped or booted.

    Only they say how long guests wait where they are now.
    """
    start = len(rounds) - 1
    while start > 0 and _is_same(rounds[start - 1], rounds[start]):
        start -= 1
    return rounds[max(0, start) :]


def _is_same(before: Round, after: Round) -> bool:
    return before.keys() == after.keys() and all(
        old.up_s < after[node].up_s
        and old.guests.keys() == after[node].guests.keys()
        and all(
            one.ran_s <= after[node].guests[g].ran_s for g, one in old.guests.items()
        )
        for node, old in before.items()
    )


def of(rounds: Sequence[Round], memory_mib: Mapping[str, int]) -> Load:
    """Return the load in comparable rounds, two at least.

    ``memory_mib`` is how much each guest was given; without it counts what it has.
    """
    hosts: dict[str, Host] = {}
    guests: dict[str, GuestLoad] = {}
    for node, last in rounds[-1].items():
        readings = [one[node] for one in rounds]
        pairs = list(zip(readings, readings[1:]))
        hosts[node] = _host(pairs)
        for name, counted in last.guests.items():
            needed = [_needed(old, new, name) for old, new in pairs]
            size = float(memory_mib.get(name, 0) or counted.resident_mib)
            guests[name] = GuestLoad(
                node, Pair(median(needed), size), Pair(max(needed), size)
            )
    ends = [one[min(one)].up_s for one in (rounds[0], rounds[-1])]
    return Load(hosts, guests, ends[1] - ends[0])


def _needed(old: Reading, new: Reading, guest: str) -> float:
    before = old.guests[guest]
    after = new.guests[guest]
    needed_s = after.ran_s - before.ran_s + after.waited_s - before.waited_s
    return needed_s / (new.up_s - old.up_s)


def _host(pairs: Sequence[tuple[Reading, Reading]]) -> Host:
    last = pairs[-1][1]
    used = []
    waited = []
    stalled = []
    for old, new in pairs:
        seconds = new.up_s - old.up_s
        waited_s = sum(
            one.waited_s - old.guests[name].waited_s for name, one in new.guests.items()
        )
        used.append((new.busy_s - old.busy_s + waited_s) / seconds)
        waited.append(waited_s / seconds / new.cpus)
        stalled.append(((new.stalled_s or 0.0) - (old.stalled_s or 0.0)) / seconds)
    needed_mib = median(new.needed_mib for _, new in pairs)
    return Host(
        Pair(float(last.cpus), last.memory_mib),
        Pair(median(used), needed_mib),
        Pair(median(waited), median(stalled)),
    )
