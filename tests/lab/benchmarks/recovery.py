"""``tests/bench recovery``: seconds from a fault until the guest executes again.

Both agents have their defaults and share one cluster. vmha's guests are one line of the
cluster file each; VirtualDomain's are what ``pcs resource create`` makes of ``config``.
"""

from __future__ import annotations

import json
import math
import random
import signal
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from statistics import median

from lab.benchmarks import table
from lab.checkout.builds import ROOT, built
from lab.images import mortal
from lab.recovery import away, staged

OURS, PEER = KITS = "vmha", "VirtualDomain"
KILLED, PANIC, HANG = "QEMU is killed", "the kernel panics", "the kernel hangs"
DISK, LOOP = "its disk is back after 60 s", "QEMU is killed a sixth time"
STANDBY = "its node goes on standby"
KINDS = {"a": {"linux": True}, "b": {"linux": True}, "disk": {"disk": True}}
AWAY_S, PATIENCE_S = 60, 300
PEER_MONITOR_S = 10  # a kill falls anywhere between two of these
PANIC_OF_KILLED = 2.0


def run(rounds, file):
    """Measure and print; 1 if a guest of vmha stays down, or a panic takes too long."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as folder:
        debs = list(built(ROOT, Path(folder)).values())
        with staged(debs) as stage:
            trials = Trials(stage)
            try:
                trials.play(rounds)
            finally:
                stage.lab.keep_logs(ROOT / "build/tests/logs/bench-recovery")
    medians = {key: median(times) for key, times in trials.seconds.items()}
    faults = (KILLED, PANIC, HANG, DISK, LOOP, STANDBY)
    rows = [(fault, *(_cell(medians[fault, kit]) for kit in KITS)) for fault in faults]
    ratio = medians[PANIC, OURS] / medians[KILLED, OURS]
    print(*table.lines([("seconds", *KITS), *rows], 1), sep="\n")
    print(f"panic: {ratio:.2f} of a killed QEMU (promised: at most {PANIC_OF_KILLED})")
    if file:
        measured = [
            {"fault": fault, "kit": kit, "seconds": None if math.isinf(one) else one}
            for (fault, kit), times in trials.seconds.items()
            for one in times
        ]
        file.write_text(json.dumps(measured, indent=2) + "\n")
    stays_down = any(math.isinf(medians[fault, OURS]) for fault in faults)
    return int(stays_down or ratio > PANIC_OF_KILLED)


def _cell(seconds):
    return f"down after {PATIENCE_S}" if math.isinf(seconds) else f"{seconds:.1f}"


class Trials:
    """``seconds`` has the times of each fault and kit; infinity if it stayed down."""

    def __init__(self, stage):
        self.stage = stage
        self.seconds = defaultdict(list)

    def play(self, rounds):
        stage = self.stage
        self._create()
        for kit in KITS:
            self._standby(kit)
        for _ in range(rounds):
            for kit in KITS:
                time.sleep(random.SystemRandom().uniform(0, PEER_MONITOR_S))
                self._await(KILLED, kit, "a", stage.kill(f"{kit}_a"))
            self._forget(f"{OURS}_a")
            self._await(PANIC, OURS, "a", stage.order(f"{OURS}_a", mortal.PANIC))
            self._forget(f"{OURS}_a")
        for kit in KITS:
            for _ in range(5):
                stage.awaited(f"{kit}_a", stage.kill(f"{kit}_a"))
            self._await(LOOP, kit, "a", stage.kill(f"{kit}_a"))
        self._slow_faults()

    def _create(self):
        stage = self.stage
        for suffix, kind in KINDS.items():
            stage.enter(f"{OURS}_{suffix}", **kind)
        # Dead kernels spin. For that load NodeHealth would restart the peer's guests.
        stage.more = "policy: {health: false}\n"
        stage.apply()
        stage.lab.cluster.stay_put()
        # VirtualDomain writes a utilization that the cluster file's nodes do not offer.
        for node in stage.lab.nodes:
            stage.lab.cluster.pcs("node", "utilization", node.name, "host_memory=9999")
        for suffix, kind in KINDS.items():
            name = f"{PEER}_{suffix}"
            words = [
                name,
                f"ocf:heartbeat:{PEER}",
                f"config={stage.define(name, **kind)}",
            ]
            stage.lab.cluster.pcs("resource", "create", *words)
            stage.lab.cluster.pcs("constraint", "order", "data-clone", "then", name)
            stage.settled(name)

    def _standby(self, kit):
        """The figure is the longest pause of the guest's counter."""
        stage, name = self.stage, f"{kit}_a"
        since_s = time.monotonic()
        with stage.standby(stage.settled(name).node):
            stage.awaited(name, since_s)
            stage.settled(name)
            self._note(STANDBY, kit, stage.watch.blackout_s(name, since_s))

    def _slow_faults(self):
        """These run at the same time and once: each may take all our patience."""
        stage = self.stage
        begun = [(HANG, kit, "b", stage.order(f"{kit}_b", mortal.HANG)) for kit in KITS]
        begun.append((PANIC, PEER, "a", stage.order(f"{PEER}_a", mortal.PANIC)))
        ours, peers = (stage.export / f"{kit}_disk.raw" for kit in KITS)
        with away(ours), away(peers):
            for kit in (PEER, OURS):
                stage.kill(f"{kit}_disk")
            time.sleep(AWAY_S)
        begun += [(DISK, kit, "disk", time.monotonic()) for kit in KITS]
        for trial in begun:
            self._await(*trial)

    def _forget(self, name):
        """Let the next fault be the guest's first."""
        self.stage.settled(name)
        self.stage.lab.cluster.run(["crm_resource", "--refresh", "--resource", name])

    def _await(self, fault, kit, suffix, since_s):
        while not (copy := self.stage.successor(f"{kit}_{suffix}", since_s)):
            if time.monotonic() > since_s + PATIENCE_S:
                break
            time.sleep(0.2)
        self._note(fault, kit, copy.began_s - since_s if copy else math.inf)

    def _note(self, fault, kit, seconds):
        self.seconds[fault, kit].append(seconds)
        print(f"{kit}, {fault}: {_cell(seconds)}", file=sys.stderr)
