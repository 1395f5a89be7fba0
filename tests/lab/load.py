"""Answers of ``vmha load`` for the page's tests, made of the api's own types."""

import math
import random
import time

from vmha.heartbeat.api.load import Load, Past, Present
from vmha.heartbeat.load import series
from vmha.heartbeat.load.rates import Rates
from vmha.heartbeat.text.sizes import GIB, KIB, MIB


def present(places, nodes=(), unknown=None):
    """``places`` has the node of each running guest, ``unknown`` reasons by node."""
    unknown = unknown or {}

    def load(name, node, gib):
        chance = random.Random(name)
        rates = _rates(chance.random(), chance, gib)
        uptime_s = chance.randrange(600, 3_000_000)
        return Load(node) if node in unknown else Load(node, uptime_s, rates)

    return Present(
        {n: load(n, n, 64) for n in sorted({*nodes, *places.values(), *unknown})},
        {guest: load(guest, node, 4) for guest, node in places.items()},
        unknown,
    ).as_json()


def history(name="web1", period="hour", nodes=("n1", "n2", "n3"), unknown=None):
    """It stays on each node equally long; a gap begins at 60 % of the period."""
    steps = series.PERIODS[period]
    _, end_s = series.window(steps, time.time())
    chance = random.Random(name)
    rows = {node: [] for node in nodes}
    for index in range(steps.steps):
        phase = index / steps.steps
        if nodes and not 0.6 <= phase < 2 / 3:
            at_s = end_s - (steps.steps - 1 - index) * steps.step_s
            row = series.Row(at_s, 1, _rates(phase, chance, 4))
            rows[nodes[int(phase * len(nodes))]].append(row)
    merged = series.merged(rows, steps, end_s)
    return Past(name, period, merged, unknown or {}).as_json()


def _rates(phase, chance, gib):
    busy = 0.3 + 0.2 * math.sin(11 * phase) + 0.2 * chance.random() ** 4
    return Rates(
        cpus=gib // 2,
        cpu_percent=round(100 * busy, 1),
        memory_bytes=round(gib * GIB * (0.4 + 0.4 * ((phase + 0.35) % 1))),
        memory_total_bytes=gib * GIB,
        read_bytes_s=round(MIB * (0.5 + 9 * chance.random() ** 30)),
        written_bytes_s=round(8 * MIB * busy),
        received_bytes_s=round(300 * KIB * busy),
        sent_bytes_s=round(1200 * KIB * busy),
    )
