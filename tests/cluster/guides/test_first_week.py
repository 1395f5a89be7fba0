"""An administrator's first week on three servers, with no other tool than vmha.

The tests are one story. db is a Debian; the template is one boot sector; app has no
operating system, so it ignores the power button. machines/networks has the VLANs.
"""

import itertools
import json
import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml
from cluster.guides.test_getting_started import BOOTS_S, once_it_works, put
from cluster.guides.test_guide import HOME, STAND_INS, hand_over, typed
from cluster.power.test_shutdown import STEP_S, boot
from cluster.setup.accounts import write_accounts
from cluster.setup.test_first_day import Servers
from cluster.setup.test_setup import asked, tried
from lab import Progress
from lab.checkout import guide
from lab.embedded.cluster import Cluster
from lab.images import bootsector, debian
from lab.waiting import until

pytestmark = pytest.mark.long

OLD, NEW = "192.0.2.131", "192.0.2.141"
SMALL = "--cpu 1 --memory 32M --disk 8M --yes"
TEN = [f"k{number}" for number in range(10)]
MOUNT = """
cat >/usr/sbin/mount.nfs; chmod 755 /usr/sbin/mount.nfs
mkdir -p /srv/guests /shared/backups
echo 'nas:/guests /srv/guests nfs _netdev 0 0' >>/etc/fstab
systemctl daemon-reload; mount /srv/guests"""
OTHER_TOOLS = re.compile(r"\b(virsh|pcs|sed|crm_\w+) \S+")


class Equipped(Servers):
    """libguestfs builds its machine from the node's kernel."""

    packages = (
        *Servers.packages,
        *("bridge-utils", "xorriso", "sudo"),
        *("python3-guestfs", "linux-image-cloud-amd64"),
    )


class Week:
    """Types each line on the next node, unless one is named."""

    def __init__(self, lab):
        *self.nodes, self.desk = lab.nodes
        self.first = self.nodes[0]
        self._turns = itertools.cycle(self.nodes)

    def vmha(self, line, node=None, codes=(0,)):
        node = node or next(self._turns)
        done = tried(node, f"vmha {line}")
        said = done.stdout + done.stderr
        if "--json" not in line:
            print(f"{node.name}# vmha {line}\n{said}")
        assert done.code in codes, said
        assert not OTHER_TOOLS.search(said), said
        return json.loads(done.stdout) if "--json" in line else said

    def guests(self, node=None):
        return {row["name"]: row for row in self.vmha("list --json", node)["guests"]}

    def hardware(self, guest):
        return self.vmha(f"show {guest} --json")["hardware"]

    def disks(self, guest):
        disks = self.hardware(guest)["disks"]
        return [disk["target"] for disk in disks if disk["device"] == "disk"]

    def edit(self, change):
        file = yaml.safe_load(typed(self.first, "vmha edit --print"))
        change(file)
        typed(self.first, "cat >edited", yaml.safe_dump(file))
        done = tried(self.first, "EDITOR='cp edited' vmha edit --yes")
        assert done.code == 0, done.stdout + done.stderr

    def in_db(self, address, command):
        ssh = "ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new"
        return once_it_works(self.desk, f"{ssh} debian@{address} '{command}'")


def set_up(week):
    hand_over(week.nodes, week.desk, [])
    write_accounts(week.nodes, week.desk)
    for node in week.nodes:
        typed(node, MOUNT, STAND_INS["/usr/sbin/mount.nfs"])
        # At a random time it would make a guest busy.
        typed(node, "systemctl mask vmha-backup.timer")
    asked(week.desk, "vmha setup node1 node2 node3 --bridge --controllers controllers")
    Cluster(week.nodes).wait_online()
    Cluster(week.nodes).ignore_load()
    week.edit(share_one_host)


def share_one_host(file):
    """Its load must not look like a sick node."""
    file["policy"] = {"health": False}
    for node in file["nodes"].values():
        node["cpu_ratio"] = 16


@pytest.fixture(scope="module")
def week(debs, suite):
    name, progress = f"week-{os.getpid()}", Progress(sys.stderr)
    with Equipped(
        name, 4, suite, debs, progress=progress, bare=True, quick=True
    ) as lab:
        week = Week(lab)
        set_up(week)
        yield week


def test_guests_are_created_and_shown(week):
    first = week.first
    put(debian.image(Progress(sys.stderr)), first, f"{HOME}/debian.qcow2")
    inside = f"--address {OLD}/24 --ssh-key .ssh/authorized_keys"
    size = "--cpu 1 --memory 512M --disk 2G"
    create = f"create db --image debian.qcow2 {size} {inside} --wait 1 --yes"
    assert OLD in week.vmha(create, first)
    first.path(f"{HOME}/tiny").write_bytes(bootsector.image().ljust(1 << 20, b"\0"))
    typed(first, "rm debian.qcow2; gzip tiny")
    week.vmha(f"create tmpl --image tiny.gz {SMALL} --no-start", first)
    week.vmha(f"create app --image web.img {SMALL} --node node2 --wait 0", first)
    assert week.guests()["app"]["node"] == "node2"
    assert week.guests()["tmpl"]["state"] == "stopped"
    assert re.search(r"(?s)vda.*2 GiB.*br0", week.vmha("show db"))
    assert "/srv/guests" in week.vmha("storage")

    def nightly(file):
        for entry in file["guests"].values():
            entry["backup"] = {"folder": "/shared/backups", "at": "02:00"}

    week.edit(nightly)
    assert "02:00" in week.vmha("show tmpl")


def test_a_guest_that_hangs_blocks_nobody_and_is_powered_off(week):
    def is_stopping():
        return week.guests()["app"]["activity"] == "stopping"

    with ThreadPoolExecutor() as pool:
        restart = pool.submit(tried, week.first, "vmha restart app --yes --json-lines")
        until(STEP_S, is_stopping, "no stop begins")
        week.vmha("start tmpl")
        assert "stays down" not in week.vmha("status", codes=(0, 1))
        week.vmha("power-off app --if-stopping --yes")
    assert restart.result().code == 0, restart.result()
    assert re.search("waiting until .*, at most", restart.result().stdout)
    assert week.guests()["app"]["state"] == "running"
    week.vmha("power-off app --yes")
    week.vmha("stop tmpl --yes")
    assert "not written by vmha" not in week.vmha("diff")


def test_a_stopped_guest_is_copied_changed_and_restored(week):
    week.vmha("backup create tmpl")
    week.vmha("snapshot create tmpl before-update")
    week.vmha("resize tmpl --new-disk 100M --yes")
    assert "before-update" in week.vmha("backup restore tmpl --dry-run")
    week.vmha("backup restore tmpl --yes")
    week.vmha("backup confirm tmpl --yes")
    assert week.disks("tmpl") == ["vda", "vdb"]
    week.vmha("resize tmpl --remove-disk vdb --yes")
    week.vmha("resize tmpl --memory 48M --boot vda,network --yes")
    assert week.disks("tmpl") == ["vda"]
    assert week.guests()["tmpl"]["memory_mib"] == 48


def test_a_clone_gets_its_cable_and_a_second_card(week):
    assert "vmha resize c1 --connect" in week.vmha("clone tmpl c1 --yes")
    assert week.guests()["c1"]["unplugged"]
    week.vmha("resize c1 --connect --yes")
    week.vmha("resize c1 --add-card bridge=br0 --yes")
    cards = week.hardware("c1")["interfaces"]
    assert [card["is_connected"] for card in cards] == [True, True]


def test_ten_guests_come_from_a_template_and_start_at_once(week):
    def states():
        guests = week.guests()
        return {guests[name]["state"] for name in TEN}

    week.vmha(f"clone tmpl {' '.join(TEN)} --connect --yes")
    assert states() == {"running"}
    week.vmha(f"stop {' '.join(TEN)} --yes")
    assert states() == {"stopped"}
    with ThreadPoolExecutor(len(TEN)) as pool:
        list(pool.map(week.vmha, [f"start {name} --yes --json" for name in TEN]))
    assert states() == {"running"}
    week.vmha("list")
    for name in TEN:
        week.vmha(f"remove {name} --delete-disks --yes")
    assert not re.search(r"\bk\d", typed(week.first, "ls -A /srv/guests"))


def test_a_renamed_guest_keeps_its_backups_and_frees_its_name(week):
    cards = week.hardware("c1")["interfaces"]
    week.vmha("backup create c1")
    week.vmha("stop c1 --yes")
    week.vmha("rename c1 shop --yes")
    week.vmha("start shop")
    assert week.hardware("shop")["interfaces"] == cards
    week.vmha("clone tmpl c1 --yes")
    week.vmha("remove c1 --delete-disks --yes")
    week.vmha("backup restore shop --yes")
    week.vmha("backup confirm shop --yes")
    assert week.guests()["shop"]["state"] == "running"
    assert week.vmha("diff").startswith("Nothing to change")


def test_the_debian_gets_another_address(week):
    def has_agent():
        return week.guests()["db"]["address_source"] == "agent"

    week.in_db(OLD, "systemctl is-active qemu-guest-agent")
    until(BOOTS_S, has_agent, "its agent does not answer")
    week.vmha(f"address db {OLD} {NEW} --yes")
    assert week.guests()["db"]["addresses"][0] == NEW


def test_one_file_comes_from_a_backup(week):
    week.in_db(NEW, "echo kept >/var/tmp/note; sync")
    week.vmha("backup create db")
    week.vmha("backup extract db /var/tmp/note --to rescued", week.first)
    assert typed(week.first, "cat rescued/var/tmp/note") == "kept\n"


def test_a_colleague_starts_one_guest_and_is_named_for_it(week):
    node = week.nodes[1]
    blocks = guide.blocks("how-to/sudo.md")
    (recipe,) = [text for _, kind, text in blocks if kind == "sudoers"]
    rules = f"Defaults !authenticate\n{recipe.replace('web1', 'tmpl')}"
    typed(node, "cat >/etc/sudoers.d/vmha", rules)
    typed(node, "groupadd vmha-web; useradd -p '*' -G vmha-web ops")
    typed(node, "runuser -u ops -- sudo -n vmha start tmpl")
    assert tried(node, "runuser -u ops -- sudo -n vmha stop db --yes").code == 1
    assert "ops@node2 ran vmha start tmpl" in week.vmha("history tmpl")
    assert re.search(r"ops.*start tmpl|start tmpl.*ops", week.vmha("tasks"))


def test_a_node_is_maintained_while_the_debian_runs_on(week):
    booted = week.in_db(NEW, "cat /proc/sys/kernel/random/boot_id")
    week.vmha("move db --yes")
    week.vmha(f"maintain {week.guests()['db']['node']} --uncovered --yes -- true")
    assert week.in_db(NEW, "cat /proc/sys/kernel/random/boot_id") == booted
    week.vmha("balance", codes=(0, 1))
    week.vmha("power")
    week.vmha("stop db --yes")


def test_a_node_loses_its_power(week):
    home = week.guests()["tmpl"]["node"]
    lost, other, _ = sorted(week.nodes, key=lambda node: node.name != home)

    def runs_elsewhere():
        return any("tmpl" in n.guests() for n in week.nodes if n is not lost)

    lost.power_off()
    until(STEP_S, runs_elsewhere, "it stays down")
    boot(lost)
    Cluster(week.nodes).wait_online()
    assert re.search(f"{home} stopped answering.*tmpl", week.vmha("history", other))


def test_the_cluster_goes_off_and_returns_as_it_was(week):
    before = {name: row["state"] for name, row in week.guests().items()}
    week.vmha("shutdown --yes")
    assert not any(node.guests() for node in week.nodes)
    week.vmha("startup --yes")
    assert {name: row["state"] for name, row in week.guests().items()} == before
    assert week.vmha("diff").startswith("Nothing to change")
