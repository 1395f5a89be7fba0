"""Power cuts during and after a command: where they come, and a site that has them."""

import itertools
import os
import random
import sys
from contextlib import ExitStack

from lab.backups.site import Site, run
from lab.storage import SURVIVING, mounted


def cuts(seed, step):
    """Yield each ``step``th kill point from 1 on, and what survives the cut there."""
    choices = random.Random(seed)
    variants = itertools.cycle(choices.sample(SURVIVING, len(SURVIVING)))
    for point in itertools.count(choices.randint(1, step), step):
        surviving = next(variants)
        print(f"power cut at point {point}; {surviving} survives")
        yield point, surviving


def count_flushes():
    """Make each fsync of this process a point for ``killing``."""
    fsync = os.fsync

    def audited(descriptor):
        sys.audit("os.fsync")
        fsync(descriptor)

    os.fsync = audited


class VolatileSite(Site):
    """The shared storage and each /var/lib lose what is not flushed. The CIB stays."""

    def __init__(self, root):
        super().__init__(root)
        run("umount", self.folder.parent)
        points = [self.shared, *(self.local(node, "var/lib") for node in self.NODES)]
        with ExitStack() as mounts:
            self._storages = [
                mounts.enter_context(mounted(point, root / f"storage{number}"))
                for number, point in enumerate(points)
            ]
            self._mounts = mounts.pop_all()

    def close(self):
        """End the file systems."""
        self._mounts.close()

    def write(self, block, byte):
        """Let the guest write, and let time pass until all is on the disks."""
        super().write(block, byte)
        for storage in self._storages:
            storage.flush()

    def cut_power(self, surviving="nothing"):
        """Let all machines lose power; the guest then starts if it may."""
        for storage in self._storages:
            storage.cut_power(surviving)
        self.change(node="")
