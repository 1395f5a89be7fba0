"""NodeHealth asks its own controller through the kernel, as on a real server.

A machine under QEMU has a simulated BMC behind its system interface. It runs the tools
with exactly the agent's words; /dev/ipmi0 and the driver are Linux's own.
"""

from __future__ import annotations

import re
import socket
import subprocess
from typing import TYPE_CHECKING

import pytest
from bmc.test_health import SENSORS, look
from lab.controllers.ipmi import sensors
from lab.controllers.ipmi.simulator import Simulator
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.initramfs import Recipe

from vmha.agents.health.node.findings import LEAVE, NO_NEW_GUESTS
from vmha.agents.health.node.machine import Machine
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.process import Result

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

# Linux gives init the words that follow "--".
INIT = """#!/bin/sh
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for module in /modules/*.ko; do insmod "$module"; done
echo "output begins"
"$@"
echo "exit code $?"
poweroff -f
"""
SERVER = Recipe(
    ("ipmi_msghandler", "ipmi_devintf", "ipmi_si"),
    ("insmod", "mount", "poweroff", "sh"),
    {"/init": INIT},
    ("/usr/sbin/ipmi-sensors", "/usr/sbin/ipmi-sel"),
    "linux-image-amd64",
)
SAID = re.compile(r"output begins\n(.*)exit code (\d+)\n", re.DOTALL)
BOOTS_S = 300.0  # four seconds on a machine with nothing else to do


class Server(Machine):
    """A machine that is booted for each program; ``port`` leads to its BMC."""

    recipe = SERVER
    devices: tuple[str, ...] = ()

    def __init__(self, root: Path, port: int) -> None:
        super().__init__(Deadline(2 * BOOTS_S), str(root))
        self._image = initramfs.cached(CACHE, self.recipe)
        self._port = port
        (root / "dev").mkdir()
        (root / "dev/ipmi0").touch()

    def run(self, words: list[str], timeout_s: float) -> Result:
        del timeout_s
        inside = [
            word.replace(self.path("run/vmha/health/sensors"), "/") for word in words
        ]
        arguments = ["console=ttyS0", "quiet", "panic=-1", "tsc=unstable", "--"]
        bmc = f"socket,id=bmc,host=127.0.0.1,port={self._port},reconnect=1"
        argv = ["qemu-system-x86_64", "-display", "none", "-serial", "stdio"]
        argv += ["-m", "256", "-no-reboot", "-kernel", str(self._image / "vmlinuz")]
        argv += ["-initrd", str(self._image / "initrd.img")]
        argv += ["-append", " ".join([*arguments, *inside]), "-chardev", bmc]
        argv += ["-device", "ipmi-bmc-extern,id=bmc0,chardev=bmc"]
        argv += ["-device", "isa-ipmi-kcs,bmc=bmc0", *self.devices]
        done = subprocess.run(
            argv,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=False,
            timeout=BOOTS_S,
        )
        console = done.stdout.decode(errors="surrogateescape").replace("\r", "")
        said = SAID.search(console)
        assert said, console + done.stderr.decode()
        return Result(int(said[2]), said[1], "")


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    bmc = Simulator(tmp_path / "bmc")
    (bmc.folder / "bmc.emu").write_text(sensors.emulated(SENSORS))
    with (bmc.folder / "lan.conf").open("a") as file:
        file.write(f"serial 15 127.0.0.1 {port} codec VM\n")
    with bmc:
        yield Server(tmp_path, port)


@pytest.mark.long
def test_the_controller_answers_through_the_kernels_driver(server: Server) -> None:
    assert [one.verdict for one in look(server).findings] == [LEAVE, NO_NEW_GUESTS]
