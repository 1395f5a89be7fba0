"""A mirrored guest loses no confirmed write and never has two writers, whatever fails.

One pair serves all tests. Each begins and ends with a protected guest that writes.
"""

import pytest
from lab.machines.cluster import Cluster
from lab.machines.machine import Machine
from lab.machines.mirrored import MINOR, RECOVERS_S, MirroredWeb
from lab.machines.room import on_each
from lab.waiting import until

pytestmark = pytest.mark.long
USER_MODE = True

KEEPER = "$(pgrep -f '^[^ ]*python3 .*Mirror keep$')"
HANDLER = "pgrep -f '^[^ ]*python3 .*Mirror {} web$'"
DISK = "vmha-disk0--web"
# A cleanup would restart a guest that has migrated before: see decision 0030.
CLEAN_UP = "crm_resource --wait --timeout 400s; crm_resource --refresh --resource"


@pytest.fixture(scope="module")
def web(room):
    room.boot("node1", "node2")
    on_each(room.machines, Machine.wait_booted)
    guest = MirroredWeb(Cluster(room, room.machines))
    guest.set_up()
    return guest


@pytest.fixture
def nodes(web):
    """The guest's node and the other one. A node's return must restart nothing."""
    home = web.writer()
    yield home, web.cluster.other(home)
    boots = web.boots
    for node in web.cluster.nodes:
        if not node.is_on():
            node.hang_up()
            web.cluster.bring_back(node)
    web.is_whole()
    assert web.boots == boots


@pytest.fixture
def no_restart(web):
    boots = web.boots
    yield
    assert web.boots == boots


def return_alone(web, node):
    node.switch_on()
    node.wait_booted()
    web.cluster.join(node)
    node.until("crm_mon -1 | grep 'WITHOUT quorum'")
    node.run(f"vmha unblock --off {web.cluster.other(node).name} --yes")


def test_it_migrates_there_and_back_twice(web, no_restart, nodes):
    for _ in range(4):
        web.migrate()
        assert web.writer().run("cat /proc/drbd").count("ro:Primary/Secondary") == 2


def test_a_restart_of_the_clone_leaves_the_guest_alone(web, no_restart, nodes):
    for node in nodes:
        node.run(f"kill -9 {KEEPER}")
    for node in nodes:
        node.until(f'[ -n "{KEEPER}" ]')
    nodes[0].run(f"{CLEAN_UP} vmha-mirror-clone")


def test_without_the_link_it_continues_once_the_peer_is_outdated(
    web, no_restart, nodes
):
    home, other = nodes
    with web.cut():
        assert web.writer() is home
        assert other.run("drbdadm dstate vmha-web").count("Outdated/") == 2
        web.shows("degraded", {home: "alone", other: "outdated"})


def test_it_is_frozen_without_proof_even_if_the_handler_dies(web, no_restart, nodes):
    home, other = nodes
    maintenance = f"crm_attribute --node {other.name} --name maintenance"
    other.run(f"{maintenance} --update true; kill -STOP {KEEPER}")
    with web.cut():
        handler = home.until(HANDLER.format("fence-peer"))
        confirmed = web.confirmed()
        home.run(f"kill -9 {handler}")
        home.until(HANDLER.format("resume"))
        web.shows("frozen", {home: "frozen", other: "in-sync"})
        assert web.confirmed() == confirmed
        other.run(f"kill -CONT {KEEPER}")
        assert web.writer() is home
    other.run(f"{maintenance} --delete")


@pytest.mark.parametrize("side", [0, 1], ids=["primary", "secondary"])
def test_a_disk_fails(web, no_restart, nodes, side):
    broken, sound = nodes[side], nodes[1 - side]
    table = broken.run(f"dmsetup table {DISK}")
    broken.run(f"dmsetup wipe_table {DISK}")
    web.shows("disk-failed", {broken: "diskless", sound: "peer-diskless"})
    assert web.writer() is nodes[0]
    broken.run(f"dmsetup load {DISK} --table '{table}'; dmsetup resume {DISK}")
    sound.run(f"vmha mirror rebuild {broken.name} --yes")


def test_the_link_is_cut_between_two_primaries(web, nodes):
    with web.migrating(nodes[0]), web.cut():
        boots = web.boots
        until(RECOVERS_S, lambda: web.boots > boots, "it is not started again")
        home = web.writer()
        web.shows("degraded", {home: "alone", web.cluster.other(home): "outdated"})
    home.run(f"{CLEAN_UP} web")


def test_rolling_maintenance_restarts_nothing(web, no_restart, nodes):
    home, other = nodes
    is_down = "! grep cs: /proc/drbd"
    home.run(f"vmha maintain {home.name} {other.name} --uncovered --yes -- '{is_down}'")


def test_its_node_loses_power(web, nodes):
    home, other = nodes
    home.cut_power()
    assert web.writer() is other
    web.shows("degraded", {other: "alone"})


def test_all_links_are_cut(web, nodes):
    home, other = nodes
    delay = f"crm_resource --resource fence-{other.name}"
    home.run(f"{delay} -p pcmk_delay_base -v 30s; crm_resource --wait")
    home.isolate()  # it loses the race, so whatever it still writes would be lost
    assert web.writer() is other
    assert not home.is_on()
    home.isolate(False)
    web.shows("degraded", {other: "alone"})
    other.run(f"{delay} -d pcmk_delay_base")


@pytest.mark.parametrize("side", [0, 1], ids=["source", "target"])
def test_power_is_lost_between_two_primaries(web, nodes, side):
    dead, survivor = nodes[side], nodes[1 - side]
    with web.migrating(nodes[0]):
        dead.cut_power()
        assert web.writer() is survivor
    survivor.run(f"{CLEAN_UP} web")
    assert web.writer() is survivor
    web.shows("degraded", {survivor: "alone"})


def test_the_source_of_a_resync_loses_power(web, nodes):
    home, other = nodes
    rate = f"drbdsetup disk-options {MINOR} --c-plan-ahead"
    other.run(f"{rate}=0 --resync-rate=40K; drbdsetup invalidate {MINOR}")
    web.shows("resync", {home: "sync-source", other: "sync-target"})
    home.cut_power()
    web.stays_down(other, "inconsistent")
    other.run(f"{rate}=20")
    web.cluster.bring_back(home)
    web.writer()


def test_only_the_node_that_wrote_last_starts_it_alone(web, nodes):
    home, other = nodes
    boots = web.boots
    other.cut_power()
    assert (web.writer(), web.boots) == (home, boots)
    web.shows("degraded", {home: "alone"})
    home.cut_power()
    return_alone(web, other)
    web.stays_down(other, "unconfirmed")
    other.cut_power()
    return_alone(web, home)
    assert web.writer() is home


def test_only_a_person_gives_up_writes_and_resolves_the_split_brain(web, nodes):
    home, other = nodes
    with web.cut():
        assert web.writer() is home
        home.cut_power()
    web.stays_down(other, "outdated")
    (home.outside / "web.console").write_text("")  # these writes are given up
    keep = f"vmha mirror keep web {other.name} --yes"
    other.run(keep)
    assert web.writer() is other
    web.cluster.bring_back(home)
    other.until("vmha status | grep 'split brain'")
    shown = other.call("vmha mirror show web").stdout
    assert all(f"vmha mirror keep web {node.name}" in shown for node in nodes)
    assert web.writer() is other
    other.run(keep)


def test_a_split_brain_is_resolved_before_drbd_has_seen_it(web, nodes):
    other, home = nodes
    web.migrate()  # so both consoles have writes
    keep = f"vmha mirror keep web {other.name} --yes"
    with web.cut():
        assert web.writer() is home
        home.cut_power()
        web.stays_down(other, "outdated")
        (home.outside / "web.console").write_text("")  # these writes are given up
        other.run(keep)
        assert web.writer() is other
        web.cluster.bring_back(home)
        other.until("vmha status | grep 'split brain'")
        other.run(keep)
        assert home.run("cat /proc/drbd").count("ds:Inconsistent") == 2
        assert web.writer() is other


def test_after_all_this_both_disks_are_equal(web):
    web.stop()
    digests = {
        node.run(f"dd if=/dev/mapper/{DISK} iflag=direct bs=1M | md5sum")
        for node in web.cluster.nodes
    }
    assert len(digests) == 1
    assert "ro:Primary" not in "".join(
        n.run("cat /proc/drbd") for n in web.cluster.nodes
    )
