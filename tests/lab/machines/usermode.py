"""A machine whose kernel is a process: Debian's User-mode Linux.

DRBD, LVM, softdog, cgroup v2 and systemd are as real as in an emulated machine. Its
programs need no emulation and are several times faster. All keep real time: so
the order of a reset here and a start there can be measured, and the host's load can
trip a timeout. It has one processor and no KVM. AppArmor is off, because compiling a
profile would be most of each guest's start.
"""

from __future__ import annotations

import os
import shlex
from pathlib import Path

from lab.commands import run

from . import disk
from .machine import Machine

KERNEL = "user-mode"  # in the disk's folder: the root with the kernel and its libraries
OUTSIDE = "/mnt"  # what is written there is in ``outside`` at once
# After its own restart the kernel would find its files taken. So it ends instead, and
# is started again unless it has halted.
RUN = """\
mount --rbind /dev {root}/dev
mount -t proc proc {root}/proc
mount --rbind . {root}/mnt
mount --bind {disk} {root}/srv
while
    TMPDIR=/mnt/memory chroot {root} {command} | cat >>console
    ! tail -n 5 console | grep -q 'reboot: \\(System halted\\|Power down\\)'
do
    date +%s.%N >>resets
    sleep 1
done
"""
# Each of the machine's processes is one of the host's: all end with the first.
TOGETHER = ("unshare", "--mount", "--pid", "--fork", "--kill-child=KILL")
OWN_WATCHDOG = "harddog_miscdev_init"  # it would take /dev/watchdog from softdog
UNUSED = (
    *("apparmor", "blk-availability", "rpcbind", "rpcbind.socket", "nfs-client.target"),
    *("xen", "logd", "multipathd.socket", "iscsid.socket"),
)


def build_preloaded(folder: Path) -> None:
    """Make ``registers.so`` in a folder; see its source."""
    source = str(Path(__file__).with_name("registers.c"))
    options = ["-shared", "-fPIC", "-O2", "-D_GNU_SOURCE", "-Wl,-z,now"]
    run(["gcc", *options, f"-o{folder}/registers.so", source], 120)


class UserModeMachine(Machine):
    """A machine in a room whose disk has the user-mode kernel."""

    spare = "/dev/ubdb"

    @property
    def outside(self) -> Path:
        """The host's folder that the machine has at ``OUTSIDE``."""
        return self.folder / "outside"

    def assemble(self, spare: str, is_xen: bool) -> None:
        assert not is_xen, "Xen needs an emulated machine"
        self.outside.mkdir(parents=True)
        build_preloaded(self.folder)
        self._room.shell(f"""
            cd {self.folder}
            mkdir memory
            mount -t tmpfs memory memory
            touch resets
            truncate -s {spare} memory/spare.raw
            ip tuntap add {self.name} mode tap
            ip link set {self.name} master switch up""")
        files, command = self._room.disk, shlex.join(self._kernel())
        script = RUN.format(root=files / KERNEL, disk=files, command=command)
        # On one processor of the host, the kernel and its processes switch faster.
        processors = sorted(os.sched_getaffinity(0))
        processor = processors[disk.NUMBERS[self.name] % len(processors)]
        argv = ["taskset", "-c", str(processor), *TOGETHER, "bash", "-ec", script]
        (self.folder / "qemu").write_text(f"exec {shlex.join(argv)}\n")

    def _kernel(self) -> list[str]:
        hardware = f"""
            env LD_PRELOAD=/mnt/registers.so
            linux.uml mem=2G noreboot uml_dir=/mnt/memory hostfs=/mnt/outside
            ubdat=/mnt/memory/system.cow,/srv/system.raw ubdb=/mnt/memory/spare.raw
            eth0=tuntap,{self.name},{disk.mac(self.name)} con=null con0=null,fd:1
            root=/dev/ubda rw loglevel=5 net.ifnames=0 lsm=yama systemd.show_status=0
            initcall_blacklist={OWN_WATCHDOG}
        """.split()
        masked = [f"systemd.mask={unit}" for unit in UNUSED]
        return [*hardware, *masked, *self._identity()]

    def resets(self) -> list[float]:
        """When its kernel has ended to restart, by the host's clock."""
        return [float(line) for line in (self.folder / "resets").read_text().split()]
