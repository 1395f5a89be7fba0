"""Two relays with real QEMUs, and a client that checks each answer against the disk."""

from __future__ import annotations

import os
from contextlib import suppress
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM

import pytest
from lab.lockstep import guest
from lab.lockstep.client import REBOOT, Client
from lab.lockstep.relays import Side, bridged
from lab.waiting import ENDLESS_S, never, until

from vmha.agents.lockstep.control import (
    ALONE,
    FAILED,
    LOCKSTEP,
    ORPHANED,
    RESTART,
    SECONDARY,
    TAKEOVER,
    WAITING,
)
from vmha.agents.protocol.errors import Refused

pytestmark = pytest.mark.long


class Scene:
    def __init__(self, hosts, folder):
        guest.install(folder)
        self.disk, key = folder / "disk.raw", folder / "key"
        key.write_bytes(os.urandom(256))
        self.xml = guest.xml(str(folder), "/run/serial/ledger.log")
        self.primary = Side(hosts.alpha, self.xml, key)
        self.secondary = Side(hosts.beta, self.xml, key)
        self.client = Client(f"/proc/{hosts.alpha.pid}/ns/net")

    def boot(self, **changes):
        self.primary.start(settle_s=0, **changes)
        assert self.primary.do("promote", self.xml) == RESTART
        self.client.await_answers()
        self.primary.start(**changes)

    def protect(self):
        self.secondary.start()
        self.primary.reach(LOCKSTEP)
        self.secondary.reach(SECONDARY)
        self.client.await_answers()

    def promote(self, outcome=TAKEOVER):
        connections = self.client.connections + (outcome == RESTART)
        assert self.secondary.do("promote", self.xml) == outcome
        self.primary, self.secondary = self.secondary, self.primary
        self.client.await_answers()
        assert self.client.connections == connections

    def prove_protection(self):
        self.protect()
        self.primary.lose_power()
        self.promote()
        assert self.client.missing_in(self.disk) == []

    def stays_mute(self):
        most = len(self.client.answers) + 1  # one may be on its way
        never(3, lambda: len(self.client.answers) > most, "the guest answers")

    def copies(self, suffix=""):
        return list(self.disk.parent.glob(f"*.lockstep-*{suffix}"))


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    with bridged(tmp_path_factory.mktemp("lockstep")) as both:
        yield both


@pytest.fixture
def cold(hosts, tmp_path):
    scene = Scene(hosts, tmp_path / "shared")
    with scene.client:
        yield scene
    for side in (scene.primary, scene.secondary):
        side.lose_power()
        side.host.run("ip", "link", "set", "eth0", "up")
        with suppress(FileNotFoundError):
            log = side.host.path(f"/var/log/libvirt/qemu/{guest.NAME}.log")
            print(side.host.name, log.read_text()[-900:])
    assert scene.client.faults == []


@pytest.fixture
def scene(cold):
    cold.boot()
    cold.protect()
    return cold


@pytest.mark.parametrize("kind", ["raw", "qcow2"])
def test_the_guest_goes_back_and_forth_and_leaves_only_its_disk(cold, kind):
    disk, run = str(cold.disk), cold.primary.host.run
    run("qemu-img", "create", "-f", kind, disk, "1G")
    cold.xml = cold.xml.replace("type='raw'", f"type='{kind}'")
    cold.boot()
    for _ in range(3):
        cold.protect()
        assert cold.primary.do("hand_over")
        cold.promote()
    cold.protect()
    cold.primary.do("unprotect")
    cold.client.await_answers()
    assert not cold.primary.do("hand_over")
    for side in (cold.primary, cold.secondary):
        side.do("stop")
        assert side.emulators() == []
    assert cold.copies() == []
    assert cold.disk.stat().st_blocks * 512 < guest.DISK_BYTES
    run("qemu-img", "convert", "-f", kind, disk, f"{disk}.flat")
    assert cold.client.missing_in(cold.disk.with_suffix(".raw.flat")) == []


DEVICES = f"""
<interface type='bridge'><source bridge='{guest.BRIDGE}'/><model type='virtio'/>
<mac address='52:54:00:00:39:03'/><rom enabled='no'/></interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
<graphics type='vnc'/><video><model type='vga'/></video></devices>"""


def test_more_devices_a_backing_file_and_a_restart_of_libvirt_do_no_harm(cold):
    disk, run = str(cold.disk), cold.primary.host.run
    base = cold.disk.rename(cold.disk.with_name("base"))
    with base.open("ab") as file:
        file.write(b"of the base file" * 4096)
    run("qemu-img", "create", "-f", "qcow2", "-b", str(base), "-F", "raw", disk)
    cold.xml = cold.xml.replace("type='raw'", "type='qcow2'")
    cold.xml = cold.xml.replace("</devices>", DEVICES)
    cold.boot()
    for _ in range(2):
        cold.protect()
        for side in (cold.primary, cold.secondary):
            side.host.signal_libvirtd(SIGKILL)
            side.host.revive()
        cold.client.await_answers()
        cold.primary.lose_power()
        cold.promote()
    run("qemu-img", "convert", "-U", disk, f"{disk}.flat")
    assert cold.disk.with_suffix(".raw.flat").read_bytes().endswith(b"of the base file")


def test_a_primary_that_dies_or_hangs_keeps_its_secondary(scene):
    for number in (SIGKILL, SIGTERM, SIGSTOP):
        scene.protect()
        scene.primary.signal_qemu(number)
        scene.primary.reach(FAILED)
        scene.secondary.reach(ORPHANED)
        scene.primary.signal_qemu(SIGCONT)
        scene.stays_mute()
        scene.primary.do("demote")
        scene.promote()


FAULTS = {
    "killed secondary": lambda s: s.secondary.signal_qemu(SIGKILL),
    "frozen secondary": lambda s: s.secondary.signal_qemu(SIGSTOP),
    "killed receiver": lambda s: s.secondary.signal_relay(SIGKILL),
    "frozen receiver": lambda s: s.secondary.signal_relay(SIGSTOP),
    "broken disk link": lambda s: s.secondary.qmp("nbd-server-stop"),
    "removed copy": lambda s: [copy.unlink() for copy in s.copies()],
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_failed_secondary_is_replaced(scene, fault):
    (right,) = scene.copies(".valid")
    FAULTS[fault](scene)
    scene.primary.reach(ALONE)
    scene.client.await_answers()
    assert not right.exists()
    scene.prove_protection()
    assert scene.client.connections == 1


@pytest.mark.parametrize("number", [SIGKILL, SIGSTOP])
def test_the_guest_is_mute_without_its_relay_until_the_next_adopts_it(scene, number):
    scene.primary.signal_relay(number)
    scene.stays_mute()
    scene.primary.start()
    scene.client.await_answers()
    scene.prove_protection()
    assert scene.client.connections == 1


def test_a_secondary_whose_relay_was_killed_does_not_take_over(scene):
    scene.primary.lose_power()
    scene.secondary.signal_relay(SIGKILL)
    scene.secondary.start()
    scene.promote(RESTART)
    assert scene.copies() == []


def test_a_dropped_secondary_does_not_take_over(scene):
    scene.secondary.signal_relay(SIGSTOP)
    scene.primary.reach(ALONE)
    scene.client.await_answers()
    scene.primary.lose_power()
    scene.secondary.signal_relay(SIGCONT)
    scene.promote(RESTART)


def test_a_primary_that_was_not_fenced_stays_mute_after_a_takeover(scene):
    scene.primary.signal_relay(SIGSTOP)
    scene.primary.host.run("ip", "link", "set", "eth0", "down")
    scene.promote()
    scene.primary.lose_power()
    scene.secondary.signal_relay(SIGCONT)
    scene.secondary.reach(FAILED, "is not the file")
    scene.stays_mute()
    scene.secondary.signal_relay(SIGKILL)
    scene.secondary.start()
    scene.secondary.reach(FAILED, "is not the file")
    scene.stays_mute()
    assert scene.client.missing_in(scene.disk) == []


def test_a_cold_start_ends_an_orphan(scene):
    scene.primary.lose_power()
    scene.secondary.reach(ORPHANED)
    scene.boot(peers=())
    assert scene.secondary.do("promote", "") == ""
    assert scene.secondary.emulators() == scene.copies() == []


def test_a_rebooted_guest_gets_a_new_secondary(scene):
    scene.client.kind = REBOOT
    scene.primary.reach(ALONE)
    scene.client.await_answers()
    scene.prove_protection()
    assert scene.client.connections == 2


def test_a_guest_that_shuts_down_ends_both_halves(scene):
    scene.primary.qmp("set-action", reboot="shutdown")
    scene.client.kind = REBOOT
    scene.primary.reach(FAILED, "shut down")
    scene.secondary.reach(WAITING)
    until(10, lambda: not scene.copies(), "a copy is left")


@pytest.mark.parametrize("step", ["disk", "memory"])
def test_a_target_that_freezes_in_the_first_copy_is_given_up(cold, step):
    with cold.disk.open("ab") as disk:
        disk.write(os.urandom(8 << 20))
    cold.boot()
    host, slow = cold.primary.host, "root tbf rate 30mbit burst 64k latency 50ms"
    host.run("tc", "qdisc", "replace", "dev", "eth0", *slow.split())
    cold.secondary.start()
    query = {"disk": "query-jobs", "memory": "query-migrate"}[step]
    sign = {"disk": '"running"', "memory": '"active"'}[step]
    ask = ("qemu-monitor-command", guest.NAME, query)
    until(30, lambda: sign in host.virsh(*ask), "nothing is copied")
    cold.secondary.signal_qemu(SIGSTOP)
    host.run("tc", "qdisc", "del", "dev", "eth0", "root")
    cold.primary.reach(ALONE, "no progress")
    cold.client.await_answers()
    cold.secondary.signal_qemu(SIGKILL)
    cold.prove_protection()


def test_no_frame_leaves_while_the_secondary_stands(cold):
    cold.boot(detection_s=ENDLESS_S)
    cold.protect()
    cold.secondary.signal_qemu(SIGSTOP)
    cold.stays_mute()
    cold.primary.lose_power()
    cold.secondary.signal_qemu(SIGCONT)
    cold.promote()


def test_a_node_with_another_key_or_folder_gets_no_secondary(cold, tmp_path):
    cold.boot()
    (tmp_path / "other").write_bytes(os.urandom(256))
    cold.secondary.start(key_file=str(tmp_path / "other"))
    cold.primary.reach(ALONE, "different keys")
    cold.secondary.host.run("mount", "-t", "tmpfs", "local", str(cold.disk.parent))
    cold.secondary.host.path(str(tmp_path / "other")).write_bytes(
        (cold.disk.parent / "key").read_bytes()
    )
    cold.primary.reach(ALONE, "is not shared")
    assert cold.secondary.emulators() == []
    cold.secondary.host.run("umount", "-l", str(cold.disk.parent))
    cold.prove_protection()


def test_a_guest_that_no_relay_has_started_is_left_alone(cold, tmp_path):
    (tmp_path / "plain.xml").write_text(cold.xml)
    cold.primary.host.virsh("create", str(tmp_path / "plain.xml"))
    for side in (cold.primary, cold.secondary):
        side.start()
    cold.primary.reach(FAILED, "not started for lockstep")
    with pytest.raises(Refused, match="lock"):
        cold.secondary.do("promote", cold.xml)
    cold.secondary.reach(WAITING)
    cold.client.await_answers()
