"""Random clusters whose guests are busy, in virtual time.

Guests have the loads that people report: even, by day, a backup each night, short
peaks. Hosts share their processors evenly, and count as the kernel does. Instead of
Pacemaker's forecast, simple sums say whether a move keeps the rules.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

from vmha.heartbeat.nodes.balance.counters import Counted, Reading

if TYPE_CHECKING:
    from random import Random

    Places = dict[str, str]

MINUTES = 1440
SIZES = ((4, 16384), (8, 32768), (16, 65536), (32, 131072))
FENCING = "[[{{agent: fence_vmha_ipmi, ip: 10.0.9.{}, password_file: /etc/bmc}}]]"


class Guest(NamedTuple):
    """A guest with its load: shares of its processors, and minutes of the day."""

    cpus: int
    memory_mib: int
    even: float
    by_day: float
    at_night: float
    night: tuple[int, int]
    peaks: frozenset[int]

    def wants(self, minute: int) -> float:
        """Return how many processors it would use now."""
        day = max(0.0, -math.cos(2 * math.pi * (minute % MINUTES) / MINUTES))
        begin, end = self.night
        share = self.even + self.by_day * day
        share += self.at_night * (begin <= minute % MINUTES < end)
        return self.cpus * min(1.0, share + (minute // 10 in self.peaks))


class Loaded:
    """One cluster; ``pass_time`` lets its guests work and its kernels count."""

    def __init__(self, random: Random) -> None:
        count = random.randint(2, 7)
        self.hosts = {f"n{n + 1}": random.choice(SIZES) for n in range(count)}
        self.guests: dict[str, Guest] = {}
        self.apart: dict[str, str] = {}
        self.places: Places = {}
        self.minute = random.randrange(MINUTES)
        self._waited = dict.fromkeys(self.hosts, 0.0)
        self._busy = dict.fromkeys(self.hosts, 0.0)
        self._counted: dict[str, Counted] = {}
        self._fill(random)

    def _fill(self, random: Random) -> None:
        """Place guests on hosts at random, so that some are crowded."""
        favourite = random.choice([*self.hosts, ""])
        for number in range(random.randint(4, 7 * len(self.hosts))):
            name = f"g{number}"
            self.guests[name] = _guest(random)
            other = f"g{number - 1}"
            if number % 5 == 4 and other in self.guests and random.random() < 0.5:
                self.apart.update({name: other, other: name})
            fitting = [
                node for node in self.hosts if self._fits(name, node, self.places)
            ]
            if not fitting:
                del self.guests[name]
                self.apart.pop(self.apart.pop(name, ""), "")
                continue
            is_favoured = favourite in fitting and random.random() < 0.5
            self.places[name] = favourite if is_favoured else random.choice(fitting)
            self._counted[name] = Counted(0.0, 0.0)

    def _fits(self, guest: str, node: str, places: Places) -> bool:
        """Return whether a host has memory for a guest, and no rule is broken."""
        if places.get(self.apart.get(guest, "")) == node:
            return False
        here = (one for one, at in places.items() if at == node and one != guest)
        used = sum(self.guests[one].memory_mib for one in here)
        return used + self.guests[guest].memory_mib <= self.hosts[node][1]

    def pass_time(self, minutes: int) -> None:
        """Let guests run; where they want more than there is, they wait."""
        seconds = 60.0 * minutes
        wanted = {name: one.wants(self.minute) for name, one in self.guests.items()}
        for node, (cpus, _) in self.hosts.items():
            here = [name for name, at in self.places.items() if at == node]
            share = min(1.0, cpus / max(0.01, sum(wanted[name] for name in here)))
            for name in here:
                ran_s, waited_s, _ = self._counted[name]
                runs_s = wanted[name] * share * seconds
                waits_s = wanted[name] * (1 - share) * seconds
                self._counted[name] = Counted(ran_s + runs_s, waited_s + waits_s)
                self._busy[node] += runs_s
                self._waited[node] += waits_s
        self.minute += minutes

    @property
    def waited_s(self) -> float:
        """How long all guests have waited for a processor."""
        return sum(self._waited.values())

    def round(self) -> dict[str, Reading]:
        """Return what the nodes say."""
        found = {}
        for node, (cpus, memory_mib) in self.hosts.items():
            here = {n: self._counted[n] for n, at in self.places.items() if at == node}
            used = sum(self.guests[name].memory_mib for name in here)
            up_s = 60.0 * self.minute
            found[node] = Reading(
                up_s, cpus, self._busy[node], memory_mib, used, 0.0, here
            )
        return found

    def allows(self, guest: str, target: str) -> bool:
        """Return whether the rules hold after a move, and no loss costs more guests."""
        if not self._fits(guest, target, self.places):
            return False
        return self.lost({**self.places, guest: target}) <= self.lost(self.places)

    def lost(self, places: Places) -> set[str]:
        """Return the guests that would stay down after the loss of any one host."""
        down = set()
        used = dict.fromkeys(self.hosts, 0)
        for guest, node in places.items():
            used[node] += self.guests[guest].memory_mib
        for lost in self.hosts:
            free = {n: has[1] - used[n] for n, has in self.hosts.items() if n != lost}
            new: Places = {}
            homeless = [guest for guest, node in places.items() if node == lost]
            for guest in sorted(homeless, key=lambda g: -self.guests[g].memory_mib):
                size, other = self.guests[guest].memory_mib, self.apart.get(guest, "")
                beside = new.get(other, places.get(other))
                fitting = (n for n in free if free[n] >= size and n != beside)
                node = next(fitting, "")
                if node:
                    free[node] -= size
                    new[guest] = node
                else:
                    down.add(guest)
        return down

    def is_lawful(self) -> bool:
        """Return whether every host has enough memory, and no rule is broken."""
        places = self.places
        return all(self._fits(guest, node, places) for guest, node in places.items())

    def file(self) -> str:
        """Return the cluster file of this cluster."""
        lines = ["cluster: {name: loaded}", "nodes:"]
        for number, (node, (cpus, memory_mib)) in enumerate(self.hosts.items(), 1):
            # Processors are shared: only memory limits what Pacemaker places.
            room = f"{{cpu: {64 * cpus}, memory_mib: {memory_mib}}}"
            device = FENCING.format(number)
            lines.append(f"  {node}: {{capacity: {room}, fencing: {device}}}")
        lines.append("guests:")
        for name, one in self.guests.items():
            size = f"cpu: {one.cpus}, memory_mib: {one.memory_mib}"
            lines.append(f"  {name}: {{{size}, runs_on: {self.places[name]}}}")
        pairs = {tuple(sorted(two)) for two in self.apart.items()}
        rules = [f"  - {{spread: [{', '.join(two)}]}}" for two in sorted(pairs)]
        return "\n".join([*lines, *(["rules:", *rules] if rules else []), ""])


def _guest(random: Random) -> Guest:
    cpus = random.choice((1, 2, 2, 4, 8))
    begin = random.randrange(0, 300, 10)
    kind = random.choice(("idle", "even", "day", "night", "peaks"))
    busy = random.uniform(0.3, 1.0)
    return Guest(
        cpus,
        cpus * random.choice((1024, 2048, 4096)),
        busy if kind == "even" else random.uniform(0.01, 0.2),
        busy if kind == "day" else 0.0,
        busy if kind == "night" else 0.0,
        (begin, begin + random.randrange(10, 180, 10)),
        frozenset(random.sample(range(600), 40)) if kind == "peaks" else frozenset(),
    )
