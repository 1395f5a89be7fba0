"""A full copy, an incremental one and a restore, by vmha and by virtnbdbackup.

Each tool has its own running guest with the same disk: half random, half text. Between
the copies 1 % changes, in scattered pieces. All files are in memory, so the tools are
measured and not a storage. Each restored image must equal the guest's disk.
"""

from __future__ import annotations

import os
import random
import signal
import statistics
import sys
import time
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from lab.benchmarks import meter
from lab.benchmarks.meter import Command
from lab.checkout import ocf_root
from lab.hosts import guests, restores
from lab.hosts.backups import DEVICE, STORE, configure
from lab.hosts.command import CIB, words
from lab.hosts.host import PATH, Host
from lab.images.guest import Guest
from lab.waiting import until

OURS, THEIRS = "vmha", "virtnbdbackup"
PROMISED = {"full": 1.0, "incremental": 1.0, "restore": 0.6}
HEADING = ("", "vmha s", "CPU s", f"{THEIRS} s", "CPU s", "ratio", "promised", "")
MIB, PIECE = 1024**2, 64 * 1024
LIVE_OF_THEIRS, LIVE_GROWTH, LIVE_SMALLER = 0.2, 1.5, 8
OUT, FAR, DATA = "/run/restored", "/run/theirs", "/run/guests/data"
RESTORE = f"""
import sys
sys.path.insert(0, {str(ocf_root.CHECKOUT / "tests/path")!r})
from pathlib import Path
from vmha.heartbeat.backup import verification
from vmha.heartbeat.storage import progress
from vmha.heartbeat.storage import images
folder, say = Path("{STORE}/{OURS}"), lambda _: None
place = max(folder.glob("*Z"))
with verification.checked(folder, place.name, say):
    watch = progress.Watch("vda", say)
    images.copy(str(place / "vda.qcow2"), "qcow2", "{OUT}/vda.qcow2", watch)
"""
STEPS = {
    OURS: {
        "full": words("backup", "create", "--full", OURS),
        "incremental": words("backup", "create", OURS),
        "restore": ["/usr/bin/python3", "-I", "-c", RESTORE],
    },
    THEIRS: {
        "full": f"/usr/bin/{THEIRS} -n -d {THEIRS} -l full -o {FAR}".split(),
        "incremental": f"/usr/bin/{THEIRS} -n -d {THEIRS} -l inc -o {FAR}".split(),
        "restore": f"/usr/bin/virtnbdrestore -n -i {FAR} -o {OUT}".split(),
    },
}


class Row(NamedTuple):
    """Medians of a step, in seconds.

    The processor time includes the guest's QEMU, but not the qemu-nbd through which
    virtnbdrestore writes.
    """

    step: str
    ours_s: float
    ours_cpu_s: float
    theirs_s: float
    theirs_cpu_s: float

    @property
    def is_kept(self) -> bool:
        """Whether vmha is as fast as is promised."""
        return self.ours_s / self.theirs_s <= PROMISED[self.step]

    def cells(self) -> tuple[str, ...]:
        """Return it as a row below ``HEADING``."""
        numbers = (*self[1:], self.ours_s / self.theirs_s, PROMISED[self.step])
        verdict = "" if self.is_kept else "NOT KEPT"
        return (self.step, *(f"{number:.2f}" for number in numbers), verdict)


def compared(host: Host, folder: Path, size_mib: int, rounds: int) -> list[Row]:
    """Measure each step of both tools; they take turns in going first."""
    both = _started(host, folder, size_mib)
    costs: dict[tuple[str, str], list[meter.Cost]] = {}
    for number in range(rounds):
        print(f"round {number + 1} of {rounds} ...", file=sys.stderr)
        host.run("rm", "-rf", STORE, FAR)
        host.run("mkdir", STORE)
        for step in PROMISED:
            if step == "incremental":
                _change(host, size_mib)
            for tool in (THEIRS, OURS) if number % 2 else (OURS, THEIRS):
                cost = _measured(host, both[tool], step)
                costs.setdefault((step, tool), []).append(cost)
    for guest in both.values():  # the live restore needs their memory
        guests.crash(host, guest)
        host.run("rm", "-rf", guest.disk, STORE, FAR)
    return [
        Row(step, *_medians(costs[step, OURS]), *_medians(costs[step, THEIRS]))
        for step in PROMISED
    ]


class LiveFigures(NamedTuple):
    """Seconds from the order until the guest executes, and of the peer's restore."""

    small_s: float
    large_s: float
    theirs_s: float

    def ratios(self) -> list[tuple[str, float, float]]:
        """Return what the large restore is compared with, the ratio, and its limit."""
        theirs = f"{THEIRS}'s restore ({self.theirs_s:.2f} s)"
        own = f"its own with an eighth of the disk ({self.small_s:.2f} s)"
        return [
            (theirs, self.large_s / self.theirs_s, LIVE_OF_THEIRS),
            (own, self.large_s / self.small_s, LIVE_GROWTH),
        ]


def live(host: Host, folder: Path, size_mib: int, rounds: int) -> LiveFigures:
    """Measure on the disk of ``folder``, which needs room for the guest three times.

    The time includes the command's plan, and the agent's forced stop and start. It does
    not include Pacemaker. The peer only writes the image, and starts nothing. It takes
    ten times as long, so it gets a third of the rounds.
    """
    agent = ocf_root.build(folder / "ocf") / "resource.d/vmha/VirtualMachine"
    small_s = _live_restores(host, agent, folder, size_mib // LIVE_SMALLER, rounds)
    large_s = _live_restores(host, agent, folder, size_mib, rounds)
    far, out = folder / "theirs", folder / "restored"
    limit = {"timeout_s": meter.LIMIT_S, "environ": {"HOME": str(folder)}}
    host.run(THEIRS, "-n", "-d", "live", "-l", "full", "-o", str(far), **limit)
    theirs_s = []
    for _ in range(max(1, rounds // 3)):
        os.sync()
        began_s = time.monotonic()
        host.run("virtnbdrestore", "-n", "-i", str(far), "-o", str(out), **limit)
        theirs_s.append(time.monotonic() - began_s)
        host.run("rm", "-r", str(out), **limit)
    return LiveFigures(small_s, large_s, statistics.median(theirs_s))


def _live_restores(
    host: Host, agent: Path, folder: Path, size_mib: int, rounds: int
) -> float:
    disk, data, backups = (str(folder / name) for name in ("live.qcow2", "data", "b"))
    guest = replace(guests.define("live"), disk=disk)
    guests.put_config(host, guest, guest.xml().replace("type='raw'", "type='qcow2'"))
    resource = guests.resource(agent, guest, force_stop="1")
    assert resource.call(host, "stop").code == 0
    folder.chmod(0o711)
    _write_data(Path(data), size_mib)
    limit = {"timeout_s": meter.LIMIT_S}
    host.run("qemu-img", "convert", "-fraw", "-Oqcow2", data, disk, **limit)
    os.unlink(data)
    assert resource.call(host, "start").code == 0
    configure(host, guest)
    # No backup is written to the root file system, so it is moved there afterwards.
    host.run("mkdir", "-p", STORE, backups)
    host.run("mount", "-t", "tmpfs", f"-osize={2 * size_mib + 64}m", "backups", STORE)
    host.run(*words("backup", "create", "live"), environ={"CIB_file": CIB}, **limit)
    host.run("mv", f"{STORE}/live", backups, **limit)
    host.run("umount", STORE)
    host.run("mount", "--bind", backups, STORE)
    times_s = []
    for _ in range(rounds - 1):
        times_s.append(_until_it_runs_s(host, agent))
        _finished(host, agent, "revert")
    times_s.append(_until_it_runs_s(host, agent))
    began_s = time.monotonic()
    _finished(host, agent, "restore", "--live")  # it follows the copy
    each = ", ".join(f"{time_s:.2f}" for time_s in times_s)
    whole = f"complete {time.monotonic() - began_s:.0f} s later"
    print(f"{size_mib} MiB: it runs after {each} s, and is {whole}", file=sys.stderr)
    host.run("qemu-img", "compare", "-U", f"{disk}.vmha-former", disk, **limit)
    _finished(host, agent, "confirm")
    host.virsh("suspend", "live")
    host.run("umount", "--lazy", STORE)
    host.run("rm", "-r", backups, **limit)
    return statistics.median(times_s)


def _until_it_runs_s(host: Host, agent: Path) -> float:
    """Time a live restore until the guest executes; its copy goes on."""
    started = host.path(restores.STARTED)
    started.write_text("")
    os.sync()
    argv = ("backup", "restore", "--live", "live", "--yes")
    began_s = time.monotonic()
    with restores.begin(host, agent, "live", *argv) as command:
        until(meter.LIMIT_S, lambda: started.read_text() or command.poll(), "no start")
        assert started.read_text(), command.communicate()
        os.killpg(command.pid, signal.SIGKILL)
    return float(started.read_text()) - began_s


def _finished(host: Host, agent: Path, *action: str) -> None:
    command = restores.begin(host, agent, "live", "backup", *action, "live", "--yes")
    output = command.communicate(timeout=meter.LIMIT_S)
    assert command.returncode == 0, output


def _medians(costs: list[meter.Cost]) -> tuple[float, float]:
    wall_s = statistics.median(cost.wall_s for cost in costs)
    return wall_s, statistics.median(cost.cpu_s + cost.daemon_cpu_s for cost in costs)


def _measured(host: Host, guest: Guest, step: str) -> meter.Cost:
    host.run("mkdir", OUT)
    environ = {"PATH": PATH, "CIB_file": CIB, "HOME": FAR}
    command = Command(tuple(STEPS[guest.name][step]), environ)
    (cost,) = meter.measured(host, 1, [[command]], [f"/usr/bin/qemu.*={guest.name},"])
    if step == "restore":
        (image,) = (one.name for one in host.path(OUT).glob("*.qcow2"))
        compare = ("qemu-img", "compare", "-U", f"{OUT}/{image}", str(guest.disk))
        host.run(*compare, timeout_s=meter.LIMIT_S)
    if step == "incremental":  # else a tool has copied all, or nothing
        files = [*host.path(STORE).glob("*/*/vda.qcow2")]
        if guest.name == THEIRS:
            files = [*host.path(FAR).glob("vda.*.data")]
        small, large = sorted(file.stat().st_size for file in files)
        assert 0.009 < small / large < 0.05, (guest.name, small, large)
    host.run("rm", "-r", OUT)
    return cost


def _started(host: Host, folder: Path, size_mib: int) -> dict[str, Guest]:
    """Start both guests, and pause them: they take no processor time."""
    agent = ocf_root.build(folder / "ocf") / "resource.d/vmha/VirtualMachine"
    _write_data(host.path(DATA), size_mib)
    both = {}
    for tool in STEPS:
        disk = f"/run/guests/{tool}.qcow2"
        convert = ("qemu-img", "convert", "-f", "raw", "-O", "qcow2", DATA, disk)
        host.run(*convert, timeout_s=meter.LIMIT_S)
        guest = both[tool] = replace(guests.define(tool), disk=disk)
        xml = guest.xml().replace("type='raw'", "type='qcow2'")
        guests.put_config(host, guest, xml)
        answer = guests.resource(agent, guest).call(host, "start")
        assert answer.code == 0, answer
        host.virsh("suspend", tool)
    configure(host, both[OURS])
    return both


def _write_data(path: Path, size_mib: int) -> None:
    text = b"".join(map(Path.read_bytes, sorted(ocf_root.CHECKOUT.glob("docs/*/*.md"))))
    text = (text * (1 + MIB // len(text)))[:MIB]
    with path.open("wb") as file:
        for number in range(size_mib):
            file.write(text if number % 2 else os.urandom(MIB))


def _change(host: Host, size_mib: int) -> None:
    """Write the same 1 % to both disks, from inside their emulators."""
    host.path(DATA).write_bytes(os.urandom(PIECE))
    host.path(DATA).chmod(0o644)
    pieces = size_mib * MIB // PIECE
    chosen = random.sample(range(pieces), pieces // 100)
    writes = [*(f"write -s {DATA} {one * PIECE} {PIECE}" for one in chosen), "flush"]
    for tool in STEPS:
        monitor = f"qemu-monitor-command {tool} --hmp"
        said = host.virsh(
            ";".join(f"{monitor} 'qemu-io -d {DEVICE} \"{one}\"'" for one in writes)
        )
        assert "rror" not in said, said
