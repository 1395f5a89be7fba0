"""Backups, snapshots and clones of a stopped guest, with the real libvirt and QEMU.

The saved CIB always shows the guest as stopped, so each start here is one that
Pacemaker does not report.
"""

import json
import subprocess
from contextlib import contextmanager
from dataclasses import replace

import pytest
from lab.clusters.examples import probed
from lab.hosts import guests, trees
from lab.hosts.backups import STORE, back_up, write
from lab.hosts.box import NAMED, STATE, WAITS_S, Box
from lab.hosts.command import CIB, words
from lab.hosts.host import PATH
from lab.waiting import until
from lxml import etree

from vmha.heartbeat.snapshot.stored import ASIDE

HALTED = "/run/guests/halted"
HALT_AFTER = """
import os, time
from vmha.heartbeat.{} as module
real = module.{name}
def halting(*arguments):
    result = real(*arguments)
    open({file!r}, "w").close()
    while os.path.exists({file!r}):
        time.sleep(0.05)
    return result
module.{name} = halting
"""
WITHOUT_PACEMAKER = """
from vmha.heartbeat.api import clone
from vmha.heartbeat.backup.clone import newcomer, sysprep
from vmha.heartbeat.cluster import live
from vmha.heartbeat.command import offline
clone.Clone.accepts_saved = True
offline.admitted = lambda _, __, environ, ___: environ
live.Cluster.is_idle = lambda *_: True
newcomer.started = lambda _, names: dict.fromkeys(names, "alpha")
sysprep.SYSPREP = ""
"""
RUNS = """
from vmha.heartbeat.cluster.observed import Observed
Observed.where = lambda *_: "alpha"
clone.stores = lambda _: {}
"""


class Machine:
    """The guest of the fixture ``protected``, in a cluster of its one host."""

    def __init__(self, host, resource, guest):
        self.host, self.resource, self.guest = host, resource, guest
        cib = etree.fromstring(host.path(CIB).read_bytes())
        cib.attrib.update({"have-quorum": "1", "dc-uuid": "1"})
        etree.SubElement(cib.find(".//nodes"), "node", id="1", uname="alpha")
        cib.find("status").append(etree.fromstring(STATE))
        host.path(CIB).write_bytes(etree.tostring(probed(cib)))

    def start(self):
        assert self.resource.call(self.host, "start").code == 0
        guests.await_tick(self.host, self.guest)

    def stop(self):
        assert self.resource.but(shutdown_mode="acpi").call(self.host, "stop").code == 0

    def line(self, command, *more, patch=""):
        line = words(*command.split(), self.guest.name, *more, "--json")
        line[3] = line[3].replace("raise SystemExit", f"{NAMED}{patch}raise SystemExit")
        return ["env", "-i", f"PATH={PATH}", f"CIB_file={CIB}", *line]

    def ask(self, command, *more, patch=""):
        line = self.line(command, *more, patch=patch)
        done = self.host.run(*line, check=False, timeout_s=5 * WAITS_S)
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    @contextmanager
    def halted(self, module, name, *command):
        """Run the body after a function of a command; then the dict has the answer."""
        patch = HALT_AFTER.format(module, name=name, file=HALTED)
        line = self.host.inside(self.line(*command, patch=patch))
        answer = {}
        with subprocess.Popen(line, stdout=subprocess.PIPE) as process:
            try:
                until(WAITS_S, self.host.path(HALTED).exists, f"{name} is not called")
                yield answer
            finally:
                self.host.path(HALTED).unlink(missing_ok=True)
            answer.update(json.load(process.stdout))

    def image_in(self, copy):
        return f"{STORE}/{self.guest.name}/{copy['name']}/vda.qcow2"

    def equals(self, image):
        compare = ("qemu-img", "compare", "-U", self.guest.disk, image)
        return self.host.run(*compare, check=False).returncode == 0

    def is_written(self, image, at_mib):
        read = ("qemu-io", "-r", "-c", f"read -P 5 {at_mib}M 1M", image)
        return self.host.run(*read, check=False).returncode == 0


@pytest.fixture
def machine(alpha, protected):
    return Machine(alpha, *protected)


def test_a_backup_has_the_last_writes_and_later_ones_stay_right(alpha, machine):
    guest = machine.guest
    back_up(alpha, guest)
    write(alpha, guest, 10, "1M")
    machine.stop()
    (stopped,) = machine.ask("backup create")["copies"]
    assert (stopped["was_stopped"], stopped["parent"]) == (True, "")
    assert machine.equals(machine.image_in(stopped))
    machine.start()
    full = back_up(alpha, guest)
    write(alpha, guest, 20, "1M")
    changes = back_up(alpha, guest)
    assert (full["parent"], changes["parent"]) == ("", full["name"])
    assert all(machine.is_written(machine.image_in(changes), at) for at in (10, 20))


@pytest.mark.long
@pytest.mark.parametrize("stops_again", [False, True])
def test_a_start_during_the_copy_succeeds_and_leaves_no_backup(
    alpha, machine, stops_again
):
    machine.stop()
    with machine.halted(
        "domain import export", "copy_image", "backup create"
    ) as answer:
        machine.start()
        if stops_again:
            machine.stop()
    assert answer["copies"] == []
    reason = "was started" if stops_again else "runs on alpha"
    assert reason in answer["failures"][machine.guest.name]
    assert list(alpha.path(f"{STORE}/{machine.guest.name}").iterdir()) == []


@pytest.mark.long
def test_a_snapshot_keeps_virsh_out_and_the_bitmap_whole(alpha, machine):
    guest = machine.guest
    first = back_up(alpha, guest)
    write(alpha, guest, 10, "1M")
    machine.stop()
    then = f"{STORE}/then.qcow2"
    alpha.run("cp", guest.disk, then)
    with machine.halted(
        "snapshot import stored", "change", "snapshot create", "off"
    ) as made:
        started = alpha.run("virsh", "create", guests.config_path(guest), check=False)
        assert "No such file" in started.stderr
        assert alpha.path(guest.disk + ASIDE).exists()
    assert made["was_stopped"]
    machine.start()
    changes = back_up(alpha, guest)
    assert changes["parent"] == first["name"]
    assert machine.is_written(machine.image_in(changes), 10)
    machine.stop()
    assert not machine.equals(then)
    disable = ("-r", guest.name, "--meta", "-p", "target-role", "-v", "Stopped")
    alpha.run("crm_resource", *disable, environ={"CIB_file": CIB})
    machine.ask("snapshot revert", "off", "--yes")
    machine.ask("snapshot delete", "off")
    assert machine.equals(then)
    assert ":off:" not in alpha.output("qemu-img", "snapshot", "-l", guest.disk)
    alpha.run("qemu-img", "check", guest.disk)


@pytest.mark.long
@pytest.mark.parametrize("runs", [False, True])
def test_clones_boot_and_leave_the_backups_of_their_original_alone(
    alpha, machine, runs
):
    guest = machine.guest
    first = back_up(alpha, guest)
    write(alpha, guest, 10, "1M")
    if not runs:
        machine.stop()
    names = [f"{guest.name}{letter}" for letter in "ab"]
    patch = WITHOUT_PACEMAKER + (RUNS if runs else "")
    folder = "/var/lib/libvirt/images"
    alpha.run("mkdir", "-p", folder)
    machine.ask("clone", *names, "--disks", folder, "--force", "--yes", patch=patch)
    assert list(alpha.path(folder).glob(".vmha-*")) == []
    for name in names:
        assert machine.is_written(f"{folder}/{name}-vda.qcow2", 10)
        alpha.virsh("create", f"/run/guests/{name}.xml")
        try:
            guests.await_tick(alpha, replace(guest, serial=f"/run/serial/{name}.log"))
        finally:
            alpha.virsh("destroy", name)
    if not runs:
        machine.start()
    changes = back_up(alpha, guest)
    assert changes["parent"] == first["name"]
    assert machine.is_written(machine.image_in(changes), 10)


@pytest.mark.long
def test_a_stopped_container_is_copied_unless_it_changes_meanwhile(alpha, agent):
    box = Box(alpha, agent)
    try:
        then = box.files()
        (copy,) = box.ask("backup create")["copies"]
        assert box.ask("snapshot create", "off")["was_stopped"]
        box.act("start")
        box.act("stop")
        box.ask("snapshot revert", "off", "--yes")
        assert box.files() == then
        box.ask("snapshot delete", "off")

        copier = "domain.container.tree_copy import TreeCopy"
        patch = HALT_AFTER.format(copier, name="finish", file=HALTED)
        halted = alpha.path(HALTED)
        with box.begun(patch, "backup create") as backup:
            for _ in then:
                until(WAITS_S, halted.exists, "no folder is copied")
                (box.home / "root/late").write_text("late")
                halted.unlink()
        assert backup.returncode == 1
        assert [path.name for path in box.home.glob("copies/*/*Z")] == [copy["name"]]

        assert (
            box.begun(WITHOUT_PACEMAKER, "clone", "box2", "--force", "--yes").wait()
            == 0
        )
        assert trees.described(box.home / "box2-root-data") == then[1]
    finally:
        box.end(alpha)
        alpha.run("rm", "-rf", box.inside, "/run/guests/box2.xml")
