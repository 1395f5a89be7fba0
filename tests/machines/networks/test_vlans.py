"""Two guests in one VLAN reach each other on any nodes; a third in another does not.

The tests are one story. A guest is reached if a frame from the other one's card arrives
at its own, without a tag.
"""

import json
from pathlib import Path

import pytest
from lab.images import bootsector
from lab.machines import bare, frames
from lab.machines.machine import COMMAND_S, Machine
from lab.machines.room import on_each
from lab.waiting import until

pytestmark = pytest.mark.long
USER_MODE = BARE = True
TAGS = {"web1": 20, "web2": 20, "other": 30}
SETUP = "vmha setup node1 node2 --mirror /dev/ubdb --controllers controllers --yes"
SMALL = "--image guest.raw --disk 8M --cpu 1 --memory 32M --force --yes --timeout 600"
BRIDGE = r"""
    cd /etc/systemd/network
    mac=$(cat /sys/class/net/eth0/address)
    sed -i 's/^MACAddress=.*/Name=br0/' $(uname -n).network
    printf '[NetDev]\nName=br0\nKind=bridge\nMACAddress=%s\n' $mac >br0.netdev
    printf '[Match]\nName=eth0\n[Network]\nBridge=br0\n' >eth0.network
    sync"""
# The host's load must not look like a sick node.
NO_HEALTH = """
    { vmha edit --print; echo 'policy: {health: false}'; } | vmha apply - --yes"""
LISTEN = """
    systemctl -q is-active frames ||
        systemd-run -q -u frames python3 ~/frames.py /run/frames
    until [ -e /run/frames ]; do sleep 1; done
    : >/run/frames"""


def assert_apart(**homes):
    taps, macs = {}, {}
    for guest, node in homes.items():
        node.until(f"virsh domstate {guest} | grep -x running")
        taps[guest], *_, macs[guest] = node.run(f"virsh -q domiflist {guest}").split()
    on_each(set(homes.values()), lambda node: node.run(LISTEN))

    def heard(guest):
        lines = homes[guest].run("cat /run/frames").splitlines()
        return {other for other in homes if f"{taps[guest]} {macs[other]}" in lines}

    for guest in ("other", "web1", "web2"):
        homes[guest].run(frames.ANNOUNCE.format(guest))
    until(COMMAND_S, lambda: heard("web1") and heard("web2"), "no frame arrives")
    assert [heard(guest) for guest in TAGS] == [{"web2"}, {"web1"}, set()]


def settle(node):
    in_sync = "grep -c 'Connected.*UpToDate/UpToDate' /proc/drbd"
    node.until(f'[ "$({in_sync})" = {len(TAGS)} ] && vmha mirror')
    node.run("crm_resource --wait --timeout 800s")


@pytest.fixture(scope="module")
def nodes(room):
    room.boot("node1", "node2", spare=bare.SPARE)
    for node in room.machines:
        room.connect_bmc(node)
        node.wait_booted()
        node.write("frames.py", Path(frames.__file__).read_text())
        node.run(BRIDGE)
        bare.break_down(node)
        bare.repair(node)
    for node in room.machines:
        bare.greet(room, node)
    done = bare.at_desk(room, SETUP)
    on_each(room.machines, Machine.hang_up)
    assert done.ok, done
    on_each(room.machines, lambda node: node.run("virsh capabilities >/dev/null"))
    room.machines[0].run(NO_HEALTH)
    return room.machines


def test_across_nodes(nodes):
    node1, node2 = nodes
    homes = {"web1": node1, "web2": node2, "other": node2}
    node1.write("guest.raw", bootsector.image())
    for guest, tag in TAGS.items():
        where = f"--network br0,vlan={tag} --node {homes[guest].name} --no-start"
        node1.run(f"vmha create {guest} {SMALL} {where}")
    settle(node1)
    assert [node.run("virsh list --name") for node in nodes] == ["", ""]
    for guest, tag in TAGS.items():
        node1.run(f"vmha start {guest} --yes")
        shown = json.loads(node1.run(f"vmha show {guest} --json"))
        assert shown["hardware"]["interfaces"][0]["vlans"] == [tag]
    assert_apart(**homes)


def test_after_a_failover(nodes):
    node1, node2 = nodes
    settle(node1)
    bare.break_down(node2)
    assert_apart(web1=node1, web2=node1, other=node1)


def test_after_a_migration_to_a_node_that_has_rebooted(nodes):
    node1, node2 = nodes
    bare.repair(node2)
    node2.wait_booted()
    settle(node1)
    node2.run("virsh capabilities >/dev/null; [ ! -e /sys/class/net/br0.v20 ]")
    node1.run("vmha move web1 node2 --yes")
    assert "migrated" in node2.run("virsh domstate --reason web1")
    assert_apart(web1=node2, web2=node1, other=node1)
