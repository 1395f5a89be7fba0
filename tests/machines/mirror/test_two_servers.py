"""The manual's two servers, from their set-up to a guest's deletion.

The tests are one story, with real DRBD and LVM. A boot sector stands in for Debian.
"""

import json
import shlex

import pytest
from lab.checkout import guide
from lab.commands import run
from lab.embedded.plan import BMC_OPERATOR, BMC_PASSWORD
from lab.images import bootsector
from lab.machines.cluster import COROSYNC, NODE, Cluster
from lab.machines.machine import Machine
from lab.machines.room import on_each

pytestmark = pytest.mark.long
USER_MODE = True
SETUP_S, MIB = 3000, 1024**2
FOLDER = "/var/lib/libvirt/images/vmha"
SMALL = "--cpu 1 --memory 128 --network none --yes --timeout 300"
SCALED = {"/dev/sdb": "/dev/ubdb", "--disk 40G": f"--disk 16M {SMALL}"}
# Timers, sessions and restarts of libvirtd would take most of these machines' time.
PREPARE = """
    cd /lib/systemd/system
    for unit in vmha-*.timer vmha-alerts.*; do
        ln -sf /dev/null /etc/systemd/system/$unit
    done
    sed -i -E '/_(systemd|motd)/d' /etc/pam.d/common-session /etc/pam.d/sshd
    rm -f /etc/init.d/*
    echo LIBVIRTD_ARGS= >/etc/default/libvirtd
    sed -i 's/usage-count no/usage-count yes/' /etc/drbd.d/global_common.conf
    yes former | head -c 64M | dd of=/dev/ubdb bs=1M seek=1 conv=fsync status=none
    systemctl -q enable --now corosync pacemaker
    # A fenced node must not be back before the other has waited for the long token.
    mkdir /etc/systemd/system/corosync.service.d
    printf '[Service]\\nExecStartPre=sleep 45\\n' >$_/late.conf
    sync"""
# The host's load must not look like a sick node.
NO_HEALTH = """
    { vmha edit --print; echo 'policy: {health: false}'; } | vmha apply - --yes"""
LOOP = "truncate -s 64M /run/disk; losetup /dev/loop5 /run/disk"
USES = {
    "holds data (ext4)": "mkfs.ext4 -q /dev/loop5",
    "holds data:": "echo raw | dd of=/dev/loop5 bs=1k seek=65535 conv=fsync",
    "is in use": "dmsetup create user --table '0 8 linear /dev/loop5 0'",
}


def page():
    """Return the page's commands: setup, create, mirror."""
    title = "Two servers and nothing else"
    text, _ = (
        t for at, _, t in guide.blocks("tutorial/getting-started.md") if at == title
    )
    for written, typed in SCALED.items():
        text = text.replace(written, typed)
    return guide.PLACE.sub("", text).splitlines()


def at_desk(room, line):
    """Run a command on the administrator's machine."""
    words = ("chroot", str(room.programs), "sh", "-c", f"cd /tmp; {line}")
    return run(room.inside(*words), SETUP_S, False)


def read(volume, blocks=""):
    return f"dd if=/dev/vmha/{volume} iflag=direct bs=16k {blocks} status=none"


def on_both(nodes, script):
    """Return what a script prints, which must be the same on both."""
    first, second = on_each(nodes, lambda node: node.run(script))
    assert first == second
    return first


def zeros(nodes, volume):
    """Return the size of a volume that is empty behind its first block."""
    assert on_both(nodes, f"{read(volume, 'skip=1')} | tr -d '\\0' | wc -c") == "0"
    return int(on_both(nodes, f"blockdev --getsize64 /dev/vmha/{volume}"))


def home(nodes, guest="db1"):
    (node,) = (n for n in nodes if guest in n.run("virsh list --name").split())
    return node


def in_sync(nodes):
    return int(on_both(nodes, "grep -c 'Connected.*UpToDate/UpToDate' /proc/drbd"))


@pytest.fixture(scope="module")
def nodes(room):
    room.boot("node1", "node2")
    on_each(room.machines, Machine.wait_booted)
    for node in room.machines:
        room.connect_bmc(node)
    return room.machines


@pytest.mark.parametrize("reason", USES)
def test_a_used_device_is_refused_before_either_node_is_touched(room, nodes, reason):
    nodes[1].run(f"modprobe loop; {LOOP}; {USES[reason]}")
    done = at_desk(room, f"{page()[0]} --mirror /dev/loop5 --yes --json")
    nodes[1].run("dmsetup remove_all; losetup -d /dev/loop5; rm /run/disk")
    (refusal,) = json.loads(done.stdout)["refused"]
    assert refusal["text"].startswith("/dev/loop5 on node2")
    assert reason in refusal["text"]
    nodes[0].run("cmp -n 1M /dev/ubdb /dev/zero; ! test -e /etc/corosync/authkey")


def test_setup_gives_a_cluster_fencing_and_a_volume_group(room, nodes):
    """It finds Corosync configured: pcs needs too long for that here."""
    listed = "".join(NODE.format(n.name, i, n.address) for i, n in enumerate(nodes, 1))
    for node in nodes:
        node.write("/etc/corosync/corosync.conf", COROSYNC.format(nodes=listed, two=1))
    on_each(nodes, lambda node: node.run(PREPARE))
    Cluster(room, nodes).wait_members()
    lines = [f"node{n} 192.0.2.1{n} {BMC_OPERATOR} {BMC_PASSWORD}" for n in (1, 2)]
    at_desk(room, f"umask 077; printf '%s\\n' {shlex.join(lines)} >controllers")
    done = at_desk(room, f"{page()[0]} --controllers controllers --yes")
    on_each(nodes, Machine.hang_up)
    assert done.ok, done
    assert at_desk(room, f"{page()[0]} --dry-run").ok
    assert "usage-count no" in " ".join(
        on_both(nodes, "grep -rh usage-count /etc/drbd.d").split()
    )
    on_both(nodes, "virsh capabilities >/dev/null")
    nodes[0].run(NO_HEALTH)


def test_create_mirrors_a_disk_without_former_data(nodes):
    _, create, mirror = page()
    nodes[0].write("boot.raw", bootsector.image())
    nodes[0].run("qemu-img convert -O qcow2 boot.raw debian.qcow2")
    said = nodes[0].run(create).splitlines()[-1]
    assert said == "db1 runs on node1. Its disk is mirrored to node2: in sync."
    nodes[0].run(mirror)
    assert zeros(nodes, "disk0-db1") == 16 * MIB
    on_both(nodes, f"ls -A {FOLDER}; sha256sum {FOLDER}/db1{{.xml,-seed.iso}}")
    nodes[1].until(f"[ $({read('disk0-db1', 'count=1')} | od -An -j512 -N2 -d) -gt 0 ]")


def test_a_running_guest_gets_a_larger_disk_and_a_new_one(nodes):
    node = home(nodes)
    emulator = node.run("virsh domid db1")
    nodes[1].run("vmha resize db1 --disk vda=+8M --new-disk 8M --yes")
    for number, (disk, mib) in enumerate({"vda": 24, "vdb": 8}.items()):
        assert zeros(nodes, f"disk{number}-db1") == mib * MIB
        assert node.run(f"virsh domblkinfo db1 {disk}").split()[1] == str(mib * MIB)
    assert (node.run("virsh domid db1"), in_sync(nodes)) == (emulator, 2)
    assert "/dev/drbd201" in on_both(nodes, f"cat {FOLDER}/db1.xml")


def test_a_backup_and_a_snapshot_are_made(nodes):
    node = home(nodes)
    on_both(nodes, "mkdir -p /srv/backup; mount -t tmpfs -o size=8G x /srv/backup")
    node.run("crm_resource -r db1 --meta -p vmha-backup-folder -v /srv/backup")
    node.run("vmha backup create db1; vmha backup verify db1")
    assert "copy" in node.run("vmha snapshot create db1 update")
    node.run("vmha snapshot delete db1 update")


def test_the_timer_finds_a_difference(nodes):
    nodes[0].run("vmha mirror verify db1")
    plant = "dd of=/dev/vmha/disk1-db1 bs=4k seek=99 conv=sync,fsync oflag=direct"
    nodes[1].run(f"echo different | {plant}")
    on_both(nodes, "touch -d -1year /etc/drbd.d/*.res; rm /var/lib/vmha/verified-*")
    on_each(nodes, lambda node: node.call("systemctl start vmha-mirror-verify"))
    assert "differ" in nodes[0].call("vmha mirror").stdout


def test_check_names_the_difference_and_keep_repairs_it(nodes):
    assert "vmha mirror" in (said := nodes[0].call("vmha check").stdout)
    assert "differ" in said
    nodes[0].run("vmha mirror keep db1 node1 --yes")
    nodes[0].until("vmha mirror")
    assert zeros(nodes, "disk1-db1")


def test_a_restore_reaches_both_nodes(nodes):
    node = home(nodes)
    node.run("echo later | dd of=/dev/drbd201 bs=4k seek=99 conv=fsync")
    node.run("vmha backup restore db1 --yes; vmha backup confirm db1 --yes")
    assert zeros(nodes, "disk1-db1")
    assert home(nodes)


def test_a_clone_has_its_own_mirror(nodes):
    nodes[0].run("vmha clone db1 db2 --yes")
    assert home(nodes, "db2")
    assert in_sync(nodes) == 4
    assert "/dev/drbd200" not in on_both(nodes, f"cat {FOLDER}/db2.xml")
    nodes[0].run("crm_resource -r db1 --meta -d vmha-backup-folder")
    nodes[0].run("vmha remove db2 --delete-disks --yes --timeout 300")
    assert "db2" not in on_both(nodes, f"ls /dev/vmha /etc/drbd.d {FOLDER}")


def test_the_nodes_ignore_a_volume_group_inside_a_guest(nodes):
    unfiltered = '--config \'devices/global_filter=["a|drbd|","r|.*|"]\''
    home(nodes).run(f"vgcreate {unfiltered} inner /dev/drbd201")
    scan = "vgs --nohints --config devices/scan_lvs=1 --noheadings -o vg_name"
    assert on_both(nodes, scan) == "vmha"
    events = "udevadm trigger --settle /dev/vmha/disk1-db1"
    assert "LVM2" not in nodes[1].run(f"{events}; udevadm info /dev/vmha/disk1-db1")


def test_a_stopped_guest_gets_a_larger_disk(nodes):
    nodes[0].run("vmha stop db1 --yes; vmha resize db1 --disk vda=32M --yes")
    assert zeros(nodes, "disk0-db1") == 32 * MIB
    assert on_both(nodes, "cat /sys/block/drbd200/size") == str(32 * MIB // 512)
    assert on_both(nodes, "grep -c Secondary/Secondary /proc/drbd") == "2"


def test_a_removed_guest_keeps_its_disks_and_comes_back(room, nodes):
    left = at_desk(room, "vmha setup --leave node2 --yes")
    assert (left.code, "mirrored" in left.stderr) == (1, True)
    data = on_both(nodes, f"{read('disk0-db1')} | sha256sum")
    nodes[0].run("vmha remove db1 --yes --wait 300")
    assert "still has the disks" in nodes[0].call(page()[1]).stderr
    assert on_both(nodes, f"{read('disk0-db1')} | sha256sum") == data
    nodes[1].run(f"vmha add {FOLDER}/db1.xml --yes --timeout 300")
    nodes[1].until("crm_resource -r db1 --locate | grep 'running on'")
    assert in_sync(nodes) == 2


def test_a_killed_create_is_repeated_on_the_other_node_with_uefi(nodes):
    nodes[0].run(f"""
        vmha create app --image debian.qcow2 {SMALL} >/dev/null &
        until [ -e /etc/drbd.d/vmha-app.res ]; do kill -0 $!; sleep 1; done
        kill -9 $!""")
    nodes[1].run(f"""
        xorrisofs -quiet -o /srv/installer.iso /etc/hosts
        vmha create app --iso /srv/installer.iso --disk 8M --firmware uefi {SMALL}""")
    assert on_both(nodes, f"{read('disk1-app')} | head -c 44 | tail -c 4") == "_FVH"
    on_both(nodes, "sha256sum /srv/installer.iso")
    assert "create" not in on_both(nodes, f"ls -A {FOLDER}")


def test_the_disks_of_a_removed_guest_are_deleted_later(nodes):
    nodes[0].run("vmha remove db1 --yes --wait 300")
    nodes[0].run("vmha remove db1 --delete-disks --yes")
    assert "db1" not in on_both(nodes, f"ls -A /dev/vmha /etc/drbd.d {FOLDER}")
