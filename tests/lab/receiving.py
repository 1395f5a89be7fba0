"""Disks as bytes, and their way to a real receiver."""

import fcntl
import random
import subprocess

from lab.sites_line import TwoSites
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import store
from vmha.heartbeat.site.connection import Cycle, SiteConnection

UUID = "11111111-2222-3333-4444-555555555555"
KIB, MIB = 1024, 1024**2
ALIVE = """
import fcntl
from vmha.heartbeat.site import nbd, receiver, staging, wire
alive = open({!r}, "a")
fcntl.flock(alive, fcntl.LOCK_SH)
"""
KILL = """
def counted(effect):
    def wrapper(*arguments, **named):
        global left
        left -= 1
        if left < 0:
            open({dead!r}, "w").close()
            os.kill(os.getpid(), 9)
        return effect(*arguments, **named)
    return wrapper
left = {count}
if not os.path.exists({dead!r}):
    for owner, names in (
        (os, "fsync rename unlink"), (nbd.ServedDisk, "write zero flush"),
        (wire.Channel, "send")
    ):
        for name in names.split():
            setattr(owner, name, counted(getattr(owner, name)))
elif {stays_dead}:
    sys.exit()
"""


def noise(seed, kib):
    return random.Random(seed).randbytes(kib * KIB)


OLD = {"vda": noise(1, 256), "vdb": noise(2, 256), "vdc": noise(3, 64)}
NEW = {  # grown with a hole, shrunk, removed, added
    "vda": noise(4, 4)
    + OLD["vda"][4 * KIB : 128 * KIB]
    + bytes(128 * KIB)
    + noise(5, 65),
    "vdb": OLD["vdb"][: 64 * KIB] + noise(6, 33),
    "vdd": noise(7, 64),
}


class South(TwoSites):
    """North sends db1, as the bytes of its disks."""

    def __init__(self, folder, monkeypatch):
        super().__init__(folder, monkeypatch)
        self.folder, self.place = folder, self.south.place(UUID)
        self.faulty("")

    def faulty(self, script):
        self.prelude = ALIVE.format(str(self.folder / "alive")) + script

    def settle(self):
        with open(self.folder / "alive", "a") as alive:
            fcntl.flock(alive, fcntl.LOCK_EX)

    def stage(self, line, moment, disks, before=()):
        sizes = {target: len(data) for target, data in disks.items()}
        base = line.state(UUID).moment
        line.begin(Cycle(UUID, "db1", 1, moment, base, sizes, tuple(sizes)))
        for target, data in disks.items():
            had = dict(before).get(target, b"").ljust(len(data), b"\0")
            for at in range(0, len(data), 64 * KIB):
                part = data[at : at + 64 * KIB]
                if not before or part != had[at : at + len(part)]:
                    line.write(target, at, part)

    def send(self, moment, disks, before=()):
        try:
            with SiteConnection(self.north) as line:
                self.stage(line, moment, disks, before)
                commit(line, moment)
        finally:
            self.settle()
        return line

    def disks(self, replica=None):
        """Read the replica with QEMU's own tool."""
        read, raw = {}, self.folder / "read.raw"
        for image in (replica or store.load(self.place)).images:
            path, kind = image.top
            subprocess.run(["qemu-img", "convert", "-f", kind, path, raw], check=True)
            read[image.target] = raw.read_bytes()
        return read

    def images(self):
        return sorted(file.name for file in self.place.glob("*.qcow2"))


def commit(line, moment):
    line.commit({"domain.xml": moment.encode()}, {}, replicas.aged(100))
