"""Today's code finds the work that a release has left under way, and can go on with it.

lab/releases/stored_unfinished.py describes the sample.
"""

import json
import os

import pytest
from lab.releases.stored import NOT_STORED, UpgradedNode, assert_has_all
from lxml import etree

from vmha.agents.mirror import resource
from vmha.agents.mirror.resource import Host
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.guests.resize import journal
from vmha.heartbeat.records import revisions
from vmha.heartbeat.storage import local_mirror, mirror_status, volumes
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.staging import Staging


@pytest.fixture
def node(tmp_path):
    return UpgradedNode("unfinished/0566b87a", tmp_path)


@pytest.mark.parametrize("command", ["backup list box", "snapshot list box", "tasks"])
def test_a_command_prints_the_values_that_the_release_printed(node, command):
    left_out = {*NOT_STORED, "made_s"}  # a folder's time, which the sample lacks
    assert_has_all(node.vmha(command), node.json(f"printed/{command}"), left_out)


def test_the_backup_of_a_container_is_verified_and_unpacked(node):
    (copy,) = node.vmha("backup verify box")["copies"]
    folder = node.root / "shared/copies/box" / copy["name"]
    assert json.loads((folder / "record.json").read_text())["format"] == 2
    trees.unpack(str(folder / "root.tar"), f"{node.root}/tree", Watch("box", print))
    assert node.text("tree/etc/moment") == "backup"


def test_the_restore_of_a_container_is_confirmed(node):
    node.vmha("backup confirm box --yes")
    assert node.text("shared/box/root/etc/moment") == "backup"
    assert not (node.root / "shared/box/root.vmha-former").exists()
    assert not list(node.root.glob("shared/copies/box/restore-*"))


def test_a_task_is_followed_to_its_result(node):
    (task,) = node.json("printed/tasks")["tasks"]
    lines = node.text(f"var/lib/vmha/tasks/{task['id'].partition(':')[2]}.lines")
    result = json.loads(lines.splitlines()[-1])["facts"]["answer"]
    assert_has_all(node.vmha(f"tasks {task['id']}"), result)


def test_the_shutdown_still_knows_where_each_guest_ran(node):
    released = node.json("printed/status")["shutdown"]
    assert released["homes"]["web2"] == "node3"
    assert_has_all(node.vmha("status", 1)["shutdown"], released)


def test_the_cluster_has_the_same_file_and_its_earlier_revisions(node):
    kept = revisions.Revisions(lambda: None, str(node.root / revisions.FOLDER[1:]))
    current = kept.local(revisions.named(etree.fromstring(node.text("cib.xml"))))
    assert current.text == node.json("printed/edit --print")["text"]
    assert "box" in current.text
    assert "box" not in kept.local(current.earlier[0]).text


def test_a_resize_with_a_new_disk_has_all_that_undoes_it(node):
    cib = etree.fromstring(node.text("cib.xml"))
    pairs = cib.find("configuration/nodes/node[@uname='node1']/instance_attributes")
    value = node.text("attributes/vmha-resize")
    etree.SubElement(pairs, "nvpair", id="resize", name="vmha-resize", value=value)
    change, edits = journal.read(cib)
    assert (change.running.before.cpu, change.running.after.cpu) == (2, 3)
    assert_has_all(edits, json.loads(value)["edits"])
    assert (edits[0].kind, edits[0].after) == ("image", str(2**30))


def test_the_files_of_an_unfinished_guest_are_taken_back(node):
    (folder,) = node.root.glob("shared/new/.vmha-create.db9.*")
    os.utime(node.root / "shared/new/db9.qcow2", (1798000000, 1798000000))
    Staging(folder).take_back()
    assert not list(folder.parent.iterdir())


def test_a_mirror_keeps_its_link_its_volumes_and_its_verification(node, monkeypatch):
    monkeypatch.setattr(resource, "FOLDER", f"{node.root}{resource.FOLDER}")
    monkeypatch.setattr(
        local_mirror, "LINK_FILE", f"{node.root}{local_mirror.LINK_FILE}"
    )
    monkeypatch.setattr(
        mirror_status, "VERIFIED_FILE", f"{node.root}{mirror_status.VERIFIED_FILE}"
    )
    monkeypatch.setattr(
        mirror_status.state, "read", lambda _: mirror_status.MirrorStatus().state
    )
    monkeypatch.setattr(local_mirror, "size_bytes", lambda _: 0)
    hosts = Host("node1", "192.0.2.1"), Host("node2", "192.0.2.2")
    disks = volumes.volume("db1", 0, 200), volumes.volume("db1", 1, 201)
    assert local_mirror.link() == hosts
    assert resource.read("db1") == resource.Mirror("db1", 7800, disks, *hosts)
    assert resource.secret_of("db1") == "example"
    assert mirror_status.look("db1").verified_s == 1798000000
