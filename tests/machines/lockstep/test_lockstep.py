"""Lockstep between two machines: KVM, Debian's QEMU as its own user, AppArmor, NFS."""

import secrets

import pytest
from lab.lockstep import guest
from lab.lockstep.client import Client
from lab.lockstep.witness import Witness
from lab.machines.cluster import Cluster
from lab.machines.disk import NETWORK, mac
from lab.machines.room import on_each

from vmha.agents.lockstep.parameters import CLONE_META
from vmha.agents.lockstep.published import SECONDARY

pytestmark = pytest.mark.long

FOLDER = "/srv/guests"
ADDRESS = f"{NETWORK}.100"
CONSOLE = "/var/log/libvirt/qemu/ledger.console"
QEMU = "/proc/$(cat /run/libvirt/qemu/ledger.pid)"
ANSWERS_S = 200
SERVER = f"""
    mkdir -p /srv/export
    echo '/srv/export {NETWORK}.0/24(rw,no_root_squash,no_subtree_check)' >/etc/exports
    systemctl start nfs-server
"""
# The bridge gets the machine's address, since it has its hardware address.
BRIDGE = """
    cd /etc/systemd/network
    printf '[NetDev]\\nName=br0\\nKind=bridge\\nMACAddress={}\\n' >br0.netdev
    printf '[Match]\\nName=eth0\\n[Network]\\nBridge=br0\\n' >eth0.network
    networkctl reload
"""
# A guest that polls would take the only processor. An idle libvirtd would end, and here
# it starts more slowly than the agent waits.
NODE = f"""
    echo 0 >/sys/module/kvm/parameters/halt_poll_ns
    systemd-run -q virsh event --event reboot --loop
    virsh version
    mkdir -p {FOLDER}
    mount -o vers=4.2,hard nas:/srv/export {FOLDER}
"""
RESOURCE = (
    f"pcs resource create ledger ocf:vmha:LockstepMachine config={FOLDER}/guest.xml",
    "migration_transport=ssh detection_time=60 settle_time=60",
    *(f"op {name} timeout=600s" for name in ("start", "stop", "promote", "demote")),
    "op notify timeout=300s",
    "op monitor role=Promoted interval=2s timeout=300s",
    "op monitor role=Unpromoted interval=3s timeout=300s",
    "clone",
    *map("=".join, CLONE_META.items()),
)


@pytest.fixture(scope="module")
def cluster(room, tmp_path_factory):
    room.boot("node1", "node2", "nas", has_real_clock=True)
    *nodes, server = room.machines
    server.wait_booted()
    server.run(SERVER)
    files = tmp_path_factory.mktemp("lockstep") / "guest"
    guest.install(files)
    for name in ("vmlinuz", "initrd.img"):
        server.write(f"/srv/export/{name}", (files / name).read_bytes())
    server.run(f"truncate -s {guest.DISK_BYTES} /srv/export/disk.raw")
    server.write("/srv/export/guest.xml", guest.xml(FOLDER, CONSOLE, True, ADDRESS))
    key = secrets.token_bytes(256)

    def prepare(node):
        node.wait_booted()
        node.run(BRIDGE.format(mac(node.name)))
        node.run("install -m 400 /dev/null /etc/corosync/authkey")
        node.write("/etc/corosync/authkey", key)
        node.run(NODE)

    on_each(nodes, prepare)
    cluster = Cluster(room, nodes, server)
    cluster.start()
    cluster.pcs(" ".join(RESOURCE))
    return cluster


@pytest.fixture(scope="module")
def client(room, cluster):
    await_lockstep(cluster)
    with Client(room.network, ADDRESS) as client:
        client.await_answers(ANSWERS_S)
        yield client


def await_lockstep(cluster, secondary=""):
    """Return primary and secondary, once Pacemaker knows both as such."""
    query = "attrd_updater --query --all --name"
    line = cluster.any.until(
        f"{query} vmha-lockstep-ledger | grep 'value=.lockstep .*{secondary}'"
    )
    cluster.any.until(f"{query} master-ledger | grep {SECONDARY}")
    (primary,) = (node for node in cluster.nodes if f'host="{node.name}"' in line)
    return primary, cluster.other(primary)


def test_both_halves_are_stock_qemus_with_kvm_under_apparmor(room, cluster, client):
    for node in await_lockstep(cluster):
        assert node.run(f"readlink {QEMU}/exe") == "/usr/bin/qemu-system-x86_64"
        assert "LD_PRELOAD" not in node.run(f"cat {QEMU}/environ")
        assert "anon_inode:kvm-vcpu" in node.run(f"ls -l {QEMU}/fd")
        assert node.run(f"stat -c %U {QEMU}") == "libvirt-qemu"
        assert node.run(f"cat {QEMU}/attr/current").endswith("(enforce)")
        assert node.denials() == []


def test_the_connection_outlives_its_qemu_and_then_its_node(room, cluster, client):
    first, second = await_lockstep(cluster)
    with Witness(room.network, "switch", ADDRESS) as witness:
        client.await_answers(ANSWERS_S)
        first.run("kill -9 $(cat /run/libvirt/qemu/ledger.pid)")
        client.await_answers(ANSWERS_S)
        assert client.connections == 1
        assert await_lockstep(cluster, first.name) == (second, first)
        assert second.denials() == []
        client.await_answers(ANSWERS_S)
        second.cut_power()
        client.await_answers(ANSWERS_S)
    assert client.connections == 1
    assert witness.speakers == [first.name, second.name, first.name]
    history = first.run(f"stonith_admin --history {second.name} --output-as xml")
    assert 'status="success"' in history
    assert first.denials() == []
    confirmed = list(client.values)
    dump = f"od -An -v -tu8 -w512 -N {512 * len(confirmed)} /srv/export/disk.raw"
    sectors = cluster.server.run(f"{dump} | cut -c-21")
    assert list(map(int, sectors.split())) == confirmed
