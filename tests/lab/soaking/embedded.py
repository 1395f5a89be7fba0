"""The shapes on embedded labs. Guests have the cluster file's defaults.

Each node has its own mount of the guests' storage, whose locks do not reach the other
nodes: only the cluster keeps a guest from running twice. The backups are on a server
that forgets in a blackout what was not flushed.
"""

from __future__ import annotations

import json
import os
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

from lab.commands import run
from lab.embedded import files, readme, timer
from lab.embedded.sites import Site, Sites
from lab.embedded.watch import Watch
from lab.images import numbered
from lab.storage import Storage

from .consoles import repeated
from .disks import BACKUPS
from .node import MOUNT, OFFSET, Host

TOKEN_MS, BOOT_S = 3000, 8.0
RATE = 3  # blocks a second
IMAGE, CLOCK = "/shared/spare.raw", "/etc/vmha-lab/clock.so"
# Each block makes such an image grow, so that full storage pauses the guest.
CONVERT = ("qemu-img", "convert", "-fraw", "-Oqcow2", "-ocluster_size=512")
TIMERS = ("vmha-recover", "vmha-ledger")
SITE_TIMERS = ("vmha-replica", "vmha-site-agree")


class SoakedLab(Site):
    """Its nodes boot with a clock of their own, and with the backup server's folder."""

    @property
    def backup_server(self):
        return Storage(self.directory / "backup-server")

    def _prepare(self, node):
        super()._prepare(node)
        point = self.directory / "backups"
        if not self.backup_server.is_served():
            point.mkdir()
            self.backup_server.serve(self.directory / "backup-disk", str(point))
        plan = json.loads((node.directory / "plan.json").read_text())
        plan["shared"][str(point)] = BACKUPS
        (node.directory / "plan.json").write_text(json.dumps(plan))
        (node.disk / MOUNT[1:]).mkdir(parents=True)
        (node.disk / OFFSET[1:]).write_bytes(bytes(8))
        source = str(Path(__file__).with_name("clock.c"))
        options = ["-shared", "-fPIC", "-O2", f'-DOFFSET="{OFFSET}"']
        run(["gcc", *options, f"-o{node.disk}{CLOCK}", source], 120)
        (node.disk / "etc/ld.so.preload").write_text(f"{CLOCK}\n")

    def guest_entry(self, name):
        """Write a guest's images and definition; return its entry for the file."""
        export = self.plan.shared / "storage"
        with tempfile.NamedTemporaryFile() as raw:
            raw.write(numbered.program(rate=RATE))
            raw.truncate(numbered.USED_MIB << 20)
            for target in numbered.TARGETS:
                image = f"{export}/{name}-{target}.qcow2"
                run([*CONVERT, raw.name, image], 120)
        console = f"{files.SERIALS}/{name}.serial"
        xml = numbered.definition(name, MOUNT, console, self.bridge)
        (export / f"{name}.xml").write_text(xml)
        keep = {"last": 1, "daily": 0, "weekly": 0}  # each backup is the last good one
        return {
            "config": f"{MOUNT}/{name}.xml",
            "backup": {"folder": BACKUPS, "keep": keep},
        }


class Cluster:
    """All labs of a shape; ``stack`` takes them down."""

    place = f"--image {IMAGE} --storage {MOUNT}"
    is_mirrored = False

    def __init__(self, labs, stack):
        self._labs = [stack.enter_context(lab) for lab in labs]
        self._stack = stack
        self.journals = []  # of each timer, all lines that it has printed
        self.hosts = [Host(lab, node) for lab in labs for node in lab.nodes]
        self.sites = Sites(*labs) if labs[1:] else None
        for host in self.hosts:
            host.tend_storage()
            stack.enter_context(repeated(host.tend_storage, 0.5))
        if self.sites:
            self.sites.connect()
        else:
            readme.start_ssh(labs[0].nodes)
        for lab in labs:
            idle = numbered.program(is_idle=True, rate=1, disks=1)
            lab.outside(IMAGE).write_bytes(idle.ljust(numbered.USED_MIB << 20, b"\0"))
            lab.furnish()
        self.backup_servers = {lab.plan.site: lab.backup_server for lab in labs}
        self.watch = stack.enter_context(Watch([n for lab in labs for n in lab.nodes]))

    def run_timers(self, names):
        for lab in self._labs:
            timers = [timer.running(lab.members, name) for name in names]
            timers.append(timer.running(lab.nodes, "vmha-clock"))
            timers.append(timer.running(lab.nodes, "vmha-load"))
            self.journals += map(self._stack.enter_context, timers)

    def keep_logs(self, folder):
        for lab in self._labs:
            lab.keep_logs(folder)


def _lab(name, members, suite, debs, progress, remotes=0):
    name = f"{name}-{os.getpid()}"
    options = {"quick": True, "remotes": remotes}
    return SoakedLab(name, members, suite, debs, BOOT_S, TOKEN_MS, progress, **options)


@contextmanager
def one_site(members, remotes, suite, debs, guests, progress):
    lab = _lab("soak", members, suite, debs, progress, remotes)
    with ExitStack() as stack:
        cluster = Cluster([lab], stack)
        entries = {name: lab.guest_entry(name) for name in guests}
        for name, host in zip(guests, lab.remotes):
            entries[name]["prefer"] = [host.name]
        with lab.editing() as file:
            file["guests"] = entries
        cluster.run_timers(TIMERS)
        yield cluster


@contextmanager
def sites(suite, debs, guests, progress):
    north = _lab("north", 2, suite, debs, progress).place("north")
    south = _lab("south", 1, suite, debs, progress).place("south")
    with ExitStack() as stack:
        cluster = Cluster([north, south], stack)
        folder = f"{MOUNT}/replicas"
        for lab in (north, south):
            lab.cluster.run(["mkdir", folder])
        north.vmha("site", "pair", "south1", "--folder", folder, "--yes")
        cluster.sites.replicate(**{name: north.guest_entry(name) for name in guests})
        north.vmha("site", "send")
        cluster.run_timers([*TIMERS, *SITE_TIMERS])
        yield cluster
