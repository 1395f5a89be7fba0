"""Removed disks, links, VLANs and the boot order, with two real libvirtd."""

from __future__ import annotations

import json
import subprocess
from dataclasses import replace
from functools import partial

import pytest
from lab.clusters.examples import live, probed
from lab.hosts import guests
from lab.hosts.backups import STORE, back_up
from lab.hosts.command import CIB, vmha
from lab.hosts.replicas import Replicated
from lab.hosts.resizing import Pair
from lab.images import initramfs
from lab.images.agent import CHANNEL, shell
from lab.images.cache import CACHE
from lab.images.guest import Image
from lab.waiting import until
from lxml import etree

from vmha.heartbeat.domain import removed_disks

long = pytest.mark.long
MAC, OTHER = "52:54:00:00:09:01", "52:54:00:00:09:02"
CARD = """<interface type='{0}'><mac address='{1}'/><source {0}='{2}'/>
<model type='virtio'/><link state='down'/></interface>"""
DISK = """<disk type='file'><driver name='qemu' type='qcow2' cache='none'/>
<source file='{}'/><target dev='vdb' bus='virtio'/><serial>data</serial></disk>"""
NETWORK = """<network><name>net9</name>
<forward mode='bridge'/><bridge name='lan9'/></network>"""
DISKS = "//disk[not(@device='cdrom')]/target/@dev"
# Without a device "by9" these count as made by hand, and need no 8021q in the kernel.
BRIDGES = ("lan9", "by9.v20", "by9.v30")


def run(*words):
    subprocess.run([*map(str, words)], check=True, capture_output=True)


def with_linux(guest, recipe):
    files = initramfs.cached(CACHE, recipe)
    return replace(guest, image=Image(files / "vmlinuz", files / "initrd.img"))


def define(two, devices=""):
    """Give it vda, vdb with data, a CD drive, and these devices."""
    two.define(two.folder / "a.qcow2")
    two.data = two.folder / "b.qcow2"
    run("qemu-img", "create", "-f", "qcow2", two.data, "4M")
    run("qemu-io", "-c", "write -P 7 0 1M", two.data)
    more = DISK.format(two.data) + devices
    two.xml = two.xml.replace("</devices>", f"{more}</devices>")
    for host in two.hosts.values():
        guests.put_config(host, two.guest, two.xml)


def inside(two, script):
    return shell(partial(two.host.virsh, check=False), two.guest.name, script).split()


@pytest.fixture
def two(alpha, beta, agent, fresh, tmp_path):
    for host in (alpha, beta):
        for name in BRIDGES:
            host.run("ip", "link", "add", name, "up", "type", "bridge")
    yield Pair((alpha, beta), agent.parents[2] / "sbin/vmha", fresh(), tmp_path)
    for host in (alpha, beta):
        for name in BRIDGES:
            host.run("ip", "link", "delete", name)


@long
@pytest.mark.parametrize("by", ["config", "domain"])
def test_a_stopped_guest_loses_a_disk_and_gets_it_back_while_it_runs(two, by, request):
    define(two, CARD.format("bridge", MAC, "lan9"))
    if by == "domain":
        pair = two.cib.find(".//nvpair[@name='config']")
        pair.attrib.update({"name": by, "value": two.guest.name})
        for host in two.hosts.values():
            host.virsh("define", two.config)
            request.addfinalizer(partial(host.virsh, "undefine", two.guest.name))
    answer = two.resize("--remove-disk=vdb", "--connect")
    assert answer["removed_disks"] == {"vdb": str(two.data)}
    two.start("n2", by)
    assert two.live(f"{DISKS} | //link/@state") == ["vda", "up"]
    two.resize("--attach-disk=vdb", f"--disconnect={MAC}")
    assert two.live("//disk/serial/text() | //link/@state") == ["data", "down"]
    two.start("n1", by)
    assert two.live("//disk/serial/text() | //link/@state") == ["data", "down"]
    run("qemu-io", "-rU", "-c", "read -P 7 0 1M", two.data)


@long
def test_a_card_stays_on_its_network_when_its_cable_is_plugged(two, request):
    host = two.hosts["n1"]
    define(two, CARD.format("network", MAC, "net9"))
    host.path("/run/guests/net9.xml").write_text(NETWORK)
    host.virsh("net-create", "/run/guests/net9.xml")
    request.addfinalizer(partial(host.virsh, "net-destroy", "net9"))
    two.start("n1")
    two.resize("--connect")
    sent = etree.fromstring(host.virsh("dumpxml", "--migratable", two.guest.name))
    assert sent.xpath("//source/@network | //link/@state") == ["net9", "up"]


@long
def test_linux_sees_its_cables_on_a_bridge_and_on_a_network(two, request):
    recipe = initramfs.ballooned()
    modules = (*recipe.modules, *initramfs.NETWORK_MODULES)
    two.guest = with_linux(two.guest, replace(recipe, modules=modules))
    for host in two.hosts.values():
        host.path("/run/guests/net9.xml").write_text(NETWORK)
        host.virsh("net-create", "/run/guests/net9.xml")
        request.addfinalizer(partial(host.virsh, "net-destroy", "net9"))
    cards = CARD.format("bridge", MAC, "lan9") + CARD.format("network", OTHER, "net9")
    define(two, cards + CHANNEL)

    def sees(*carriers):
        script = """for card in eth0 eth1; do
            busybox ip link set $card up; busybox cat /sys/class/net/$card/carrier
        done"""
        until(120, lambda: inside(two, script) == [*carriers], f"not {carriers}")

    two.start("n1")
    sees("0", "0")
    assert two.resize("--connect")["connected"] == [MAC, OTHER]
    sees("1", "1")
    two.resize(f"--disconnect={OTHER}")
    sees("1", "0")
    assert "Linux bridge" in two.refusal(f"--vlan={OTHER}=20")
    beta = two.hosts["n2"]
    target = f"qemu+tcp://{beta.name}/system"
    two.host.virsh("migrate", "--live", "--unsafe", two.guest.name, target)
    two.host = beta
    sees("1", "0")
    two.start("n1")
    sees("1", "0")


@long
def test_a_card_gets_a_tag_and_then_another_one(two):
    def master():
        (tap,) = two.live("//interface/target/@dev")
        (link,) = json.loads(two.host.run("ip", "-j", "link", "show", tap).stdout)
        return link["master"]

    define(two)
    two.start("n1")
    two.resize(f"--add-card=bridge=by9,vlan=20,mac={MAC}")
    assert master() == "by9.v20"
    assert "VLAN 40" in two.refusal(f"--vlan={MAC}=40")
    assert "bridge by9 is missing" in two.refusal(f"--vlan={MAC}=none")
    two.resize(f"--vlan={MAC}=30")
    assert master() == "by9.v30"
    two.start("n2")
    assert master() == "by9.v30"


@long
def test_the_firmware_boots_from_the_chosen_disk(two):
    def booted(node):
        two.start(node)
        until(120, lambda: guests.console(two.host, two.guest), "nothing boots")
        return guests.console(two.host, two.guest)

    define(two, CARD.format("bridge", MAC, "lan9"))
    for letter in "ab":  # mov dx, 0x3f8; mov al, LETTER; out dx, al; cli; hlt
        code = b"\xba\xf8\x03\xb0" + letter.encode() + b"\xee\xfa\xf4"
        sector = two.folder / "sector"
        sector.write_bytes(code.ljust(510, b"\0") + b"\x55\xaa")
        run("qemu-io", "-c", f"write -s {sector} 0 512", two.folder / f"{letter}.qcow2")
    root = etree.fromstring(two.xml)
    etree.strip_elements(root, "kernel", "initrd", "cmdline")
    etree.SubElement(root.find("os"), "boot", dev="hd")
    for host in two.hosts.values():
        guests.put_config(host, two.guest, etree.tostring(root, encoding="unicode"))
    assert booted("n1") == "a"
    assert two.resize("--boot=cdrom,vdb,network")["when"] == "next-start"
    assert booted("n2") == "b"


@long
def test_linux_gives_up_a_disk_only_once_it_is_unmounted(two):
    two.guest = with_linux(two.guest, initramfs.ballooned())
    define(two, CHANNEL)
    raw = two.folder / "raw"
    run("truncate", "-s", "4M", raw)
    run("mkfs.ext4", raw)
    run("qemu-img", "convert", "-O", "qcow2", raw, two.data)
    mount = "mkdir -p /data; mount -t ext4 /dev/vdb /data"
    two.start("n1")
    inside(two, f"{mount}; echo kept >/data/file")
    assert "/data" in two.refusal("--remove-disk=vdb")
    inside(two, "busybox umount /data")
    two.killed({"kind": "attachment", "is_live": False}, "--remove-disk=vdb")
    assert inside(two, "echo /dev/vd?") == ["/dev/vda"]
    two.resize("--undo")
    assert [two.live(DISKS), *two.defined(DISKS)] == [["vda", "vdb"]] * 3
    until(120, lambda: "/dev/vdb" in inside(two, "echo /dev/vd?"), "no disk returns")
    assert inside(two, f"{mount}; busybox cat /data/file") == ["kept"]


@long
def test_a_guest_that_keeps_its_disk_keeps_it_in_all_definitions(two):
    define(two, CHANNEL)  # it has neither an agent nor drivers
    two.start("n1")
    answer = two.resize("--remove-disk=vdb", code=1)
    assert "--next-start" in answer["error"]
    assert [two.live(DISKS), *two.defined(DISKS)] == [["vda", "vdb"]] * 3
    two.resize("--remove-disk=vdb", "--next-start")
    two.start("n2")
    assert two.live(DISKS) == ["vda"]


@pytest.fixture
def db(alpha, agent, fresh, tmp_path, monkeypatch):
    """A running Linux with backups and a replica; ``resize`` changes it."""
    alpha.run("mkdir", "-p", STORE)
    guest = with_linux(fresh(), initramfs.ballooned())
    made = Replicated(alpha, agent, guest, tmp_path, monkeypatch)
    made.single = Pair([alpha], agent.parents[2] / "sbin/vmha", made.guest, tmp_path)
    made.single.place("n1")
    made.resize = made.single.resize
    made.call("start")
    guests.await_tick(alpha, guest)
    yield made
    alpha.run("rm", "-rf", STORE)


@long
def test_backups_and_replicas_go_on_after_each_change_of_disks(db):
    def copied(byte):
        full = back_up(db.host, db.guest)
        db.send()
        db.write(f"-P {byte} 0 4k")
        changes = back_up(db.host, db.guest)
        assert (full["parent"], changes["parent"]) == ("", full["name"])
        assert db.send()["compared"] == []
        names = [disk["target"] for disk in changes["disks"]]
        assert names == [image.target for image in db.replica().images]
        return names

    path = db.resize("--new-disk=1M")["new_disks"]["vdb"]["path"]
    assert copied(1) == ["vda", "vdb"]
    db.resize("--remove-disk=vdb")
    running = etree.fromstring(db.host.virsh("dumpxml", db.guest.name))
    assert removed_disks.read(running)["vdb"].source == path
    assert copied(2) == ["vda"]
    db.resize("--attach-disk=vdb")
    assert copied(3) == ["vda", "vdb"]
    db.call("stop")
    for image in (db.image, path):  # the last backup, and the last two cycles
        info = subprocess.check_output(["qemu-img", "info", "--output=json", image])
        assert len(json.loads(info)["format-specific"]["data"]["bitmaps"]) == 3


@long
def test_a_backup_and_a_snapshot_outlast_a_removed_and_an_added_disk(db, request):
    def done(noun, verb, *words):
        answer = vmha(db.host, noun, verb, db.guest.name, *words, "--yes", "--json")
        return json.loads(answer.stdout)

    def hold(*patterns):
        for image, pattern in zip(images, patterns):
            run("qemu-io", "-r", "-c", f"read -P {pattern} 0 4k", image)

    images = [db.image, db.resize("--new-disk=1M")["new_disks"]["vdb"]["path"]]
    db.write("-P 1 0 4k")
    back_up(db.host, db.guest)
    db.write("-P 2 0 4k")
    done("snapshot", "create", "pre")
    db.resize("--remove-disk=vdb")
    images.append(db.resize("--new-disk=1M")["new_disks"]["vdc"]["path"])
    db.call("stop")
    db.single.place()
    resource = etree.parse(db.host.path(CIB)).find(".//primitive")
    role = {"id": "role", "name": "target-role", "value": "Stopped"}
    etree.SubElement(resource.find("meta_attributes"), "nvpair", role)
    stopped = probed(live(1, etree.tostring(resource, encoding="unicode")))
    for name in stopped.findall(".//nvpair[@name='cluster-name']"):
        name.getparent().remove(name)
    db.host.path(CIB).write_bytes(etree.tostring(stopped))
    own_name = db.folder / "crm_node"  # a saved CIB does not say which node this is
    own_name.write_text(f"#!/bin/sh\necho {stopped.find('.//node').get('uname')}\n")
    own_name.chmod(0o755)
    db.host.run("mount", "--bind", str(own_name), "/usr/sbin/crm_node")
    request.addfinalizer(partial(db.host.run, "umount", "/usr/sbin/crm_node"))
    for image in images:
        run("qemu-io", "-c", "write -P 9 0 4k", image)

    db.resize("--remove-disk=vdc")
    done("snapshot", "revert", "pre")
    hold(2, 9, 9)
    db.resize("--attach-disk=vdc")
    added, removed, snapshots = done("backup", "restore")["notes"]
    assert "vdc" in added
    assert "--attach-disk vdb" in removed
    assert "pre" in snapshots
    hold(1, 9, 9)
    done("backup", "confirm")
    db.resize("--attach-disk=vdb")
    done("backup", "restore")
    hold(1, 0, 9)
    db.call("start")


def test_a_description_reaches_the_running_guest_and_every_definition(two):
    text = "Shop <b> & für\nalle"
    define(two)
    two.start("n1")
    two.resize(f"--description= {text} ")
    assert two.live("//description/text()") == [text]
    two.start("n2")
    assert two.live("//description/text()") == [text]
    two.resize("--description=")
    assert two.live("//description") == []
