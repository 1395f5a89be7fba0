"""A stopped guest is changed, backed up and cloned, each time from another node."""

import itertools
import json

import pytest
from cluster.guests.test_create import CREATE, FOLDER, NAME, STEP_S, nodes, shell

__all__ = ["nodes"]
pytestmark = pytest.mark.long
BRIDGE = "templates"
CLONES = ["made1", "made2", "made3"]


@pytest.fixture
def vmha(lab, nodes):
    turns = itertools.cycle(nodes)

    def typed(line):
        said = shell(next(turns), f"vmha {line}")
        assert said.code == 0, said.stdout + said.stderr
        return json.loads(said.stdout) if "--json" in line else said.stdout

    for node in nodes:
        node.run(["ip", "link", "add", BRIDGE, "up", "type", "bridge"])
    create = CREATE.removeprefix("vmha ").replace("none", BRIDGE)
    typed(f"{create} --storage {FOLDER} --no-start --node node2")
    yield typed
    present = lab.cluster.run(["crm_resource", "--list-raw"]).stdout.split()
    for name in {NAME, *CLONES}.intersection(present):
        lab.cluster.pcs("resource", "delete", name, timeout_s=STEP_S)
    for node in nodes:
        node.run(["ip", "link", "delete", BRIDGE])


def test_clones_need_no_backup_and_one_command_connects_them(lab, vmha):
    """--force: this lab counts no capacity."""
    first, second, third = CLONES
    vmha(f"clone {NAME} {first} {second} --connect --yes --force")
    lab.cluster.wait_running(first)
    lab.cluster.wait_running(second)
    assert lab.cluster.where(NAME) == []
    vmha(f"clone {first} {third} --yes --force")
    lab.cluster.wait_running(third)

    def unplugged():
        return [g["name"] for g in vmha("list --json")["guests"] if g["unplugged"]]

    assert unplugged() == [third]
    vmha(f"resize {third} --connect --yes")
    assert unplugged() == []


def test_a_stopped_guest_goes_back_to_its_copies_after_its_disks_changed(lab, vmha):
    def disks():
        hardware = vmha(f"show {NAME} --json")["hardware"]
        return [d["target"] for d in hardware["disks"] if d["device"] == "disk"]

    lab.nodes[0].run(["mkdir", f"{FOLDER}/backups"])
    lab.cluster.pcs("resource", "meta", NAME, f"vmha-backup-folder={FOLDER}/backups")
    vmha(f"backup create {NAME}")
    vmha(f"snapshot create {NAME} off")
    vmha(f"resize {NAME} --new-disk 8M --yes")
    vmha(f"resize {NAME} --remove-disk vdb --yes")
    assert disks() == ["vda"]
    vmha(f"snapshot revert {NAME} off --yes")
    vmha(f"resize {NAME} --attach-disk vdb --yes")
    vmha(f"resize {NAME} --boot vda,network --yes")
    vmha(f"backup restore {NAME} --yes")
    vmha(f"backup confirm {NAME} --yes")
    assert lab.cluster.where(NAME) == []
    assert vmha(f"start {NAME} --json")["node"] == "node2"
    assert disks() == ["vda", "vdb"]
