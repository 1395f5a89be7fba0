"""A running guest gets other hardware, and has it after a failover as well."""

from __future__ import annotations

import json
import re
import shutil
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from cluster import usual
from cluster.doctor.test_doctor import connect
from cluster.drills.test_drill import hang_up
from cluster.placement.test_capacity import cib, needs
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.guest import Guest, Image
from lab.processes import spawn
from lab.waiting import until

from vmha.heartbeat.clusterfile.sizes import of_xml

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUEST = "grows"
RESIZE_S = 300.0
FAILOVER_S = 90.0
BRIDGE, NODE = "lan5", "192.0.2.1/24"
OLD, NEW = "192.0.2.5", "192.0.2.50"
DISK = f"/shared/{GUEST}.img"
DEVICES = f"""<interface type='bridge'><source bridge='{BRIDGE}'/><model type='virtio'/>
</interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
</devices>"""
ISO = f"/shared/{GUEST}.iso"
CD_DRIVE = """<disk type='file' device='cdrom'><target dev='hdc' bus='ide'/><readonly/>
</disk></devices>"""
SMALL, LARGE = 256, 384
# With room for more memory the guest's kernel needs more itself.
ROOM = f"""<maxMemory slots='2' unit='MiB'>1024</maxMemory>
<cpu><numa><cell id='0' cpus='0-3' memory='{SMALL}' unit='MiB'/></numa></cpu><os>"""
RESIZE = ("vmha", "resize", GUEST, "--yes", "--json")


@pytest.fixture
def roomy(lab: Lab) -> Iterator[Lab]:
    """A lab with a guest that has room for more processors and memory."""
    guest = replace(lab.guest(GUEST), image=lab.image(linux=True))
    yield from placed(lab, guest.xml())


@pytest.fixture
def addressed(lab: Lab) -> Iterator[Lab]:
    """The same, and the guest has an address of its own."""
    lab.cluster.speaker().run(["truncate", "--size=1M", DISK])
    for node in lab.nodes:
        node.run(["ip", "link", "add", BRIDGE, "type", "bridge"], check=False)
        node.run(["ip", "address", "replace", NODE, "dev", BRIDGE])
        node.run(["ip", "link", "set", BRIDGE, "up"])
    yield from placed(lab, guest(lab).xml().replace("</devices>", DEVICES))
    lab.cluster.speaker().run(["rm", DISK])


def placed(lab: Lab, xml: str, *options: str) -> Iterator[Lab]:
    """Add a guest with room to grow, and take it away after the test."""
    hang_up(lab)
    connect(lab)
    text = xml.replace("<vcpu>1<", "<vcpu current='1'>4<")
    text = text.replace(">128<", f">{SMALL}<").replace("<os>", ROOM)
    for node in lab.nodes:
        node.path(lab.guest_file(GUEST)).write_text(text)
    lab.cluster.add_guest(GUEST, lab.guest_file(GUEST), options=options)
    lab.wait_idle()
    yield lab
    lab.recover()
    lab.cluster.pcs("resource", "delete", GUEST)
    hang_up(lab)


def guest(lab: Lab) -> Guest:
    """Return a guest that keeps its address on its disk, which all nodes have."""
    folder = "shared/administered"
    if not (lab.directory / folder).exists():
        files = initramfs.cached(CACHE, initramfs.administered(OLD))
        shutil.copytree(files, lab.directory / folder)
    image = Image(Path(f"/{folder}/vmlinuz"), Path(f"/{folder}/initrd.img"))
    serial = f"/var/log/vmha-lab/{GUEST}.serial"
    return Guest(GUEST, image, serial, disk=DISK)


def defined(lab: Lab) -> set[tuple[int, int]]:
    """Return the processors and MiB in the nodes' definitions."""
    found = set()
    for node in lab.nodes:
        text = node.path(lab.guest_file(GUEST)).read_text()
        size = of_xml(text, node.name)
        found.add((size.cpu, size.memory_mib))
    return found


def running(lab: Lab) -> tuple[int, int]:
    """Return what the guest has where it runs."""
    node = lab.node(lab.cluster.wait_running(GUEST))
    said = node.run(["virsh", "dominfo", GUEST], check=False).stdout
    cpu, kib = (re.search(rf"{n}: *(\d+)", said) for n in (r"CPU\(s\)", "Max memory"))
    return (int(cpu[1]), int(kib[1]) // 1024) if cpu and kib else (0, 0)


def counted(lab: Lab) -> tuple[int, int]:
    """Return what Pacemaker counts."""
    has = needs(lab, GUEST)
    return int(has.get("cpu", 0)), int(has.get("hv_memory", 0))


def cards(lab: Lab) -> list[str]:
    """Return the bridges and addresses of the guest's network cards where it runs."""
    node = lab.node(lab.cluster.wait_running(GUEST))
    said = node.run(["virsh", "-q", "domiflist", GUEST], check=False).stdout
    return [" ".join(line.split()[2::2]) for line in said.splitlines()]


def everywhere(lab: Lab) -> set[tuple[int, int]]:
    return {*defined(lab), running(lab), counted(lab)}


def is_open(lab: Lab) -> bool:
    """Return whether a change has not ended."""
    return cib(lab).find(".//nvpair[@name='vmha-resize']") is not None


def settled(lab: Lab) -> Node:
    """Wait until all know the size at the start; return a node without the guest."""
    complaint = "the size at the start is not counted"
    until(60, lambda: everywhere(lab) == {(1, SMALL)}, complaint)
    lab.wait_idle()
    source = lab.cluster.wait_running(GUEST)
    return next(node for node in lab.nodes if node.name != source)


def reaches(node: Node, address: str) -> bool:
    return node.run(["ping", "-c", "1", "-W", "1", address], check=False).code == 0


def has_agent(node: Node) -> bool:
    ask = ["qemu-agent-command", GUEST, '{"execute":"guest-ping"}']
    return node.run(["virsh", "-q", *ask], check=False).code == 0


def exchange(lab: Lab, own: Node) -> None:
    """Give the guest its new address, and wait until it is on its disk."""
    home = lab.node(lab.cluster.wait_running(GUEST))
    until(120, lambda: has_agent(home), "the agent in the guest does not answer")
    words = ["vmha", "address", GUEST, OLD, NEW, "--yes", "--json"]
    done = own.run(words, RESIZE_S, check=False)
    assert done.code == 0, done.stdout + done.stderr
    assert json.loads(done.stdout)["answers"] == [home.name]
    disk = lab.directory / DISK[1:]
    until(30, lambda: NEW.encode() in disk.read_bytes(), "it is not written down")


def fail_over(lab: Lab, watch: Watch) -> Node:
    """Switch off the guest's node, and return the one on which the guest goes on."""
    source, began = lab.cluster.wait_running(GUEST), time.monotonic()
    lab.node(source).power_off()
    watch.wait_tick(GUEST, began, FAILOVER_S, not_on=source)
    return lab.node(lab.cluster.wait_running(GUEST))


@pytest.mark.long
def test_a_new_size_is_kept_in_a_failover(roomy: Lab, watch: Watch) -> None:
    own = settled(roomy)
    refused = own.run([*RESIZE, "--cpu", "5"], RESIZE_S, check=False)
    assert refused.code == 1, refused.stdout + refused.stderr
    assert json.loads(refused.stdout)["refused"][0]["code"] == "cpu-needs-restart"
    assert everywhere(roomy) == {(1, SMALL)}

    wanted = ["--cpu", "2", "--memory", str(LARGE)]
    done = own.run([*RESIZE, *wanted], RESIZE_S, check=False)
    assert done.code == 0, done.stdout + done.stderr
    assert everywhere(roomy) == {(2, LARGE)}
    assert watch.breaks(GUEST) == []

    fail_over(roomy, watch)
    roomy.recover()
    roomy.wait_idle()
    assert everywhere(roomy) == {(2, LARGE)}


@pytest.mark.long
def test_a_new_size_card_and_address_are_kept_in_a_failover(
    addressed: Lab, watch: Watch
) -> None:
    own = settled(addressed)
    wanted = ["--cpu", "2", "--add-card", f"bridge={BRIDGE}"]
    done = own.run([*RESIZE, *wanted], RESIZE_S, check=False)
    assert done.code == 0, done.stdout + done.stderr
    (mac,) = json.loads(done.stdout)["cards"]["added"]
    assert cards(addressed)[1:] == [f"{BRIDGE} {mac}"]
    exchange(addressed, own)
    assert watch.breaks(GUEST) == []

    target = fail_over(addressed, watch)
    assert cards(addressed)[1:] == [f"{BRIDGE} {mac}"]
    until(60, lambda: reaches(target, NEW), "the new address is lost")
    addressed.recover()
    addressed.wait_idle()
    assert everywhere(addressed) == {(2, SMALL)}


@pytest.mark.long
def test_a_killed_command_is_undone_on_every_node(roomy: Lab, watch: Watch) -> None:
    own = settled(roomy)
    command = own.command([*RESIZE, "--memory", str(LARGE)])
    spawn(command, roomy.directory / "resize.log")
    until(RESIZE_S, lambda: len(defined(roomy)) > 1, "no definition was changed")
    own.run(["pkill", "-KILL", "-x", "vmha"], check=False)
    until(120, lambda: not is_open(roomy), "the guard has undone nothing")
    assert everywhere(roomy) == {(1, SMALL)}
    assert watch.breaks(GUEST) == []


@pytest.fixture
def stored(lab: Lab) -> Iterator[Lab]:
    """A guest with room to grow, a disk on shared storage, and a CD drive."""
    make = f"qemu-img create -q -f qcow2 {DISK} 1M; truncate -s 32769 {ISO}"
    lab.cluster.run(["sh", "-ec", f"{make}; echo CD001 >>{ISO}; truncate -s 1M {ISO}"])
    guest = replace(lab.guest(GUEST), image=lab.image(linux=True), disk=DISK)
    xml = guest.xml().replace("type='raw'", "type='qcow2'")
    unsafe = "migrate_options=--unsafe"  # to libvirt, /shared is a local folder
    yield from placed(lab, xml.replace("</devices>", CD_DRIVE), unsafe)
    lab.cluster.run(["sh", "-c", f"rm {DISK} {ISO} /shared/{GUEST}-vd*"])


@pytest.mark.long
def test_a_size_for_the_next_start_is_counted_and_survives_a_migration(
    stored: Lab, watch: Watch
) -> None:
    def vmha(*words: str) -> str:
        stored.wait_idle()
        return usual.vmha(own, *words, "--yes", "--json")

    def drives() -> list[str]:
        home = stored.node(stored.cluster.wait_running(GUEST))
        return home.run(["virsh", "-q", "domblklist", GUEST]).stdout.split()

    own = settled(stored)
    answer = json.loads(vmha("resize", GUEST, "--new-disk=4M", f"--iso={ISO}"))
    files = {DISK, ISO, answer["new_disks"]["vdb"]["path"]}
    vmha("resize", GUEST, "--cpu=5", f"--memory={LARGE}", "--next-start")
    vmha("move", GUEST, own.name)
    assert stored.cluster.wait_running(GUEST) == own.name
    assert running(stored) == (1, SMALL)
    assert {counted(stored), *defined(stored)} == {(5, LARGE)}
    assert files < {*drives()}
    assert watch.breaks(GUEST) == []

    vmha("restart", GUEST)
    assert everywhere(stored) == {(5, LARGE)}
    vmha("stop", GUEST)
    vmha("resize", GUEST, "--cpu=1", f"--memory={SMALL}")
    assert counted(stored) == (1, SMALL)
    vmha("start", GUEST)
    assert everywhere(stored) == {(1, SMALL)}
    assert files < {*drives()}
    assert stored.cluster.status().find("failures/failure") is None
