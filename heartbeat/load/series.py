"""The periods of the graphs, and one series from the rows of several hosts. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.heartbeat.load.rates import Rates

SETTLES_S = 45
"""A step that has just ended is stored by the timer's next round."""


class Period(NamedTuple):
    """So many averages, each of ``step_s`` seconds."""

    step_s: int
    steps: int


PERIODS = {"hour": Period(60, 60), "day": Period(300, 288), "month": Period(7200, 360)}


class Row(NamedTuple):
    """The step that ends at ``end_s``; the guest was there for ``share`` of it."""

    end_s: int
    share: float
    rates: Rates


class Move(NamedTuple):
    """From the step that begins at ``at_s``, the guest was mostly on ``target``."""

    at_s: int
    source: str
    target: str


class Series(NamedTuple):
    """For each step from ``start_s`` on: the node, None in a gap, and the load."""

    start_s: int
    step_s: int
    nodes: Sequence[str | None]
    rates: Sequence[Rates]

    @property
    def moves(self) -> list[Move]:
        """The changes of the node, also across a gap."""
        known = [(index, node) for index, node in enumerate(self.nodes) if node]
        return [
            Move(self.start_s + index * self.step_s, source, target)
            for (_, source), (index, target) in zip(known, known[1:])
            if source != target
        ]

    def values(self, quantity: str) -> list[float | None]:
        """Return one field of ``Rates`` for each step."""
        return [getattr(rates, quantity) for rates in self.rates]


def window(period: Period, now_s: float) -> tuple[int, int]:
    """Return the start and the end of the rows that ``merged`` needs."""
    end_s = int(now_s) // period.step_s * period.step_s
    return end_s - (period.steps + 1) * period.step_s, end_s


def merged(rows: Mapping[str, Sequence[Row]], period: Period, now_s: float) -> Series:
    """Join the hosts' rows; in a step that they share, each counts by its time."""
    steps: dict[int, dict[str, Row]] = {}
    for node, own in rows.items():
        for row in own:
            steps.setdefault(row.end_s, {})[node] = row
    start_s, end_s = window(period, now_s)
    if end_s in steps or now_s - end_s > SETTLES_S:
        start_s += period.step_s
    nodes = []
    rates = []
    for index in range(period.steps):
        hosts = steps.get(start_s + (index + 1) * period.step_s, {})
        shares = {node: row.share for node, row in hosts.items()}
        nodes.append(max(shares, key=shares.__getitem__, default=None))
        rates.append(_average(list(hosts.values())))
    return Series(start_s, period.step_s, nodes, rates)


def _average(rows: Sequence[Row]) -> Rates:
    averages = []
    for values in zip(*(row.rates for row in rows)):
        known = [(v, row.share) for v, row in zip(values, rows) if v is not None]
        whole = sum(share for _, share in known)
        total = sum(value * share for value, share in known)
        averages.append(round(total / whole, 1) if whole else None)
    return Rates(*averages)
