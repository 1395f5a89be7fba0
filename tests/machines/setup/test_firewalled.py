"""A cluster behind firewalld: node1 has NetworkManager, and node2 has netplan.

The tests are one story.
"""

import json

import pytest
from lab.commands import run
from lab.images import bootsector
from lab.machines import bare, managed
from lab.machines.bare import at_desk
from lab.machines.machine import COMMAND_S, Machine
from lab.machines.room import on_each

pytestmark = pytest.mark.long
USER_MODE = BARE = True
MORE_PACKAGES = managed.PACKAGES
SETUP = "vmha setup node1 node2 --bridge --mirror /dev/ubdb --controllers controllers"
SMALL = "--image guest.raw --disk 8M --cpu 1 --memory 32M --force --yes --timeout 600"
# The host's load must not look like a sick node.
NO_HEALTH = """
    { vmha edit --print; echo 'policy: {health: false}'; } | vmha apply - --yes"""
KNOCK = ": </dev/tcp/{}/2224"


def settle(node):
    node.until("grep 'Connected.*UpToDate/UpToDate' /proc/drbd && vmha mirror")
    node.run("crm_resource --wait --timeout 800s")


@pytest.fixture(scope="module")
def nodes(room):
    room.boot("node1", "node2", spare=bare.SPARE)
    on_each(room.machines, lambda node: managed.configure(node, managed.FIREWALLD))
    for node in room.machines:
        room.connect_bmc(node)
        bare.greet(room, node)
    return room.machines


def test_one_setup_makes_the_cluster_and_proves_its_fencing(room, nodes):
    done = at_desk(room, f"{SETUP} --yes --json")
    on_each(nodes, Machine.hang_up)
    assert done.ok, done
    steps = {step["kind"]: step["nodes"] for step in json.loads(done.stdout)["done"]}
    assert steps["firewall"] == steps["bridge"] == ["node1", "node2"]


def test_a_guest_on_the_bridge_migrates(nodes):
    node1, node2 = nodes
    on_each(nodes, lambda node: node.run("virsh capabilities >/dev/null"))
    node1.run(NO_HEALTH)
    node1.write("guest.raw", bootsector.image())
    node1.run(f"vmha create web {SMALL} --network br0 --node node1")
    settle(node1)
    node1.run("vmha move web node2 --yes")
    assert "migrated" in node2.run("virsh domstate --reason web")


def test_the_ports_are_open_only_to_the_other_node(room, nodes):
    for node, other in (nodes, nodes[::-1]):
        knock = KNOCK.format(node.address)
        other.until(knock)
        assert not run(room.inside("bash", "-c", knock), COMMAND_S, check=False).ok
    assert nodes[0].run("firewall-cmd --get-zone-of-interface=br0") == "work"


def test_nothing_is_missing_after_the_reboots(room, nodes):
    done = at_desk(room, f"{SETUP} --dry-run")
    assert done.ok, done


def test_a_lost_node_is_fenced_and_its_guest_restarts(nodes):
    node1, node2 = nodes
    settle(node1)
    fencings = "grep '\"fenced\"' /var/log/vmha/events | grep -c '\"ok\"'"
    before = int(node1.run(fencings))
    assert node1.run("virsh list --name") == ""
    bare.break_down(node2)
    node1.until("virsh domstate web | grep -x running")
    assert int(node1.run(fencings)) > before
