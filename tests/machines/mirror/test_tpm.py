"""A guest counts in its TPM, through its whole life on real DRBD and on shared LVM.

The tests are one story for each storage.
"""

import shlex

import pytest
from lab.images import tpm_counter
from lab.machines.cluster import Cluster
from lab.machines.machine import COMMAND_S
from lab.machines.storages import BACKUPS, SMALL, StoragePair
from lab.waiting import until

pytestmark = pytest.mark.long
USER_MODE = True
SAVER = "$(pgrep -f 'tpm[.]saver')"
VOLUME = (
    "grep -A1 urn:vmha:tpm $(crm_resource -r win -g config) | grep -o '/dev/[^\"]*'"
)
REMOVE = "vmha remove {} --delete-disks --yes --timeout 600"


@pytest.fixture(scope="module")
def pair(room):
    pair = StoragePair(room)
    pair.boot()
    pair.set_up()
    return pair


@pytest.fixture(scope="module", params=["mirror", "san"])
def storage(pair, request):
    node = pair.nodes[0]
    node.write("counter.raw", tpm_counter.image())
    source = f"--image counter.raw --disk 4M --tpm yes --storage {request.param}"
    node.run(f"vmha create win {source} {SMALL}")
    folder = f"{BACKUPS}/{request.param}"
    node.run(
        f"mkdir {folder}; crm_resource -r win -m -p vmha-backup-folder -v {folder}"
    )
    return request.param


def counts(node, guest="win"):
    done = node.call(shlex.join(["virsh", *tpm_counter.question(guest)]))
    return tpm_counter.counts(done.stdout) if done.ok else tpm_counter.Counts(0, 0)


def counting(*nodes, guest="win"):
    """Wait for new counts; return the guest's node, then the others."""
    before = {node: counts(node, guest).confirmed for node in nodes}

    def is_home(node):
        return counts(node, guest).confirmed > before[node] + 1

    until(COMMAND_S, lambda: any(map(is_home, nodes)), f"{guest} does not count")
    return sorted(nodes, key=is_home, reverse=True)


def found(pair, guest="win"):
    return counts(counting(*pair.nodes, guest=guest)[0], guest).found


def test_it_migrates_live_and_back_and_survives_a_stop(pair, storage):
    home, other = counting(*pair.nodes)
    for target in (other, home):
        home.run(f"vmha move win {target.name} --yes")
        counting(target)
        assert counts(target).found == 0
        assert "/system.slice/run-" in target.run(f"cat /proc/{SAVER}/cgroup")
    confirmed = counts(home).confirmed
    home.run("vmha stop win --yes")
    for node in pair.nodes:
        assert node.run(f"echo {SAVER}; ls /var/lib/libvirt/swtpm") == ""
    home.run("vmha start win")
    assert found(pair) >= confirmed


def test_a_lost_state_keeps_it_down_until_a_restore(pair, storage):
    home, _ = counting(*pair.nodes)
    before = counts(home).confirmed
    home.run("vmha backup create win")
    after = counts(home).confirmed
    home.run(f"kill -9 {SAVER}")
    home.until("crm_mon -1 | grep 'its TPM is off'")
    home.run(f"dd if=/dev/zero of=$({VOLUME}) bs=1M count=1 oflag=direct,dsync")
    home.run("vmha stop win --yes")
    assert "no intact TPM state" in str(home.call("vmha start win"))
    home.run("vmha backup restore win --yes; vmha start win")
    assert before <= found(pair) <= after + 1
    home.run("vmha backup confirm win --yes")


def test_a_clone_has_a_new_tpm(pair, storage):
    pair.nodes[0].run("vmha clone win twin --yes")
    assert found(pair, "twin") == 0
    pair.nodes[0].run(REMOVE.format("twin"))


def test_lost_volumes_are_restored_from_a_backup_of_the_stopped_guest(pair, storage):
    home, _ = counting(*pair.nodes)
    confirmed = counts(home).confirmed
    home.run("vmha stop win --yes; vmha backup create win")
    for node in pair.nodes:
        if storage == "mirror":
            node.run("drbdsetup down vmha-win; lvremove -y /dev/vmha/*-win")
        else:
            node.run("lvchange -an /dev/san/*-win")
    if storage == "san":
        home.run("lvremove -y -S 'lv_name=~-win$' san")
    home.run("vmha backup restore win --yes; vmha start win")
    assert found(pair) >= confirmed


def test_its_node_loses_power_right_after_a_change(pair, storage):
    home, other = counting(*pair.nodes)
    confirmed = counts(home).confirmed
    home.cut_power()
    counting(other)
    assert counts(other).found >= confirmed
    Cluster(pair.room, pair.nodes).bring_back(home)
    other.until("vmha mirror")


def test_it_keeps_its_tpm_under_a_new_name_until_it_is_deleted(pair, storage):
    home, _ = counting(*pair.nodes)
    confirmed = counts(home).confirmed
    device = home.run(VOLUME)
    home.run("vmha stop win --yes; vmha rename win desk --yes; vmha start desk")
    assert found(pair, "desk") >= confirmed
    home.run(f"{REMOVE.format('desk')}; test ! -e {device}")


def test_the_hardware_of_windows_starts_on_a_mirror(pair):
    node = pair.nodes[0]
    node.run(f"""
        xorrisofs -quiet -o /srv/installer.iso /etc/hosts
        vmha create eleven --iso /srv/installer.iso --os windows --disk 4M \\
            --storage mirror --node node1 {SMALL}""")
    assert "secure='yes'" in node.run(f"kill -0 {SAVER}; virsh dumpxml eleven")
    node.run(f"vmha mirror; vmha power-off eleven --yes; {REMOVE.format('eleven')}")
