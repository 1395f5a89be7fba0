"""Backup, restore and clone of a guest whose disks and UEFI variables are mirrored."""

import errno
import os
import re
from functools import partial

import pytest
from lab.backups.commands import CONFIRM, RESTORE, REVERT, at, done, interrupt, refused
from lab.backups.mirrored import NEW, MirroredSite
from lab.clusters.examples import MIRRORED, deadline

from vmha.agents.hypervisor import virsh
from vmha.heartbeat.api import clone
from vmha.heartbeat.apply import register
from vmha.heartbeat.backup.clone import newcomer, resource, sysprep
from vmha.heartbeat.cluster import live
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.command import offline
from vmha.heartbeat.forecast import state
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.render import mirror
from vmha.heartbeat.storage import local_mirror
from vmha.heartbeat.storage.volumes import volume

NEW_DEVICES = ["205", "203", "204"]  # the variables come first in a definition


@pytest.fixture
def site(tmp_path):
    made = MirroredSite(tmp_path)
    try:
        made.write(0, 1)
        made.back_up()
        made.then = made.volumes()
        made.write(1, 2)
        made.now = made.volumes()
        yield made
    finally:
        made.close()


def devices(definition):
    return re.findall(r"/dev/drbd(\d+)", definition.read_text())


def test_a_killed_restore_is_finished_by_the_other_node_and_can_be_reverted(site):
    interrupt(site, at("subprocess.Popen", "vdb.qcow2', '/dev/drbd201'"))
    assert (site.node(), site.volumes()) == ("", [site.then[0], *site.now[1:]])
    assert site.local("n1", "run/vmha/mirror/db1.surplus").exists()
    assert done(site, *RESTORE, node="n2")["notes"] == []
    assert (site.node(), site.volumes()) == ("n1", site.then)
    assert not site.state()["primary"]
    done(site, *REVERT)
    assert (site.node(), site.volumes(), site.leftovers()) == ("n1", site.now, [])


def test_stale_data_and_devices_of_other_mirrors_are_never_written(site):
    site.set_meta("target-role", "Stopped")
    assert site.vmha("snapshot", "list").code == 0
    site.change(stale=["n2"])
    assert "not up to date" in refused(site, *RESTORE, node="n2")
    assert site.vmha(*RESTORE, "--dry-run", node="n1").code == 0
    (split := site.local("n1", "drbd.d/vmha-db1.res.split")).mkdir(parents=True)
    assert "split brain" in refused(site, *RESTORE)
    split.rmdir()
    site.change(minor={"db1": NEW})
    site.config.unlink()
    assert "no longer a disk" in refused(site, *RESTORE, "--foreign")


def test_a_lost_mirror_is_made_again_and_older_backups_still_fit(site):
    site.change(minor={}, kept=[], node="", failed=True)
    own = site.config.read_text()
    interrupt(site, at("subprocess.Popen", "/dev/drbd204"))
    assert (site.node(), site.state()["kept"]) == ("", [])
    done(site, *site.state()["meta"]["vmha-exchange"].split(), "--yes")
    assert (site.volumes(NEW), site.volumes()) == (site.then, site.now)
    assert (site.node(), devices(site.config)) == ("n1", NEW_DEVICES)
    assert site.config.with_suffix(".xml.vmha-before-restore").read_text() == own
    done(site, *CONFIRM)
    site.write(2, 3)
    done(site, *RESTORE)
    assert (site.volumes(NEW), site.volumes()) == (site.then, site.now)


def test_a_lost_mirror_is_made_again_though_its_numbers_are_another_guests(site):
    site.config.with_name("db2.xml").write_text(site.config.read_text())
    site.change(minor={}, kept=[], node="", failed=True, others=["db2"])
    done(site, *RESTORE)
    assert (site.volumes(NEW), site.volumes()) == (site.then, site.now)


def clone_without_pacemaker(site):
    clone.Clone.accepts_saved = True
    offline.admitted = lambda _, __, environ, ___: environ
    register.CopyChange._objections = lambda *_: ()
    live.Cluster.is_idle = lambda *_: True
    clone.guest_entry.copy = lambda *_: None
    sysprep.SYSPREP = "/bin/true"
    newcomer.started = lambda _, names: dict.fromkeys(names, "n2")

    def change(_, _before, after, _deadline):
        site.change(added=[mirror.configured(after), site.state()["kept"]])
        live.Cluster.read = lambda *_: after

    live.Cluster.change = change


@pytest.mark.long
def test_a_stopped_guest_is_copied_where_its_mirror_is_current(site):
    def prepare():
        clone_without_pacemaker(site)
        virsh.active = lambda _: ":"
        os.makedirs(local_mirror.FOLDER, exist_ok=True)

    site.set_meta("target-role", "Stopped")
    site.change(stale=["n2"])
    words = ("backup", "create", "db1")
    assert "not up to date" in site.vmha(*words, node="n2", prepare=prepare).said
    (copy,) = done(site, *words, prepare=prepare)["copies"]
    assert site.copied(copy["name"]) == site.content()
    assert not site.state()["primary"]
    done(site, "clone", "db1", "db2", "--yes", prepare=prepare)
    assert (site.volumes(NEW), site.volumes()) == (site.now, site.now)


def test_a_clone_gets_its_own_mirror_and_a_failed_one_leaves_none(site):
    without_pacemaker = partial(clone_without_pacemaker, site)

    def failing():
        without_pacemaker()
        at("open", "/dev/drbd205", OSError(errno.EIO, "Input/output error"))()

    (backup,) = site.folder.glob("*Z")
    words = ("clone", "db1", "db2", "--at", backup.name, "--yes")
    assert "Input/output" in refused(site, *words, prepare=failing)
    shown = site.vmha(*words, "--dry-run", prepare=without_pacemaker)
    assert volume("db2", 2, 0).backing in shown.out
    done(site, *words, prepare=without_pacemaker)
    assert (site.volumes(NEW), site.volumes()) == (site.then, site.now)
    assert devices(site.config.with_name("db2.xml")) == NEW_DEVICES
    assert site.state()["added"] == [{"db1": "db1", "db2": "db2"}, ["db1", "db2"]]
    assert "still has the disks" in refused(site, *words, prepare=without_pacemaker)


def test_a_clone_is_placed_by_its_own_mirror_alone():
    cib = state.of_file(parse(MIRRORED, "vmha.yaml"))
    cib = resource.added(
        cib, "db1", resource.NewResource("db2", {"mirror": "db2"}, 1, 64)
    )
    assert "db2" not in decide(cib, deadline()).after
    for pair in cib.iterfind("status//nvpair[@name='vmha-data-db1']"):
        pair.set("value", "stale")
    assert "db2" in decide(state.in_sync(cib, ["db2"]), deadline()).after
