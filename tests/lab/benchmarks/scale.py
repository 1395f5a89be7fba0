"""Wall time, processor time and peak memory of ``vmha plan``, ``check`` and ``status``.

Each command is a process that reads a saved CIB, with a terminal for its progress. The
processor time includes Pacemaker's tools. The memory is the largest sum of the resident
sets of all these processes, sampled 20 times a second.

A whole forecast of the large cluster takes half an hour of processor time. So ``check``
is interrupted after its first failure, and ``status`` finds a stand-in for a forecast.
"""

from __future__ import annotations

import os
import select
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from lab.benchmarks.forecast import cluster_file
from vmha.heartbeat.clusterfile.reading import read
from vmha.heartbeat.forecast import scheduler, state

SIZES, LARGE = ((3, 30), (8, 300)), (30, 3000)
HEADING = ["cluster", "command", "wall s", "CPU s", "peak MiB"]
SAMPLE_S = 0.05
VMHA = """
import sys
sys.path.insert(0, {source!r})
from vmha.heartbeat.command.main import main
from vmha.heartbeat.doctor import margin
margin.place = lambda _: {remembered!r}  # a saved CIB has no such place
{prelude}
sys.exit(main())
"""
STAND_IN = """
from unittest.mock import Mock
margin.Forecast = Mock()
margin.summed_up = lambda _, wanted: margin.Margin(0, wanted, "stand-in")
"""
CURRENT, OUTDATED = '"is_current": true', '"is_current": false'


class Cost(NamedTuple):
    """What one command took."""

    cluster: str
    command: str
    wall_s: float
    cpu_s: float
    peak_mib: float


class SavedCluster:
    """A CIB in a folder, and the commands that read it."""

    def __init__(self, folder: str, nodes: int, guests: int) -> None:
        self._name = f"{nodes} x {guests}"
        self._cib = Path(folder) / f"{nodes}.xml"
        file = self._cib.with_suffix(".yaml")
        file.write_text(cluster_file(nodes, guests), encoding="utf-8")
        self._cib.write_bytes(scheduler.written(state.of_file(read(str(file)))))

    def cost(
        self, command: str, expected: str, interrupt: bool = False, prelude: str = ""
    ) -> Cost:
        """Run the words before the comma; ``interrupt`` ends it at what is expected."""
        program = VMHA.format(
            source=str(Path(__file__).resolve().parents[2] / "path"),
            remembered=str(self._cib.with_suffix(".json")),
            prelude=prelude,
        )
        words = [*command.partition(",")[0].split(), "--json"]
        screen, terminal = os.openpty()
        before, began_s = os.times(), time.monotonic()
        shown, peak_mib = bytearray(), 0.0
        with subprocess.Popen(
            [sys.executable, "-I", "-c", program, *words],
            stdout=terminal,
            stderr=terminal,
            env={**os.environ, "CIB_file": str(self._cib)},
        ) as child:
            while child.poll() is None or select.select([screen], [], [], 0)[0]:
                if select.select([screen], [], [], SAMPLE_S)[0]:
                    shown += os.read(screen, 65536)
                peak_mib = max(peak_mib, _resident_mib(child.pid))
                if interrupt and expected.encode() in shown:
                    child.send_signal(signal.SIGTERM)
                    interrupt = False
        wall_s, after = time.monotonic() - began_s, os.times()
        os.close(screen)
        os.close(terminal)
        if expected.encode() not in shown:
            raise RuntimeError(f"{command}: no {expected!r} in {shown[-2000:]!r}")
        cpu_s = sum(after[2:4]) - sum(before[2:4])
        return Cost(self._name, command, wall_s, cpu_s, peak_mib)


def measured(with_large: bool) -> list[Cost]:
    """Run each command once on each cluster."""
    costs = []
    with tempfile.TemporaryDirectory() as folder:
        for nodes, guests in SIZES:
            cluster = SavedCluster(folder, nodes, guests)
            costs += [
                cluster.cost("plan", '"tolerates"'),
                cluster.cost("check", f"{nodes} of {nodes} failures"),
                cluster.cost("status, new forecast", CURRENT),
                cluster.cost("status, last forecast", CURRENT),
            ]
        if with_large:
            cluster = SavedCluster(folder, *LARGE)
            costs.append(cluster.cost("status, no forecast", OUTDATED))
            cluster.cost("status --forecast", CURRENT, prelude=STAND_IN)
            costs.append(cluster.cost("status, first line", "not yet compared", True))
            costs.append(cluster.cost("status, last forecast (a stand-in)", CURRENT))
            for done in (0, 1):
                progress = f"{done} of {LARGE[0]} failures"
                costs.append(cluster.cost(f"check, until {progress}", progress, True))
    return costs


def row(cost: Cost) -> list[str]:
    """Return one row of the table."""
    figures = f"{cost.wall_s:.1f} {cost.cpu_s:.1f} {cost.peak_mib:.0f}"
    return [cost.cluster, cost.command, *figures.split()]


def _resident_mib(pid: int) -> float:
    """Return the memory of a process and its descendants, 0 if it has ended."""
    try:
        pages = int(Path(f"/proc/{pid}/statm").read_bytes().split()[1])
        children = Path(f"/proc/{pid}/task/{pid}/children").read_bytes().split()
    except OSError:
        return 0.0
    own_mib = pages * os.sysconf("SC_PAGE_SIZE") / 2**20
    return own_mib + sum(_resident_mib(int(child)) for child in children)
