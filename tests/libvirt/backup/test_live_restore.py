"""A live restore of a guest that writes all the time. qemu-img judges its images."""

import json
import os
import random
import shutil
import signal
import subprocess
import time

import pytest
from lab.hosts import guests, restores
from lab.hosts.backups import DEVICE, STORE, back_up, configure
from lab.hosts.command import CIB, vmha
from lab.images import numbered, restored
from lab.images.restored import DATA_AT
from lab.storage import SURVIVING, Storage
from lab.waiting import until

from vmha.agents.restore.blocks import BLOCK_BYTES

LIMIT_S = 240
SLOW = ("--bandwidth", "1M")


class Machine:
    """The guest on alpha, with a full and an incremental backup."""

    def __init__(self, host, agent, guest, folder):
        self.host, self.agent, self.guest = host, agent, guest
        self.name = guest.name
        self.folder = folder
        self.images = [
            host.path(f"{folder}/{guest.name}-{t}.qcow2") for t in numbered.TARGETS
        ]
        self.backups = host.path(f"{STORE}/{guest.name}")
        self.xml = restored.definition(guest.name, str(folder), guest.serial)
        moves = {"migration_transport": "tcp", "migrate_options": "--unsafe"}
        self.resource = guests.resource(agent, guest, force_stop="1", **moves)

    def protect(self, data_mib, compression=""):
        self.data = restored.make(self.images, data_mib, data_mib)
        guests.put_config(self.host, self.guest, self.xml)
        configure(self.host, self.guest)
        if compression:
            pair = (
                f'<nvpair id="c" name="vmha-backup-compression" value="{compression}"/>'
            )
            cib = self.host.path(CIB)
            cib.write_text(cib.read_text().replace("</meta_", f"{pair}</meta_"))
        self.start()
        self.full = self.backups / back_up(self.host, self.guest)["name"]
        assert back_up(self.host, self.guest)["parent"]
        self.io(f"write -P 7 {DATA_AT} 1M")  # the reason for the restore

    def start(self):
        answer = self.resource.call(self.host, "start", LIMIT_S)
        assert answer.code == 0, answer
        guests.await_tick(self.host, self.guest)

    def stop(self):
        assert self.resource.call(self.host, "stop", LIMIT_S).code == 0

    def io(self, command):
        hmp = f'qemu-io -d {DEVICE} "{command}"'
        self.host.virsh("qemu-monitor-command", self.name, "--hmp", hmp)

    def begin(self, action, *words):
        words = ("backup", action, self.name, "--yes", "--json", *words)
        return restores.begin(self.host, self.agent, self.name, *words)

    def run(self, code, *words):
        command = self.begin(*words)
        out, err = command.communicate(timeout=LIMIT_S)
        assert command.returncode == code, out + err
        return json.loads(out)

    def restore_and_kill_the_command(self):
        with self.begin("restore", "--live", *SLOW) as command:
            until(LIMIT_S, lambda: command.poll() or self.has_job(), "no copy begins")
            assert command.poll() is None, command.communicate()
            os.killpg(command.pid, signal.SIGKILL)
        guests.await_tick(self.host, self.guest)

    def has_job(self):
        asked = (f"blockjob {self.name} {disk} --raw" for disk in numbered.TARGETS)
        return self.host.virsh(";".join(asked), check=False).count("Pull")

    def kill_keepers(self):
        for pid in restores.keepers(self.host, self.name):
            os.kill(pid, signal.SIGKILL)
        until(LIMIT_S, lambda: not restores.keepers(self.host, self.name), "one lives")

    def lose_power(self, storage, surviving):
        """The guest starts again, and finds each write that it has confirmed."""
        self.kill_keepers()
        guests.crash(self.host, self.guest)
        storage.cut_power(surviving)
        confirmed = self.confirmed()
        self.stop()
        self.start()
        found = numbered.FOUND.findall(guests.console(self.host, self.guest))
        assert int(found[-1]) >= confirmed

    def lift_limit(self):
        for disk in numbered.TARGETS:
            unlimited = ("blockjob", self.name, disk, "--bandwidth", "0")
            self.host.virsh(*unlimited, check=False)

    def confirmed(self):
        return guests.ticks(self.host, self.guest)[-1].count

    def records(self):
        return [*self.images[0].parent.glob("*.vmha-live")]

    def finish(self, is_paused=False):
        """Nobody helps but by lifting the limit."""

        def is_complete():
            self.lift_limit()
            time.sleep(0.5)
            return not self.records()

        until(LIMIT_S, is_complete, "the copy does not end")
        if not is_paused:
            guests.await_tick(self.host, self.guest)
        guests.crash(self.host, self.guest)
        restored.check(self.images, self.data, self.confirmed())


@pytest.fixture
def machine(alpha, beta, agent, fresh, tmp_path):
    alpha.run("mkdir", "-p", STORE)
    made = Machine(alpha, agent, fresh(), tmp_path)
    yield made
    for made.host in (alpha, beta):
        guests.end(made.host, made.guest)
        made.kill_keepers()
        made.host.run("rm", "-rf", STORE)


@pytest.fixture
def volatile(machine, alpha, tmp_path_factory):
    """The storage of the guest's images, which can lose what is not flushed."""
    folder = tmp_path_factory.mktemp("volatile")
    storage = Storage(folder / "server")
    storage.serve(folder / "backing", str(machine.folder), alpha.pid)
    yield storage
    storage.end()
    alpha.run("umount", "--lazy", str(machine.folder))
    shutil.rmtree(folder)


def files(folder):
    return {
        f: (f.stat().st_uid, f.stat().st_ctime_ns) for f in folder.glob("*/*.qcow2")
    }


@pytest.mark.parametrize(
    "compression", ["", pytest.param("zstd", marks=pytest.mark.long)]
)
def test_the_guest_runs_from_its_backup_and_gets_exact_images(machine, compression):
    machine.protect(4, compression)
    before = files(machine.backups)
    assert "live_restore" not in machine.run(0, "restore", "--live")
    assert machine.records() == [*machine.backups.glob("*.vmha-needed")] == []
    assert "vmha-live-restore" not in machine.host.path(CIB).read_text()
    assert files(machine.backups) == before
    if compression:
        machine.run(0, "confirm")
        back_up(machine.host, machine.guest)
    until(LIMIT_S, lambda: not restores.keepers(machine.host, machine.name), "it stays")
    machine.finish()


@pytest.mark.long
def test_the_image_of_a_guest_that_never_flushes_becomes_complete(machine):
    machine.protect(32)
    machine.restore_and_kill_the_command()
    machine.host.virsh("suspend", machine.name)
    machine.finish(is_paused=True)


@pytest.mark.long
def test_no_death_of_its_host_loses_a_confirmed_write(machine, seed):
    machine.protect(64)
    machine.restore_and_kill_the_command()
    choices = random.Random(seed)
    for _ in range(10):
        time.sleep(choices.uniform(0, 2.5))
        guests.crash(machine.host, machine.guest)
        machine.kill_keepers()
        assert machine.records()
        confirmed = machine.confirmed()
        machine.stop()
        machine.start()
        found = numbered.FOUND.findall(guests.console(machine.host, machine.guest))
        assert int(found[-1]) >= confirmed
    machine.finish()


@pytest.mark.long
def test_no_power_cut_during_the_copy_loses_data(machine, volatile, seed):
    machine.protect(48)
    volatile.flush()
    machine.restore_and_kill_the_command()
    choices = random.Random(seed)
    for number, surviving in enumerate(choices.sample(SURVIVING, len(SURVIVING))):
        until(LIMIT_S, machine.has_job, "the copy does not go on")
        if number % 2:  # each write of this guest flushes the copied data too
            machine.host.virsh("suspend", machine.name)
        time.sleep(choices.uniform(0, 2))
        machine.lose_power(volatile, surviving)
    machine.finish()


@pytest.mark.long
@pytest.mark.parametrize("surviving", ["names", "data"])
def test_no_power_cut_at_the_end_of_the_copy_loses_data(machine, volatile, surviving):
    """One cut comes between QEMU's end of a job and the keeper's, one after both."""
    host = machine.host
    machine.protect(24)
    volatile.flush()
    machine.restore_and_kill_the_command()
    host.virsh("suspend", machine.name)  # so the guest flushes nothing
    host.run("rm", f"/run/vmha/guests/{machine.name}.guest")  # so keepers only serve
    machine.lift_limit()
    until(LIMIT_S, lambda: not machine.has_job(), "the job does not end")
    assert len(machine.records()) == 2
    assert bytes(8) in [image.read_bytes()[8:16] for image in machine.images]
    machine.lose_power(volatile, surviving)

    host.virsh("suspend", machine.name)
    machine.finish(is_paused=True)
    volatile.cut_power(surviving)
    restored.check(machine.images, machine.data, machine.confirmed())


@pytest.mark.long
def test_an_image_that_has_lost_its_backing_file_too_early_gets_it_again(machine):
    """QEMU's job ends with that change, and its tables may be unflushed then."""
    machine.protect(32)
    machine.restore_and_kill_the_command()
    machine.stop()
    machine.kill_keepers()
    config = guests.config_path(machine.guest)
    assert machine.host.run("virsh", "create", config, check=False).returncode
    hidden = machine.xml.replace("<target", "<backingStore/><target")
    guests.put_config(machine.host, machine.guest, hidden)
    assert "<backingStore>" in machine.resource.call(machine.host, "start").reason
    guests.put_config(machine.host, machine.guest, machine.xml)
    subprocess.run(
        ["qemu-img", "rebase", "-u", "-b", "", machine.images[0]], check=True
    )
    machine.start()
    machine.finish()


@pytest.mark.long
def test_the_copy_goes_on_after_a_refused_and_after_a_real_migration(
    machine, alpha, beta
):
    machine.protect(64)
    guests.put_config(beta, machine.guest, machine.xml)
    machine.restore_and_kill_the_command()
    assert machine.has_job() == 1, "two jobs that end together crash QEMU"
    boot = guests.ticks(alpha, machine.guest)[-1].boot
    assert (
        "live restore"
        in vmha(alpha, "backup", "create", machine.name, check=False).stderr
    )
    with restores.ssh(alpha, beta, machine.folder / "ssh"):
        answer = machine.resource.migrate_to(alpha, beta).answer()
        assert (answer.code, "needs the backup" in answer.reason) == (1, True), answer
        until(LIMIT_S, machine.has_job, "the copy does not go on")
        shutil.copytree(alpha.path(STORE), beta.path(STORE))
        answer = machine.resource.migrate_to(alpha, beta).answer()
        assert answer.code == 0, answer
    assert machine.records()
    assert machine.resource.migrate_from(alpha, beta).code == 0
    machine.stop()
    machine.host = beta
    machine.finish()
    assert {tick.boot for tick in guests.ticks(beta, machine.guest)} == {boot}


@pytest.mark.long
def test_a_damaged_block_is_reported_and_the_copy_goes_on_after_a_repair(machine):
    machine.protect(4)
    file = machine.full / "vda.qcow2"
    sound = file.read_bytes()
    starts = range(0, len(sound), BLOCK_BYTES)
    # The guest switches itself off if the block also has one of its own clusters.
    at = next(at for at in starts if sound[at : at + BLOCK_BYTES] in machine.data)
    file.write_bytes(sound[:at] + bytes(16) + sound[at + 16 :])
    answer = machine.run(1, "restore", "--live")
    assert answer["live_restore"]["damaged"].endswith(machine.full.name)
    assert json.loads((machine.full / "record.json").read_text())["damage"]
    machine.run(2, "confirm")
    guests.await_tick(machine.host, machine.guest)
    file.with_name("new").write_bytes(sound)
    file.with_name("new").rename(file)  # as vmha backup fetch does
    machine.finish()


@pytest.mark.long
def test_the_copy_waits_for_room_and_for_its_backup_and_a_keeper_is_replaced(
    machine, alpha
):
    folder = str(machine.folder)
    alpha.run("mount", "-t", "tmpfs", "-osize=3g", "target", folder)
    machine.protect(64)
    machine.restore_and_kill_the_command()
    alpha.run("mount", "-oremount,size=1g", folder)
    assert "make room" in machine.run(1, "restore", "--live")["live_restore"]["problem"]
    until(LIMIT_S, lambda: not machine.has_job(), "the copy fills the storage")
    guests.await_tick(alpha, machine.guest)

    machine.kill_keepers()
    away = machine.full.rename(machine.full.with_name("away"))
    alpha.run("mount", "-oremount,size=3g", folder)

    def is_reported():
        answer = machine.run(1, "restore", "--live")
        return "cannot be read" in answer["live_restore"]["problem"]

    until(LIMIT_S, is_reported, "the missing backup is not reported")
    away.rename(machine.full)
    machine.finish()
    alpha.run("umount", "--lazy", folder)
