"""Live restores under the real Pacemaker: a plain one, and one whose nodes die."""

import json
import random
import subprocess
import time

import pytest
from cluster.doctor.test_doctor import connect
from lab.images import numbered, restored
from lab.images.guest import ticks
from lab.storage import Storage
from lab.waiting import until

from vmha.heartbeat.records import attempts, protection

GUEST, STORE, STEP_S = "live1", "/srv/backup", 300.0
LIVE = ("backup", "restore", GUEST, "--live", "--yes")
pytestmark = pytest.mark.long


class Scene:
    """The guest, whose console is shared too, and one backup of it."""

    def __init__(self, lab, folder):
        self.lab = lab
        self.shared = lab.directory / "shared"
        self.storages = {node.name: Storage(folder / node.name) for node in lab.nodes}
        self.images = [self.shared / f"{GUEST}-{t}.qcow2" for t in numbered.TARGETS]

    def mount(self, node):
        storage = self.storages[node.name]
        storage.end()
        node.run(["mkdir", "-p", STORE])
        storage.serve(self.shared / f"{GUEST}-copies", STORE, node.init().pid)

    def protect(self, data_mib):
        self.data = restored.make(self.images, data_mib, data_mib)
        xml = restored.definition(GUEST, "/shared", f"/shared/{GUEST}.serial")
        (self.shared / f"{GUEST}.xml").write_text(xml)
        self.lab.cluster.pcs(
            *("resource", "create", GUEST, "ocf:vmha:VirtualMachine"),
            *(f"config=/shared/{GUEST}.xml", "force_stop=1"),
            *("migration_transport=tcp", "migrate_options=--unsafe"),
            *("meta", "allow-migrate=true", f"vmha-backup-folder={STORE}"),
            "resource-stickiness=1000",
        )
        self.await_writes()
        self.vmha("backup", "create", GUEST)

    def home(self):
        return self.lab.node(self.lab.cluster.wait_running(GUEST))

    def other(self):
        home = self.home()
        return next(node for node in self.lab.nodes if node.name != home.name)

    def vmha(self, *words, check=True):
        return self.other().run(["vmha", *words], STEP_S, check=check)

    def console(self):
        file = self.shared / f"{GUEST}.serial"
        return file.read_text(errors="replace") if file.exists() else ""

    def boots(self):
        return [int(block) for block in numbered.FOUND.findall(self.console())]

    def await_writes(self):
        seen = len(self.console())
        until(STEP_S, lambda: [*ticks(self.console()[seen:])], "it does not write")

    def is_dependent(self):
        status = json.loads(self.vmha("status", "--json", check=False).stdout)
        return any(p["code"].startswith("live-restore") for p in status["problems"])

    def limit(self, bytes_per_s):
        """Change the limit of the running job; return whether there is one."""
        job = f"virsh blockjob {GUEST} $disk --bytes --bandwidth {bytes_per_s}"
        script = f"for disk in vdb vda; do {job} && exit; done"
        return self.home().run(["sh", "-c", script], check=False).ok

    def await_copy(self):
        """The copy is then slowed down, so that it lasts for the whole scenario."""
        until(STEP_S, lambda: self.limit(128 * 1024), "the copy does not go on")

    def confirm_and_check(self):
        self.vmha("backup", "confirm", GUEST, "--yes")
        self.await_writes()
        self.lab.cluster.pcs("resource", "disable", GUEST, "--wait", timeout_s=STEP_S)
        restored.check(self.images, self.data, [*ticks(self.console())][-1].count)
        assert not [*self.shared.glob("*.vmha-live")]


@pytest.fixture
def scene(lab, tmp_path):
    connect(lab)
    made = Scene(lab, tmp_path)
    for node in lab.nodes:
        made.mount(node)
    yield made
    lab.recover()
    lab.cluster.pcs("resource", "delete", GUEST, timeout_s=STEP_S)
    lab.cluster.run(["sh", "-c", f"rm -rf /shared/{GUEST}* /shared/*.vmha-live"])
    for node in lab.nodes:
        node.run(["rm", "-f", protection.NOTES, attempts.PATH])
        made.storages[node.name].end()
        node.run(["umount", "--lazy", STORE], check=False)


def test_a_live_restore_ends_with_exact_images(scene):
    scene.protect(8)
    scene.vmha(*LIVE)
    assert len(scene.boots()) == 2
    assert not scene.is_dependent()
    scene.confirm_and_check()


@pytest.mark.timeout(3600)
def test_a_migration_and_ten_deaths_of_its_node_lose_no_write(lab, scene, seed):
    scene.protect(256)
    script = f"echo $$ >/run/restore.pid; exec vmha {' '.join(LIVE)} --bandwidth 1M"
    node = scene.home()
    with subprocess.Popen(node.command(["sh", "-c", script])):
        try:
            scene.await_copy()
        finally:
            node.run(["sh", "-c", "kill -KILL $(cat /run/restore.pid)"])
    scene.await_writes()
    lab.wait_idle()
    for words in (("snapshot", "create", GUEST, "x"), ("backup", "create", GUEST)):
        assert "live restore" in scene.vmha(*words, check=False).stderr

    source = scene.home()
    for option in ("--ban", "--clear"):
        lab.cluster.run(["crm_resource", "--resource", GUEST, option])
        lab.wait_idle()
    scene.await_copy()
    assert (scene.home().name != source.name, len(scene.boots())) == (True, 2)

    choices = random.Random(seed)
    for _ in range(10):
        assert scene.is_dependent()
        node, boots = scene.home(), len(scene.boots())
        scene.limit(4 * restored.MIB)
        time.sleep(choices.uniform(0, 3))
        node.power_off()
        until(STEP_S, lambda n=boots: len(scene.boots()) > n, "it does not start")
        *_, last = ticks(scene.console().rpartition("found ")[0])
        assert scene.boots()[-1] >= last.count
        scene.await_copy()
        lab.recover()
        connect(lab)
        scene.mount(node)

    with lab.recovery_timer():
        until(
            STEP_S,
            lambda: not (scene.limit(0) or scene.is_dependent()),
            "the restore does not end",
        )
    scene.confirm_and_check()
