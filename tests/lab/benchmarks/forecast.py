"""How long ``vmha plan`` takes for all single failures of a large cluster.

Most of it is Pacemaker's own scheduler, whose processor time is shown beside. The
promise is made for two processors that have nothing else to do.
"""

from __future__ import annotations

import io
import os
import random
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams

SEED = 2126
HEADING = ["nodes", "guests", "seconds", "promised", "crm_simulate, CPU s", "own CPU s"]


class Timing(NamedTuple):
    """What was measured of one cluster."""

    nodes: int
    guests: int
    took_s: float
    promised_s: float
    scheduler_s: float
    own_s: float

    @property
    def is_kept(self) -> bool:
        """Whether it took no longer than is promised."""
        return self.took_s <= self.promised_s


def measured(nodes: int, guests: int, promised_s: float) -> Timing:
    """Time one plan, as the command makes it."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "vmha.yaml"
        path.write_text(cluster_file(nodes, guests), encoding="utf-8")
        before, began_s = os.times(), time.monotonic()
        out = io.StringIO()
        code = run(["plan", str(path), "--json"], Streams(out, out, {}))
        took_s, after = time.monotonic() - began_s, os.times()
    if code not in (0, 1):
        raise RuntimeError(out.getvalue())
    children_s = after.children_user - before.children_user
    own_s = after.user - before.user
    return Timing(nodes, guests, took_s, promised_s, children_s, own_s)


def row(timing: Timing) -> list[str]:
    """Return one row of the table."""
    seconds = [f"{value:.1f}" for value in timing[2:]]
    return [str(timing.nodes), str(timing.guests), *seconds]


def cluster_file(nodes: int, guests: int) -> str:
    """Return a cluster file, two thirds full, with rules between a fifth of them."""
    chance = random.Random(SEED)
    room = f"{{cpu: {4 * guests // nodes}, memory_mib: {6000 * guests // nodes}}}"
    lines = ["cluster: {name: large}", "nodes:"]
    for n in range(nodes):
        device = f"{{agent: fence_vmha_ipmi, ip: 10.0.9.{n}, password_file: /b}}"
        lines.append(f"  n{n:02}: {{capacity: {room}, fencing: [[{device}]]}}")
    lines.append("guests:")
    for g in range(guests):
        size = f"cpu: {chance.choice([1, 1, 2, 4])}, memory_mib: "
        size += str(chance.choice([1024, 2048, 4096, 8192]))
        place = f"runs_on: n{g % nodes:02}, priority: {chance.choice([1, 2, 3])}"
        lines.append(f"  g{g:04}: {{{size}, {place}}}")
    lines.append("rules:")
    for _ in range(guests // 10):
        one, other = chance.sample(range(guests), 2)
        lines.append(f"  - {{spread: [g{one:04}, g{other:04}]}}")
    return "\n".join([*lines, ""])
