"""Two guests count in their TPMs through their whole life: on DRBD, and on shared LVM.

The tests are one story. The guests share its migrations, stops, starts and power cut.
"""

import shlex

import pytest
from lab.images import tpm_counter
from lab.machines.machine import COMMAND_S
from lab.machines.storages import BACKUPS, SMALL, StoragePair
from lab.waiting import until
from machines.storage.test_san import SETTLE, await_group

pytestmark = pytest.mark.long
USER_MODE = True
GUESTS = {"on-mirror": "mirror", "on-san": "san"}
BOTH = " ".join(GUESTS)
SAVERS = "$(pgrep -f 'tpm[.]saver')"
VOLUME = "grep -A1 urn:vmha:tpm $(crm_resource -r {} -g config) | grep -o '/dev/[^\"]*'"
REMOVE = f"{SETTLE}; vmha remove {{}} --delete-disks --yes --timeout 600"


@pytest.fixture(scope="module")
def pair(room):
    pair = StoragePair(room)
    pair.boot()
    pair.set_up()
    node = pair.nodes[0]
    node.write("counter.raw", tpm_counter.image())
    for guest, storage in GUESTS.items():
        node.run(f"""
            vmha create {guest} --image counter.raw --disk 4M --tpm yes \\
                --storage {storage} --node node1 {SMALL}
            crm_resource -r {guest} --meta -p vmha-backup-folder -v {BACKUPS}""")
    return pair


def counts(node, guest):
    question = shlex.join(["virsh", *tpm_counter.question(guest)])
    return tpm_counter.counts(node.run(question))


def advanced(node, guest):
    """Wait until the TPM confirms another write on this node."""
    before = counts(node, guest).confirmed

    def has_counted():
        return counts(node, guest).confirmed > before

    until(COMMAND_S, has_counted, f"{guest} does not count on {node.name}")
    return counts(node, guest)


def home(pair, guest):
    (node,) = (node for node in pair.nodes if node.call(has_emulator(guest)).ok)
    return node


def has_emulator(guest):
    return f"test -e /run/libvirt/qemu/{guest}.pid"


def counted(pair, guest):
    return advanced(home(pair, guest), guest)


def test_they_migrate_live_and_back(pair):
    first, second = pair.nodes
    for guest in GUESTS:
        advanced(first, guest)  # a restart would find a count from now on
    for target in (second, first):
        first.run(f"vmha move {BOTH} --to {target.name} --yes")
        for guest in GUESTS:
            assert advanced(target, guest).found == 0, guest
        groups = target.run(f"for pid in {SAVERS}; do grep ^0: /proc/$pid/cgroup; done")
        assert groups.count("/system.slice/run-") == len(GUESTS)


def test_their_node_loses_power_right_after_a_change(pair):
    first, second = pair.nodes
    confirmed = {guest: advanced(first, guest).confirmed for guest in GUESTS}
    first.cut_power()
    for guest in GUESTS:
        second.until(f"{has_emulator(guest)} && virsh domstate {guest} | grep running")
        assert advanced(second, guest).found >= confirmed[guest], guest
    await_group(first)
    first.until("vmha mirror")
    first.run(SETTLE)


@pytest.mark.parametrize("guest", GUESTS)
def test_a_clone_has_a_new_tpm(pair, guest):
    twin = f"twin-{GUESTS[guest]}"
    pair.nodes[0].run(f"vmha clone {guest} {twin} --yes")
    assert counted(pair, twin).found == 0
    pair.nodes[0].run(REMOVE.format(twin))


def test_a_lost_state_keeps_them_down_until_a_restore(pair):
    backed_up = {}
    for guest in GUESTS:
        node = home(pair, guest)
        before = advanced(node, guest).confirmed
        node.run(f"vmha backup create {guest}")
        backed_up[guest] = range(before, counts(node, guest).confirmed + 2)
        device = node.run(VOLUME.format(guest))
        node.run(f"kill -9 $(pgrep -f 'tpm[.]saver.* {device} ')")
        node.until(f"crm_mon -1 | grep 'its TPM is off.* {guest}'")
        node.run(f"dd if=/dev/zero of={device} bs=1M count=1 oflag=direct,dsync")
    first = pair.nodes[0]
    first.run(f"vmha stop {BOTH} --yes")
    for guest in GUESTS:
        refusal = first.call(f"vmha start {guest} --yes")
        assert not refusal.ok
        words = f"{refusal.stdout} {refusal.stderr}".split()
        assert "no intact TPM state" in " ".join(words)
        first.run(f"{SETTLE}; vmha backup restore {guest} --yes")
    first.run(f"vmha start {BOTH} --yes")
    for guest in GUESTS:
        assert counted(pair, guest).found in backed_up[guest], guest
        first.run(f"vmha backup confirm {guest} --yes")


def test_the_counts_survive_a_stop_a_restore_of_lost_volumes_and_a_rename(pair):
    first = pair.nodes[0]
    confirmed = {guest: counted(pair, guest).confirmed for guest in GUESTS}
    first.run(f"vmha stop {BOTH} --yes")
    for node in pair.nodes:
        assert node.run(f"echo {SAVERS}; ls /var/lib/libvirt/swtpm") == ""
    for guest in GUESTS:
        first.run(f"vmha backup create {guest}")
    for node in pair.nodes:
        node.run("""
            drbdsetup down vmha-on-mirror
            lvremove -y /dev/vmha/*-on-mirror
            lvchange -an /dev/san/*-on-san""")
    first.run("lvremove -y -S 'lv_name=~-on-san$' san")
    for guest in GUESTS:
        first.run(f"vmha backup restore {guest} --yes")
    first.run(f"vmha stop {BOTH} --yes")
    for guest in GUESTS:
        first.run(f"vmha backup confirm {guest} --yes")
        first.run(f"vmha rename {guest} new-{guest} --yes")
    first.run("vmha start new-on-mirror new-on-san --yes")
    for guest in GUESTS:
        assert counted(pair, f"new-{guest}").found >= confirmed[guest], guest


@pytest.mark.parametrize("guest", [f"new-{guest}" for guest in GUESTS])
def test_the_volume_is_deleted_with_its_guest(pair, guest):
    node = pair.nodes[0]
    device = node.run(VOLUME.format(guest))
    node.run(f"test -b {device}; {REMOVE.format(guest)}; test ! -e {device}")


def test_the_hardware_of_windows_starts_on_a_mirror(pair):
    node = pair.nodes[0]
    node.run(f"""
        xorrisofs -quiet -o /srv/installer.iso /etc/hosts
        vmha create eleven --iso /srv/installer.iso --os windows --disk 4M \\
            --storage mirror --node node1 {SMALL}""")
    device = node.run(VOLUME.format("eleven"))
    node.run(f"pgrep -f 'tpm[.]saver.* {device} '")
    assert "secure='yes'" in node.run("virsh dumpxml eleven")
    node.run(f"vmha mirror; vmha power-off eleven --yes; {REMOVE.format('eleven')}")
