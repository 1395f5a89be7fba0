"""What a definition needs of a host's processors and memory, and what ties it."""

import json
from types import SimpleNamespace

import libvirt
import pytest

from vmha.agents.domainxml import allocation, document, features
from vmha.agents.hypervisor import tuning
from vmha.agents.hypervisor.connection import connect
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.doctor import facts
from vmha.heartbeat.doctor.cib import Resource
from vmha.heartbeat.doctor.node import guests
from vmha.heartbeat.domain.prerequisites import obstacles

# libvirt's mock: NUMA nodes 0 and 1, processors 0, 2 and 4 online, no huge pages.
MOCK = "test:///default"
HUGE = "<memoryBacking><hugepages>{}</hugepages></memoryBacking>"
CELLS = (
    "<cpu><numa><cell id='0' memory='16' unit='M'/><cell id='1' memory='49152'/>"
    "</numa></cpu>"
)
CARD = "<devices><hostdev mode='subsystem' type='pci'/></devices>"


def definition(more, kind="test"):
    memory = "<memory unit='MiB'>64</memory>"
    return f"<domain type='{kind}'><name>db</name>{memory}{more}</domain>"


def seen(tmp_path, more, **given):
    (tmp_path / "db.xml").write_text(definition(more))
    given = {"config": str(tmp_path / "db.xml"), "hypervisor": MOCK, **given}
    limit = Deadline(300)
    guest = Resource("db", "", given, {}, {}, ())
    return guests.look(guest, guests.Libvirts(limit), limit)


@pytest.mark.parametrize(
    ("more", "words"),
    [
        (HUGE.format(""), "64 MiB in huge pages, and the node has 0"),
        (HUGE.format("<page size='2' unit='M' nodeset='1'/>") + CELLS, "48 MiB in"),
        (HUGE.format("<page size='4'/>"), None),
        ("<vcpu cpuset='0-4,^1,^3'>1</vcpu>", None),
        ("<vcpu cpuset='0-2'>1</vcpu>", "processor 1,"),
        ("<cputune><vcpupin vcpu='0' cpuset='40'/></cputune>", "processor 40,"),
        ("<cputune><emulatorpin cpuset='9-99999999999'/></cputune>", "and more"),
        ("<numatune><memory nodeset='0-1'/></numatune>", None),
        ("<numatune><memnode cellid='0' nodeset='2'/></numatune>", "NUMA node 2"),
        ("<cputune><cachetune><cache/></cachetune></cputune>", "cache allocation"),
    ],
)
def test_a_node_says_what_it_lacks(tmp_path, more, words):
    found = seen(tmp_path, more)["missing"]["cpu"]
    assert [words in text for text in found] == ([True] if words else [])


@pytest.mark.parametrize(
    ("free", "more", "is_here", "fits"),
    [
        (16, "", False, True),
        (15, "", False, False),
        (0, "", True, True),
        (16, "<numatune><memory nodeset='1'/></numatune>", False, False),
    ],
)
def test_free_huge_pages_count(monkeypatch, free, more, is_here, fits):
    connection = connect(MOCK, Deadline(300))
    text = connection.handle.getCapabilities().replace("'2048'>0<", "'2048'>32<")
    monkeypatch.setattr(libvirt.virConnect, "getCapabilities", lambda _: text)
    monkeypatch.setattr(
        libvirt.virConnect, "getFreePages", lambda _, s, cell, n: {cell: {s[0]: free}}
    )
    parsed = document.parse(definition(HUGE.format("") + more), "db")
    assert (tuning.problems(connection, Deadline(300), parsed, is_here) == []) is fits


def test_what_ties_a_guest_to_its_node_is_known_from_its_definition(tmp_path):
    disk = (
        "<devices><disk type='file'><source file='/dev/shm'/><target dev='vda'/>"
        "</disk></devices>"
    )
    assert seen(tmp_path, "")["immovable"] == ""
    assert "pci device" in seen(tmp_path, CARD)["immovable"]
    assert "shared storage" in seen(tmp_path, disk)["immovable"]
    assert seen(tmp_path, disk, migration_copy_storage="all")["immovable"] == ""
    assert seen(tmp_path, disk, migrate_options="--unsafe")["immovable"] == ""


def test_add_learns_once_that_a_guest_cannot_move_live(tmp_path):
    answer = json.dumps(seen(tmp_path, CARD))
    nodes = SimpleNamespace(run=lambda *_: answer)
    _, ties = obstacles(nodes, ["n1", "n2"], "db.xml", Deadline(300))
    assert ties == ["it uses a pci device of its node"]


def test_a_container_is_asked_of_its_own_driver(tmp_path, monkeypatch):
    (tmp_path / "db.xml").write_text(definition("", "lxc"))
    monkeypatch.setattr(guests, "look", lambda guest, *_: guest.parameters)
    asked = facts.of_definition(str(tmp_path / "db.xml"), Deadline(300))
    assert asked["hypervisor"] == "lxc:///system"


@pytest.mark.parametrize(
    ("number", "unit", "kib"),
    [("2", "", 2), ("1", "T", 1 << 30), ("1024", "MB", 10**6), ("2048", "bytes", 2)],
)
def test_amounts_have_the_units_of_libvirt(number, unit, kib):
    assert allocation.kib(number, unit) == kib


def test_a_processor_model_without_a_mode_is_compared_too():
    parsed = document.parse(definition("<cpu><model>EPYC</model></cpu>"), "db")
    assert "EPYC" in features.Features(parsed).cpu


MOUNT = "hugetlbfs /dev/hugepages hugetlbfs rw,relatime,pagesize={} 0 0\n"
GIANT = HUGE.format("<page size='1' unit='G'/>")


@pytest.mark.parametrize(
    ("more", "mounts", "fits"),
    [
        (HUGE.format(""), "tmpfs /run tmpfs rw 0 0\n", False),
        (HUGE.format(""), MOUNT.format("2M"), True),
        (GIANT, MOUNT.format("2M"), False),
        (GIANT, MOUNT.format("1024M"), True),
        (GIANT.replace("<hugepages>", "<source type='memfd'/><hugepages>"), "", True),
        (HUGE.format("<page size='4'/>"), "", True),
    ],
)
def test_huge_pages_need_their_mount(tmp_path, monkeypatch, more, mounts, fits):
    (tmp_path / "mounts").write_text(mounts)
    monkeypatch.setattr(guests, "MOUNTS", str(tmp_path / "mounts"))
    monkeypatch.setattr(tuning, "problems", lambda *_: [])  # the pages are free
    (tmp_path / "db.xml").write_text(definition(more, "kvm"))
    given = {"config": str(tmp_path / "db.xml"), "hypervisor": MOCK}
    guest, limit = Resource("db", "", given, {}, {}, ()), Deadline(300)
    found = guests.look(guest, guests.Libvirts(limit), limit)["missing"]["cpu"]
    assert ["hugetlbfs" in text for text in found] == ([] if fits else [True])


@pytest.mark.parametrize(
    ("limit", "fits"),
    [("<vcpu max='288'/>", True), ("<vcpu max='255'/>", False), ("", True)],
)
def test_the_maximum_of_vcpus_counts(monkeypatch, limit, fits):
    text = f"<domainCapabilities>{limit}</domainCapabilities>"
    monkeypatch.setattr(libvirt.virConnect, "getDomainCapabilities", lambda *_: text)
    parsed = document.parse(definition("<vcpu current='2'>288</vcpu>"), "db")
    connection = connect(MOCK, Deadline(300))
    assert (not tuning.excess_vcpus(connection, Deadline(300), parsed)) is fits
