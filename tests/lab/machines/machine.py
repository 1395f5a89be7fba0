"""One emulated machine: its hardware, its power switch and its shell."""

from __future__ import annotations

import shlex
import time
import uuid
from pathlib import Path
from typing import TYPE_CHECKING

from lab.commands import Result, run
from lab.errors import LabError, TimedOut

from . import disk

if TYPE_CHECKING:
    from .room import Room

POWER = Path(__file__).with_name("power")
# Limits against a hang, not promises: an emulated machine on a busy host is very slow.
COMMAND_S = 900.0
POLL_S = 3.0
# QEMU emulates AMD's virtualization, so the machine has a real /dev/kvm.
PROCESSOR = "qemu64,+svm,+npt,+ssse3,+sse4.1,+sse4.2,+popcnt"
# The machine's clock counts 2 ns for an instruction while it works, and follows the
# real one while it idles. So the host's load trips no timeout in the machine.
CLOCK = "shift=1,sleep=on"
# What costs much under emulation and changes nothing for a program.
LINUX = (
    *("root=/dev/vda", "rw", "quiet", "net.ifnames=0", "mitigations=off", "norandmaps"),
    *("init_on_alloc=0", "nowatchdog", "tsc=reliable", "cryptomgr.notests"),
)
SERVER = ("apparmor=0", "systemd.mask=libvirtd.service")  # it runs no guest
XEN = "dom0_mem=1536M,max:1536M console=com1 com1=115200 spec-ctrl=no xpti=no"
HAS_BOOTED = "systemctl is-system-running --wait | grep -x 'running\\|degraded'"
SPARE = "/dev/vdb"  # an empty disk of each machine


class Machine:
    """A machine in a room; it is off until ``switch_on``."""

    spare = SPARE
    # With CLOCK, QEMU may deliver an interrupt to a KVM guest twice: Linux then hangs.
    has_real_clock = False

    def __init__(self, room: Room, name: str) -> None:
        self._room = room
        self.name = name
        self.address = disk.address(name)
        self.folder = room.folder / name
        self.hand = f"{POWER} {self.folder}"

    def assemble(self, spare: str, is_xen: bool) -> None:
        """Give it its disks, its cable and its command line; ``spare`` is a size."""
        self.folder.mkdir()
        system = self._room.disk / "system.raw"
        self._room.shell(f"""
            cd {self.folder}
            qemu-img create -q -f qcow2 -F raw -b {system} system.qcow2
            truncate -s {spare} spare.raw
            ip tuntap add {self.name} mode tap
            ip link set {self.name} master switch up""")
        argv = [*self._hardware(), *self._boot(is_xen)]
        (self.folder / "qemu").write_text(f"exec {shlex.join(argv)}\n")

    def _hardware(self) -> list[str]:
        clock = "" if self.has_real_clock else f"-icount {CLOCK}"
        return f"""
            qemu-system-x86_64 -name {self.name} -uuid {self._uuid()} -nodefaults
            -machine q35 -accel tcg,tb-size=512 {clock} -cpu {PROCESSOR} -m 3072
            -display none -device virtio-rng-pci
            -chardev file,id=console,path=console,append=on -serial chardev:console
            -drive file=system.qcow2,if=virtio,cache=unsafe
            -drive file=spare.raw,format=raw,if=virtio,cache=unsafe
            -netdev tap,id=cable,ifname={self.name},script=no,downscript=no
            -device virtio-net-pci,netdev=cable,romfile=,mac={disk.mac(self.name)}
        """.split()

    def _boot(self, is_xen: bool) -> list[str]:
        files = self._room.disk
        linux = " ".join((*LINUX, *self._identity()))
        kernel, initrd = f"{files}/vmlinuz", f"{files}/initrd"
        if is_xen:
            modules = f"{kernel} {linux} console=hvc0,{initrd}"
            return ["-kernel", f"{files}/xen", "-append", XEN, "-initrd", modules]
        arguments = f"{linux} console=ttyS0"
        return ["-kernel", kernel, "-append", arguments, "-initrd", initrd]

    def _identity(self) -> list[str]:
        return [
            f"systemd.hostname={self.name}",
            f"systemd.machine_id={self._uuid().hex}",
            *(SERVER if self.name == "nas" else ()),
        ]

    def _uuid(self) -> uuid.UUID:
        """libvirt tells hosts apart by it."""
        return uuid.uuid5(uuid.NAMESPACE_DNS, self.name)

    def switch_on(self) -> None:
        self._room.shell(f"{self.hand} set power 1")

    def cut_power(self) -> None:
        """End the machine at once, as a failed power supply does."""
        self._room.shell(f"{self.hand} set power 0")
        self.hang_up()

    def isolate(self, is_isolated: bool = True) -> None:
        """Part it from all other machines; the test and the BMCs still reach it."""
        table = f"table bridge {self.name}"
        rules = f"iifname {self.name} drop; oifname {self.name} drop;"
        chain = f"chain cut {{ type filter hook forward priority 0; {rules} }}"
        change = f"{table} {{ {chain}; }}" if is_isolated else f"delete {table}"
        self._room.shell(f"chroot {self._room.programs} nft '{change}'")

    def hang_up(self) -> None:
        """Drop the SSH connection: after a reset it would wait for ever."""
        run(self._ssh("-O", "exit"), 60, check=False)

    def is_on(self) -> bool:
        return "power:1" in self._room.shell(f"{self.hand} get power")

    def wait_booted(self) -> None:
        """Wait until systemd has started everything."""
        try:
            self.until(HAS_BOOTED)
        except TimedOut as error:
            raise TimedOut(f"{error}\n{self.console()[-3000:]}") from error

    def call(self, script: str) -> Result:
        """Run a script as root, to its first command that fails."""
        if not self.is_on():
            said = (self.folder / "qemu.log").read_text()
            raise LabError(f"{self.name} is off {said}".strip())
        began = time.strftime("%T")
        self._room.progress.life(f"{self.name}# {script.strip().splitlines()[0]}")
        done = run(self._ssh("--", "bash -ec " + shlex.quote(script)), COMMAND_S, False)
        with (self._room.folder / "commands.log").open("a") as log:
            log.write(f"{began} {self.name}# {script.strip()}\n")
            log.write(f"{done.stdout}{done.stderr}(exit {done.code})\n")
        return done

    def run(self, script: str) -> str:
        """Return what a script prints; raises LabError if it fails."""
        done = self.call(script)
        if not done.ok:
            said = (done.stdout + done.stderr).strip()[-2000:]
            raise LabError(f"{self.name}: `{script}` ended with {done.code}: {said}")
        return done.stdout.strip()

    def until(self, script: str) -> str:
        """Repeat a script until it succeeds, and return what it printed then."""
        ends = time.monotonic() + COMMAND_S
        # The pauses are in the machine's time: asking from outside would keep it busy.
        repeated = (
            f"for _ in 1 2 3 4 5; do {{ {script}; }} && exit; sleep 3; done; false"
        )
        while not (done := self.call(repeated)).ok:
            if time.monotonic() > ends:
                raise TimedOut(f"{self.name}: `{script}` keeps failing: {done!r}")
            time.sleep(POLL_S)
        return done.stdout.strip()

    def write(self, path: str, content: str | bytes) -> None:
        """Put a file into the machine."""
        own = self.folder / "upload"
        own.write_bytes(content.encode() if isinstance(content, str) else content)
        ssh = shlex.join(self._ssh("--", f"cat >{shlex.quote(path)}"))
        run(["sh", "-c", f"{ssh} <{own}"], COMMAND_S)

    def console(self) -> str:
        """What its kernel has printed, over all boots."""
        return (self.folder / "console").read_text(errors="replace")

    def denials(self) -> list[str]:
        """What AppArmor has refused since the boot."""
        lines = self.run("journalctl -qb -o cat _TRANSPORT=audit + _TRANSPORT=kernel")
        return sorted({line for line in lines.splitlines() if '="DENIED"' in line})

    def _ssh(self, *words: str) -> list[str]:
        config = str(self._room.folder / "ssh_config")
        return self._room.inside("ssh", "-F", config, self.address, *words)
