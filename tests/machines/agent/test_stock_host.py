"""One machine as Debian ships it: KVM, AppArmor, systemd, and QEMU as its own user."""

import pytest
from lab.machines import guest
from lab.machines.cluster import Cluster
from lab.machines.machine import COMMAND_S
from lab.waiting import until

pytestmark = pytest.mark.long
DISK = "/srv/guests/web.qcow2"
QEMU = "$(pgrep -f '^[^ ]*qemu-system.*guest=web,')"
# A drill's script: it passes when the copy has booted and written to its disk.
LOOK = """#!/bin/sh -e
grep -q '^wrote' /var/log/libvirt/qemu/*console0.log
cd /proc/$(pgrep -f "^[^ ]*qemu-system.*$VMHA_UUID")
{ stat -c %U .; grep CapPrm status; cat attr/current; } >/run/seen
"""
# /dev/watchdog is the chipset's, and QEMU 7.2 does not let that one reset the machine.
STARVE = """
    modprobe softdog
    device=$(grep -lx 'Software Watchdog' /sys/class/watchdog/*/identity | cut -d/ -f5)
    systemd-run -q sh -c "echo RESET | sbd -w /dev/$device -1 10 test-watchdog"
"""
SECOND_DISK = """<disk type='file' device='disk'>
      <driver name='qemu' type='qcow2' cache='none'/>
      <source file='/srv/guests/second.qcow2'/><target dev='vdb' bus='virtio'/>
    </disk>"""
# AppArmor sees the same devices in a local volume group, which needs no dlm.
SAN = """
    modprobe -a loop dm_mod
    truncate -s 128M /srv/lun
    vgcreate --physicalextentsize 16k san $(losetup --find --show /srv/lun)
    lvcreate --yes --size 1m --name vmha-anchor san
    crm_attribute --name vmha-storage-san --update lvm:san
    cibadmin --create --scope resources --xml-text '<clone id="vmha-vg-san-clone">
        <primitive id="vmha-vg-san" class="ocf" provider="heartbeat" type="Dummy"/>
    </clone>'
"""


@pytest.fixture(scope="module")
def node(room):
    room.boot("node1", spare="8G")
    (machine,) = room.machines
    machine.wait_booted()
    return machine


@pytest.fixture(scope="module")
def web(room, node):
    cluster = Cluster(room, [node])
    cluster.start()
    web = guest.Web(cluster, guest.definition(DISK))
    node.run(f"""
        mkdir /srv/guests /srv/backup
        mkfs.ext4 -q /dev/vdb
        mount /dev/vdb /srv/backup
        qemu-img convert -O qcow2 {guest.IMAGE} {DISK}""")
    web.create()
    assert web.start() == 0
    return web


def test_the_guest_runs_with_kvm_as_the_packaged_user_under_apparmor(node, web):
    assert (
        node.run("dpkg --verify libvirt-daemon-system libvirt-daemon-config-network")
        == ""
    )
    assert node.run(f"stat -c %U /proc/{QEMU}") == "libvirt-qemu"
    profile = node.run(f"cat /proc/{QEMU}/attr/current")
    assert profile.startswith("libvirt-")
    assert profile.endswith("(enforce)")
    assert "anon_inode:kvm-vcpu" in node.run(f"ls -l /proc/{QEMU}/fd")
    assert node.run(f"cat /proc/{QEMU}/cgroup").startswith("0::/machine")


def test_the_guest_is_backed_up_and_restored(node, web):
    web.back_up_and_restore()
    assert node.denials() == []


def test_a_task_runs_as_a_unit_and_is_followed_to_its_result(node, web):
    task = node.run("vmha snapshot list web --detach").split()[-1]
    assert node.run(f"vmha tasks {task}").endswith("has ended: ok.")
    node.until(f"journalctl -q -u vmha-task-{task.split(':')[1]} | grep .")


def test_the_timers_services_work_under_systemd(node, web):
    before = node.run("ls /srv/backup/web").split()
    node.run("crm_resource -r web --meta -p vmha-backup-every-h -v 1")
    node.run("date --set '+2 hours'")
    for service in ("backup", "ledger", "offsite", "snapshots"):
        node.run(f"systemctl start vmha-{service}.service")
    assert set(node.run("ls /srv/backup/web").split()) > set(before)
    assert node.run("systemctl show --value -p NRestarts vmha-alerts") == "0"
    assert node.denials() == []


def test_a_drill_boots_the_copy_without_privileges(node, web):
    node.write("/usr/local/sbin/look", LOOK)
    node.run("chmod +x /usr/local/sbin/look")
    node.run("vmha backup drill web --script /usr/local/sbin/look")
    user, capabilities, profile = node.run("cat /run/seen").splitlines()
    assert user == "libvirt-qemu"
    assert int(capabilities.split()[1], 16) == 0
    assert profile.endswith("(enforce)")
    assert node.denials() == []


def test_a_snapshot_is_made_and_reverted_to(node, web):
    web.goes_back(
        "vmha snapshot create web before", "vmha snapshot revert web before --yes"
    )
    assert node.denials() == []


def test_a_stop_shuts_the_guest_down(node, web):
    web.stop()
    assert node.run(f"tail -n 1 {web.console}") == "power button."
    assert node.run("virsh list --all --name") == ""
    assert node.denials() == []


def test_two_disks_are_restored_live_and_then_move_to_devices(node, web):
    web.stop()
    node.run(SAN)
    # New images, backups and console: the other tests leave snapshots and boots.
    node.run(f"""
        rm {web.console}
        qemu-img convert -O qcow2 {guest.IMAGE} /srv/guests/first.qcow2
        qemu-img convert -O qcow2 {guest.IMAGE} /srv/guests/second.qcow2
        mkdir /srv/backup/live
        crm_resource -r web --meta -p vmha-backup-folder -v /srv/backup/live
        crm_resource -r web --meta -p vmha-backup-every-h -v 4""")
    xml = guest.definition("/srv/guests/first.qcow2")
    node.write(web.config, xml.replace("</disk>", f"</disk>{SECOND_DISK}"))
    web.start()

    web.goes_back("vmha backup create web", "vmha backup restore web --live --yes")
    qemu = node.run(f"echo /proc/{QEMU}")
    assert node.run(f"tr '\\0' ' ' <{qemu}/cmdline").count('"driver":"nbd"') == 2
    node.run("vmha backup confirm web --yes")
    assert node.denials() == []

    assert "AppArmor" not in node.run("vmha move web --storage san --yes 2>&1")
    node.run("crm_resource --wait --timeout 800s")
    web.wait_written(node, web.said(node, "wrote")[-1])
    profile, mode = node.run(f"cat {qemu}/attr/current").split()  # the same process
    assert mode == "(enforce)"
    rules = node.run(f"cat /etc/apparmor.d/libvirt/{profile}.files")
    for volume in ("/dev/san/vmha-disk0-web", "/dev/san/vmha-disk1-web"):
        assert volume in node.run("virsh domblklist web")
        device = node.run(f"realpath {volume}")
        assert f'"{device}" rwk,' in rules
    node.run(f"cmp {guest.IMAGE} /dev/san/vmha-disk1-web")
    web.stop()
    assert node.denials() == []


def test_the_software_watchdog_resets_a_machine_that_does_not_feed_it(node):
    boot = node.run("cat /proc/sys/kernel/random/boot_id")
    node.run(STARVE)
    node.hang_up()
    until(COMMAND_S, lambda: "softdog: Initiating" in node.console(), "no reset")
    node.wait_booted()
    assert node.run("cat /proc/sys/kernel/random/boot_id") != boot
