"""Whole commands on a guest in a real Ceph; only Pacemaker's daemons are missing."""

import json

import pytest
from lab.clusters.examples import probed
from lab.hosts import guests, lone_node
from lab.hosts.backups import DEVICE, STORE
from lab.hosts.box import NAMED, STATE
from lab.hosts.command import CIB
from lab.hosts.operation import Resource
from lab.hosts.replicas import SIZE, Replicated
from lab.images import foreign
from lab.waiting import until
from lxml import etree

from vmha.agents import ceph as on_host
from vmha.agents.domainxml import rbd
from vmha.agents.domainxml.document import parse
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.records import revisions
from vmha.heartbeat.storage.interface import RBD

pytestmark = pytest.mark.long

MIB = 1 << 20
STEP_S = 400
FOLDER = "/var/lib/libvirt/images/vmha-guests/fast"
SMALL = ("--cpu", "1", "--memory", "128", "--network", "none", "--force")


def path(number=0, guest="web"):
    return f"rbd:guests/vmha-{guest}-disk{number}:id=libvirt"


class Node:
    """alpha as a cluster with the storage "fast"; ``image`` begins with ones."""

    def __init__(self, host, agent, ceph, folder):
        self.host, self.agent, self.ceph, self.folder = host, agent, ceph, folder
        options = {"vmha-storage-fast": "rbd:guests,user:libvirt"}
        host.path(lone_node.CIB).write_text(lone_node.cib(options))
        self.image = folder / "image.qcow2"
        host.run("qemu-img", "create", "-f", "qcow2", str(self.image), "16M")
        host.run("qemu-io", "-c", "write -P 1 0 1M", str(self.image))

    def run(self, *words):
        argv = ["python3", "-I", lone_node.__file__, str(self.agent), *map(str, words)]
        return self.host.run(*argv, check=False, timeout_s=STEP_S)

    def vmha(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def do(self, *words):
        return self.vmha(*words, "--yes")

    def refusal(self, *words):
        done = self.run(*words, "--yes")
        assert done.returncode != 0, done.stdout
        return " ".join((done.stdout + done.stderr).split())

    def create(self, *more):
        self.do("create", "web", "--image", self.image, *SMALL, *more)
        meta = ("-r", "web", "-m", "-p", "vmha-backup-folder", "-v", STORE)
        self.host.run("mkdir", "-p", STORE)
        self.host.run("crm_resource", *meta, environ={"CIB_file": lone_node.CIB})

    def write(self, byte, at_mib):
        """Write from inside the emulator, as the guest would."""
        command = f'qemu-io -d {DEVICE} "write -P {byte} {at_mib}M 1M"'
        self.host.virsh("qemu-monitor-command", "web", "--hmp", command)

    def content(self, image):
        self.host.run("qemu-img", "convert", image, f"{self.folder}/read")
        return (self.folder / "read").read_bytes()

    def marks(self, guest="web"):
        """Return the first byte of each of the first four MiB of a disk."""
        return list(self.content(path(0, guest))[: 4 * MIB : MIB])

    def images(self):
        return self.ceph.shell("rbd ls guests").split()

    def findings(self, check):
        found = json.loads(self.run("check", "--json").stdout)["findings"]
        return [str(finding) for finding in found if finding["check"] == check]


@pytest.fixture
def node(alpha, beta, agent, ceph, tmp_path):
    yield Node(alpha, agent, ceph, tmp_path)
    for host in (alpha, beta):
        for guest in ("web", "twin", "shop"):
            host.virsh("destroy", guest, check=False)
            host.path(f"/run/vmha/guests/{guest}.guest").unlink(missing_ok=True)
        host.run("rm", "-rf", FOLDER, STORE, revisions.FOLDER)
        host.run("sh", "-euc", ceph.client_script())
    ceph.empty()


def test_it_is_backed_up_restored_and_reverted(node):
    node.create("--firmware", "uefi")
    assert node.images() == ["vmha-web-disk0", "vmha-web-disk1"]
    node.host.run("virt-xml-validate", f"{FOLDER}/web.xml", "domain")
    node.write(2, 1)
    node.vmha("backup", "create", "web")
    node.write(3, 2)
    node.do("backup", "restore", "web")
    assert node.marks() == [1, 2, 0, 0]
    node.do("backup", "revert", "web")
    assert node.marks() == [1, 2, 3, 0]
    assert node.host.virsh("domstate", "web") == "running"


@pytest.mark.parametrize("lost", [(0,), (1,), (0, 1)])
def test_lost_images_come_back_from_the_backup_of_a_stopped_guest(node, lost):
    node.create("--firmware", "uefi", "--no-start")
    before = [node.content(path(number)) for number in (0, 1)]
    assert b"_FVH" in before[1]
    node.vmha("backup", "create", "web")
    for number in lost:
        node.ceph.shell(f"rbd rm guests/vmha-web-disk{number}")
    assert len(node.findings("ceph-images")) == len(lost)
    if lost == (0,):
        node.do("backup", "restore", "web")
        node.do("backup", "revert", "web")
        assert node.images() == ["vmha-web-disk1"]
    node.do("backup", "restore", "web")
    assert [node.content(path(number)) for number in (0, 1)] == before
    node.vmha("start", "web")


def test_it_is_reverted_to_a_snapshot_in_ceph(node):
    node.create()
    node.write(2, 1)
    node.do("snapshot", "create", "web", "update")
    assert "update" in node.ceph.shell("rbd snap ls guests/vmha-web-disk0")
    node.write(3, 2)
    node.do("snapshot", "revert", "web", "update")
    assert node.marks() == [1, 2, 0, 0]


def test_disks_grow_come_and_go(node):
    node.create()
    emulator = node.host.virsh("domid", "web")
    node.do("resize", "web", "--disk", "vda=24M", "--new-disk", "8M")
    assert node.host.virsh("domid", "web") == emulator
    node.write(7, 23)
    assert node.content(path())[-1] == 7
    assert str(8 * MIB) in node.host.virsh("domblkinfo", "web", "vdb")
    assert "free" in node.refusal("resize", "web", "--disk", "vda=1T")
    node.do("stop", "web")
    node.do("resize", "web", "--disk", "vdb=12M")
    assert str(12 * MIB) in node.vmha("show", "web", "--json")
    node.do("resize", "web", "--remove-disk", "vdb")
    assert len(node.images()) == 2
    node.do("resize", "web", "--attach-disk", "vdb")
    node.do("resize", "web", "--remove-disk", "vdb")
    node.ceph.shell(f"rbd rm guests/{node.images()[1]}")
    assert "no longer exists" in node.refusal("resize", "web", "--attach-disk", "vdb")


def test_it_is_cloned_renamed_removed_and_added_again(node):
    node.create()
    node.write(2, 1)
    node.do("clone", "web", "twin", "--force")
    node.write(3, 2)
    assert node.marks("twin") == [1, 2, 0, 0]
    node.do("remove", "twin")
    assert "earlier twin" in node.refusal("clone", "web", "twin", "--force")
    node.do("stop", "web")
    node.do("rename", "web", "shop")
    node.vmha("start", "shop")
    node.do("remove", "shop", "--delete-disks")
    assert node.images() == ["vmha-twin-disk0"]
    file = node.folder / "vmha.yaml"
    node.vmha("import", "--capacity", "8,8G", "--output", file)
    node.do("apply", file, "--adopt", "--force")
    node.do("add", f"{FOLDER}/twin.xml", "--force")
    assert 'value="fast/twin"' in node.host.path(lone_node.CIB).read_text()
    node.do("remove", "twin", "--force")  # the file has no fence device
    node.do("remove", "twin", "--delete-disks")
    assert node.images() == []
    assert "vmha" not in node.ceph.shell("rados --pool guests ls")


def test_it_is_made_from_an_iso_and_from_a_foreign_guest(node, tmp_path):
    iso = tmp_path / "setup.iso"
    iso.write_bytes(bytes(32768) + b"\1CD001".ljust(2048, b"\0"))
    node.do("create", "twin", "--iso", iso, "--disk", "1G", *SMALL)
    ova = foreign.ova(node.image, tmp_path)
    node.do("create", "web", "--from", ova, "--no-convert", *SMALL)
    node.host.run("qemu-img", "compare", path(), str(node.image))
    assert {"twin", "web"} <= {*node.host.virsh("list", "--name").split()}
    assert "fast" in node.vmha("storage")


def test_it_is_sent_to_the_other_site(node, agent, fresh, tmp_path, monkeypatch):
    sent = Replicated(node.host, agent, fresh(), tmp_path, monkeypatch)
    node.ceph.shell(f"rbd create --size {SIZE}B guests/vmha-web-disk0")
    config = node.host.path(guests.config_path(sent.guest))
    definition = Definition.of(parse(config.read_text(), "web"))
    RBD.point(definition.disks[0].element, path())
    config.write_bytes(etree.tostring(definition.root))
    sent.call("start")
    sent.write("-P 2 1M 1M")
    sent.send()
    sent.write("-P 3 2M 4k")
    sent.call("stop")
    cib = etree.fromstring(node.host.path(CIB).read_bytes())
    cib.attrib.update({"have-quorum": "1", "dc-uuid": "1"})
    etree.SubElement(cib.find(".//nodes"), "node", id="1", uname="alpha")
    cib.find("status").append(etree.fromstring(STATE))
    node.host.path(CIB).write_bytes(etree.tostring(probed(cib)))
    sent.send(sent.guest.name, prelude=NAMED)


KEYRING = "/etc/ceph/ceph.client.libvirt.keyring"
FAULTS = {
    f"rm {KEYRING}": f"put it into {KEYRING}",
    f"ceph-authtool {KEYRING} -n client.libvirt --gen-key": "error connecting",
    "chmod 600 /etc/ceph/ceph.conf": "chmod o+r",
}


def test_a_host_that_cannot_use_the_pool_is_found_and_starts_nothing(node, agent):
    node.create("--no-start")
    assert node.findings("ceph-pool") == node.findings("guest-storage") == []
    resource = Resource(agent, "web", config=f"{FOLDER}/web.xml", rbd="fast/web")
    resource.cib = lone_node.CIB
    for fault, reason in FAULTS.items():
        node.host.run("sh", "-c", fault)
        (finding,) = node.findings("ceph-pool")
        assert reason in finding
        assert reason in resource.call(node.host, "start", 60).reason
        node.host.run("sh", "-c", node.ceph.client_script())
    with node.ceph.frozen():
        assert "not answered" in resource.call(node.host, "start").reason
    assert resource.call(node.host, "start", 60).code == 0  # with the right key again
    key = node.ceph.keyring.read_text().split()[3]
    assert key not in str(node.host.processes())
    assert key not in node.host.path("/var/log/libvirt/qemu/web.log").read_text()


def test_it_migrates_to_a_host_that_has_got_the_key(node, agent, beta, tmp_path):
    node.create("--firmware", "uefi", "--no-start")
    config = tmp_path / "web.xml"
    config.write_text(node.host.path(f"{FOLDER}/web.xml").read_text())
    resource = Resource(agent, "web", config=str(config), migration_transport="tcp")
    assert resource.call(node.host, "start", 60).code == 0
    node.write(2, 1)
    for line in beta.virsh("secret-list").splitlines():
        beta.virsh("secret-undefine", line.split()[0])
    assert "over ssh" in resource.migrate_to(node.host, beta).answer().reason
    image = rbd.at(path())
    shell = beta.inside(on_host.SHELL)  # beta has no sshd
    assert on_host.obstacle([image], SYSTEM, Deadline(STEP_S), shell) == ""
    assert resource.migrate_to(node.host, beta, timeout_s=120).answer().code == 0
    node.host = beta
    node.write(3, 2)
    assert node.marks() == [1, 2, 3, 0]
    running = parse(beta.virsh("dumpxml", "web"), "web")
    assert {image.path for image in rbd.images(running)} == {path(0), path(1)}


def test_the_guard_finds_a_silent_pool_and_its_guest_is_not_killed(node, agent):
    host = node.host
    node.create()
    guest = Resource(agent, "web", config=f"{FOLDER}/web.xml", force_stop="true")
    guest.cib = lone_node.CIB
    guard = Resource(
        agent.with_name("StorageGuard"), "pool", pool="guests", ceph_user="libvirt"
    )

    def await_guard(words):
        verdict = ("sh", "-c", "cat /run/vmha/storage/pool/verdict*")
        until(STEP_S, lambda: words in host.run(*verdict).stdout, f"not {words}")
        return guard.call(host, "monitor", interval_s=10).code

    host.run("rm", "/etc/ceph/ceph.client.libvirt.keyring")
    try:
        assert guard.call(host, "start", 60).code == 0
        assert await_guard("see vmha check") == 190
        host.run("sh", "-euc", node.ceph.client_script())
        assert await_guard("guests works") == 0
        with node.ceph.frozen():
            assert await_guard("no other node has confirmed") == 190
            stop = guest.call(host, "stop", 15)
            assert (stop.code, "pool does not answer" in stop.reason) == (1, True), stop
        assert await_guard("guests works") == 0
        node.write(2, 1)
        assert node.marks() == [1, 2, 0, 0]
        assert guest.call(host, "stop", 60).code == 0
        with node.ceph.frozen("ceph-mon"), node.ceph.frozen():
            assert await_guard("no other node has confirmed") == 190
            assert "StorageGuard" in guest.call(host, "start").reason
        assert await_guard("guests works") == 0
    finally:
        guard.call(host, "stop")
