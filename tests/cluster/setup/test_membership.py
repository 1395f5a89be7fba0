"""``vmha setup --join`` and ``--leave`` on bare machines, while a guest runs.

Two nodes become a cluster with a guest. A third joins, and the node with the guest
leaves: it moves away live and is never stopped. Minutes: for long runs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING
from xml.etree import ElementTree

import pytest
from cluster.guides.test_guide import GUEST, STAND_INS, bare_lab, hand_over, typed
from cluster.setup.test_setup import asked, cuts, emulators, prepare, tried
from lab.commands import run
from lab.embedded.cluster import Cluster

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from lab import Lab
    from lab.embedded.node import Node

TEST_S = 3000
KILLED_AFTER_S = (15, 40)
STORAGE = """\
pcs resource create guests ocf:heartbeat:Filesystem device=192.0.2.50:/guests \
directory=/srv/guests fstype=nfs options=vers=4.2,hard op monitor interval=20s \
timeout=40s clone interleave=true resource-stickiness=INFINITY
crm_resource --wait
qemu-img convert -O qcow2 web.img /srv/guests/web.qcow2
cp typed.xml /srv/guests/web.xml
"""
MOUNT = "/usr/sbin/mount.nfs"
DONE = ".//lrm_resource[@id='web']/lrm_rsc_op"


@pytest.fixture
def four(suite: str) -> Iterator[Lab]:
    """Three bare machines, and one on which the administrator works."""
    yield from bare_lab(suite, 4)


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_node_joins_and_another_leaves_while_the_guest_runs_on(
    four: Lab, debs: list[Path]
) -> None:
    *nodes, desk = four.nodes
    begin(nodes, desk, debs)
    first = Cluster(nodes[:2])
    began = operations(first)
    typed(desk, "echo '# edited' >>vmha.yaml")
    assert "differs" in tried(desk, f"{JOIN} --yes").stderr, "its file has no guest"
    typed(desk, "sed -i '$d' vmha.yaml")  # now it is only outdated, and is replaced
    for after_s in KILLED_AFTER_S:
        typed(desk, f"timeout -s KILL {after_s} {JOIN} --yes || :")
    assert asked(desk, JOIN)["unproven"] == []
    assert operations(first) == began, "the guest was left alone"
    assert "two_node" not in typed(nodes[2], "cat /etc/corosync/corosync.conf")
    assert asked(desk, JOIN)["done"] == []
    (place,) = first.where(GUEST)
    leaver = next(node for node in nodes if node.name == place)
    rest = Cluster([node for node in nodes if node is not leaver])
    leave = f"vmha setup --leave {place}"
    typed(desk, f"timeout -s KILL {KILLED_AFTER_S[0]} {leave} --yes || :")
    assert asked(desk, leave)["done"]
    assert leaver.guests() == []
    ways = {how for _, how, _ in operations(rest)}
    assert ways == {"migrate_from"}, "it moved live, and was never stopped"
    assert place not in rest.run(["cibadmin", "-Q", "-o", "configuration"]).stdout
    assert "two_node: 1" in typed(rest.speaker(), "cat /etc/corosync/corosync.conf")
    assert place not in typed(desk, "cat vmha.yaml")
    for node in (node for node in nodes if node is not leaver):
        assert typed(node, "vmha edit --print") == typed(desk, "cat vmha.yaml")


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_one_of_three_nodes_is_replaced_while_the_guest_runs_on(
    four: Lab, debs: list[Path]
) -> None:
    *nodes, desk = four.nodes
    hand_over(nodes, desk, debs)
    prepare(nodes, desk, debs)
    for node in nodes:
        node.path(MOUNT).write_text(STAND_INS[MOUNT])
        node.path(MOUNT).chmod(0o755)
    lost, rest = nodes[0], Cluster(nodes[1:])
    fresh = lost.directory / "fresh"
    run(["cp", "-a", str(lost.disk), str(fresh)], TEST_S)
    asked(desk, f"{THREE} --controllers controllers")
    rest.ignore_load()
    typed(lost, STORAGE)
    typed(lost, "vmha add /srv/guests/web.xml --yes --wait 120")
    typed(lost, "systemctl stop pacemaker")
    lost.power_off()
    rest.wait_running(GUEST)
    before = emulators(nodes[1:]), cuts(nodes[1:])
    lost.disk.rename(lost.directory / "old")
    fresh.rename(lost.disk)
    lost.power_on()
    lost.wait_booted(TEST_S)
    assert asked(desk, THREE)["unproven"] == []
    assert asked(desk, THREE)["done"] == []
    assert (emulators(nodes[1:]), cuts(nodes[1:])) == before
    typed(lost, f"crm_resource --wait; vmha move web {lost.name} --yes")
    assert lost.guests() == [GUEST]


THREE = "vmha setup node1 node2 node3"
JOIN = "vmha setup --join node3 --controllers third"


def begin(nodes: Sequence[Node], desk: Node, debs: Sequence[Path]) -> None:
    """Make two of the nodes a cluster with a guest."""
    hand_over(nodes, desk, debs)
    prepare(nodes, desk, debs)
    for node in nodes:
        node.path(MOUNT).write_text(STAND_INS[MOUNT])
        node.path(MOUNT).chmod(0o755)
    typed(desk, "umask 077; sed -n 3p controllers >third; sed 1,3d controllers >later")
    typed(desk, "sed -i 2q controllers")
    asked(desk, "vmha setup node1 node2 --controllers controllers")
    Cluster(nodes[:2]).ignore_load()
    typed(nodes[0], STORAGE)
    typed(nodes[0], "vmha add /srv/guests/web.xml --yes --wait 120")
    Cluster(nodes[:2]).wait_running(GUEST)


def operations(cluster: Cluster) -> set[tuple[str, str, str]]:
    """Return on which nodes the guest was started or received, and when."""
    found = ElementTree.fromstring(cluster.run(["cibadmin", "--query"]).stdout)  # noqa: S314
    return {
        (
            state.get("uname", ""),
            one.get("operation", ""),
            one.get("last-rc-change", ""),
        )
        for state in found.iterfind("./status/node_state")
        for one in state.iterfind(DONE)
        if one.get("operation") in ("start", "migrate_from")
    }
