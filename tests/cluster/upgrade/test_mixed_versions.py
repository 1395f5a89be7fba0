"""A cluster of the last release is upgraded node by node, during a maintenance.

Both versions work together meanwhile, and all that the release has stored stays usable.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest
from cluster.backup.test_backup import Disk, counted
from cluster.counting import DISK, GUEST, home
from cluster.health.test_health import CALM
from cluster.reports.test_alerts import end
from cluster.upgrade.test_upgrade import install
from lab.embedded.doctor import punctual
from lab.releases.stored_cluster import (
    COMMAND_S,
    FILE,
    HOMES,
    keep_ledger,
    lose_node3,
    move,
    released,
    send_alerts,
    vmha,
)

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab import Lab
    from lab.embedded.node import Node

RELEASE = "0566b87a"
SNAPSHOT = "before-upgrade"


class Past(NamedTuple):
    """What a node reports of the time before the upgrade."""

    copies: list[tuple[str, str, float]]
    snapshots: list[tuple[float, float]]
    outages: list[tuple[float, float, str]]
    lost_nodes: list[str]


@pytest.fixture
def shop(tmp_path: Path, suite: str) -> Iterator[Lab]:
    with released(RELEASE, tmp_path, suite) as lab:
        # The nodes would see the load of the whole machine, and take no guests back.
        lab.cluster.pcs("resource", "update", "vmha-node-health", *CALM)
        lab.wait_idle()
        yield lab


def copies(node: Node) -> list[dict[str, Any]]:
    """Return the guest's copies, the oldest first."""
    return vmha(node, "backup list")["guests"][GUEST]["copies"][::-1]


def snapshots(node: Node) -> list[dict[str, Any]]:
    return vmha(node, f"snapshot list {GUEST}")["guests"][GUEST]


def past(node: Node) -> Past:
    history = vmha(node, "history")
    assert history["unasked"] == {}
    outages = vmha(node, "sla web2", (0, 1))["outages"]
    return Past(
        [(copy["name"], copy["parent"], copy["at_s"]) for copy in copies(node)[:2]],
        [(s["made_s"], s["ends_s"]) for s in snapshots(node) if s["name"] == SNAPSHOT],
        [(o["began_s"], o["ended_s"], o["cause"]) for o in outages],
        [i["subject"] for i in history["incidents"] if i["kind"] == "failover"],
    )


def build(node: Node) -> str:
    """Return the build whose modules are in use."""
    return node.run(["cat", "/usr/lib/vmha/live/ASSEMBLED"]).stdout


def phases(node: Node) -> dict[str, str]:
    return {record["node"]: record["phase"] for record in vmha(node, "maintain")}


def upgrade(node: Node, debs: list[Path]) -> None:
    """Install the packages, and restart the sender of alerts as systemd would."""
    install(node, debs)
    end(node)
    send_alerts(node)


def upgrade_in_maintenance(lab: Lab, debs: list[Path]) -> None:
    """Upgrade node2 and node3; each version resumes what the other one has written."""
    old, second, third = lab.nodes
    vmha(old, "maintain node2 node3 --yes --uncovered")
    upgrade(second, debs)
    assert phases(second) == phases(old) == {"node2": "working", "node3": "waiting"}
    vmha(second, "maintain --resume --yes")
    assert phases(second) == phases(old) == {"node3": "working"}
    upgrade(third, debs)
    assert vmha(old, "maintain --resume --yes")["done"]
    assert phases(third) == {}
    assert {guest: lab.cluster.wait_running(guest) for guest in HOMES} == HOMES


def observe(lab: Lab, node: Node) -> None:
    """The node understands the answers of all others."""
    status = vmha(node, "status", (0, 1))
    assert [member["state"] for member in status["nodes"]] == ["online"] * 3
    assert {guest["name"]: guest["node"] for guest in status["guests"]} == {
        guest: lab.cluster.wait_running(guest) for guest in HOMES
    }
    report = punctual(lambda: vmha(node, "check", (1, 3)))
    assert report["exit_code"] == 1  # no errors; it warns of the lab's only ring
    assert report["unasked"] == {}
    checks = {entry["check"] for entry in report["findings"] + report["unknown"]}
    assert not [check for check in checks if check.startswith(("backup", "alerts"))]
    assert vmha(node, "timing --seconds 2", (0, 1))["unmeasured"] == {}


def operate(lab: Lab, node: Node, cpus: int) -> None:
    """Type on one version what the other one carries out on the guest's node."""
    host = home(lab)
    assert build(host) != build(node)
    (copy,) = vmha(node, f"backup create {GUEST}")["copies"]
    assert copy["node"] == host.name
    assert copies(node)[-1]["name"] == copies(host)[-1]["name"] == copy["name"]
    assert counted(lab, copy) > counted(lab, copies(node)[-2])
    vmha(node, "backup verify")

    vmha(node, f"snapshot create {GUEST} by-{node.name} --for 1d --yes")
    assert f"by-{node.name}" in [snapshot["name"] for snapshot in snapshots(node)]

    vmha(node, f"resize {GUEST} --cpu {cpus} --yes")
    count = ["virsh", "vcpucount", GUEST, "--active", "--live"]
    assert int(host.run(count).stdout) == cpus

    lines = host.run(["vmha", "node-ledger"], COMMAND_S).stdout
    merged = node.run(["vmha", "node-ledger"], COMMAND_S, stdin=lines).stdout
    assert set() < set(lines.splitlines()) <= set(merged.splitlines())


def go_back(lab: Lab) -> None:
    """The guest boots from the release's snapshot, and from copies of both versions."""
    node, disk, raw = home(lab), Disk(lab), "/tmp/snapshot.raw"
    node.run(["qemu-img", "convert", "-U", "-l", "snapshot.id=1", DISK, raw])
    in_snapshot = int(node.run(["head", "-n", "1", raw]).stdout.split()[1])
    _, incremental, *_, newest = copies(node)
    assert 0 < counted(lab, incremental) <= in_snapshot < counted(lab, newest)
    vmha(node, f"snapshot revert {GUEST} {SNAPSHOT} --yes")
    assert disk.next_count() == in_snapshot
    for copy in (incremental, newest):
        vmha(node, f"backup restore {GUEST} --at {copy['name']} --yes")
        assert disk.next_count() == counted(lab, copy)
        vmha(node, f"backup confirm {GUEST} --yes")


@pytest.mark.long
@pytest.mark.timeout(1100)
def test_guests_run_through_an_upgrade_and_keep_their_backup_and_snapshot(
    shop: Lab, debs: list[Path]
) -> None:
    old, new, third = shop.nodes
    with shop.watch() as watch:
        for guest in HOMES:
            watch.wait_tick(guest, 0.0, COMMAND_S)
        (first,) = vmha(old, f"backup create {GUEST}")["copies"]
        vmha(old, f"snapshot create {GUEST} {SNAPSHOT} --yes")

        install(new, debs)
        assert build(new) != build(old)
        vmha(new, f"move {GUEST} {new.name} --yes")
        (second,) = vmha(old, f"backup create {GUEST}")["copies"]
        assert second["node"] == new.name

        for node in (old, third):
            install(node, debs)
        vmha(old, f"apply {FILE} --yes --wait 180")
        for guest in HOMES:
            watch.wait_tick(guest, time.monotonic(), COMMAND_S)
            assert watch.breaks(guest) == []

        assert [copy["name"] for copy in copies(old)] == [first["name"], second["name"]]
        disk = Disk(shop)
        vmha(old, f"snapshot revert {GUEST} {SNAPSHOT} --yes")
        assert counted(shop, first) <= disk.next_count() < counted(shop, second)
        assert {watch.most_copies(guest) for guest in HOMES} == {1}
    assert shop.cluster.status().find("./failures/failure") is None


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_nothing_is_lost_and_both_versions_work_meanwhile(
    shop: Lab, debs: list[Path]
) -> None:
    old, new, _ = shop.nodes
    lose_node3(shop)
    for node in shop.nodes:
        send_alerts(node)
    with shop.watch() as watch:
        for guest in HOMES:
            watch.wait_tick(guest, 0.0, COMMAND_S)
        vmha(old, f"backup create {GUEST}")
        assert vmha(old, f"backup create {GUEST}")["copies"][0]["parent"]
        vmha(old, f"snapshot create {GUEST} {SNAPSHOT} --yes")
        before = past(old)
        assert all(before), before

        upgrade_in_maintenance(shop, debs)
        for node, cpus in ((new, 2), (old, 3)):
            keep_ledger(shop)
            observe(shop, node)
            operate(shop, node, cpus)
            assert past(node) == before
            move(shop, GUEST, node.name)
        vmha(old, f"backup create {GUEST}")  # after a copy by the new version

        upgrade(old, debs)  # under its guest
        assert len({build(node) for node in shop.nodes}) == 1
        vmha(old, f"apply {FILE} --yes --wait 180")
        keep_ledger(shop)
        assert past(old) == before
        for guest in HOMES:
            watch.wait_tick(guest, time.monotonic(), COMMAND_S)
            assert watch.breaks(guest) == []

        go_back(shop)
        assert {watch.most_copies(guest) for guest in HOMES} == {1}
    assert shop.cluster.status().find("./failures/failure") is None
