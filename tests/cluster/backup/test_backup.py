"""Backups on the real cluster: a failover breaks no chain, a restore loses no disk."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import pytest
from cluster.counting import COUNT, GUEST, counting, home
from lab.errors import NotUp
from lab.waiting import until

from vmha.heartbeat.records import attempts, protection

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

__all__ = ["counting"]
STORE = "/shared/copies"
META = (f"vmha-backup-folder={STORE}", "vmha-backup-keep-last=9")
BACKUP_S = 120.0
BEGINS_S = 20.0
TRIES = 5
AS_THE_TIMER, DUE_S = "--due", 25 * 3600
MOVES_S = 180.0  # 10 s on a quiet machine


@pytest.fixture
def protected(counting: Lab) -> Iterator[Lab]:
    """A lab with the guest that counts on its disk, and is backed up."""
    counting.cluster.speaker().run(["mkdir", "-p", STORE])
    counting.cluster.pcs("resource", "meta", GUEST, *META)
    yield counting
    counting.recover()
    for node in counting.nodes:
        node.run(["pkill", "-KILL", "-x", "vmha"], check=False)
        node.run(["rm", "-rf", STORE, protection.NOTES, attempts.PATH])


def back_up(lab: Lab, which: str = GUEST) -> dict[str, Any]:
    """Copy the guest where it runs and return the record."""
    words = ["vmha", "backup", "create", "--json", which]
    answer = json.loads(home(lab).run(words, BACKUP_S, check=False).stdout)
    assert answer["failures"] == {}
    (copy,) = answer["copies"]
    assert copy["verified_s"]
    return dict(copy)


def taken_s(copy: dict[str, Any]) -> float:
    """Return the moment from which the age of a copy counts."""
    return float(copy["at_s"])


def shown(lab: Lab) -> float:
    """Return the moment of the newest copy, as the guest's node shows it."""
    node = home(lab)
    node.run(["vmha", "metrics", "--write"], BACKUP_S, check=False)
    status = node.run(["vmha", "status", "--json"], BACKUP_S, check=False).stdout
    (one,) = json.loads(status)["backups"]
    assert not one["is_late"]
    return float(one["at_s"])


def counted(lab: Lab, copy: dict[str, Any]) -> int:
    """Return the number that the guest's disk has in a copy."""
    file, raw = f"{STORE}/{GUEST}/{copy['name']}/vda.qcow2", "/tmp/counted.raw"
    node = home(lab)
    node.run(["qemu-img", "convert", "-O", "raw", file, raw])
    return int(node.run(["head", "-n", "1", raw]).stdout.split()[1])


class Disk:
    """What the guest finds on its disk, boot by boot."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._seen = [len(self._counts(node)) for node in lab.nodes]

    def _counts(self, node: Node) -> list[int]:
        try:
            console = node.path(f"/var/log/vmha-lab/{GUEST}.serial")
            text = console.read_text(errors="replace")
        except (NotUp, FileNotFoundError):  # it has lost its power, or boots
            return []
        return [int(one) for one in COUNT.findall(text)]

    def next_count(self) -> int:
        """Wait for the next boot, on whichever node, and return its number."""
        deadline_s = time.monotonic() + MOVES_S
        while time.monotonic() < deadline_s:
            for at, node in enumerate(self._lab.nodes):
                found = self._counts(node)
                if len(found) > self._seen[at]:
                    self._seen[at] += 1
                    return found[self._seen[at] - 1]
            time.sleep(0.2)
        raise AssertionError("the guest does not boot again")


def test_a_backup_survives_a_failover_and_a_restore_brings_its_moment_back(
    protected: Lab, watch: Watch, figures: list[str]
) -> None:
    lab = protected
    watch.wait_tick(GUEST, 0.0, 60.0)
    disk = Disk(lab)
    time.sleep(2)
    first, second = back_up(lab), back_up(lab)
    assert second["parent"] == first["name"]
    assert shown(lab) == taken_s(second)

    node = home(lab)
    lost_s = time.monotonic()
    node.power_off()
    watch.wait_tick(GUEST, lost_s, MOVES_S, not_on=node.name)
    at_failover = disk.next_count()
    assert shown(lab) == taken_s(second)
    third = back_up(lab)
    assert third["parent"] == "", "the changes were lost with the node"
    assert shown(lab) == taken_s(third)

    began_s = time.monotonic()
    words = ["vmha", "backup", "restore", GUEST, "--at", second["name"], "--yes"]
    home(lab).run(words, BACKUP_S)
    took_s = time.monotonic() - began_s
    restored = disk.next_count()
    assert 0 < restored == counted(lab, second) <= at_failover
    figures.append(f"restore in place: {took_s:.1f} s, count {restored}")

    home(lab).run(["vmha", "backup", "revert", GUEST, "--yes"], BACKUP_S)
    assert disk.next_count() > at_failover, "the newer disk did not come back"


def make_due(lab: Lab) -> float:
    """Make all whole copies a day older; return the moment of the newest, or 0."""
    moments = [0.0]
    for file in (lab.directory / STORE[1:]).glob("*/*/record.json"):
        copy = json.loads(file.read_text())
        copy["at_s"] -= DUE_S
        file.write_text(json.dumps(copy) + "\n")
        moments.append(copy["at_s"])
    return max(moments)


def freeze_midway(lab: Lab) -> Node:
    """Begin a backup, and freeze the command while it copies; return its node."""
    node = home(lab)

    def copies() -> bool:
        return "Backup" in node.run(["virsh", "domjobinfo", GUEST], check=False).stdout

    for _ in range(TRIES):
        # Its parent is the node's own first process: one outside would freeze with it.
        command = f"setsid vmha backup create {GUEST} >/dev/null 2>&1 &"
        began_s = time.monotonic()
        node.run(["sh", "-c", command])
        while not copies() and time.monotonic() - began_s < BEGINS_S:
            time.sleep(0.02)
        node.run(["pkill", "-STOP", "-x", "vmha"], check=False)
        if copies():
            return node
        node.run(["pkill", "-CONT", "-x", "vmha"], check=False)
        time.sleep(2)  # it was faster
    raise AssertionError("no backup was met while it copied")


@pytest.mark.long
def test_a_node_that_dies_in_a_backup_costs_no_copy(
    protected: Lab, watch: Watch, figures: list[str]
) -> None:
    watch.wait_tick(GUEST, 0.0, 60.0)
    back_up(protected)
    node = freeze_midway(protected)
    whole_s = make_due(protected)
    assert shown(protected) == whole_s, "a copy counts before it is whole"
    lost_s = time.monotonic()
    node.power_off()
    tick = watch.wait_tick(GUEST, lost_s, MOVES_S, not_on=node.name)
    assert shown(protected) == whole_s, "half a copy counts"
    copy = back_up(protected, AS_THE_TIMER)
    assert copy["parent"] == ""
    assert shown(protected) == taken_s(copy)
    figures.append(
        f"node dies in a backup: elsewhere after {tick.time_s - lost_s:.1f} s"
    )


@pytest.mark.long
def test_a_guest_leaves_a_node_live_in_a_backup(protected: Lab, watch: Watch) -> None:
    watch.wait_tick(GUEST, 0.0, 60.0)
    node = freeze_midway(protected)
    protected.cluster.pcs("node", "standby", node.name)
    protected.wait_idle()
    assert home(protected).name != node.name
    assert watch.breaks(GUEST) == [], "it was restarted"
    node.run(["pkill", "-CONT", "-x", "vmha"])
    until(60, lambda: not node.pids("vmha"), "the backup does not give way")
    make_due(protected)
    back_up(protected, AS_THE_TIMER)
    protected.cluster.pcs("node", "unstandby", node.name)
