"""The manual's playbook, run from a third machine on two servers without a cluster.

The tests are one story. The servers have their packages, as in test_first_day. The
guests are one boot sector each, so the playbook gets smaller sizes.
"""

import json
import os
import re
import sys

import pytest
import yaml
from cluster.guides.test_first_week import MOUNT
from cluster.guides.test_guide import HOME, STAND_INS, hand_over, typed
from cluster.setup.accounts import write_accounts
from cluster.setup.test_first_day import Servers
from cluster.setup.test_setup import cuts, emulators, tried
from lab import Progress
from lab.checkout import guide
from lab.checkout.source import ROOT
from lab.commands import run
from lab.embedded.cluster import Cluster
from lab.embedded.plan import BMC_OPERATOR, BMC_PASSWORD
from lab.images import bootsector

pytestmark = pytest.mark.long

PLAYBOOK, FIRST, CHECK = (body for _, _, body in guide.blocks("how-to/ansible.md"))
_, INSTALL, PLAY = FIRST.splitlines()
IMAGE = "/srv/guests/debian.qcow2"
SECRET = "guest-secret"
FOR_THE_LAB = {
    "memory: 1G": "memory: 64M",
    "[20G]": "[8M]",
    "tolerate: 1": "tolerate: 1, health: false",  # the host's load is no sick node
}


class WithAnsible(Servers):
    packages = (*Servers.packages, "ansible-core", "bridge-utils", "xorriso")


class Site:
    def __init__(self, lab):
        *self.nodes, self.desk = lab.nodes
        self.first = self.nodes[0]

    def play(self, text, command=PLAY, code=0):
        """Return the number of changed tasks, and all that Ansible prints."""
        typed(self.desk, "cat >cluster.yml", text)
        line = f"LC_ALL=C.UTF-8 {command.splitlines()[-1]} -e @secrets.json -vvv"
        done = tried(self.desk, line)
        output = done.stdout + done.stderr
        print(output)
        assert done.code == code
        assert BMC_PASSWORD not in output
        assert SECRET not in output
        return sum(map(int, re.findall(r" changed=(\d+) ", output))), output

    def task(self, module, command=PLAY, code=0, **arguments):
        tasks = [{f"vmha.cluster.{module}": arguments}]
        play = {"hosts": "node1", "gather_facts": False, "tasks": tasks}
        return self.play(yaml.safe_dump([play]), command, code)

    def changes_once(self, **arguments):
        assert self.task("guest", **arguments)[0] == 1
        assert self.task("guest", **arguments)[0] == 0

    def state(self):
        """Return what must stay the same if nothing is changed."""
        files = "cibadmin -Q -o configuration; vmha edit --print"
        files += "; find /srv/guests -name '*.xml' | sort | xargs cat"
        return typed(self.first, files), emulators(self.nodes), cuts(self.nodes)

    def running(self):
        return sorted(name for node in self.nodes for name in node.guests())

    def shown(self, guest):
        return json.loads(typed(self.first, f"vmha show {guest} --json"))

    def disk(self, guest):
        return self.shown(guest)["hardware"]["disks"][0]


def playbook(edits=None):
    text = PLAYBOOK
    for old, new in {**FOR_THE_LAB, **(edits or {})}.items():
        assert old in text
        text = text.replace(old, new)
    return text


@pytest.fixture(scope="module")
def site(debs, suite):
    name, progress = f"play-{os.getpid()}", Progress(sys.stderr)
    with WithAnsible(
        name, 3, suite, debs, progress=progress, bare=True, quick=True
    ) as lab:
        site = Site(lab)
        hand_over(site.nodes, site.desk, [])
        write_accounts(site.nodes, site.desk)
        for node in site.nodes:
            typed(node, MOUNT, STAND_INS["/usr/sbin/mount.nfs"])
        sector = bootsector.image().ljust(1 << 20, b"\0")
        site.first.path(f"{HOME}/tiny").write_bytes(sector)
        typed(site.first, f"qemu-img convert -f raw -O qcow2 tiny {IMAGE}")
        login = {"username": BMC_OPERATOR, "password": BMC_PASSWORD}
        accounts = [
            {"node": node.name, "address": node.bmc.address, **login}
            for node in site.nodes
        ]
        typed(site.desk, "cat >secrets.json", json.dumps({"controllers": accounts}))
        home = str(site.desk.path(HOME))
        run([str(ROOT / "packaging/build-collection"), "--output", home], 600)
        typed(site.desk, f"LC_ALL=C.UTF-8 {INSTALL}")
        yield site


def test_check_mode_foretells_the_setup_and_leaves_the_servers_bare(site):
    changed, output = site.play(playbook().partition("- hosts: node1")[0], CHECK)
    assert changed == 1
    assert "\nswitch node2 off and on" in output
    assert cuts(site.nodes) == [0, 0]
    assert not site.first.path("/etc/pacemaker/bmc-node2").exists()
    assert not site.desk.path(f"{HOME}/vmha.yaml").exists()


def test_the_playbook_builds_a_cluster_with_three_guests(site):
    assert site.play(playbook())[0] == 4
    assert cuts(site.nodes) == [1, 1]
    assert site.running() == ["db1", "web1", "web2"]
    assert site.shown("db1")["policy"]["guest_class"] == "gold"


def test_its_second_run_changes_nothing(site):
    before = site.state()
    assert site.play(playbook())[0] == 0
    assert site.state() == before


def test_check_mode_foretells_a_change_that_only_the_next_run_makes(site):
    edits = {"[20G]": "[16M]", "priority: 3": "priority: 5", "db1, web1, web2": "db1"}
    before = site.state()
    changed, output = site.play(playbook(edits), CHECK)
    assert changed == 2
    assert re.search(r"(?m)^ +\+ +gold: \{priority: 5\}$", output)
    assert re.search(r"(?m)^ +disk vda: 8 MiB → 16 MiB", output)
    assert site.state() == before
    assert site.disk("db1")["size_bytes"] == 8 << 20
    assert site.play(playbook(edits))[0] == 2
    assert site.disk("db1")["size_bytes"] == 16 << 20
    assert site.state()[1:] == before[1:]


def test_a_size_is_kept_for_the_next_start_or_given_to_the_stopped_guest(site):
    before = emulators(site.nodes)
    site.changes_once(name="web1", memory="96M", disks=["8M"], next_start=True)
    smaller = {"name": "web1", "memory": "32M", "disks": ["12M"], "state": "stopped"}
    assert site.task("guest", CHECK, **smaller)[0] == 1
    assert emulators(site.nodes) == before
    site.changes_once(**smaller)
    assert site.task("guest", name="web1")[0] == 0
    assert site.running() == ["db1", "web2"]
    assert site.task("guest", name="web1", state="started")[0] == 1
    assert "web1" in site.running()
    assert site.shown("web1")["memory_mib"] == 32
    assert site.task("cluster_file", settings={})[0] == 0


def test_a_setting_restarts_a_guest_only_if_the_task_allows_it(site):
    settings = {"guests": {"web2": {"hypervisor": "qemu+unix:///system"}}}
    before = site.state()
    _, output = site.task("cluster_file", code=2, settings=settings, force=True)
    assert "web2 would be restarted" in output
    allowed = {"settings": settings, "allow_restart": True}
    assert site.task("cluster_file", CHECK, **allowed)[0] == 1
    assert site.state() == before


def test_disks_are_deleted_only_if_the_task_says_so(site):
    small = {"image": IMAGE, "cpu": 1, "memory": "32M", "disks": ["8M"]}
    user_data = f"#cloud-config\npassword: {SECRET}\n"
    site.task("guest", name="tmp", state="stopped", user_data=user_data, **small)
    assert "tmp" not in site.running()
    exists = f"test -e {site.disk('tmp')['source']}"
    definition = typed(site.first, "crm_resource -r tmp -g config").strip()
    site.changes_once(name="tmp", state="absent")
    assert tried(site.first, exists).code == 0
    site.changes_once(name="tmp", definition=definition)
    Cluster(site.nodes).wait_running("tmp")
    site.task("guest", CHECK, name="tmp", state="absent", delete_disks=True)
    assert tried(site.first, exists).code == 0
    site.changes_once(name="tmp", state="absent", delete_disks=True)
    assert tried(site.first, exists).code == 1


def test_no_password_is_in_a_journal_or_a_record_of_vmha(site):
    for node in (site.desk, site.first):
        logs = typed(node, "journalctl -o export | tr -cd '[:print:]\\n'")
        assert "ansible-vmha.cluster" in logs
        logs += tried(node, "grep -rIh '' /var/lib/vmha /var/log/vmha").stdout
        assert BMC_PASSWORD not in logs
        assert SECRET not in logs
