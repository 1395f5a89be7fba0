"""``vmha move --storage`` with real libvirt, QEMU and agent, and a writing guest."""

import json
import os
import random
import subprocess

import pytest
from lab.hosts import guests
from lab.hosts.backups import STORE, back_up, write
from lab.hosts.moving import VMHA, MovableGuest
from lab.operations.create import drive
from lab.storage import Storage
from lab.waiting import until
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.hypervisor import virsh
from vmha.heartbeat.nodes.balance import fitness
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.interface import DiskForm

NEW = ["mover-disk0.qcow2", "mover-disk1.qcow2", "mover-seed.iso", "mover.xml"]
NO_GUARD = "rm /run/vmha/repairs/*"


@pytest.fixture
def stopped(alpha, agent, made, tmp_path):
    guest = MovableGuest(alpha, agent, tmp_path)
    made.append(guest.guest)
    yield guest
    guest.await_guard()
    guest.stop()
    alpha.run("rm", "-rf", STORE)


@pytest.fixture
def mover(stopped):
    stopped.start()
    return stopped


def files(folder):
    return sorted(path.name for path in folder.iterdir())


def slowly(mover):
    """Begin a move that takes minutes."""
    mover.host.virsh("blockresize", "mover", "vda", "256M")
    write(mover.host, mover.guest, 64, "128M")
    words = ["move", "mover", f"--storage={mover.new}", "--mib-per-s=1", "--yes"]
    line = mover.host.inside([VMHA, *words, "--json"])
    command = subprocess.Popen(line, stdout=subprocess.PIPE)

    def has_begun():
        return mover.host.virsh("dumpxml", "mover").count("<mirror") == 3

    until(120, has_begun, "no copy begins")
    return command


def test_it_writes_on_and_starts_on_its_new_disks(mover):
    assert mover.move("--storage", mover.new)["paused_s"]
    mover.require_whole()
    assert len(mover.boots()) == 1
    assert files(mover.new) == NEW
    assert "vmha move mover --confirm" in mover.vmha("status").stdout
    assert "mover-vda.qcow2" in files(mover.old)
    assert (mover.new / NEW[0]).stat().st_size < 8 << 20
    assert (mover.new / NEW[2]).read_bytes() == (mover.old / "seed.iso").read_bytes()
    assert mover.resource.call(mover.host, "monitor").code == 0
    outdated = mover.resource.but(config=f"{mover.old}/mover.xml")
    mover.stop()
    assert outdated.call(mover.host, "start").code != 0
    mover.start()
    mover.move("--confirm")
    assert not files(mover.old)


@pytest.mark.long
@pytest.mark.parametrize("dies", ["begin:14", "pivot:9", "_pivot_one:3", "resume:1"])
def test_the_guard_of_a_killed_command_lets_it_run_on(mover, dies):
    words = ("move", "mover", "--storage", mover.new, "--yes")
    assert not mover.vmha(*words, DIES=dies).stdout
    mover.await_guard()
    mover.require_whole()
    assert len(mover.boots()) == 1
    has_pivoted = dies.startswith(("_pivot", "resume"))
    ending = ("unconfirmed", NEW) if has_pivoted else (None, [])
    assert (mover.phase, files(mover.new)) == ending


@pytest.mark.long
def test_no_confirmed_write_is_lost_with_its_host(mover, seed, figures):
    chance = random.Random(seed)
    methods = ("begin", "pivot", "_pivot_one", "require_pivoted", "resume")
    phases = []
    for method in methods * 2:
        is_back = str(mover.new) in mover.resource.parameters["config"]
        there = mover.old if is_back else mover.new
        death = {"DIES": f"{method}:{chance.randint(1, 9)}", "BEFORE_DEATH": NO_GUARD}
        assert not mover.vmha(
            "move", "mover", "--storage", there, "--yes", **death
        ).stdout
        guests.crash(mover.host, mover.guest)
        phases.append(mover.phase)
        version = int(mover.cib.get("admin_epoch"))
        journal = Configuration(mover.cib).meta("mover")["vmha-storage-move"]
        mover.stop()
        mover.start()
        has_risen = int(mover.cib.get("admin_epoch")) > version
        assert has_risen == json.loads(journal)["may_switch"]
        assert has_risen or method == "begin"
        mover.move("--abort" if mover.phase == "copying" else "--confirm")
        assert not (files(mover.old) and files(mover.new))
    assert {*phases} == {"copying", "switched"}
    figures.append(f"10 deaths in a move, {phases.count('switched')} after its switch")


@pytest.mark.long
def test_without_its_guard_it_stays_paused_until_pacemaker_restarts_it(mover, beta):
    host = mover.host
    death = {"DIES": "require_pivoted:1", "BEFORE_DEATH": NO_GUARD}
    mover.vmha("move", "mover", "--storage", mover.new, "--yes", **death)
    confirmed = mover.confirmed()
    strict = mover.resource.but(paused_policy="fail", force_stop=None)
    assert strict.call(host, "monitor").code == 0
    assert "killed" in strict.migrate_to(host, beta).answer().reason
    os.utime(host.path("/run/vmha/guests/mover.switches"), (0, 0))
    assert mover.resource.call(host, "monitor").code == 1
    assert strict.call(host, "stop").code == 0
    assert mover.confirmed() == confirmed
    mover.start()
    mover.move("--storage", mover.new)
    mover.require_whole()


@pytest.mark.long
def test_it_gives_way_to_a_migration_and_keeps_backups_out(mover, beta):
    command = slowly(mover)
    mover.host.run("mkdir", STORE)
    assert "being moved" in mover.vmha("backup", "create", "mover").stdout
    resource = mover.resource.but(migration_transport="tcp", migrate_options="--unsafe")
    resource.cib = None
    assert resource.migrate_to(mover.host, beta).answer().code == 0
    assert "stopped or moved" in json.loads(command.communicate()[0])["problem"]
    guests.await_tick(beta, mover.guest)
    assert (mover.phase, files(mover.new)) == (None, [])


@pytest.mark.long
def test_a_migration_does_not_end_an_administrators_copy(mover, beta):
    mover.move("--storage", mover.new)
    mover.host.virsh("blockcopy", "mover", "vda", f"{mover.old}/own.qcow2", "--wait")
    resource = mover.resource.but(migration_transport="tcp", migrate_options="--unsafe")
    resource.cib = None
    assert "block job" in resource.migrate_to(mover.host, beta).answer().reason
    assert "<mirror" in mover.host.virsh("dumpxml", "mover")


@pytest.mark.long
def test_balance_leaves_it_alone(mover):
    def objection():
        return fitness.read(mover.host.output("sh", "-c", virsh.activity("mover")))

    assert not objection()
    command = slowly(mover)
    meanwhile = objection()
    mover.stop()
    command.communicate()
    assert meanwhile == fitness.JOB


@pytest.mark.long
@pytest.mark.parametrize("fault", ["full", "error"])
def test_it_runs_on_if_the_target_fails(mover, tmp_path, fault, request):
    storage = Storage(tmp_path / "server")
    storage.serve(tmp_path / "backing", str(mover.new), mover.host.pid)
    request.addfinalizer(lambda: mover.host.run("umount", "--lazy", str(mover.new)))
    request.addfinalizer(storage.end)
    command = slowly(mover)
    storage.fail(fault)
    assert json.loads(command.communicate()[0])["problem"]
    mover.require_whole()
    assert "<mirror" not in mover.host.virsh("dumpxml", "mover")
    storage.work()
    mover.await_guard()
    mover.move("--abort")
    assert (len(mover.boots()), files(tmp_path / "backing")) == (1, [])


@pytest.mark.long
def test_it_restarts_on_its_old_disks_if_only_one_can_pivot(mover):
    fault = "virsh -q blockjob mover vdb --abort >&2; false"
    mover.move("--storage", mover.new, code=1, DIES="_pivot_one:1", BEFORE_DEATH=fault)
    assert mover.resource.call(mover.host, "monitor").code == 7
    mover.start()
    assert (mover.phase, files(mover.new)) == (None, [])


@pytest.mark.long
def test_backups_go_on_and_an_older_one_is_restored_to_the_new_disks(mover):
    host = mover.host
    host.run("mkdir", STORE)
    older = back_up(host, mover.guest)
    mover.move("--storage", mover.new)
    mover.move("--confirm")
    full = back_up(host, mover.guest)
    assert (full["parent"], back_up(host, mover.guest)["parent"]) == ("", full["name"])
    mover.stop()
    restore = ("backup", "restore", "mover", "--at", older["name"], "--yes")
    done = mover.vmha(*restore)
    assert done.returncode == 0, done.stdout + done.stderr
    image = f"{STORE}/mover/{older['name']}/vda.qcow2"
    host.run("qemu-img", "compare", image, str(mover.new / NEW[0]))
    assert "restore" in mover.move("--storage", mover.old, code=1)["problem"]
    assert mover.vmha("backup", "confirm", "mover", "--yes").returncode == 0
    (mover.new / "mover.xml").unlink()
    assert "has left" in mover.vmha(*restore, "--foreign").stdout
    assert not files(mover.old)


@pytest.mark.long
def test_a_backing_file_and_a_device_are_copied_and_never_deleted(stopped, tmp_path):
    image, base = stopped.old / "mover-vda.qcow2", stopped.old / "base.qcow2"
    image.rename(base)
    stopped.host.run(
        "qemu-img", "create", "-fqcow2", "-Fqcow2", f"-b{base}", str(image)
    )
    raw = str(tmp_path / "first.raw")
    device = stopped.host.output("losetup", "--find", "--show", raw).strip()
    try:
        config = stopped.old / "mover.xml"
        definition = etree.parse(config)
        disk = definition.findall(".//disk")[1]
        DiskForm("block", "dev", {"type": "raw"}).point(disk, device)
        images.create(blank := f"{stopped.old}/blank.qcow2", 1 << 30)
        disk.addnext(etree.fromstring(drive(blank, "qcow2", "<target dev='vdc'/>")))
        definition.write(config)
        stopped.start()
        assert device in stopped.move("--storage", stopped.new)["keeps"]
        assert device not in stopped.move("--confirm")["deletes"]
    finally:
        stopped.host.run("losetup", "--detach", device)
    base.unlink()
    stopped.require_whole()


@pytest.mark.long
@pytest.mark.parametrize("is_live", [True, False])
def test_to_ceph_and_back(mover, ceph, is_live):
    mover.host.run("mkdir", STORE)
    back_up(mover.host, mover.guest)  # a raw image cannot take its bitmaps
    cib = mover.cib
    pool = {"id": "c", "name": "vmha-storage-ceph", "value": "rbd:guests,user:libvirt"}
    etree.SubElement(cib.find(".//cluster_property_set"), "nvpair", pool)
    mover.cib = cib
    for storage, count in (("ceph", 2), (mover.new, 0)):
        if not is_live:
            mover.stop()
        mover.move("--storage", storage)
        mover.move("--confirm")
        if is_live:
            mover.require_whole()
            mover.stop()
        mover.start()
        assert ceph.shell("rbd ls guests").count("mover") == count
    assert (files(mover.old), files(mover.new)) == ([], NEW)
