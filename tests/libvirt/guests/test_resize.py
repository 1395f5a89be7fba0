"""``vmha resize`` on a node, with real guests: what they take, refuse and give back."""

from __future__ import annotations

import json
import signal
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from lab.hosts import guests
from lab.hosts.host import Host
from lab.hosts.pool import Pool
from lab.images import initramfs
from lab.images.agent import CHANNEL, shell
from lab.images.cache import CACHE
from lab.images.guest import Guest, Image

from vmha.heartbeat.guests.resize import cards, limits
from vmha.heartbeat.guests.resize.calls import (
    DEFINE,
    GROW,
    LOOK,
    NETWORKS,
    REPLY,
    REQUEST,
    RUN,
    Request,
)
from vmha.heartbeat.guests.resize.cards import NewCard
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.definition import KIB, Hardware
from vmha.heartbeat.render.model import Limits

SECRET = "<graphics type='vnc' passwd='s3cret'/>"
# With room for more processors and memory the guest's kernel needs more itself.
ROOM = """<maxMemory slots='2' unit='MiB'>1024</maxMemory>
  <cpu><numa><cell id='0' cpus='0-3' memory='256' unit='MiB'/></numa></cpu>"""
DISK = """<disk type='file'><driver name='qemu' type='raw'/>
      <source file='{}'/><target dev='vda' bus='virtio'/></disk>"""
SAME_SLOT = """<rng model='virtio'><backend model='random'>/dev/urandom</backend>
  <address type='pci' bus='0' slot='11' function='1'/></rng>"""
TC = "/usr/sbin/tc"
MODE = 0o640
MAC, FIXED_MAC = "52:54:00:00:05:01", "52:54:00:00:05:02"
BRIDGED = """<network><name>lan6</name>
  <forward mode='bridge'/><bridge name='lan6'/></network>"""
LIMITS = Limits(cpu_percent=50, disk_mib_s=10, network_mbit_s=8)
MIB = 1024 * 1024
STEP_S = 120.0


class Node:
    """A host with one running guest that has room to grow."""

    def __init__(self, host: Host, vmha: Path, guest: Guest) -> None:
        self.host = host
        self.guest = guest
        self.config = guests.config_path(guest)
        self.image = f"/run/guests/{guest.name}.img"
        self._vmha = vmha

    def start(self, devices: str = "") -> None:
        """Start it from its file; then its definition gets a secret and a mode."""
        self.host.run("truncate", "--size=1M", self.image)
        text = self.guest.xml().replace("<vcpu>1<", "<vcpu current='1'>4<")
        text = text.replace(">128<", ">256<").replace("<os>", f"{ROOM}\n  <os>")
        disk = DISK.format(self.image)
        text = text.replace("<memballoon model='none'/>", disk + devices)
        guests.put_config(self.host, self.guest, text)
        create = ("virsh", "-c", "qemu:///system", "create", self.config)
        self.host.run(*create, timeout_s=STEP_S)
        guests.await_tick(self.host, self.guest)
        file = self.host.path(self.config)
        file.write_text(text.replace("<devices>", f"<devices>{SECRET}"))
        file.chmod(MODE)

    def ask(self, step: str, **more: Any) -> dict[str, Any]:
        """Have the command do one step."""
        request = Request(step, self.config, "qemu:///system", self.guest.name)
        text = REQUEST.text(request._replace(timeout_s=STEP_S, **more))
        said = subprocess.run(
            self.host.inside([str(self._vmha), "node-hardware"]),
            input=text,
            capture_output=True,
            text=True,
            timeout=STEP_S + 10,
            check=False,
        )
        assert said.returncode == 0, said.stderr
        assert "s3cret" not in said.stdout
        found: dict[str, Any] = json.loads(said.stdout)
        return found

    def inside(self, script: str) -> str:
        return shell(partial(self.host.virsh, check=False), self.guest.name, script)

    def hardware(self, what: str = "running") -> Hardware:
        return getattr(REPLY.of(self.ask(LOOK), ""), what).hardware


@pytest.fixture
def unstarted(alpha: Host, agent: Path, pool: Pool, made: list[Guest]):
    made.append(pool.defined(linux=True))
    one = Node(alpha, agent.parents[2] / "sbin/vmha", made[-1])
    yield one
    alpha.path(one.image).unlink()


@pytest.fixture
def node(unstarted: Node) -> Node:
    unstarted.start()
    return unstarted


@pytest.fixture
def reporting(unstarted: Node) -> Node:
    """The guest has the balloon's driver, and nobody collects its statistics."""
    files = initramfs.cached(CACHE, initramfs.ballooned())
    image = Image(files / "vmlinuz", files / "initrd.img")
    unstarted.guest = replace(unstarted.guest, image=image)
    unstarted.start(CHANNEL)
    return unstarted


def test_a_guest_takes_a_new_size_and_gives_memory_back(node: Node) -> None:
    """A processor is not given back: libvirt does not notice it under emulation."""
    node.ask(RUN, before=node.hardware(), after=node.hardware()._replace(cpu=3))
    before = node.hardware()
    assert before.size == (3, 256 * KIB, ())
    after = before.with_modules((128 * KIB,))._replace(memory_kib=384 * KIB)
    defined = node.hardware("definition")
    for _ in range(2):  # a repetition does no harm
        assert node.ask(RUN, before=before, after=after) == {}
        assert node.ask(DEFINE, before=defined, after=after) == {}
    assert node.hardware().changeable == after.changeable
    assert node.hardware("definition").changeable == after.changeable
    file = node.host.path(node.config)
    assert file.read_text().count("s3cret") == 1
    assert file.stat().st_mode & 0o777 == MODE
    guests.await_tick(node.host, node.guest)

    back = {"before": after, "undoes": True}
    assert node.ask(DEFINE, after=defined, **back) == {}
    assert node.ask(RUN, after=before, **back) == {}
    assert node.hardware().changeable == before.changeable
    assert node.hardware("definition") == defined
    guests.await_tick(node.host, node.guest)
    # A step of the killed command that comes after this is not done any more.
    assert "refused" in node.ask(RUN, before=before, after=after)
    assert node.hardware().changeable == before.changeable


@pytest.mark.long
def test_a_guest_that_does_not_follow_its_balloon_is_asked_no_longer(
    node: Node,
) -> None:
    before = node.hardware()  # it has no driver for it
    after = before._replace(memory_kib=128 * KIB)
    assert "refused" in node.ask(RUN, before=before, after=after)
    assert node.ask(RUN, before=after, after=before, undoes=True) == {}
    assert node.hardware() == before


@pytest.mark.long
def test_only_a_new_report_says_how_much_memory_a_guest_can_give_away(reporting):
    virsh, name = reporting.host.virsh, reporting.guest.name
    reporting.inside(
        "mount -t tmpfs full /mnt; dd if=/dev/zero of=/mnt/f bs=1M count=64"
    )
    at_boot = dict(line.split() for line in virsh("dommemstat", name).splitlines())
    spare_kib = reporting.ask(LOOK)["running"]["spare_kib"]
    assert 0 <= spare_kib < int(at_boot["usable"]) - 60 * KIB
    assert "<stats" not in virsh("dumpxml", name)

    virsh("dommemstat", name, "--period", "600", "--live")
    virsh("suspend", name)
    assert reporting.ask(LOOK)["running"]["spare_kib"] == -1
    assert "<stats period='600'/>" in virsh("dumpxml", name)


@pytest.mark.long
def test_memory_that_the_guest_does_not_use_is_refused_until_the_remedy(reporting):
    reporting.inside("echo offline > /sys/devices/system/memory/auto_online_blocks")
    before = reporting.hardware()
    after = before.with_modules((128 * KIB,))._replace(memory_kib=384 * KIB)
    refusal = reporting.ask(RUN, before=before, after=after)["refused"]
    assert reporting.ask(RUN, before=after, after=before) == {}
    assert reporting.hardware() == before
    reporting.inside(refusal[refusal.index("echo ") :])
    assert reporting.ask(RUN, before=before, after=after) == {}


@pytest.fixture
def bridged(alpha: Host) -> Iterator[str]:
    """A network of libvirt that is a bridge of the host."""
    alpha.run("ip", "link", "add", "lan6", "type", "bridge")
    alpha.path("/run/guests/lan6.xml").write_text(BRIDGED)
    alpha.virsh("net-create", "/run/guests/lan6.xml")
    yield "lan6"
    alpha.virsh("net-destroy", "lan6")
    alpha.run("ip", "link", "delete", "lan6")


def test_a_card_on_a_bridged_network_goes_and_comes_back(bridged, unstarted):
    card = cards.made(NewCard("network", bridged), MAC, "0:10")
    fixed = cards.made(NewCard("network", bridged), FIXED_MAC, "0:11").xml
    unstarted.start(
        card.xml
        + fixed.replace("function=", "multifunction='on' function=")
        + SAME_SLOT
    )
    before = unstarted.hardware()
    after = HardwareRequest(removed=(MAC,)).others(before)
    assert unstarted.ask(RUN, before=before, after=after) == {}
    assert unstarted.hardware().macs == (FIXED_MAC,)
    assert unstarted.ask(RUN, before=after, after=before) == {}
    assert unstarted.hardware().macs == before.macs

    # libvirt's own refusal is shown; the guest is not to blame.
    after = HardwareRequest(removed=(FIXED_MAC,)).others(before)
    assert "multifunction" in unstarted.ask(RUN, before=before, after=after)["refused"]


def test_a_disk_grows_once_and_never_shrinks(node: Node) -> None:
    grown = {"disk": "vda", "before": MIB, "after": 2 * MIB}
    for _ in range(2):
        assert node.ask(GROW, **grown) == {}
    assert node.ask(LOOK)["running"]["disks"]["vda"][0] == 2 * MIB
    assert "refused" in node.ask(GROW, disk="vda", before=2 * MIB, after=MIB)
    assert node.host.path(node.image).stat().st_size == 2 * MIB


def test_a_guest_defined_in_libvirt_gets_its_new_size_there(
    alpha: Host, agent: Path, fresh: Callable[..., Guest]
) -> None:
    guest = fresh()
    one = Node(alpha, agent.parents[2] / "sbin/vmha", guest)
    alpha.virsh("define", one.config)
    one.config = guest.name
    try:
        before = one.hardware("definition")
        assert one.ask(LOOK)["running"] is None
        after = before._replace(memory_kib=64 * KIB)
        assert one.ask(DEFINE, before=before, after=after) == {}
        assert one.hardware("definition") == after
        other = before._replace(memory_kib=32 * KIB)
        assert "refused" in one.ask(DEFINE, before=before, after=other)
        assert one.hardware("definition") == after
    finally:
        alpha.virsh("undefine", guest.name)
    assert one.ask(LOOK) == {"definition": None, "running": None}


@pytest.fixture
def lan(alpha: Host) -> Iterator[str]:
    """A bridge on a host whose guests have control groups for their processors."""
    conf = alpha.path("/etc/libvirt/qemu.conf")
    text = conf.read_text()

    def restart(text: str) -> None:
        conf.write_text(text)
        alpha.signal_libvirtd(signal.SIGKILL)
        alpha.start_libvirtd()

    restart(text.replace("cgroup_controllers = []", 'cgroup_controllers = ["cpu"]'))
    alpha.run("ip", "link", "add", "lan5", "type", "bridge")
    # The kernel of a test machine may lack the queues by which libvirt limits a card.
    alpha.run("mount", "--bind", "/usr/bin/true", TC)
    yield "lan5"
    alpha.run("umount", "--lazy", TC)  # libvirt may still clean up after the guest
    alpha.run("ip", "link", "delete", "lan5")
    restart(text)


@pytest.mark.long
def test_a_guest_keeps_a_new_card_and_its_limits_after_a_start_and_gives_them_back(
    lan: str, node: Node
) -> None:
    networks = node.ask(NETWORKS, others=("/nowhere.xml", node.config))
    assert f"bridge {lan}" in networks["links"]
    slot = node.ask(LOOK)["running"]["slots"][0]
    asked = HardwareRequest(
        added=(cards.made(NewCard("bridge", lan), MAC, slot),), limits=LIMITS
    )
    before, defined = node.hardware(), node.hardware("definition")
    after, written = asked.others(before), asked.others(defined)
    assert len(limits.effective(after.limits)) == 3
    assert node.ask(RUN, before=before, after=after) == {}
    assert node.ask(DEFINE, before=defined, after=written) == {}
    assert node.hardware().changeable == after.changeable
    assert node.hardware("definition").changeable == written.changeable
    assert MAC in node.ask(NETWORKS)["macs"]
    guests.await_tick(node.host, node.guest)

    assert node.ask(RUN, before=after, after=before, undoes=True) == {}
    assert node.hardware().changeable == before.changeable
    node.host.virsh("destroy", node.guest.name)
    node.host.virsh("create", node.config, "--paused")
    assert node.hardware().changeable == after.changeable
    assert slot not in node.ask(LOOK)["running"]["slots"]
