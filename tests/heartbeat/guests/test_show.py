"""vmha show of a stopped guest, with real images; vmha storage."""

import json
import re
import subprocess
from types import SimpleNamespace

import pytest
from lab.clusters.examples import deadline
from lab.operations.lifecycle import Scheduled, own_guest

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.doctor import spaces
from vmha.heartbeat.domain import guest_details, measuring, next_start
from vmha.heartbeat.domain.hardware import DiskReport, Hardware
from vmha.heartbeat.records.outlook import Space

ASK = guest_details.ask
MIB = 2**20
DEFINITION = """<domain type='kvm'><name>a</name><title>Shop\x9b2J</title>
<memory unit='MiB'>512</memory><vcpu>2</vcpu><cpu mode='host-model'/>
<os><type machine='q35'>hvm</type><loader type='pflash' secure='yes'>/code</loader></os>
<devices>
<disk><driver type='qcow2'/><source file='{folder}/a.qcow2'/>
  <target dev='vda' bus='virtio'/><boot order='10'/></disk>
<disk type='block'><source dev='{device}'/><target dev='vdb'/></disk>
<disk><source file='{folder}/lost.raw'/><target dev='vdc'/></disk>
<disk type='network'><source protocol='rbd' name='pool/a:key=SECRET'/>
  <target dev='vdd'/></disk>
<disk device='cdrom'><target dev='sda' bus='sata'/><boot order='2'/></disk>
<interface type='bridge'><mac address='52:54:00:00:00:0A'/><source bridge='br0'/>
  <model type='virtio'/><vlan><tag id='20'/></vlan><link state='down'/></interface>
<graphics type='vnc' passwd='SECRET'/><tpm><backend type='emulator'/></tpm>
</devices></domain>"""


@pytest.fixture
def cluster(monkeypatch, tmp_path, device):
    image = tmp_path / "a.qcow2"
    subprocess.run(["qemu-img", "create", "-qf", "qcow2", image, "2T"], check=True)
    subprocess.run(["qemu-io", "-c", "write -q 0 3M", image], check=True)
    file = tmp_path / "a.xml"
    file.write_text(DEFINITION.format(folder=tmp_path, device=device))
    config = f"""<instance_attributes id="p">
        <nvpair id="c" name="config" value="{file}"/></instance_attributes>"""
    resource = own_guest(
        "a", target_role="Stopped", priority=7, vmha_backup_folder="/srv/backup"
    )
    made = Scheduled(monkeypatch, resource.replace("<meta", f"{config}<meta", 1))
    made.own = "n1"
    monkeypatch.setattr(guest_details, "ask", ASK)
    return made


def test_a_stopped_guest_is_shown_as_it_would_start(cluster, device):
    code, out, _ = cluster.context.vmha("show", "a", "--json")
    answer = json.loads(out)
    hardware = answer["hardware"]
    image, block, lost, network, drive = hardware["disks"]
    length = subprocess.check_output(["blockdev", "--getsize64", device])

    assert (code, answer["state"], answer["cpu_percent"]) == (0, "stopped", None)
    assert (image["size_bytes"], image["used_bytes"] // MIB) == (2**41, 3)
    assert (block["size_bytes"], block["used_bytes"]) == (int(length), None)
    assert [lost["size_bytes"], network["size_bytes"]] == [None, None]
    assert "No such file" in lost["problem"]
    assert network["source"] == "rbd:pool/a"
    assert (drive["source"], drive["problem"]) == ("", "")
    assert hardware["boot_order"] == ["sda", "vda"]
    assert answer["unplugged"] == ["52:54:00:00:00:0a"]
    assert answer["policy"]["priority"] == 7
    assert answer["backup_settings"]["folder"] == "/srv/backup"
    assert "SECRET" not in out


def test_a_removed_disk_is_shown_with_its_file(cluster, tmp_path):
    notes = """<metadata><disks xmlns='urn:vmha:removed-disks'>
        <disk target='vde' source='/srv/kept' owner='a'/></disks></metadata><os>"""
    file = tmp_path / "a.xml"
    file.write_text(file.read_text().replace("<os>", notes))
    assert "/srv/kept" in cluster.context.vmha("show", "a")[1]


def test_a_person_sees_the_cable_and_what_is_unknown(cluster):
    _, out, err = cluster.context.vmha("show", "a")
    print(out, err)
    lines = [" ".join(line.split()) for line in out.splitlines()]
    assert "52:54:00:00:00:0a virtio bridge br0 20 UNPLUGGED" in lines
    assert "Firmware: UEFI, supports Secure Boot, TPM" in lines
    assert any(line.startswith("vdc - - unknown unknown") for line in lines)
    assert "warning: vdc: " in err
    assert "\x9b" not in out


def test_an_older_node_leaves_the_hardware_unknown(monkeypatch):
    cluster = Scheduled(monkeypatch, own_guest("a"), a="n2")
    answer = json.loads(cluster.context.vmha("show", "a", "--json")[1])
    assert (answer["hardware"], answer["unplugged"]) == (None, None)
    assert "n2 has an older vmha" in answer["hardware_problem"]


def test_storage_is_measured_and_a_silent_node_is_no_all_clear(cluster, tmp_path):
    def call(*_):
        raise Refused("ssh cannot reach it")

    cluster.call = call
    code, out, _ = cluster.context.vmha("storage", "--json")
    answer = json.loads(out)
    point = subprocess.check_output(["stat", "--printf=%m", tmp_path], text=True)
    (row,) = [row for row in answer["storage"] if row["guests"]]
    assert (row["name"], row["guests"], row["nodes"]) == (point, ["a"], ["n1"])
    assert (code, answer["unknown"]) == (1, {"n2": ["ssh cannot reach it"]})
    _, out, err = cluster.context.vmha("storage")
    print(out, err)
    assert [point, "n1"] in [line.split()[:2] for line in out.splitlines()]


@pytest.mark.parametrize("lost", ["a.xml", "a.qcow2", "nothing"])
def test_storage_that_no_node_has_mounted_is_no_all_clear(cluster, tmp_path, lost):
    cluster.call = lambda *_: SimpleNamespace(stdout='{"spaces": []}')
    (tmp_path / lost).unlink(missing_ok=True)
    code, out, _ = cluster.context.vmha("storage", "--json")
    expected = (0, []) if lost == "nothing" else (1, ["a"])
    assert (code, json.loads(out)["missing"]) == expected


@pytest.mark.parametrize("is_readable", [True, False])
def test_libvirt_is_asked_last_and_not_while_a_disk_fails(tmp_path, is_readable):
    if is_readable:
        (tmp_path / "a.raw").write_bytes(bytes(512))
    disks = (
        DiskReport("vda", "disk", "rbd:a"),
        DiskReport("vdb", "disk", f"{tmp_path}/a.raw"),
    )
    measured = measuring.with_sizes(Hardware(disks=disks), lambda _: 7, deadline())
    sizes = [disk.size_bytes for disk in measured.disks]
    assert sizes == ([7, 512] if is_readable else [None, None])


def test_only_shared_storage_is_listed_once():
    def answer(free_bytes, guest):
        shared = Space("filesystem", "/nfs", 1, free_bytes, True, (guest,))
        return spaces.SpaceAnswer((shared, Space("filesystem", "/", 1, free_bytes)))

    rows = spaces.merged({"n1": answer(9, "a"), "n2": answer(8, "b")})
    assert [(s.name, s.free_bytes, s.guests, nodes) for s, nodes in rows] == [
        ("/", 9, (), ("n1",)),
        ("/", 8, (), ("n2",)),
        ("/nfs", 8, ("a", "b"), ("n1", "n2")),
    ]


def test_what_waits_for_the_next_start_is_named():
    def details(text):
        return guest_details.described(document.parse(text, "a"), "", True)

    running = details(DEFINITION)
    edited = DEFINITION.replace(">512<", ">1024<").replace("'vdc'", "'vde'")
    assert next_start.changes(running, details(edited.replace("'10'", "'1'"))) == [
        *("memory 1 GiB", "boot order vda, sda", "with vde", "without vdc")
    ]
    # libvirt fills these in at the start.
    terse = re.sub("<(boot|mac) [^>]*>", "", DEFINITION)
    assert next_start.changes(running, details(terse)) == []
    assert next_start.changes(running, guest_details.GuestDetails("lost")) is None
