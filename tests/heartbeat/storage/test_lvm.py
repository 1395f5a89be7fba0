"""Shared LVM: what Pacemaker does with its resources, and kills of its commands."""

from types import SimpleNamespace

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.context import FakeContext, Killed
from lab.clusters.examples import deadline
from lab.clusters.shared_group import EXTENT, SharedGroup
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.lvm import activation
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply.storages import conflicts
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.forecast import changes, state
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.storage import kinds

MIB, NVRAM = 1024**2, 528 * 1024
FENCING = "[[{agent: fence_vmha_ipmi, ip: 10.0.9.%d, password_file: /etc/bmc}]]"
FILE = f"""\
cluster: {{name: demo}}
nodes:
  n1: {{fencing: {FENCING % 1}}}
  n2: {{fencing: {FENCING % 2}}}
storages:
  san: {{lvm: guests}}
guests:
  db: {{config: /db.xml, lvm: san/db, cpu: 1, memory_mib: 512, runs_on: n1}}
"""
STACK = ("vmha-vg-guests", "vmha-lvmlockd", "vmha-dlm")
DISK = "vmha-disk0-db"


def running(text=FILE):
    return state.of_file(parse(text, "vmha.yaml"))


def publish(cib, node, name, value):
    node_state = cib.find(f"status/node_state[@uname='{node}']")
    etree.strip_elements(node_state, "transient_attributes")
    attributes = etree.SubElement(node_state, "transient_attributes", id=node)
    pairs = etree.SubElement(attributes, "instance_attributes", id=f"status-{node}")
    etree.SubElement(pairs, "nvpair", id=f"{node}-pair", name=name, value=value)
    return cib


def moves(cib):
    actions = decide(cib, deadline()).actions
    return {a.resource: a.kind for a in actions if a.resource in ("db", *STACK)}


def executed(folder, cib):
    (path := folder / "cib.xml").write_bytes(etree.tostring(cib))
    result = process.run(["crm_simulate", "-S", "-x", str(path)], deadline())
    assert (result.exit_code, result.stderr) == (0, "")
    lines = (line.partition(" action: ")[2] for line in result.stdout.splitlines())
    return [" ".join(line.split()) for line in lines if line]


def test_a_guest_leaves_live_before_its_group_and_the_locks_stop(tmp_path):
    steps = executed(tmp_path, publish(running(), "n1", "standby", "1"))
    order = ["db migrate_from on n2", *(f"{n} stop on n1" for n in ("db", *STACK))]
    assert [step for step in steps if step in order] == order


def test_a_guest_leaves_a_sick_node_and_the_group_stays():
    cib = publish(running(), "n1", "#health-vmha", "-40000")
    assert moves(cib) == {"db": "migrate"}


def test_a_ban_of_one_guest_leaves_the_group_where_it_is():
    cib = running()
    ban = {"id": "ban", "rsc": "db", "node": "n1", "score": "-INFINITY"}
    etree.SubElement(cib.find("configuration/constraints"), "rsc_location", ban)
    assert moves(cib) == {"db": "migrate"}


def test_the_return_of_a_node_restarts_nothing():
    cib = running()
    cib.find("status/node_state[@uname='n2']")[:] = []
    actions = decide(cib, deadline()).actions
    assert {(action.kind, action.target) for action in actions} == {("start", "n2")}


def test_a_failed_guard_restarts_no_guest(tmp_path):
    steps = executed(tmp_path, changes.failed(running(), "vmha-guard-guests"))
    assert "vmha-guard-guests stop on n1" in steps
    assert "db stop on n1" not in steps


def test_a_remote_host_gets_neither_the_guest_nor_a_probe_of_dlm(tmp_path):
    remote = f"  r1: {{remote: true, fencing: {FENCING % 3}}}\nstorages:"
    cib = running(FILE.replace("storages:", remote))
    cib.find("status/node_state[@uname='r1']")[:] = []
    steps = executed(tmp_path, publish(cib, "n1", "standby", "1"))
    there = {step.split()[0] for step in steps if step.endswith(" on r1")}
    assert there
    assert there.isdisjoint(STACK)
    assert "db migrate_from on n2" in steps


def test_dlm_is_deleted_only_after_it_has_stopped(tmp_path):
    without = FILE.partition("storages:")[0]
    cib = running(FILE.partition("guests:")[0])
    (conflict,) = conflicts(Configuration(cib), Configuration(running(without)))
    assert conflict.subject == "resource vmha-dlm"
    vmha = Vmha(tmp_path)
    vmha.file.write_text(without)
    for left in (STACK[1:], ()):
        vmha.cib.write_bytes(etree.tostring(cib))
        assert vmha.on_file("apply", "--yes") == 0, vmha.said
        cib = vmha.configured()
        assert {*STACK} & Configuration(cib).primitives.keys() == {*left}
        etree.strip_elements(cib, "lrm_resource")


@pytest.fixture(scope="module")
def cib():
    return running()


@pytest.fixture
def context(cib):
    return FakeContext(SimpleNamespace(read=lambda _: cib), SimpleNamespace(own="n1"))


@pytest.fixture
def group(tmp_path, monkeypatch, context):
    return SharedGroup(tmp_path, monkeypatch, context.effect)


@pytest.fixture
def storage(context, group):
    return kinds.of_parameters(context, {"lvm": "san/db"})


def finished(storage, *sizes):
    made = storage.make(sizes)
    storage.keep_volumes()
    return made


def killed(context, effects, work):
    context.dies_after = len(context.effects) + effects
    with pytest.raises(Killed):
        work()
    context.dies_after = None


def sizes(group):
    """Return those of the disks, which both nodes must have without old data."""
    on_lun = {name: len(own) * EXTENT for name, own in group.extents.items()}
    assert group.tables == {"n1": on_lun, "n2": on_lun}
    _anchor, *disks = on_lun
    assert all(group.dirty.isdisjoint(group.extents[name]) for name in disks)
    return [on_lun[name] for name in disks]


@pytest.mark.parametrize("effects", range(10))
def test_interrupted_volumes_are_made_anew(context, group, storage, effects):
    killed(context, effects, lambda: storage.make([2 * MIB, MIB]))
    assert storage.is_lost()
    finished(storage, MIB)
    assert sizes(group) == [MIB]


@pytest.mark.parametrize("effects", range(9))
def test_an_interrupted_growth_never_shows_old_data(context, group, storage, effects):
    (disk,) = finished(storage, MIB)
    killed(context, effects, lambda: storage.grow(disk, 3 * MIB))
    assert group.dirty.isdisjoint(group.extents[DISK])
    kinds.of_volume(context, disk.key).grow(kinds.volume_of(disk.key), 3 * MIB)
    assert sizes(group) == [3 * MIB]


def test_a_start_gets_the_size_that_a_killed_growth_has_left(context, group, storage):
    (disk,) = finished(storage, MIB)
    killed(context, 7, lambda: storage.grow(disk, 3 * MIB))
    assert group.tables["n2"][DISK] == MIB
    group.node = "n2"
    activation.provide([disk.path], deadline())
    assert sizes(group) == [3 * MIB]


@pytest.mark.parametrize("effects", range(6))
def test_an_interrupted_new_disk_is_repeated_or_undone(
    context, group, storage, effects
):
    finished(storage, MIB)
    (new,) = storage.space().unused(1)
    killed(context, effects, lambda: storage.add(new, 2 * MIB))
    storage.prune(new)
    assert sizes(group) == [MIB]
    killed(context, effects, lambda: storage.add(new, 2 * MIB))
    storage.add(new, 2 * MIB)
    assert sizes(group) == [MIB, 2 * MIB]


def test_a_new_disk_does_not_take_the_path_of_a_lost_one(storage):
    _, lost = finished(storage, MIB, MIB)
    storage.prune(lost)
    (new,) = storage.space().unused(1)
    storage.add(new, MIB)
    assert (storage.find(new.path), storage.find_lost(lost.path)) == (new, lost)


def test_partly_finished_volumes_are_never_cleared_away(context, group, storage):
    storage.make([MIB, MIB])
    killed(context, 1, storage.keep_volumes)
    with pytest.raises(Refused, match="--delete-disks"):
        storage.make([MIB])
    storage.prune()
    assert sizes(group) == [MIB, MIB]


def test_a_disk_behind_uefi_variables_is_aligned(group, storage):
    finished(storage, NVRAM, MIB)
    assert sizes(group) == [NVRAM, MIB]
    assert group.extents["vmha-disk1-db"][0] * EXTENT % MIB == 0


def test_no_volume_is_deleted_while_another_node_uses_one(group, storage):
    finished(storage, MIB, MIB)
    group.open.add(("n2", "vmha-disk1-db"))
    with pytest.raises(Refused, match=r"n2: .* in use"):
        storage.delete_volumes()
    assert sizes(group) == [MIB, MIB]
    group.open.clear()
    storage.delete_volumes()
    assert sizes(group) == []


def test_a_node_on_standby_activates_nothing_and_makes_nothing(group, storage):
    group.tables["n2"].clear()
    finished(storage, MIB)
    assert group.tables["n2"] == {}
    group.node = "n2"
    with pytest.raises(Refused, match="not active"):
        storage.planned([MIB])


def test_the_plan_knows_the_room(storage):
    with pytest.raises(Refused, match="15 MiB free"):
        storage.planned([15 * MIB, NVRAM])
    (disk,) = finished(storage, 10 * MIB)
    space = storage.space()
    space.take(disk, 15 * MIB)
    with pytest.raises(Refused, match="5 MiB free"):
        space.take(*space.unused(1), MIB)


def test_a_definition_names_only_finished_volumes(context, storage):
    (disk,) = storage.make([MIB])
    xml = (
        f"<domain><devices><disk><source dev='{disk.path}'/></disk></devices></domain>"
    )
    definition = document.parse(xml, "db.xml")
    with pytest.raises(Refused, match="no finished volume"):
        kinds.of_definition(context, definition)
    storage.keep_volumes()
    assert kinds.of_definition(context, definition).parameters == {"lvm": "san/db"}


def test_a_lost_disk_stays_lost_until_a_restore_has_made_it(context, group, storage):
    _, disk = finished(storage, MIB, MIB)
    storage.prune(disk)
    killed(context, 2, lambda: storage.add(disk, MIB))
    assert storage.find_lost(disk.path) == disk
    storage.add(disk, MIB)
    assert (storage.find_lost(disk.path), sizes(group)) == (None, [MIB, MIB])
