"""Which host sleeps or wakes next, and why. Pure.

Called by the timer every minute, and by a person. Hosts sleep only while nothing is
wrong: every other node is online, and the rest carries the load also if its largest
host dies. At the first doubt all of them wake; those that are not needed sleep again
later. That cannot go on for ever: a host stays awake for AWAKE_S, and for RESTLESS_S if
it had slept for less than ASLEEP_S.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from vmha.heartbeat.cluster.sleepers import ASLEEP, AWAKE, FAILED, OFF_ON_PURPOSE, Rest
from vmha.heartbeat.nodes.balance.load import Load, Pair
from vmha.heartbeat.operation.refusal import ONLINE

HOUR_S = 3600.0
AWAKE_S = 2 * HOUR_S
ASLEEP_S = 6 * HOUR_S
RESTLESS_S = 24 * HOUR_S
PROOF_S = 7 * 24 * HOUR_S
"""A host that has slept for so long proves that it can be woken."""
FULL = Pair(0.8, 0.9)
"""All wake if the rest would be filled above this without its largest host."""
CALM = Pair(0.6, 0.8)
"""A host sleeps if the rest stays below this without its largest host."""
MEASURED = 3
"""So many measurements in a row must agree before a host sleeps."""
STANDBY = "standby"
LOST = ("offline", "unclean")

SLEEP, WAKE, ADMIT, GIVE_UP, NOTHING = "sleep", "wake", "admit", "give-up", ""
"""What is to be done with some hosts. ADMIT: they are members, and may take guests."""

NODE_LOST, UNCOVERED, BUSY, PROOF = "node-lost", "uncovered", "busy", "proof"
BACK, LATE, SPARE = "back", "late", "spare"
UNREST, QUORUM, PAUSED, REFUSED = "unrest", "quorum", "paused", "refused"
MEASURES = "measures"


class Host(NamedTuple):
    """A node: its state in a word, and what ``vmha power`` has last done with it.

    ``is_emptied``: its guests have left so that it can sleep, or are about to, and it
    was not given back to them yet.
    """

    word: str = ONLINE
    rest: Rest = Rest()
    is_emptied: bool = False

    @property
    def needs_admission(self) -> bool:
        """Return whether it is emptied, or its wake-up was killed at the last write."""
        is_outdated = self.word == ONLINE and self.rest.state in OFF_ON_PURPOSE
        return self.is_emptied or is_outdated


class PowerFacts(NamedTuple):
    """What the decision is made from.

    ``is_covered``: by Pacemaker's forecast the loss of a node leaves no guest down, and
    one more guest has room; None if it was not asked now. ``loads`` were measured one
    after the other, since guests have moved for the last time. ``most`` hosts may sleep
    at once.
    """

    hosts: Mapping[str, Host]
    now_s: float
    most: int
    is_covered: bool | None = None
    loads: Sequence[Load] = ()


class PowerDecision(NamedTuple):
    """What is to be done with which hosts, and the code of the reason."""

    what: str
    hosts: tuple[str, ...]
    reason: str


def decide(known: PowerFacts, held: Collection[str] = ()) -> PowerDecision:
    """Return what to do next; the hosts ``held`` do not sleep.

    Something speaks against it that is asked only when their turn comes.
    """
    asleep = tuple(name for name, one in known.hosts.items() if one.word == ASLEEP)
    if asleep and any(one.word in LOST for one in known.hosts.values()):
        return PowerDecision(WAKE, asleep, NODE_LOST)  # before all that may wait
    return _woken(known) or _needed(known) or _spare(known, held)


def _woken(known: PowerFacts) -> PowerDecision | None:
    """Return what to do with a host that has booted, or should have."""
    for name, host in known.hosts.items():
        is_ours = host.needs_admission and host.rest.state != FAILED
        if is_ours and host.word in (STANDBY, ONLINE):
            return PowerDecision(ADMIT, (name,), BACK)
        if host.rest.is_late(known.now_s) and host.word in LOST:
            return PowerDecision(GIVE_UP, (name,), LATE)
    return None


def _needed(known: PowerFacts) -> PowerDecision | None:
    """Return which hosts have to wake although all others are there."""
    hosts = known.hosts
    asleep = {n: one.rest.since_s for n, one in hosts.items() if one.word == ASLEEP}
    if not asleep:
        return None
    everybody = tuple(asleep)
    if known.is_covered is False:
        return PowerDecision(WAKE, everybody, UNCOVERED)
    if known.loads and not carries(known.loads[-1], FULL):
        return PowerDecision(WAKE, everybody, BUSY)
    first = min(asleep, key=lambda name: (asleep[name], name))
    is_calm = all(one.word in (ONLINE, ASLEEP) for one in hosts.values())
    if is_calm and known.now_s - asleep[first] >= PROOF_S:
        return PowerDecision(WAKE, (first,), PROOF)
    return None


def _spare(known: PowerFacts, held: Collection[str]) -> PowerDecision:
    """Return the host that can sleep, or why there is none."""
    hosts = known.hosts
    if any(one.word not in (ONLINE, ASLEEP) for one in hosts.values()):
        return PowerDecision(NOTHING, (), UNREST)
    if sum(one.word == ASLEEP for one in hosts.values()) >= known.most:
        return PowerDecision(NOTHING, (), QUORUM)
    rested = [
        name
        for name, one in hosts.items()
        if one.word == ONLINE
        and one.rest.state == AWAKE
        and one.rest.until_s <= known.now_s
    ]
    if not rested:
        return PowerDecision(NOTHING, (), PAUSED)
    if len(known.loads) < MEASURED:
        return PowerDecision(NOTHING, (), MEASURES)
    able = [n for n in rested if all(carries(one, CALM, n) for one in known.loads)]
    left = [(_memory(known.loads[-1], n), n) for n in able if n not in held]
    if left:
        return PowerDecision(SLEEP, (min(left)[1],), SPARE)
    return PowerDecision(NOTHING, (), REFUSED if able else BUSY)


def _memory(load: Load, host: str) -> float:
    """Return how much memory has to be copied until a host is empty."""
    return sum(one.needs.memory for one in load.guests.values() if one.node == host)


def carries(load: Load, limits: Pair, without: str = "") -> bool:
    """Return whether the awake hosts stay below the limits if the largest one dies.

    ``without`` is one that sleeps as well; its guests then run on the others.
    """
    left = [host.has for name, host in load.hosts.items() if name != without]
    for at, most in enumerate(limits):
        needed = sum(host.needs[at] for host in load.hosts.values())
        sizes = [has[at] for has in left]
        if not sizes or needed > most * (sum(sizes) - max(sizes)):
            return False
    return True


def pause_s(rest: Rest, now_s: float) -> float:
    """Return how long a host stays awake that wakes now, or never fell asleep."""
    has_slept = rest.state == ASLEEP and now_s - rest.since_s >= ASLEEP_S
    return AWAKE_S if has_slept else RESTLESS_S
