"""The manual's set-up of Ceph and its recipe by hand, typed out, with a real Ceph.

node3 serves Ceph and runs no guest. The other nodes have only what the page gives them.
Of the page's three monitors, the first one exists; the others refuse connections.
"""

from __future__ import annotations

import itertools
import json
import os
import re
import shutil
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
from cluster.counting import COUNT
from cluster.doctor.test_doctor import connect
from lab import Lab, Progress
from lab.checkout import guide
from lab.embedded import files, sweep
from lab.embedded.doctor import punctual
from lab.images import initramfs, numbered
from lab.images.cache import CACHE, RUN
from lab.images.guest import Guest, Image
from lab.storage import ceph
from lab.waiting import never, until

from vmha.agents.health.storage.judgement import RETURNS_S
from vmha.agents.health.storage.parameters import WITH_PATHS_S

SECTIONS = ("Ceph RBD", "Restore a guest on RBD")
SECRET_AND_IMAGE, DISK, RESTORE, RETURN, DELETE = (
    body
    for heading, _, body in guide.blocks("reference/storage-recipes.md")
    if heading in SECTIONS
)
POOL_AND_KEY, POOL_ENTRY = (body for _, _, body in guide.blocks("how-to/ceph.md"))
SET_UP = POOL_AND_KEY + SECRET_AND_IMAGE
INSTALL = re.compile(r"^apt-get install (.*)\n", re.MULTILINE)
MONITORS = [host.get("name") for host in ET.fromstring(DISK).iter("host")]  # noqa: S314
SECRET = re.search(r"uuid='(.*?)'", DISK)[1]
GUEST, CHECK = "web", "web-check"
IMAGE = "rbd:guests/web:id=libvirt"
STORE, PAGES_COPY = "/shared/backup", "/srv/backup/web/2026-12-17T000000Z"
CONFIRMED = re.compile(r"confirmed (\d+)\r?\n")
FOREIGN = "8M 64k"  # a place on the disk that the guest never writes
STEP_S, TEST_S = 300.0, 3000


@pytest.fixture
def served(debs, suite):
    """Three nodes with the page's packages, in the network of the page's monitors."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    lab = Lab(
        f"ceph-{os.getpid()}",
        suite=suite,
        debs=debs,
        token_ms=3000,
        progress=Progress(sys.stderr),
        quick=True,
        more_packages=[*ceph.PACKAGES, *INSTALL.search(SET_UP)[1].split()],
    )
    try:
        with lab:
            build(lab)
            yield lab
    finally:
        sweep.sweep(RUN / lab.name)


def build(lab):
    """Give the reader what the page expects: a cluster, ssh, Ceph and an image."""
    lab.configure([])
    connect(lab)
    *hosts, server = lab.nodes
    addresses = [(node, f"192.0.2.{at}") for at, node in enumerate(hosts, 1)]
    for node, address in [*addresses, *((server, one) for one in MONITORS)]:
        node.run(["ip", "address", "add", f"{address}/24", "dev", "eth0"])
    ceph.serve(server, MONITORS[0])
    lab.cluster.pcs("node", "standby", server.name)
    hosts[0].run(["sh", "-c", "truncate --size 32M ~/web.img"])
    hosts[0].run(["mkdir", STORE])


def follow(lab, block):
    """Type a block of the page; the packages are installed already."""
    places = {
        "every node": lab.nodes,
        "node1": lab.nodes[:1],
        "a machine with Ceph's admin key": lab.nodes[-1:],
    }
    _, *parts = guide.PLACE.split(INSTALL.sub("", block))
    for where, text in zip(parts[::2], parts[1::2]):
        for node in places[where]:
            node.run(["bash", "-euo", "pipefail", "-c", text], STEP_S)


def add_guest(lab):
    """Give the cluster a guest that has the page's disk, and confirms its writes."""
    shutil.copytree(
        initramfs.cached(CACHE, initramfs.confirming()), lab.directory / "shared/boot"
    )
    image = Image(Path("/shared/boot/vmlinuz"), Path("/shared/boot/initrd.img"))
    text = Guest(GUEST, image, f"{files.SERIALS}/{GUEST}.serial").xml()
    for node in lab.nodes:
        own = node.path(lab.guest_file(GUEST))
        own.write_text(text.replace("<devices>", f"<devices>{DISK}"))
    lab.cluster.add_guest(GUEST, lab.guest_file(GUEST))
    lab.cluster.pcs("resource", "meta", GUEST, f"vmha-backup-folder={STORE}")


def said(node, words, guest=GUEST):
    """Return the numbers of one kind on a guest's console, also of a dead node."""
    console = node.disk / files.SERIALS[1:] / f"{guest}.serial"
    text = console.read_text(errors="replace") if console.exists() else ""
    return [int(number) for number in words.findall(text)]


def writes(node):
    """Wait until Ceph confirms more writes of the guest there; return the last one."""
    before = len(said(node, CONFIRMED))
    until(60, lambda: len(said(node, CONFIRMED)) > before + 2, "it does not write")
    return said(node, CONFIRMED)[-1]


def has_foreign_data(node):
    """Tell whether the image has what the second writer wrote, or zeros."""
    read = ["qemu-io", "-r", "-f", "raw", IMAGE, "-c"]
    foreign, zeros = (
        node.run([*read, f"read -P {byte} {FOREIGN}"], STEP_S, check=False).ok
        for byte in (90, 0)
    )
    assert foreign != zeros
    return foreign


def migrate(lab, watch, source, target):
    """Move the guest live; the source stays on standby."""
    before, boots, began_s = writes(source), said(target, COUNT), time.monotonic()
    lab.cluster.pcs("node", "unstandby", target.name)
    lab.cluster.pcs("node", "standby", source.name)
    assert writes(target) > before
    lab.wait_idle(STEP_S)
    assert said(target, COUNT) == boots, "it has booted again"
    assert watch.breaks(GUEST, began_s) == []


def storage_findings(node):
    def check():
        said = node.run(["vmha", "check", "--json"], STEP_S, check=False)
        return json.loads(said.stdout)

    findings = punctual(check)["findings"]
    return [str(one) for one in findings if one["check"] == "guest-storage"]


def forget_the_secret(lab, node):
    """``vmha check`` finds a node without it, and the page's commands mend that."""
    assert storage_findings(node) == []
    node.run(["virsh", "secret-undefine", SECRET])
    (finding,) = storage_findings(node)
    assert SECRET in finding
    assert node.name in finding
    follow(lab, SET_UP[SET_UP.rindex("# on every node") : SET_UP.index("# on node1")])


def back_up(node):
    """Make a copy; return its folder and the count that its disk has."""
    before = writes(node)
    answer = node.run(["vmha", "backup", "create", "--json", GUEST], STEP_S).stdout
    (copy,) = json.loads(answer)["copies"]
    assert copy["verified_s"]
    folder, raw = f"{STORE}/{GUEST}/{copy['name']}", "/tmp/copy.raw"
    node.run(["qemu-img", "convert", "-O", "raw", f"{folder}/vda.qcow2", raw])
    count = int(node.run(["head", "-n", "1", raw]).stdout.split()[1])
    assert before <= count < writes(node)
    return folder, count


def write_beside_the_guest(home, other):
    """The page warns of it: with exclusive-lock, two clients write in turns."""
    info = other.run(["rbd", "--id", "libvirt", "info", "--format=json", "guests/web"])
    assert "exclusive-lock" in json.loads(info.stdout)["features"]
    other.run(["qemu-io", "-f", "raw", IMAGE, "-c", f"write -P 90 {FOREIGN}"], STEP_S)
    assert has_foreign_data(other)
    writes(home)


def lose(lab, home, other):
    """Take the guest's node away; return a line on the times."""
    writes(home)
    lost_s = time.monotonic()
    home.cut()  # first: a dead machine does not close its connections
    home.power_off()
    until(60, other.guests, "it does not start on the other node")
    runs_s = time.monotonic() - lost_s
    writes(other)
    writes_s = time.monotonic() - lost_s
    assert said(other, COUNT)[-1] >= said(home, CONFIRMED)[-1], "a write is lost"
    blocked = lab.nodes[-1].run(["ceph", "osd", "blocklist", "ls"], STEP_S).stdout
    assert f"192.0.2.{lab.nodes.index(home) + 1}:" in blocked
    return f"Ceph, node lost: QEMU after {runs_s:.0f} s, writes after {writes_s:.0f} s"


def count_after(lab, block, node):
    """Type a block that restarts the guest; return the count that it finds."""
    boots = len(said(node, COUNT))
    follow(lab, block)
    until(60, lambda: said(node, COUNT)[boots:], "it does not boot")
    writes(node)
    return said(node, COUNT)[boots]


def restore_beside(lab, node, count):
    restore = ["vmha", "backup", "restore", GUEST, "--yes"]
    refused = node.run(restore, STEP_S, check=False)
    assert not refused.ok
    assert "--disks" in refused.stdout + refused.stderr
    # --force: the lab's nodes have no capacities
    node.run([*restore, "--as", CHECK, "--disks", "/shared", "--force"], STEP_S)
    until(60, lambda: said(node, COUNT, CHECK), "the new guest does not boot")
    assert said(node, COUNT, CHECK) == [count]
    lab.cluster.pcs("resource", "delete", CHECK, timeout_s=STEP_S)


def restore_in_place(lab, node, folder, count):
    restore, newest = RESTORE.replace(PAGES_COPY, folder), writes(node)
    assert count_after(lab, restore, node) == count
    assert not has_foreign_data(node), "what is newer than the copy has stayed"
    assert count_after(lab, RETURN, node) >= newest
    assert has_foreign_data(node)
    follow(lab, DELETE)

    lab.cluster.pcs("resource", "disable", GUEST, "--wait", timeout_s=STEP_S)
    node.run(["rbd", "--id", "libvirt", "rm", "guests/web"], STEP_S)
    anew = re.sub(r".* snap create .*\n| -n(?= )", "", restore)
    assert count_after(lab, anew, node) == count


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_guest_on_rbd_migrates_survives_its_node_and_is_restored(served, figures):
    lab, (first, second, _) = served, served.nodes
    follow(lab, SET_UP)
    lab.cluster.pcs("node", "standby", second.name)
    with lab.watch() as watch:
        add_guest(lab)
        writes(first)
        migrate(lab, watch, first, second)
        lab.cluster.pcs("node", "unstandby", first.name)
        forget_the_secret(lab, first)
        folder, count = back_up(second)
        write_beside_the_guest(second, first)
        figures.append(lose(lab, second, first))
        restore_in_place(lab, first, folder, count)
        second.heal()
        second.power_on()
        lab.cluster.wait_online(timeout_s=STEP_S)
        connect(lab)
        migrate(lab, watch, first, second)  # its secret has survived the boot
        restore_beside(lab, second, count)
    assert watch.most_copies(GUEST) == 1, watch.evidence(GUEST)


def blocks_written(node):
    """Return up to which block the disk of the guest on the named storage is whole.

    qemu-img would ask for the image's lock, and have Ceph blocklist a silent guest.
    """
    image = f"guests/vmha-{GUEST}-disk0"
    shell(node, f"rbd --id libvirt --no-progress export {image} - >read.raw")
    return numbered.reach(node.path("/tmp/read.raw").read_bytes())


def goes_on(lab, node):
    """Wait until the guest writes on a node; return its last block."""
    until(STEP_S, lambda: GUEST in node.guests(), f"it does not run on {node.name}")
    before = blocks_written(node)
    until(STEP_S, lambda: blocks_written(node) > before, "it does not write")
    lab.wait_idle(STEP_S)
    return blocks_written(node)


def shell(node, line):
    return node.run(["sh", "-euc", f"cd /tmp; {line}"], STEP_S).stdout


def create_on_named_pool(lab):
    """Follow docs/how-to/ceph.md, until its first guest writes on the first node."""
    first, _, server = lab.nodes
    follow(lab, POOL_AND_KEY)

    def has_room():
        pools = json.loads(shell(server, "ceph df --format json"))["pools"]
        return any(p["stats"]["max_avail"] for p in pools if p["name"] == "guests")

    until(STEP_S, has_room, "Ceph has not measured the pool")
    imported = shell(first, "vmha import --capacity 4,4096")
    first.path("/tmp/vmha.yaml").write_text(f"{imported}\n{POOL_ENTRY}")
    for node, fenced in itertools.product(lab.nodes, repeat=2):  # as the import asks
        secret = node.path(f"/etc/vmha/fence-{fenced.name}.secret")
        secret.parent.mkdir(exist_ok=True)
        secret.touch(0o600)
        secret.write_text(f"{fenced.bmc.password}\n")
    shell(first, "vmha apply vmha.yaml --adopt --yes --force")
    lab.wait_idle(STEP_S)
    disk = numbered.program(disks=1).ljust(numbered.USED_MIB << 20, b"\0")
    first.path("/tmp/disk").write_bytes(disk)
    small = f"--cpu 1 --memory 32M --network none --node {first.name} --yes --force"
    shell(first, f"vmha create {GUEST} --image disk --storage ceph {small}")
    goes_on(lab, first)


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_named_pool_needs_only_its_entry_and_the_keyring(served):
    lab, (first, second, _) = served, served.nodes
    with lab.watch() as watch:
        create_on_named_pool(lab)
        assert shell(second, "virsh -q secret-list").strip() == ""
        shell(first, f"vmha move {GUEST} {second.name} --yes --force --uncovered")
        assert "migrated" in shell(second, f"virsh domstate --reason {GUEST}")
        confirmed = goes_on(lab, second)
        second.cut()
        second.power_off()
        assert goes_on(lab, first) > confirmed
    assert watch.most_copies(GUEST) == 1, watch.evidence(GUEST)


@contextmanager
def without_ceph(lab, *nodes):
    """Drop the nodes' packets to Ceph; the cluster has other addresses."""
    sources = ",".join(f"192.0.2.{lab.nodes.index(node) + 1}" for node in nodes)
    rule = f"INPUT --source {sources} --jump DROP"
    shell(lab.nodes[-1], f"iptables --insert {rule}")
    yield
    shell(lab.nodes[-1], f"iptables --delete {rule}")


def is_reported(node):
    status = node.run(["vmha", "status", "--json"], STEP_S, check=False).stdout
    return any(p["code"] == "mount-failed" for p in json.loads(status)["problems"])


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_host_that_loses_ceph_gives_up_its_guest_unless_all_have_lost_it(served):
    lab, (first, second, _) = served, served.nodes
    began_s = time.monotonic()

    def fenced():
        return {event.subject for event in lab.story().since(began_s, "power cut")}

    with lab.watch() as watch:
        create_on_named_pool(lab)
        emulator = shell(first, f"virsh domid {GUEST}")
        with without_ceph(lab, first, second):
            until(STEP_S, lambda: is_reported(second), "status hides the outage")
            never(2 * WITH_PATHS_S, fenced, "a node was fenced")
        confirmed = goes_on(lab, first)
        until(STEP_S, lambda: not is_reported(second), "status still shows the outage")
        never(RETURNS_S, fenced, "a node was fenced when Ceph returned")
        assert shell(first, f"virsh domid {GUEST}") == emulator

        with without_ceph(lab, first):
            assert goes_on(lab, second) > confirmed
            assert fenced() == {first.name}
    assert watch.most_copies(GUEST) == 1, watch.evidence(GUEST)
