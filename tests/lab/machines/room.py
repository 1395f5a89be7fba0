"""A server room: a switch, machines, and an IPMI BMC for each node.

Everything runs in a network and a PID namespace whose first process waits for the end
of its standard input. So all of it ends with the test run, however that ends.
"""

from __future__ import annotations

import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from lab.commands import environment, run
from lab.embedded.simulator import Controller, Simulator
from lab.errors import LabError
from lab.images.cache import CACHE, scratch

from . import disk
from .machine import Machine
from .usermode import KERNEL, UserModeMachine

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from lab.progress import Progress

Answer = TypeVar("Answer")
APART = ("unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child=KILL")
# bash, as process 1, also collects the orphans.
KEEPER = ("bash", "-c", "echo ready; read -r _")
SSH_CONFIG = """\
User root
IdentityFile {disk}/id_ed25519
UserKnownHostsFile {disk}/known_hosts
BatchMode yes
ConnectTimeout 120
KexAlgorithms curve25519-sha256
ControlMaster auto
ControlPath {folder}/ssh-%h
ControlPersist yes
"""
LOGS = "timeout 60 journalctl -q --no-pager -o short-monotonic"


class Room:
    """The machines of one scenario; made by ``opened``."""

    def __init__(
        self, disk_folder: Path, folder: Path, keeper: int, progress: Progress
    ) -> None:
        self.progress = progress
        self.disk = disk_folder
        self.folder = folder
        self.programs = folder / "programs"  # the machines' disk, for chroot(8)
        self.machines: list[Machine] = []
        self.network = Path(f"/proc/{keeper}/ns/net")
        self._keeper = keeper

    def inside(self, *argv: str) -> list[str]:
        """Return the command line that runs a program of this host in the room."""
        return ["nsenter", "-t", str(self._keeper), "-n", "-p", "-m", "--", *argv]

    def shell(self, script: str) -> str:
        return run(self.inside("sh", "-euc", script), 120).stdout

    def boot(
        self,
        *names: str,
        spare: str = "2G",
        is_xen: bool = False,
        has_real_clock: bool = False,
    ) -> None:
        """Switch machines on; they are in ``machines``, and may still be booting."""
        kind = UserModeMachine if (self.disk / KERNEL).exists() else Machine
        for name in names:
            machine = kind(self, name)
            machine.has_real_clock = has_real_clock
            machine.assemble(spare, is_xen)
            machine.switch_on()
            self.machines.append(machine)

    def connect_bmc(self, machine: Machine) -> None:
        """Give a node its BMC, at the address that the documentation has for it."""
        address = bmc_address(machine.name)
        self.shell(f"ip address add {address}/24 dev switch")
        bmc = Controller(machine.name, [address], machine.hand)
        own = machine.folder / "bmc"
        Simulator(machine.name, own, Path(), [bmc]).prepare()
        start = "ipmi_sim -n -c lan.conf -f sim.emu -s state"
        self.shell(f"cd {own}; setsid {start} </dev/null >log 2>&1 &")

    def keep_logs(self, place: Path) -> None:
        """Copy what was typed, and each machine's console and journal."""
        place.mkdir(parents=True, exist_ok=True)
        shutil.copy(self.folder / "commands.log", place)
        for machine in self.machines:
            shutil.copy(machine.folder / "console", place / f"{machine.name}.console")
            with suppress(LabError):
                (place / f"{machine.name}.journal").write_text(machine.run(LOGS))


def bmc_address(name: str) -> str:
    """The address of a node's BMC."""
    return f"{disk.NETWORK}.{10 + disk.NUMBERS[name]}"


@contextmanager
def opened(disk_folder: Path, progress: Progress) -> Iterator[Room]:
    """An empty room whose machines boot from this disk; it is gone afterwards."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with (
        scratch(CACHE) as folder,
        subprocess.Popen([*APART, *KEEPER], env=environment(), **pipes) as outer,
    ):
        if outer.stdout.readline() != b"ready\n":
            raise LabError("the namespaces for the machines could not be made")
        children = Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()
        room = Room(disk_folder, folder, int(children), progress)
        config = SSH_CONFIG.format(disk=disk_folder, folder=folder)
        (folder / "ssh_config").write_text(config)
        room.shell(f"""
            ip link set lo up
            ip link add switch up type bridge forward_delay 0
            ip address add {disk.NETWORK}.254/24 dev switch
            mkdir {room.programs}
            mount -o ro,loop {disk_folder}/system.raw {room.programs}
            mount --bind /dev {room.programs}/dev
            mount -t proc proc {room.programs}/proc
            mount -t tmpfs tmp {room.programs}/tmp""")
        yield room


def on_each(
    machines: Iterable[Machine], work: Callable[[Machine], Answer]
) -> list[Answer]:
    """Do the same on several machines at once."""
    pool = ThreadPoolExecutor()
    try:
        return list(pool.map(work, machines))
    finally:
        pool.shutdown(wait=False)  # an interrupted run waits for no machine
