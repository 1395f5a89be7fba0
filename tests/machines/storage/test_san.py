"""Shared LVM from its set-up to a guest's deletion: lvmlockd, dlm, iSCSI, multipath.

The tests are one story. The guest writes each count into a block of its own, and says
on its console when that is confirmed.
"""

import json

import pytest
from lab.images import bootsector
from lab.machines.machine import Machine
from lab.machines.room import on_each
from lab.machines.storages import BACKUPS, IMAGE, LVM, SETUP, SMALL, StoragePair
from lab.machines.usermode import OUTSIDE
from machines.mirror.test_two_servers import on_both

pytestmark = pytest.mark.long
USER_MODE = True
MIB = 1024**2
CREATE = f"--storage san {SMALL}"
FIRST = "/dev/san/vmha-disk0-db1"
SECOND = "$(ls /dev/san/vmha-disk[1-9]*-db1)"  # an added disk has a random number
BOOT = "cat /proc/sys/kernel/random/boot_id"
SETTLE = "crm_resource --wait --timeout 800s"
STANDBY = "crm_attribute --node $(uname -n) --name standby"
PROXMOX = "name: mail\nmemory: 128\nostype: l26\nvirtio0: local:1/vm-1-disk-0.raw\n"


def contents(node, volume):
    node.run(f"dd if={volume} of={OUTSIDE}/disk iflag=direct bs=1M conv=fsync")
    return (node.outside / "disk").read_bytes()


def intact(pair):
    """Return the guest's node and the other; no write is lost or was made twice."""
    roles = pair.roles("db1")
    counts = pair.confirmed("db1")
    disk = contents(roles[0], FIRST)
    assert len(counts) == len(set(counts))
    assert [count for count in counts if not bootsector.has_block(disk, count)] == []
    assert b"former" not in disk
    return roles


def boots(pair):
    files = [node.outside / "db1.console" for node in pair.nodes]
    return sum(file.read_bytes().count(b"found") for file in files if file.exists())


def await_group(node):
    node.hang_up()
    node.until("test -e /dev/san/vmha-anchor")
    node.run(SETTLE)


def refusals(pair, option):
    done = pair.at_desk(f"{SETUP} {option} --yes --json")
    return [refusal["text"] for refusal in json.loads(done.stdout)["refused"]]


@pytest.fixture(scope="module")
def pair(room):
    pair = StoragePair(room)
    pair.boot()
    return pair


def test_setup_refuses_one_path_and_a_lun_with_data(pair):
    assert "only one path" in refusals(pair, "--lvm san=/dev/sdb")[0]
    write = f"dd of={pair.array.device} bs=4k count=1 conv=sync,fsync"
    pair.nodes[1].run(f"echo data | {write}")
    texts = refusals(pair, LVM)
    pair.nodes[1].run(f"{write} </dev/zero")
    assert "holds data" in texts[0]
    on_both(pair.nodes, "test ! -e /etc/dlm/vmha-fence")


def test_setup_makes_the_storage_also_with_a_devices_file(pair):
    pair.nodes[1].run("""
        echo devices/use_devicesfile=1 >>/etc/lvm/lvmlocal.conf
        mkdir -p /etc/lvm/devices
        touch /etc/lvm/devices/system.devices""")
    pair.set_up()
    on_each(pair.nodes, await_group)
    assert pair.at_desk(f"{SETUP} {LVM} --dry-run").ok
    assert "tie_break_s" in pair.nodes[0].run("vmha edit --print")


def test_setup_refuses_two_disks_with_the_same_path(pair):
    loop = "modprobe loop; truncate -s 64M /run/disk; losetup /dev/loop5 /run/disk"
    on_both(pair.nodes, loop)
    done = pair.at_desk(f"{SETUP} --lvm local=/dev/loop5 --yes")
    on_both(pair.nodes, "cmp -n 64M /dev/loop5 /dev/zero; losetup -d /dev/loop5")
    assert "does not read what node1 has written" in done.stderr


def test_setup_prepares_a_member_that_lacks_it(pair):
    files = "/etc/dlm/dlm.conf /etc/dlm/vmha-fence /var/lib/vmha/lvm/san"
    pair.nodes[1].run(f"rm {files}")
    done = pair.at_desk(f"{SETUP} --yes")
    assert done.ok, done
    assert "protocol=sctp" in on_both(pair.nodes, f"cat {files}")


def test_a_guest_is_created_and_its_disks_grow_from_the_other_node(pair):
    pair.nodes[0].run(f"vmha create db1 --image {IMAGE} --disk 32M {CREATE}")
    home, other = intact(pair)
    emulator = home.run("virsh domid db1")
    other.run("vmha resize db1 --disk vda=+8M --new-disk 8M --yes")
    assert on_both(pair.nodes, f"blockdev --getsize64 {FIRST}") == str(40 * MIB)
    assert home.run("virsh domblkinfo db1 vda").split()[1] == str(40 * MIB)
    assert contents(home, SECOND) == bytes(8 * MIB)
    assert intact(pair)[0].run("virsh domid db1") == emulator


def test_standby_moves_the_guest_live_and_ends_a_copy_without_fencing(pair):
    home, other = intact(pair)
    before = (boots(pair), home.run(BOOT))
    home.run(f"setsid sleep 9999 <{SECOND} >/dev/null 2>&1 &")
    home.run(f"{STANDBY} --update on")
    home.until("! pidof dlm_controld")
    assert intact(pair) == [other, home]
    home.run(f"{STANDBY} --delete")
    await_group(home)
    assert contents(home, SECOND) == bytes(8 * MIB)
    assert (boots(pair), home.run(BOOT)) == before


def test_the_nodes_ignore_a_volume_group_inside_a_guest(pair):
    first = pair.nodes[0]
    inside = "--config 'devices/scan_lvs=1 global/use_lvmlockd=0'"
    first.run(f"vgcreate {inside} inner {SECOND}")
    seen = first.run(f"udevadm trigger --settle {SECOND}; udevadm info {SECOND}; vgs")
    first.run(f"blkdiscard --force --zeroout {SECOND}")
    assert "LVM2_member" not in seen
    assert "inner" not in seen


def test_a_killed_create_is_repeated_on_the_other_node_with_uefi(pair):
    first, second = pair.nodes
    first.run(f"""
        vmha create app --image {IMAGE} --disk 64M {CREATE} >/dev/null &
        until [ -e /dev/san/vmha-disk0-app ]; do kill -0 $!; sleep 0.5; done
        kill -9 $!""")
    second.run(f"vmha create app --image {IMAGE} --disk 8M --firmware uefi {CREATE}")
    variables = contents(first, "/dev/san/vmha-disk1-app")
    first.run("vmha power-off app --yes; vmha remove app --delete-disks --yes")
    assert (len(variables), variables[40:44]) == (528 * 1024, b"_FVH")
    assert "-app" not in on_both(pair.nodes, "ls /dev/san; lvs san -o name")


def test_a_clone_and_an_import_come_and_go_without_a_restart_of_others(pair):
    node, _ = intact(pair)
    before = boots(pair)
    node.run(f"crm_resource -r db1 --meta -p vmha-backup-folder -v {BACKUPS}")
    node.write("1.conf", PROXMOX)
    node.run(f"cp {IMAGE} vm-1-disk-0.raw; truncate -s 8M vm-1-disk-0.raw")
    imports = "create mail --from 1.conf --storage san --timeout 600"
    for name, command in {"db2": "clone db1 db2", "mail": imports}.items():
        node.run(f"vmha {command} --yes")
        home, _ = pair.roles(name)
        assert f"/dev/san/vmha-disk0-{name}" in home.run(f"virsh domblklist {name}")
        node.run(f"vmha remove {name} --delete-disks --yes --timeout 300")
    assert boots(pair) == before


def test_a_lost_path_restarts_nothing(pair):
    home, other = intact(pair)
    before = boots(pair)
    with pair.array.cut(home, paths=1):
        pair.array.await_paths(home, 1)
        assert intact(pair) == [home, other]
    pair.array.await_paths(home, 2)
    assert boots(pair) == before


def test_a_node_without_the_lun_leaves_without_fencing(pair):
    _, other = intact(pair)
    boot = other.run(BOOT)
    with pair.array.cut(other):
        pair.array.await_paths(other, 0)
        other.run(f"{STANDBY} --update on")
        other.until("! pidof dlm_controld")
    pair.array.await_paths(other, 2)
    other.run(f"{STANDBY} --delete")
    await_group(other)
    assert other.run(BOOT) == boot


def test_the_guest_survives_its_node_and_a_volume_that_was_not_active(pair):
    home, other = intact(pair)
    other.run(f"lvchange --activate n {SECOND}")
    home.cut_power()
    assert intact(pair) == [other, home]
    await_group(home)


def test_the_guests_node_wins_a_split_and_dlm_fences_nobody_itself(pair):
    home, other = intact(pair)
    boot = home.run(BOOT)
    home.run("stonith_admin --history '*' --cleanup")
    other.isolate()
    home.until(f"stonith_admin --history {other.name} | grep successful")
    other.isolate(is_isolated=False)
    await_group(other)
    assert "stonith-api" not in home.run("stonith_admin --history '*' --verbose")
    assert (intact(pair), home.run(BOOT)) == ([home, other], boot)


def test_the_guest_leaves_a_node_that_has_lost_all_paths(pair):
    home, other = intact(pair)
    with pair.array.cut(home):
        other.until("virsh domid db1")
        assert intact(pair) == [other, home]
    on_each(pair.nodes, Machine.hang_up)
    pair.array.await_paths(home, 2)
    await_group(home)


def test_a_backup_is_restored_in_place(pair):
    home, other = intact(pair)
    home.run("vmha backup create db1")
    home.run(f"echo later | dd of={SECOND} bs=4k seek=99 conv=fsync")
    other.run("vmha backup restore db1 --yes; vmha backup confirm db1 --yes")
    assert contents(pair.roles("db1")[0], SECOND) == bytes(8 * MIB)


def test_the_group_stays_active_without_guests(pair):
    node = pair.nodes[0]
    node.run("vmha remove db1 --yes --wait 300; vmha remove db1 --delete-disks --yes")
    assert on_both(pair.nodes, "ls /dev/san") == "vmha-anchor"
    node.run("crm_resource --force-check --resource vmha-vg-san")
