"""Restore drills: a copy boots with real QEMU, and nobody outside notices."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any, Callable

import pytest
from lab import stock
from lab.hosts import guests
from lab.hosts.backups import defined_by, write
from lab.hosts.command import CIB, words
from lab.hosts.host import Host
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.guest import Guest, Image
from lab.waiting import until

STORE = "/run/copies"
TRIALS = "/var/lib/vmha/trials"
LOGS = "/var/log/libvirt/qemu"
BRIDGE, OWN, NODE = "production", "192.0.2.5", "192.0.2.1"
CARD = f"""<interface type='bridge'><mac address='52:54:00:00:00:05'/>
<source bridge='{BRIDGE}'/><model type='virtio'/></interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>"""
LISTEN = f"""
import socket, sys
raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
print("ready", flush=True)
while True:
    frame, (device, *_) = raw.recvfrom(2048)
    if socket.inet_aton({OWN!r}) in frame or b"\\x52\\x54\\x00" in frame[:12]:
        print(device, flush=True)
"""


SCRIPT = f"""#!/bin/sh
cat {TRIALS}/*/console0.log > /run/guests/said
[ "$(grep -c tick /run/guests/said)" -gt 40 ]
"""
LOOK = "/run/guests/look"


class Capture:
    """Names the devices of a host on which frames from or to the guest pass."""

    def __init__(self, host: Host, file: Path) -> None:
        self._file = file
        with file.open("wb") as output:
            self._child = subprocess.Popen(
                host.inside(["/usr/bin/python3", "-I", "-c", LISTEN]), stdout=output
            )
        until(30, lambda: b"ready" in file.read_bytes(), "the capture does not begin")

    def devices(self) -> set[str]:
        """Return what was seen until now."""
        return set(self._file.read_text("ascii").split()) - {"ready"}

    def end(self) -> None:
        self._child.terminate()
        self._child.wait(10)


@pytest.fixture
def copied(
    alpha: Host, agent: Path, fresh: Callable[..., Guest], tmp_path: Path
) -> Iterator[Guest]:
    """A guest with a copy, stopped; it has talked to its node over a bridge."""
    alpha.run("mkdir", "-p", STORE)
    alpha.run("ip", "link", "add", BRIDGE, "type", "bridge")
    alpha.run("ip", "address", "add", f"{NODE}/24", "dev", BRIDGE)
    alpha.run("ip", "link", "set", BRIDGE, "up")
    one = fresh()
    files = initramfs.cached(CACHE, initramfs.talking(OWN, NODE))
    image = Image(files / "vmlinuz", files / "initrd.img")
    disk = f"/run/guests/{one.name}.qcow2"
    alpha.run("qemu-img", "create", "-q", "-f", "qcow2", disk, "64M")
    guest = replace(one, image=image, disk=disk)
    xml = guest.xml().replace("type='raw'", "type='qcow2'")
    guests.put_config(alpha, guest, xml.replace("</devices>", f"{CARD}</devices>"))
    resource = guests.resource(agent, guest)
    configure(alpha, guest.name)
    capture = Capture(alpha, tmp_path / "before")
    assert resource.call(alpha, "start").code == 0
    until(60, lambda: "neighbour" in guests.console(alpha, guest), "it cannot talk")
    assert BRIDGE in capture.devices()
    capture.end()
    for start_mib in (8, 16):  # a full copy, and one that needs it
        write(alpha, guest, start_mib, "1M")
        drill(alpha, "create", guest.name)
    assert resource.call(alpha, "stop").code == 0
    alpha.path(LOOK).write_text(SCRIPT)
    alpha.path(LOOK).chmod(0o755)
    yield guest
    alpha.run("rm", "-rf", STORE, disk)
    alpha.run("ip", "link", "delete", BRIDGE)


def configure(host: Host, *names: str) -> None:
    """Write a configuration in which guests are backed up; all share a definition."""
    empty = host.run("cibadmin", "--empty").stdout
    kind = 'class="ocf" provider="vmha" type="VirtualMachine"'
    text = ""
    for name in names:
        pair = f'<nvpair id="{name}-m1" name="vmha-backup-folder" value="{STORE}"/>'
        meta = f'<meta_attributes id="{name}-m">{pair}</meta_attributes>'
        config = defined_by(name, names[0])
        text += f'<primitive id="{name}" {kind}>{config}{meta}</primitive>'
    text = empty.replace("<resources/>", f"<resources>{text}</resources>")
    host.path(CIB).write_text(text)


def drill(host: Host, *arguments: str) -> dict[str, Any]:
    """Run ``vmha backup`` and return its answer."""
    environ = {"CIB_file": CIB}
    argv = words("backup", *arguments, "--json")
    said = host.run(*argv, check=False, environ=environ, timeout_s=600)
    assert said.returncode == 0, said.stdout + said.stderr
    answer: dict[str, Any] = json.loads(said.stdout)
    return answer


def drilled(host: Host) -> list[str]:
    """Return the copies that libvirt has; other tests' guests may boot ahead."""
    names = host.virsh("list", "--all", "--name").split()
    return [name for name in names if name.startswith("vmha-trial-")]


def left(host: Host) -> list[str]:
    """Return what is left of drills on a host."""
    folder = host.path(TRIALS)
    found = [str(path) for path in folder.iterdir()] if folder.exists() else []
    found += drilled(host)
    links = host.run("ip", "-o", "link").stdout
    found += [str(log) for log in host.path(LOGS).glob("vmha-trial-*console*")]
    own = host.output("mountpoint", "-d", "/run").split()  # all hosts see all devices
    devices = host.output("losetup", "-n", "-O", "BACK-MAJ:MIN,NAME").splitlines()
    found += [line for line in devices if line.split()[:1] == own]
    return found + ["the bridge"] * ("vmha-trial" in links)


@pytest.mark.long
def test_a_copy_boots_and_reaches_nobody_outside(
    alpha: Host, copied: Guest, tmp_path: Path
) -> None:
    capture = Capture(alpha, tmp_path / "during")
    (trial,) = drill(alpha, "drill", copied.name, "--script", LOOK)["trials"]
    assert trial["outcome"] == "passed", trial
    devices = capture.devices()
    capture.end()
    assert devices, "it has not tried to talk"
    assert {name.rstrip("0123456789") for name in devices} == {"vnet"}
    assert "neighbour" not in alpha.path("/run/guests/said").read_text()
    assert left(alpha) == []

    assert drill(alpha, "drill", "--list")["trials"] == [trial]
    drill(alpha, "verify", copied.name)


def test_qemu_reads_a_copy_without_privileges_and_its_files_stay_as_they_are(
    alpha: Host, copied: Guest
) -> None:
    def files() -> str:  # a change of owner, mode or label sets the ctime
        return alpha.output("find", STORE, "-name", "*.qcow2", "-printf", "%p %C@\n")

    # As older compressed increments do, it ends within a sector.
    increment = max(alpha.path(f"{STORE}/{copied.name}").glob("*/vda.qcow2"))
    packed = ["qemu-io", "-t", "writeback", "-c", "write -c -P 5 32M 64k", increment]
    subprocess.run(packed, check=True)
    assert increment.stat().st_size % 512
    before, done = files(), "/run/guests/seen"
    alpha.path(LOOK).write_text(f"#!/bin/sh\ntouch {done}.asked; rm {done}\n")
    with ThreadPoolExecutor() as pool:
        words = ("drill", copied.name, "--script", LOOK, "--timeout", "120")
        answer = pool.submit(drill, alpha, *words)
        asked = alpha.path(f"{done}.asked")
        until(120, lambda: asked.exists() or answer.done(), "no copy boots")
        try:
            assert not answer.done(), answer.result()
            assert_confined(alpha, *drilled(alpha))
        finally:
            alpha.path(done).touch()
    assert answer.result()["trials"][0]["outcome"] == "passed"
    assert files() == before
    assert left(alpha) == []


def assert_confined(host: Host, name: str) -> None:
    """Check the QEMU of a drill, and that its disk has what both copies have."""
    pid = int(host.path(f"/run/libvirt/qemu/{name}.pid").read_text())
    assert stock.privileges(host.output, pid) == []
    assert f"{LOGS}/vmha-trial-" in host.virsh("dumpxml", name)
    assert host.output("find", TRIALS, "-type", "f", "-perm", "/077") == ""
    target = f"/run/guests/{name}.raw"
    host.virsh(
        "blockcopy", name, "vda", target, "--format", "raw", "--wait", "--finish"
    )
    reads = ("-c", "read -P 5 8M 1M", "-c", "read -P 5 16M 1M", "-c", "read -P 0 9M 7M")
    host.run("qemu-io", "-r", "-f", "raw", *reads, "-c", "read -P 5 32M 64k", target)
    host.run("rm", target)


@pytest.mark.long
def test_the_timer_drills_a_guest_of_its_node_once_and_only_with_a_copy(
    alpha: Host, agent: Path, copied: Guest
) -> None:
    due = ("drill", "--due", "--script", LOOK)
    assert drill(alpha, *due)["trials"] == [], "it does not run here"
    assert guests.resource(agent, copied).call(alpha, "start").code == 0
    assert [one["outcome"] for one in drill(alpha, *due)["trials"]] == ["passed"]
    assert drill(alpha, *due)["trials"] == [], "not again for a month"
    alpha.run("rm", "-r", f"{STORE}/{copied.name}")
    assert drill(alpha, *due)["trials"] == [], "it has no copy"


@pytest.mark.long
def test_drills_of_five_guests_send_no_packet_to_the_production_network(
    alpha: Host, copied: Guest, tmp_path: Path
) -> None:
    names = [copied.name, *(f"{copied.name}-{number}" for number in range(2, 6))]
    for name in names[1:]:
        shutil.copytree(
            alpha.path(f"{STORE}/{names[0]}"), alpha.path(f"{STORE}/{name}")
        )
        for record in alpha.path(f"{STORE}/{name}").glob("*/record.json"):
            record.write_text(
                json.dumps({**json.loads(record.read_text()), "guest": name})
            )
    configure(alpha, *names)
    capture = Capture(alpha, tmp_path / "during")
    trials = drill(alpha, "drill", *names, "--script", LOOK)["trials"]
    devices = capture.devices()
    capture.end()
    assert [(one["guest"], one["outcome"]) for one in trials] == [
        (name, "passed") for name in names
    ]
    assert devices, "they have not tried to talk"
    assert {name.rstrip("0123456789") for name in devices} == {"vnet"}
    assert left(alpha) == []


@pytest.mark.long
def test_a_killed_drill_ends_its_guest_and_the_next_one_clears_the_rest(
    alpha: Host, copied: Guest
) -> None:
    argv = words("backup", "drill", copied.name)
    command = subprocess.Popen(alpha.inside(argv), env={"CIB_file": CIB})
    until(120, lambda: drilled(alpha), "no copy boots")
    for pid, said in alpha.processes():
        if said[-3:] == argv[-3:]:
            os.kill(pid, signal.SIGKILL)
    command.wait(30)
    until(30, lambda: not drilled(alpha), "its guest still runs")
    assert left(alpha)
    (trial,) = drill(alpha, "drill", copied.name)["trials"]
    assert trial["outcome"] == "passed", trial
    assert "guest agent" in trial["text"]
    assert left(alpha) == []
