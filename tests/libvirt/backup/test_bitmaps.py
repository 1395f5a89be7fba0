"""After a backup each image has one bitmap of vmha, and the disk can grow."""

import json
import os
import signal
import subprocess
from dataclasses import replace

import pytest
from lab.hosts import guests
from lab.hosts.backups import STORE, back_up, configure, has_job
from lab.hosts.command import CIB, words
from lab.hosts.host import PATH
from lab.waiting import until

from vmha.heartbeat.guests.resize.calls import REQUEST, Request

FOREIGN = "vmha-by-hand"
MIB = 1024 * 1024


class Subject:
    """A guest on a host, with two qcow2 images that have a foreign bitmap."""

    def __init__(self, host, agent, guest, folder):
        self.host = host
        self.images = [str(folder / name) for name in ("a.qcow2", "b.qcow2")]
        for image in self.images:
            host.run("qemu-img", "create", "-q", "-f", "qcow2", image, "8M")
        self.guest = replace(guest, disk=self.images[0])
        second = guests.disk(self.images[1]).replace("vda", "vdb")
        xml = self.guest.xml().replace("</devices>", f"{second}</devices>")
        guests.put_config(host, self.guest, xml.replace("'raw'", "'qcow2'"))
        configure(host, self.guest)
        self.resource = guests.resource(agent, self.guest, force_stop="yes")

    def start(self):
        assert self.resource.call(self.host, "start").code == 0

    def stop(self):
        assert self.resource.call(self.host, "stop").code == 0

    def crash(self):
        """Kill a QEMU that has loaded the bitmaps, which leaves them "in-use"."""
        self.stop()
        self.start()
        guests.crash(self.host, self.guest)
        self.stop()
        self.start()

    def back_up(self):
        return back_up(self.host, self.guest)

    def grow(self):
        where = {"source": guests.config_path(self.guest), "uri": "qemu:///system"}
        sizes = {"disk": "vda", "before": 8 * MIB, "after": 16 * MIB}
        step = {"step": "grow", "operation": self.guest.name, "timeout_s": 120}
        request = REQUEST.text(Request(**step, **where, **sizes))
        command = self.host.inside(words("node-hardware"))
        said = subprocess.check_output(command, input=request, text=True, timeout=150)
        return json.loads(said)

    def bitmaps(self):
        """Stop the guest, which stores them, and return those of each image."""
        assert "monitor" not in self.host.virsh("dominfo", self.guest.name), "tainted"
        self.stop()
        found = []
        for image in self.images:
            info = json.loads(
                self.host.output("qemu-img", "info", "--output=json", image)
            )
            listed = info["format-specific"]["data"].get("bitmaps", ())
            found.append({one["name"] for one in listed})
        return found


@pytest.fixture
def subject(alpha, agent, fresh, tmp_path):
    alpha.run("mkdir", "-p", STORE)
    yield Subject(alpha, agent, fresh(), tmp_path)
    alpha.run("rm", "-rf", STORE)


def test_a_backup_removes_the_bitmaps_of_a_killed_emulator_but_no_foreign_one(subject):
    subject.host.run("qemu-img", "bitmap", "--add", subject.images[1], FOREIGN)
    subject.start()
    subject.back_up()
    subject.crash()
    newest = f"vmha-{subject.back_up()['name']}"
    subject.host.virsh("blockresize", subject.guest.name, "vda", "16M")
    assert subject.bitmaps() == [{newest}, {newest, FOREIGN}]


@pytest.mark.long
def test_a_disk_grows_between_a_crash_and_the_next_backup(subject):
    subject.start()
    subject.back_up()
    subject.crash()
    assert subject.grow() == {}
    assert subject.bitmaps()[0] == set()


@pytest.mark.long
def test_the_chain_goes_on_after_a_resize_that_fails_for_a_foreign_bitmap(subject):
    subject.host.run("qemu-img", "bitmap", "--add", subject.images[0], FOREIGN)
    subject.start()
    subject.crash()
    first = subject.back_up()
    subject.stop()
    subject.start()
    assert FOREIGN in subject.grow()["refused"]
    assert subject.back_up()["parent"] == first["name"]


@pytest.mark.long
@pytest.mark.parametrize("is_restarted", [False, True])
def test_bitmaps_whose_copies_are_lost_are_removed(subject, is_restarted):
    """After a restart libvirt knows no checkpoint, as on another node."""
    subject.start()
    subject.back_up()
    subject.host.run("rm", "-r", f"{STORE}/{subject.guest.name}")
    if is_restarted:
        subject.stop()
        subject.start()
    newest = f"vmha-{subject.back_up()['name']}"
    assert subject.bitmaps() == [{newest}, {newest}]


@pytest.mark.long
def test_the_bitmaps_of_killed_backups_do_not_pile_up(subject):
    host, name = subject.host, subject.guest.name
    subject.start()
    first = subject.back_up()
    command = words("backup", "create", name)
    listing = ("checkpoint-list", "--name", name)
    for _ in range(2):
        with subprocess.Popen(
            host.inside(command), env={"PATH": PATH, "CIB_file": CIB}
        ):
            until(
                60,
                lambda: {*host.virsh(*listing).split()} - {f"vmha-{first['name']}"},
                "no backup begins",
            )
            for pid in (pid for pid, argv in host.processes() if argv == command):
                os.kill(pid, signal.SIGKILL)
        until(120, lambda: not has_job(host, subject.guest), "a job stays")
        subject.stop()
        subject.start()
    last = subject.back_up()
    assert last["parent"] >= first["name"]
    assert subject.bitmaps() == [{f"vmha-{last['name']}"}] * 2


@pytest.mark.long
def test_what_a_killed_backup_left_on_another_node_goes_and_the_chain_stays(subject):
    subject.start()
    first = subject.back_up()
    subject.stop()
    left = "vmha-2020-01-01T000000Z"
    subject.host.run("qemu-img", "bitmap", "--add", subject.images[1], left)
    subject.start()
    second = subject.back_up()
    assert second["parent"] == first["name"]
    assert subject.bitmaps() == [{f"vmha-{second['name']}"}] * 2


@pytest.mark.long
@pytest.mark.parametrize("has_memory", [False, True])
def test_a_snapshot_of_virsh_is_reverted_once_the_bitmaps_are_removed(
    subject, has_memory
):
    """The steps of docs/explanation/backups.md."""
    host, name = subject.host, subject.guest.name
    host.virsh("define", guests.config_path(subject.guest))
    try:
        if has_memory:
            subject.start()
        host.virsh("snapshot-create-as", name, "before")
        subject.start()
        bitmap = f"vmha-{subject.back_up()['name']}"
        revert = ("virsh", "snapshot-revert", name, "before")
        assert "active dirty bitmaps" in host.run(*revert, check=False).stderr
        subject.stop()
        for image in subject.images:
            host.run("qemu-img", "bitmap", "--remove", image, bitmap)
        host.run(*revert)
        subject.start()
        assert subject.back_up()["parent"] == ""
    finally:
        subject.stop()
        flags = ("--checkpoints-metadata", "--snapshots-metadata")
        host.virsh("undefine", *flags, name, check=False)
