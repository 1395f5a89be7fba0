"""The steps of each round. They depend on the seed and the shape alone."""

from __future__ import annotations

import random
from itertools import islice
from typing import NamedTuple

GUESTS = ("db1", "db2", "db3")
FAULTS_A_ROUND, COMMANDS_A_ROUND = 3, 4
KILLED_SHARE = 0.4


class Step(NamedTuple):
    """A fault that lasts ``for_s``, or a command that is killed then (0: never).

    ``host`` may be a guest's name, for the host that has it at that moment.
    """

    at_s: float
    kind: str
    host: str
    guest: str = GUESTS[0]
    for_s: float = 0.0


def rounds(seed, shape):
    """Yield the steps of one round after the other, without end."""
    dice = random.Random(seed)
    faults = _dealt(shape.faults, dice)
    commands = _dealt(shape.commands, dice)

    def step(kind, at_s, for_s):
        host = dice.choice([*shape.hosts, *shape.guests])
        guest = dice.choice(shape.guests)
        return Step(at_s * shape.slowness, kind, host, guest, for_s * shape.slowness)

    while True:
        steps = []
        for kind in islice(faults, FAULTS_A_ROUND):
            steps.append(step(kind, dice.randint(15, 35), dice.randint(10, 50)))
        for kind in islice(commands, COMMANDS_A_ROUND):
            is_killed = dice.random() < KILLED_SHARE
            # Up to 16 s, and mostly early: most commands are short.
            for_s = round((dice.randint(4, 32) / 8) ** 2, 2) if is_killed else 0
            steps.append(step(kind, dice.randint(0, 30), for_s))
        yield sorted(steps)


def _dealt(kinds, dice):
    """Yield every kind once before any comes again."""
    while True:
        yield from dice.sample(kinds, len(kinds))
