"""Restores under the real Pacemaker: killed, of a lost image, and in a random order."""

import shlex
import uuid

import pytest
from cluster.doctor.test_doctor import connect
from lab.backups import killing
from lab.backups.model import Model
from lab.backups.site import BLOCK, BLOCKS, Answer, Site, blocks
from lab.storage import Storage
from lab.waiting import until

from vmha.heartbeat.records import attempts, protection

GUEST, STORE, STEP_S = "db1", "/srv/backup", 180.0
XML = """\
<domain type='qemu'><name>db1</name><uuid>{uuid}</uuid>
<memory unit='MiB'>32</memory><os><type arch='x86_64' machine='pc'>hvm</type></os>
<devices>{disks}
<controller type='usb' model='none'/><memballoon model='none'/></devices>
</domain>"""
DISK = """\
<disk type='file'><driver name='qemu' type='{1}' cache='none'/>
<source file='/shared/db1-{0}.img'/><target dev='{0}' bus='virtio'/></disk>"""
COMMAND = """
import time
from vmha.heartbeat.cluster import clock
from vmha.heartbeat.command.main import main
real = time.time
time.time = lambda: real() + {by_s}
if {is_everywhere}:
    clock.doubt = lambda *_: ""
{killing}
arm({kill_at})
raise SystemExit(main())
"""
AT_SECOND_DISK = """
def at_second_disk(event, words):
    if event == "os.rename" and str(words[0]).endswith("vdb.img.vmha-new"):
        os._exit(KILLED)
sys.addaudithook(at_second_disk)
"""


class Cluster:
    """What ``Site`` is to the model, with Pacemaker, libvirt and QEMU.

    The guest has no operating system: its emulator writes for it.
    """

    GUEST, FORMATS, copied = GUEST, Site.FORMATS, Site.copied

    def __init__(self, lab, folder):
        self.lab, self.clock = lab, (0.0, False)
        self.storages = [Storage(folder / node.name) for node in lab.nodes]
        self.NODES = [node.name for node in lab.nodes]
        self.shared = lab.directory / "shared"
        self.folder = self.shared / "db1-copies" / GUEST

    def node(self):
        self.lab.wait_idle()
        return next(iter(self.lab.cluster.where(GUEST)), "")

    def starts(self):
        return []  # it writes nothing by itself, so it still has what it started with

    def content(self):
        files = self.FORMATS.items()
        return tuple(blocks(self.shared / f"db1-{n}.img", kind) for n, kind in files)

    def write(self, block, byte):
        for number in range(2):
            disk = f"/machine/peripheral/virtio-disk{number}/virtio-backend"
            for command in (f"write -P {byte} {block * BLOCK} {BLOCK}", "flush"):
                hmp = ["--hmp", f'qemu-io -d {disk} "{command}"']
                self._home().run(["virsh", "qemu-monitor-command", GUEST, *hmp])

    def _home(self):
        return self.lab.node(self.lab.cluster.wait_running(GUEST))

    def vmha(self, *words, node="", kill_at=0, more=""):
        script = COMMAND.format(
            by_s=self.clock[0],
            is_everywhere=self.clock[1],
            killing=(killing.__loader__.get_source(killing.__name__)) + more,
            kill_at=kill_at,
        )
        where = self.lab.node(node or self.NODES[0])
        # The shell turns the death into an exit code that is not one of timeout(1).
        command = f"{shlex.join(['python3', '-Ic', script, *words])}; echo $? >&2"
        done = where.run(["sh", "-c", command], STEP_S)
        code = int(done.stderr.split()[-1])
        assert "unexpected" not in done.stderr, done.stderr
        if code == killing.KILLED:  # its guards end the job and give the claim back
            until(60, lambda: not self._is_busy(where), "a killed command holds on")
        return Answer(code, done.stdout, done.stdout + done.stderr)

    def _is_busy(self, node):
        claims = node.run(["attrd_updater", "-QA", "-n", "vmha-operation"], check=False)
        job = node.run(["virsh", "domjobinfo", GUEST], check=False)
        return "restore" in claims.stdout or "Backup" in job.stdout

    def set_meta(self, name, value):
        self.lab.cluster.pcs("resource", "meta", GUEST, f"{name}={value}")

    def enable(self):
        self.lab.cluster.pcs("resource", "enable", GUEST)

    def migrate(self):
        words = ["crm_resource", "--resource", GUEST]
        self.lab.cluster.run([*words, "--ban"])
        self.lab.wait_idle()
        self.lab.cluster.run([*words, "--clear"])

    def crash(self):
        node = self._home()
        node.run(["sh", "-c", f"kill -KILL $(cat /run/libvirt/qemu/{GUEST}.pid)"])
        until(60, lambda: GUEST not in node.guests(), "it does not die")
        self.lab.cluster.run(["crm_resource", "--refresh", "--resource", GUEST])
        self.lab.wait_idle()
        record = ["test", "-e", f"/run/vmha/guests/{GUEST}.guest"]
        assert node.run(record, check=False).ok == (node.name == self._home().name)

    def fill(self, left_bytes):
        for storage in self.storages:
            storage.work() if left_bytes is None else storage.fail("full")

    def new_guest(self):
        if GUEST in self.lab.cluster.resources():
            self.lab.cluster.pcs("resource", "disable", GUEST, "--wait")
        disks = "".join(DISK.format(*one) for one in self.FORMATS.items())
        (self.shared / "db1.xml").write_text(XML.format(uuid=uuid.uuid4(), disks=disks))
        for name, kind in self.FORMATS.items():
            image = [f"/shared/db1-{name}.img", str(BLOCK * BLOCKS)]
            self.lab.cluster.run(["qemu-img", "create", "-q", "-f", kind, *image])
        if GUEST not in self.lab.cluster.resources():
            own = [
                "migration_transport=tcp",
                "migrate_options=--unsafe",
                "force_stop=1",
            ]
            meta = ["meta", "allow-migrate=true", f"vmha-backup-folder={STORE}"]
            agent = ["ocf:vmha:VirtualMachine", "config=/shared/db1.xml"]
            self.lab.cluster.pcs("resource", "create", GUEST, *agent, *own, *meta)
        self.enable()
        self._home()


@pytest.fixture
def site(lab, tmp_path):
    connect(lab)
    found = Cluster(lab, tmp_path)
    for node, storage in zip(lab.nodes, found.storages):
        node.run(["mkdir", "-p", STORE])
        storage.serve(found.folder.parent, STORE, node.init().pid)
    found.new_guest()
    yield found
    found.fill(None)
    lab.cluster.pcs("resource", "delete", GUEST, timeout_s=STEP_S)
    lab.cluster.run(["sh", "-c", "rm -rf /shared/db1*"])
    for node, storage in zip(lab.nodes, found.storages):
        node.run(["rm", "-f", protection.NOTES, attempts.PATH])
        storage.end()
        node.run(["umount", STORE])


def done(site, *words, **how):
    answer = site.vmha("backup", *words, **how)
    assert answer.code == 0, answer.said


@pytest.mark.long
def test_a_half_restored_guest_does_not_start_and_a_lost_image_comes_back(site):
    site.write(0, 1)
    done(site, "create", GUEST)
    then, home = site.content(), site.node()
    other = next(name for name in site.NODES if name != home)
    site.write(1, 2)
    words = ("backup", "restore", GUEST, "--yes")
    assert site.vmha(*words, node=home, more=AT_SECOND_DISK).code == killing.KILLED
    (site.shared / "db1-vdb.img").write_bytes(bytes(BLOCK))  # so libvirt would start it
    site.enable()
    assert site.node() == ""
    (failure,) = site.lab.cluster.status().iterfind("failures/failure")
    assert "partly exchanged" in failure.get("exitreason")
    status = site.vmha("status", node=other)
    assert status.code == 1
    assert f"vmha backup restore {GUEST} --at" in " ".join(status.said.split())
    (site.shared / "db1-vdb.img").unlink()
    done(site, "restore", GUEST, "--yes", node=other)
    assert (bool(site.node()), site.content()) == (True, then)
    done(site, "confirm", GUEST, "--yes")

    site.lab.cluster.pcs("resource", "disable", GUEST, "--wait")
    (site.shared / "db1-vda.img").unlink()
    site.enable()
    assert site.node() == ""
    done(site, "restore", GUEST, "--yes")
    assert (bool(site.node()), site.content()) == (True, then)
    assert site.lab.cluster.status().find("failures/failure") is None


@pytest.mark.long
@pytest.mark.timeout(3000)
def test_no_order_of_events_breaks_an_invariant(site, seed):
    Model(site, seed, 90).play(40)
