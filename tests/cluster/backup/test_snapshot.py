"""Snapshots on the real cluster: live migration, and a revert that nobody disturbs."""

from __future__ import annotations

import json
import re
import time
from typing import TYPE_CHECKING

import pytest
from cluster.counting import COUNT, DISK, GUEST, counting, home
from cluster.doctor.test_doctor import connect
from lab.embedded.sightings import by_counter
from lab.embedded.watch import overlap_s
from lab.storage import Storage
from lab.waiting import until

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch

__all__ = ["counting"]
STORE = "/srv/backup"
WORKS_S = 180.0
BEFORE = re.compile(r"before-revert-\w+")


def snapshot(lab: Lab, *words: str) -> str:
    """Run ``vmha snapshot`` where the guest runs and return its answer."""
    return home(lab).run(["vmha", "snapshot", *words], WORKS_S).stdout


def found_at_boot(lab: Lab) -> int:
    """Return what the guest has found on its disk when it last started."""
    console = home(lab).path(f"/var/log/vmha-lab/{GUEST}.serial")
    counts = COUNT.findall(console.read_text(errors="replace"))
    return int(counts[-1]) if counts else -1


@pytest.mark.long
def test_a_guest_with_ten_snapshots_leaves_a_node_live_and_can_be_reverted(
    counting: Lab, watch: Watch, figures: list[str]
) -> None:
    lab = counting
    watch.wait_tick(GUEST, 0.0, 60.0)
    for number in range(10):
        snapshot(lab, "create", GUEST, f"s{number}", "--for", "1d")
    first = home(lab)
    left_s = time.monotonic()
    lab.cluster.pcs("node", "standby", first.name)
    watch.wait_tick(GUEST, left_s, WORKS_S, not_on=first.name)
    assert watch.breaks(GUEST, left_s) == [], "it was not restarted"
    lab.cluster.pcs("node", "unstandby", first.name)

    time.sleep(3)
    began_s = time.monotonic()
    said = snapshot(lab, "revert", GUEST, "s0", "--yes")
    figures.append(f"revert to a snapshot: {time.monotonic() - began_s:.1f} s")
    watch.wait_tick(GUEST, began_s, 60.0)
    until(30, lambda: found_at_boot(lab) > 0, "the guest says nothing of its disk")
    reverted = found_at_boot(lab)

    (before,) = BEFORE.findall(said)
    snapshot(lab, "revert", GUEST, before, "--yes")
    watch.wait_tick(GUEST, time.monotonic(), 60.0)
    until(30, lambda: found_at_boot(lab) > reverted + 10, "the newer disk is lost")


def boot_now(watch: Watch) -> str:
    """Return the id of the boot that counts now."""
    since_s = time.monotonic() + 1
    watch.wait_tick(GUEST, since_s, WORKS_S)
    return watch.sightings(GUEST, since_s)[-1].tick.boot


@pytest.fixture
def own_watch(counting):
    with counting.watch() as watch:
        yield watch


@pytest.mark.long
def test_a_revert_resumes_on_another_node_and_a_crash_after_it_boots(
    counting: Lab, own_watch: Watch
) -> None:
    lab, watch = counting, own_watch
    connect(lab)
    boot = boot_now(watch)
    first = home(lab)
    other = next(node for node in lab.nodes if node.name != first.name)
    create = ["vmha", "snapshot", "create", GUEST, "running", "--memory", "--yes"]
    other.run(create, WORKS_S)
    other.run(["vmha", "move", GUEST, other.name, "--yes"], WORKS_S)
    assert boot_now(watch) == boot
    lab.cluster.pcs("node", "standby", first.name)

    revert = ["vmha", "snapshot", "revert", GUEST, "running", "--yes", "--json"]
    assert json.loads(first.run(revert, WORKS_S).stdout)["memory"] == "resumed"
    assert boot_now(watch) == boot
    assert "vmha-resume" not in first.run(["cibadmin", "--query"]).stdout
    lab.cluster.pcs("node", "unstandby", first.name)
    lab.wait_idle()

    home(lab).run(["sh", "-c", f"kill -KILL $(cat /run/libvirt/qemu/{GUEST}.pid)"])
    assert boot_now(watch) != boot
    snapshot(lab, "delete", GUEST, "running")

    # A resumed guest repeats its numbers, but only once its former run has ended.
    _, former, _, _ = runs = watch.copies(GUEST)
    assert overlap_s(runs) == 0, watch.evidence(GUEST)
    before = [s for s in watch.sightings(GUEST) if s.after_s < former.ended_s]
    after = [s for s in watch.sightings(GUEST) if s.after_s >= former.ended_s]
    assert (by_counter(before), by_counter(after)) == (1, 1)
    assert {watch.most_copies(g) for g in watch.guests() if g != GUEST} == {1}


@pytest.fixture
def copies(lab, tmp_path):
    """A folder for backups that all nodes share."""
    connect(lab)
    (tmp_path / "backing").mkdir()
    storages = [Storage(tmp_path / node.name) for node in lab.nodes]
    for node, storage in zip(lab.nodes, storages):
        node.run(["mkdir", "-p", STORE])
        storage.serve(tmp_path / "backing", STORE, node.init().pid)
    yield
    for node, storage in zip(lab.nodes, storages):
        storage.end()
        node.run(["umount", STORE])


@pytest.mark.long
@pytest.mark.usefixtures("copies")
def test_a_raw_disk_is_reverted_to_its_copy_and_back(
    counting: Lab, watch: Watch
) -> None:
    lab = counting
    node = home(lab)
    node.run(["vmha", "stop", GUEST, "--yes"], WORKS_S)
    node.run(["qemu-img", "create", "-q", "-f", "raw", DISK, "64M"])
    for file in (each.path(lab.guest_file(GUEST)) for each in lab.nodes):
        file.write_text(file.read_text().replace("type='qcow2'", "type='raw'"))
    lab.cluster.pcs("resource", "meta", GUEST, f"vmha-backup-folder={STORE}")
    node.run(["vmha", "start", GUEST, "--yes"], WORKS_S)
    boot_now(watch)
    assert "copy" in snapshot(lab, "create", GUEST, "update")

    boot_now(watch)
    (before,) = set(BEFORE.findall(snapshot(lab, "revert", GUEST, "update", "--yes")))
    boot_now(watch)
    until(30, lambda: found_at_boot(lab) > 0, "the guest says nothing of its disk")
    reverted = found_at_boot(lab)
    snapshot(lab, "revert", GUEST, before, "--yes")
    until(WORKS_S, lambda: found_at_boot(lab) > reverted, "the newer disk is lost")
