"""Guests with nothing but the defaults, and the ordinary faults that hit them.

For tests/cluster/recovery/test_recovery.py and ``tests/bench recovery``. Definitions
and disks are on a mount that Pacemaker manages, and vmha-recover.timer runs.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from contextlib import contextmanager
from functools import partial

from lab import Lab, Progress
from lab.benchmarks.failover.kits import cluster_file
from lab.embedded import files, readme
from lab.images import mortal
from lab.images.guest import Guest
from lab.waiting import until

MOUNT, EXPORT, FILE = "/srv/data", "/shared/export", "/srv/vmha.yaml"
STEP_S = 300


@contextmanager
def staged(debs, suite="bookworm"):
    """Yield a cluster without guests. At the end, none may have executed twice."""
    name, progress = f"heal-{os.getpid()}", Progress(sys.stderr)
    with Lab(name, 3, suite, debs, 4.0, 3000, progress, quick=True) as lab:
        readme.prepare(lab)
        with lab.watch() as watch, lab.recovery_timer() as journal:
            stage = Stage(lab, watch, journal)
            stage.mount()
            yield stage
        for guest in watch.guests():
            assert watch.most_copies(guest) <= 1, watch.evidence(guest)


class Stage:
    """``journal`` has all that the timer has printed. Times are monotonic."""

    def __init__(self, lab, watch, journal):
        self.lab, self.watch, self.journal = lab, watch, journal
        self.export = lab.directory / EXPORT[1:]
        self.more = ""  # further keys of the cluster file
        self._lines = []

    def mount(self):
        """Configure the storage as docs/reference/storage-recipes.md does."""
        self.export.mkdir()
        for node in self.lab.nodes:
            node.run(["mkdir", "-p", MOUNT])
        words = (
            f"resource create data ocf:heartbeat:Filesystem device={EXPORT} "
            f"directory={MOUNT} fstype=none options=bind "
            "clone interleave=true resource-stickiness=INFINITY"
        )
        self.lab.cluster.pcs(*words.split(), timeout_s=STEP_S)
        self.apply()

    def define(self, name, linux=False, disk=False):
        """Write a guest's files; return the path of its definition."""
        if disk:
            (self.export / f"{name}.raw").write_bytes(bytes(1 << 20))
        path = f"{MOUNT}/{name}.raw" if disk else ""
        serial = f"{files.SERIALS}/{name}.serial"
        guest = Guest(name, self.lab.image(), serial, disk=path)
        text = guest.xml()
        if linux:
            text = mortal.xml(guest, mortal.shared(self.lab.directory))
        (self.export / f"{name}.xml").write_text(text)
        return f"{MOUNT}/{name}.xml"

    def enter(self, name, **kind):
        """Give a guest its one line in the cluster file."""
        config = self.define(name, **kind)
        self._lines.append(f"  {name}: {{config: {config}, after: [data-clone]}}\n")

    def apply(self):
        head = cluster_file(self.lab, ["room"] * 8).partition("guests:")[0]
        text = head.replace("detection_ms: 2200", "detection_ms: 6600")
        if self._lines:
            text += "guests:\n" + "".join(self._lines)
        self.lab.nodes[0].path(FILE).write_text(text + self.more)
        self.lab.wait_idle()
        self.vmha("apply", FILE, "--yes", "--wait", "200").checked()

    def vmha(self, *words):
        return self.lab.nodes[0].run(["vmha", *words], STEP_S, check=False)

    def settled(self, name):
        """Return the guest's QEMU, once it counts and Pacemaker is idle."""
        self.watch.wait_tick(name, time.monotonic(), STEP_S)
        self.lab.wait_idle(STEP_S)
        return self.watch.copies(name)[-1]

    def kill(self, name):
        """Kill its QEMU; return when."""
        os.kill(self.settled(name).pid, signal.SIGKILL)
        return time.monotonic()

    def order(self, name, script):
        """Have a Linux guest run a script of ``mortal``; return when."""
        virsh = partial(_virsh, self.lab.node(self.settled(name).node))
        mortal.await_agent(virsh, name)
        since_s = time.monotonic()
        mortal.order(virsh, name, script)
        return since_s

    def successor(self, name, since_s):
        """Return the first QEMU of a guest that began to execute since then."""
        return next((c for c in self.watch.copies(name) if c.began_s > since_s), None)

    def awaited(self, name, since_s):
        """Wait for the ``successor``."""
        until(120, lambda: self.successor(name, since_s), f"{name} stays down")
        return self.successor(name, since_s)

    def retries(self, name):
        return [line for line in self.journal if line.startswith(f"{name} ")]

    @contextmanager
    def standby(self, node):
        words = ["crm_standby", "--node", node]
        self.lab.cluster.run([*words, "--update", "on"])
        try:
            yield
        finally:
            self.lab.wait_idle(STEP_S)
            self.lab.cluster.run([*words, "--delete"])
            self.lab.wait_idle(STEP_S)


@contextmanager
def away(path):
    """Take a disk, or the whole export, away for a while."""
    hidden = path.rename(path.with_name(f"{path.name}.away"))
    try:
        yield
    finally:
        hidden.rename(path)


def _virsh(node, *words):
    return node.run(["virsh", *words], 60, check=False).stdout
