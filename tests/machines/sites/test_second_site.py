"""A cluster on NFS and a single server as two sites: systemd, AppArmor, stock sshd.

No test sends or agrees by hand: the packaged timers do it.
"""

import json

import pytest
from lab.machines import guest
from lab.machines.cluster import Cluster
from lab.machines.disk import NETWORK
from lab.machines.machine import Machine
from lab.machines.room import on_each

pytestmark = pytest.mark.long

DISK = "/srv/guests/web.qcow2"
SERVER = f"""
    mkdir -p /srv/export
    mkfs.ext4 -q /dev/vdb
    mount /dev/vdb /srv/export
    echo '/srv/export {NETWORK}.0/24(rw,no_root_squash,no_subtree_check)' >/etc/exports
    systemctl start nfs-server
"""
NORTH = """
    mkdir /srv/guests
    echo 'nas:/srv/export /srv/guests nfs _netdev,vers=4.2,hard 0 0' >>/etc/fstab
    mount /srv/guests
    mkdir /srv/guests/replicas
"""
SOUTH = """
    mkdir /srv/replicas
    mkfs.ext4 -q /dev/vdb
    mount /dev/vdb /srv/replicas
"""
PAIR = (
    "vmha site pair node3 --yes "
    "--folder /srv/guests/replicas --remote-folder /srv/replicas"
)
NO_CLUSTER = (  # as in docs/how-to/second-site.md
    "systemctl disable --now pacemaker corosync && rm /var/lib/pacemaker/cib/cib.xml"
)
TIMERS = "vmha-replica.timer vmha-site-agree.timer"
UNMASK = f"systemctl unmask --runtime {TIMERS}"  # see cluster.TIMERS
REPLICA = {"every-s": "60", "rpo-s": "3600", "site": "node3"}
RECORD = "/srv/replicas/vms/*/replica.json"
SOUTH_CONSOLE = "/var/log/libvirt/qemu/web-serial0.log"
PROFILE = "cat /proc/$(cat /run/libvirt/qemu/web.pid)/attr/current"
WRITES = """#!/bin/sh
virsh domblkstat "$VMHA_GUEST" vda | grep -q 'wr_req [1-9]'
"""


@pytest.fixture(scope="module")
def cluster(room):
    room.boot("node1", "node3", "nas", spare="8G")
    north, south, server = room.machines
    on_each(room.machines, Machine.wait_booted)
    server.run(SERVER)
    north.run(NORTH)
    south.run(SOUTH)
    cluster = Cluster(room, [north], server)
    cluster.start()
    north.run(UNMASK)
    return cluster


@pytest.fixture(scope="module")
def north(cluster):
    return cluster.any


@pytest.fixture(scope="module")
def south(room, cluster):
    return room.machines[1]


@pytest.fixture(scope="module")
def web(cluster, north):
    xml = guest.definition(DISK).replace("'pty'><log file=", "'file'><source path=")
    web = guest.Web(cluster, xml)
    north.run(f"qemu-img convert -O qcow2 {guest.IMAGE} {DISK}")
    web.create()
    assert web.start() == 0
    return web


def said_at_south(south, word):
    south.until(f"grep -aq 'wrote [0-9]*\\.' {SOUTH_CONSOLE}")
    lines = guest.LINE.findall(south.run(f"cat {SOUTH_CONSOLE}"))
    return [int(count) for said, count in lines if said == word]


def await_cycle(south):
    """Wait until the replica has another moment."""
    query = f'grep -o \'"moment": *"[^"]\\+"\' {RECORD}'
    south.until(f"{query} | grep -vF '{south.until(query)}'")


def test_pairing_starts_the_timers_once_the_example_cluster_is_gone(north, south, web):
    south.run("systemctl start pacemaker")
    south.until("crm_mon --one-shot | grep Online")
    refused = north.call(PAIR)
    assert not refused.ok
    assert NO_CLUSTER in " ".join((refused.stdout + refused.stderr).split())
    south.run(NO_CLUSTER)
    north.run(PAIR)
    for node in (north, south):
        assert node.run(f"systemctl is-active {TIMERS}").split() == ["active"] * 2
        assert node.run(f"systemctl is-enabled {TIMERS}").split() == ["enabled"] * 2


def test_the_timer_sends_while_the_guest_runs(north, south, web):
    for name, value in REPLICA.items():
        north.run(f"crm_resource -r web --meta -p vmha-replica-{name} -v {value}")
    await_cycle(south)
    (shown,) = json.loads(south.run("vmha site status --json"))["replicas"]
    assert shown["state"] == "current"
    assert web.said(north, "found") == [0]
    assert north.denials() == []


def test_a_drill_boots_the_replica(south):
    south.write("/usr/local/sbin/writes", WRITES)
    south.run("chmod +x /usr/local/sbin/writes")
    assert "web: passed" in south.run("vmha site drill --script /usr/local/sbin/writes")
    assert south.denials() == []


def test_the_guest_survives_its_site(north, south, web):
    written = web.said(north, "wrote")[-1]
    await_cycle(south)  # this one may have begun before that write
    await_cycle(south)
    north.run("sync")
    north.cut_power()
    south.run("vmha site failover --all --yes --confirm-off vms")
    (count,) = said_at_south(south, "found")
    assert count >= written
    assert south.run(PROFILE).endswith("(enforce)")
    assert south.denials() == []


def test_the_returned_site_keeps_the_unsent_and_starts_nothing(cluster, north, web):
    north.switch_on()
    north.wait_booted()
    north.run("systemctl start pacemaker")
    north.until("ls /srv/guests/replicas/node3/*/unsent-*/guest.xml")
    cluster.settle()
    assert web.said(north, "found") == [0]


def test_a_failback_loses_nothing(north, south, web):
    south.run("vmha site failback --all --yes")
    assert south.run("virsh list --all --name") == ""
    last = said_at_south(south, "wrote")[-1]
    north.until(f"[ $(grep -ac 'found [0-9]*\\.' {web.console}) -gt 1 ]")
    assert web.said(north, "found") == [0, last]
    assert north.denials() == south.denials() == []
