"""New disks, the ISO and the next start: the whole command, with two real libvirtd.

Only Pacemaker is a stand-in. Each host has its own definition; the disks are shared.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from lab.hosts import guests
from lab.hosts.backups import back_up
from lab.hosts.resizing import Pair

from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import Files, Machine, NewDisk
from vmha.heartbeat.guests.resize import journal

MIB = 1024**2
ROOM = """<maxMemory slots='2' unit='MiB'>256</maxMemory>
<cpu><topology sockets='1' cores='1' threads='1'/>
<numa><cell id='0' cpus='0' memory='128' unit='MiB'/></numa></cpu><os>"""


@pytest.fixture
def two(alpha, beta, agent, fresh, tmp_path, request):
    guest = fresh(linux=getattr(request, "param", False))
    made = Pair((alpha, beta), agent.parents[2] / "sbin/vmha", guest, tmp_path)
    made.define(tmp_path / "a.qcow2")
    return made


def test_a_running_guest_gets_a_disk_and_an_iso_and_keeps_them_elsewhere(two):
    two.start("n1")
    iso = two.iso("first.iso")
    made = two.resize("--new-disk=8M", f"--iso={iso}", "--disk=vda=+2M")["new_disks"]
    for node in ("", "n2"):
        if node:
            two.start(node)
        assert {made["vdb"]["path"], iso} < {*two.live("//disk/source/@file")}
        assert (two.capacity("vda"), two.capacity("vdb")) == (3 * MIB, 8 * MIB)
        assert two.live("//disk[serial='vdb']/driver/@error_policy") == ["stop"]
        assert two.live("//total_iops_sec/text()") == ["900", "900"]
    two.resize("--eject")
    medium = "//disk[@device='cdrom']/source/@file"
    assert [two.live(medium), *two.defined(medium)] == [[], [], []]
    two.resize("--disk=vda=+1M")
    assert two.capacity("vda") == 4 * MIB


@pytest.mark.parametrize(
    "by", ["config", pytest.param("domain", marks=pytest.mark.long)]
)
def test_a_guest_starts_beyond_its_maxima_and_shrinks_while_stopped(two, by, request):
    two.define(two.folder / "a.qcow2", ROOM)
    if by == "domain":
        pair = two.cib.find(".//nvpair[@name='config']")
        pair.attrib.update({"name": by, "value": two.guest.name})
        for host in two.hosts.values():
            host.virsh("define", two.config)
            request.addfinalizer(lambda h=host: h.virsh("undefine", two.guest.name))
    size = "memory/text() | vcpu/text() | vcpu/@current"
    two.start("n1", by)
    two.resize("--cpu=3", "--memory=320", "--next-start")
    assert two.live(size) == ["131072", "1"]
    two.start("n2", by)
    assert two.live(size) == ["327680", "3"]
    two.host.virsh("destroy", two.guest.name)
    two.place()
    two.resize("--cpu=2", "--memory=192", "--disk=vda=+1M", "--new-disk=4M")
    two.start("n1", by)
    assert two.live(size) == ["196608", "2", "3"]
    assert (two.capacity("vda"), two.capacity("vdb")) == (2 * MIB, 4 * MIB)


def test_an_iso_on_one_node_is_refused(two):
    local = two.hosts["n1"].path("/run/guests/local.iso")
    local.write_bytes(Path(two.iso("any.iso")).read_bytes())
    assert "n2: /run/guests/local.iso is missing" in two.refusal(
        "--iso=/run/guests/local.iso"
    )
    local.unlink()


@pytest.mark.long
def test_a_folder_that_only_looks_shared_gets_no_disk(two):
    image = f"/run/guests/{two.guest.name}.qcow2"
    two.define(image)
    assert "not an ISO" in two.refusal(f"--iso={image}")
    answer = two.resize("--new-disk=1M", code=1)
    assert "is not shared" in answer["error"]
    assert answer["not_undone"] == []
    for host in two.hosts.values():
        assert host.path(two.config).read_text() == two.xml
        assert not list(host.path("/run/guests").glob("a-vdb*"))


@pytest.mark.long
@pytest.mark.parametrize("two", [True], indirect=True)
def test_an_unused_disk_is_deleted_only_when_no_node_defines_it(two):
    two.start("n1")
    guests.await_tick(two.host, two.guest)
    words = ("--new-disk=1M", f"--iso={two.iso('a.iso')}")
    two.killed({"kind": "disk", "is_live": True}, *words)
    (image,) = two.folder.glob("a-vdb*")
    two.dead = "n2"
    two.resize("--undo", code=1)
    assert image.exists()
    two.dead = ""
    two.resize("--undo")
    assert not image.exists()
    files = "//disk/source/@file"
    assert [two.live(files), *two.defined(files)] == [[f"{two.folder}/a.qcow2"]] * 3


def test_an_undo_completes_what_the_guest_uses_by_then(two):
    two.killed({"kind": "disk", "node": "n1"}, "--cpu=2", "--new-disk=1M")
    assert two.defined("//disk/serial/text()") == [["vdb"], []]
    two.start("n1")
    write = 'qemu-io -d /machine/peripheral/virtio-disk1/virtio-backend "write 0 512"'
    two.host.virsh("qemu-monitor-command", two.guest.name, "--hmp", write)
    assert len(two.resize("--undo", code=1)["not_undone"]) == 2
    assert two.defined("//vcpu/text() | //disk/serial/text()") == [["2", "vdb"]] * 2
    assert list(two.folder.glob("a-vdb*"))
    assert journal.kept(two.cib) is None


@pytest.mark.long
def test_the_next_backup_is_full_and_has_the_new_disk(protected, alpha, agent):
    _, guest = protected
    single = Pair([alpha], agent.parents[2] / "sbin/vmha", guest, None)
    single.place("n1")
    back_up(alpha, guest)
    path = single.resize("--new-disk=1M")["new_disks"]["vdb"]["path"]
    full, changes = back_up(alpha, guest), back_up(alpha, guest)
    alpha.path(path).unlink()
    assert (full["parent"], changes["parent"]) == ("", full["name"])
    assert [disk["target"] for disk in full["disks"]] == ["vda", "vdb"]


@pytest.mark.long
def test_a_guest_of_vmha_create_takes_all_changes_and_starts_without_its_iso(two):
    files, iso = Files(str(two.folder), "a"), two.iso("second.iso")
    two.define(files.disk(0))
    machine = Machine(two.guest.name, two.guest.uuid, 1, 128, (NewDisk(MIB),), ())
    platform = Platform("qemu", "q35", "<cpu/>", 2, 256)
    xml = definition(machine._replace(iso=two.iso("first.iso")), platform, files)
    for host in two.hosts.values():
        guests.put_config(host, two.guest, xml)
        host.run("ip", "link", "add", "lan8", "type", "bridge")
    two.start("n1")
    two.resize("--new-disk=2M", "--new-disk=3M", f"--iso={iso}")
    later = ("--cpu=3", "--memory=512", "--add-card=bridge=lan8", "--next-start")
    macs = two.resize(*later)["cards"]["added"]
    assert two.live("//interface") == []
    Path(iso).unlink()
    two.start("n2")
    assert (two.capacity("vdb"), two.capacity("vdc")) == (2 * MIB, 3 * MIB)
    assert two.live("memory/text() | vcpu/text()") == ["524288", "3"]
    assert two.live("//interface/mac/@address") == macs != []
    two.resize("--eject")
    for host in two.hosts.values():
        host.run("ip", "link", "delete", "lan8")


@pytest.mark.long
def test_a_stopped_guests_disk_grows_after_a_crash_has_broken_a_bitmap(two):
    image, own = str(two.folder / "a.qcow2"), "vmha-2026-01-01T000000Z"
    subprocess.run(["qemu-img", "bitmap", "--add", image, own], check=True)
    crash = ["qemu-io", "-c", "write 0 4k", "-c", "sigraise 9", image]
    assert subprocess.run(crash, check=False).returncode == -9
    two.resize("--disk=vda=+1M")
    two.start("n1")
    assert two.capacity("vda") == 2 * MIB


@pytest.mark.long
def test_the_image_of_a_stopped_guest_is_not_taken_for_a_slice_of_it(two):
    sliced = "'><slices><slice type='storage' offset='0' size='512'/></slices></source>"
    for host in two.hosts.values():
        xml = two.xml.replace("a.qcow2'/>", f"a.qcow2{sliced}")
        guests.put_config(host, two.guest, xml)
    assert "no plain image file" in two.refusal("--disk=vda=2M")
