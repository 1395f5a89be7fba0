"""Two bare servers with mirrored disks: their set-up, blackouts, and a replaced server.

The tests are one story. The guest writes each count into a block of its own, and says
on its console when that is confirmed. The host keeps what it has said.
"""

import json
import re

import pytest
from lab.images import bootsector
from lab.machines import bare
from lab.machines.bare import at_desk
from lab.machines.machine import COMMAND_S, Machine
from lab.machines.room import on_each
from lab.machines.usermode import OUTSIDE
from lab.waiting import until

pytestmark = pytest.mark.long
USER_MODE = BARE = True
SETUP = "vmha setup node1 node2 --mirror /dev/ubdb --controllers controllers"
JOIN = "vmha setup --dry-run --join"
# It is killed when it has announced a step.
KILLED = """
    : >events
    {} --yes --json-lines >events &
    until grep -q '"{}[^"]* [.][.][.]"' events; do kill -0 $! || exit; sleep 1; done
    sleep 5
    kill -9 $!"""
SMALL = "--disk 32M --cpu 1 --memory 128 --network none --yes --timeout 600"
# The host's load must not look like a sick node.
NO_HEALTH = """
    { vmha edit --print; echo 'policy: {health: false}'; } | vmha apply - --yes"""
DISK = f"dd if=/dev/vmha/disk0-db1 of={OUTSIDE}/disk iflag=direct bs=1M conv=fsync"
LIFE = "cat /proc/sys/kernel/random/boot_id; pidof corosync; virsh domid db1"


def confirmed(*nodes):
    """Return the counts that the guest has reported as written on these nodes."""
    files = [node.outside / "db1.console" for node in nodes]
    text = b"".join(file.read_bytes() for file in files if file.exists())
    return [int(count) for count in re.findall(rb"wrote (\d+)\.", text)]


def roles(nodes):
    """Wait for new writes; return the guest's node, then the other one."""
    before = len(confirmed(*nodes))
    until(COMMAND_S, lambda: len(confirmed(*nodes)) > before + 2, "it does not write")
    return sorted(nodes, key=lambda node: -max(confirmed(node), default=0))


def assert_protected_and_complete(nodes):
    primary, _ = roles(nodes)
    primary.until("grep -q 'Connected.*UpToDate/UpToDate' /proc/drbd && vmha mirror")
    counts = confirmed(*nodes)
    assert len(counts) == len(set(counts)), "the guest has gone back, or ran twice"
    for node in nodes:
        node.run(DISK)
        disk = (node.outside / "disk").read_bytes()
        assert [n for n in counts if not bootsector.has_block(disk, n)] == []


@pytest.fixture(scope="module")
def nodes(room):
    room.boot("node1", "node2", spare=bare.SPARE)
    for node in room.machines:
        room.connect_bmc(node)
        bare.greet(room, node)
    return room.machines


def test_one_setup_makes_the_cluster(room, nodes):
    done = at_desk(room, f"{SETUP} --yes")
    on_each(nodes, Machine.hang_up)
    assert done.ok, done


def test_a_new_guest_is_protected(nodes):
    on_each(nodes, lambda node: node.run("virsh capabilities >/dev/null"))
    nodes[0].run(NO_HEALTH)
    nodes[0].write("guest.raw", bootsector.image(keeps_blocks=True))
    nodes[0].run(f"vmha create db1 --image guest.raw {SMALL}")
    assert_protected_and_complete(nodes)


def test_after_a_blackout_of_both_the_guest_needs_no_command(nodes):
    on_each(nodes, bare.break_down)
    on_each(nodes, bare.repair)
    assert_protected_and_complete(nodes)


def return_alone(nodes, survivor):
    """Cut all power, start one node, and do what its commands say."""
    (lost,) = (node for node in nodes if node is not survivor)
    on_each(nodes, bare.break_down)
    written = confirmed(*nodes)
    bare.repair(survivor)
    survivor.until("crm_mon -1 | grep 'WITHOUT quorum'")
    *_, advice, command = survivor.run("vmha unblock --yes").splitlines()
    assert "Nothing is lost if both nodes went down together" in advice
    assert command.split() == ["vmha", "mirror", "keep", "db1", survivor.name]
    assert confirmed(*nodes) == written, "it must wait for the decision"
    survivor.run(f"{command} --yes")
    assert roles(nodes) == [survivor, lost]


def test_after_a_blackout_only_the_primary_returns_at_first(nodes):
    primary, secondary = roles(nodes)
    return_alone(nodes, primary)
    bare.repair(secondary)
    assert_protected_and_complete(nodes)


def test_after_a_blackout_only_the_secondary_returns(nodes):
    _, secondary = roles(nodes)
    return_alone(nodes, secondary)
    assert "in sync" in secondary.call("vmha resize db1 --disk vda=+4M --yes").stderr


def test_the_lost_server_is_replaced_while_the_guest_writes(room, nodes):
    survivor, lost = roles(nodes)
    life = survivor.run(LIFE)
    bare.reinstall(room, lost)
    assert "vmha setup node1 node2" in at_desk(room, f"{JOIN} {lost.name}").stderr
    assert "add --mirror" in at_desk(room, "vmha setup node1 node2 --yes").stderr
    for step in ("make empty halves", "let pcs"):
        assert at_desk(room, KILLED.format(SETUP, step)).ok
    done = at_desk(room, f"{SETUP} --yes")
    lost.hang_up()
    assert done.ok, done
    assert_protected_and_complete(nodes)
    assert json.loads(at_desk(room, f"{SETUP} --yes --json").stdout)["unproven"] == []
    assert survivor.run(LIFE) == life, "the survivor and its guest were left alone"


def test_the_new_server_fences_the_other_and_takes_the_guest(nodes):
    old, new = roles(nodes)
    new.run("virsh capabilities >/dev/null")
    old.cut_power()
    assert roles(nodes) == [new, old]
    assert_protected_and_complete(nodes)
