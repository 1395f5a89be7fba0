"""A ``site.Site`` whose guest is on a mirror. Loop devices stand in for DRBD and LVM.

As with DRBD 8.4, a secondary's devices exist, and cannot be opened. A new mirror gets
other device numbers than the guest had. tests/machines has the real ones.
"""

import os
import stat
from contextlib import ExitStack
from pathlib import Path

from lab.backups.site import BLOCK, BLOCKS, RESOURCE, Site, loop_device, run
from vmha.agents.mirror import drbd, resource, state
from vmha.agents.mirror.resource import Host, Mirror
from vmha.heartbeat.storage import local_mirror, volumes
from vmha.heartbeat.storage.pair import Pair

SIZE = BLOCK * (BLOCKS + 1)
OLD, NEW = 200, 203
LINK = local_mirror.Link(Host("n1", "10.0.0.1"), Host("n2", "10.0.0.2"))
PAIR = '<nvpair id="{0}-mirror" name="mirror" value="db1"/>'


class MirroredSite(Site):
    """``state()`` also has ``minor`` by mirror, ``kept`` ones and ``stale`` nodes."""

    FORMATS = {"vda": "raw", "vdb": "raw"}  # noqa: RUF012
    RESOURCE = RESOURCE.replace("</instance", f"{PAIR}</instance")

    def __init__(self, root):
        super().__init__(root)
        self._loops = ExitStack()
        loops = (loop_device(root / f"volume{n}") for n in range(6))
        self.devices = dict(enumerate(map(self._loops.enter_context, loops), OLD))
        for minor, name in enumerate(self.images, OLD):
            self.images[name] = Path(self.devices[minor])
            self.edit(f"file='/srv/guests/{name}.img'", f"dev='/dev/drbd{minor}'")
        self.edit("qcow2", "raw")
        self.edit("<os>", "<memory>65536</memory><vcpu>1</vcpu><os>")
        variables = "type='block'><source dev='/dev/drbd202'/></nvram>"
        self.edit("template='/srv/vars.fd'/>", variables)
        self.change(minor={"db1": OLD}, kept=["db1"], stale=[], primary=False)

    def close(self):
        """Give the devices back."""
        self._loops.close()
        super().close()

    def volumes(self, first=OLD):
        """Return the first byte of each block of both disks and the variables."""
        paths = (Path(self.devices[first + n]) for n in range(3))
        return [path.read_bytes()[::BLOCK] for path in paths]

    def write(self, block, byte):
        """Let the guest write other bytes to each volume."""
        for n in range(3):
            with open(self.devices[self.state()["minor"]["db1"] + n], "r+b") as device:
                device.seek(block * BLOCK)
                device.write(bytes([10 * byte + n]) * BLOCK)

    def vmha(self, *words, node="", kill_at=0, prepare=None):
        """Run the command with the stand-ins."""
        node = node or self.node() or "n1"

        def install():
            self._install_devices(node)
            self._install_mirrors(node)
            if prepare:
                prepare()

        return super().vmha(*words, node=node, kill_at=kill_at, prepare=install)

    def _install_devices(self, node):
        """Give the command's own mount namespace another /dev."""
        paths = ["/dev/null", "/dev/urandom", *self.devices.values()]
        known = {path: os.stat(path) for path in paths}
        run("mount", "-n", "-t", "tmpfs", "dev", "/dev")
        os.symlink("/proc/self/fd", "/dev/fd")
        for path, status in known.items():
            os.mknod(path, status.st_mode, status.st_rdev)

        def show(primary):
            for minor, loop in self.devices.items():
                Path(path := f"/dev/drbd{minor}").unlink(missing_ok=True)
                os.mknod(path, stat.S_IFBLK, known[loop].st_rdev * (minor in primary))

        def set_role(mirror, role, _):
            assert mirror.name != self.GUEST or not self.node(), "the guest runs"
            self.change(primary=role == "primary")
            show([volume.minor for volume in mirror.volumes if role == "primary"])

        drbd.set_role = set_role
        show(range(OLD, NEW) if self.node() == node else ())

    def _install_mirrors(self, node):
        def read(name):
            first = self.state()["minor"].get(name, NEW)
            own = (volumes.volume(name, n, first + n) for n in range(3))
            return Mirror(name, 7800, tuple(own), *LINK)

        def listing(_):
            now = self.state()
            return [
                volumes.LogicalVolume("disk", 0, name, SIZE, name not in now["kept"])
                for name in now["minor"]
            ]

        def look(pair):
            parts = tuple(part for part in listing(0) if part.mirror == pair.name)
            return dict.fromkeys(
                self.NODES, local_mirror.MirrorInventory(parts, free_bytes=2**30)
            )

        def make(pair, sizes):
            assert sizes == [SIZE] * 3
            for n in range(3):
                Path(self.devices[NEW + n]).write_bytes(bytes(SIZE))
            self.change(minor={**self.state()["minor"], pair.name: NEW})
            return read(pair.name)

        def delete(pair):
            minors = self.state()["minor"].items()
            self.change(minor={name: n for name, n in minors if name != pair.name})

        disk = "Outdated" if node in self.state()["stale"] else "UpToDate"
        now = state.MirrorState((state.VolumeState("Connected", disk=disk),))
        resource.read, volumes.listing, state.read = read, listing, lambda _: now
        resource.FOLDER = str(self.local(node, "drbd.d"))
        local_mirror.link, local_mirror.size_bytes = lambda: LINK, lambda _: SIZE
        Pair.look, Pair.make, Pair.delete = look, make, delete
        Pair._both = lambda pair, step: {"delete": delete}[step](pair)
        Pair.alone = lambda _: ExitStack()
        Pair.keep = lambda pair: self.change(kept=[*self.state()["kept"], pair.name])
