"""docs/how-to/release-upgrade.md: three Debian 12 nodes become 13, and guests run on.

The machines have systemd, and apt really upgrades them. Minutes: for long runs.
"""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest
from cluster.guides.test_guide import bare_lab, hand_over, install, typed
from cluster.maintenance.test_maintenance import records
from cluster.setup.test_setup import asked, prepare, shell
from lab.checkout import guide
from lab.embedded.cluster import Cluster
from lab.embedded.files import SERIALS
from lab.images.guest import Guest
from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from lab import Lab
    from lab.embedded.node import Node

PAGE = "how-to/release-upgrade.md"
GUESTS = ("web1", "web2", "web3")
TEST_S = 7200


@pytest.fixture
def old(debs: list[Path]) -> Iterator[Lab]:
    """Three nodes of Debian 12 with guests, and the administrator's machine."""
    for lab in bare_lab("bookworm", 4):
        set_up(lab, debs)
        add_guests(lab)
        yield lab


def set_up(lab: Lab, debs: Sequence[Path]) -> None:
    *nodes, desk = lab.nodes
    hand_over(nodes, desk, debs)
    prepare(nodes, desk, debs)
    asked(desk, "vmha setup node1 node2 node3 --controllers controllers")
    Cluster(nodes).ignore_load()
    typed(desk, "scp -q vmha.yaml root@node1:")


def add_guests(lab: Lab) -> None:
    for node in lab.nodes:
        node.path(SERIALS).mkdir(exist_ok=True)
    for name in GUESTS:
        text = Guest(name, lab.image(), f"{SERIALS}/{name}.serial").xml()
        (lab.directory / f"shared/{name}.xml").write_text(text)
        typed(lab.nodes[0], f"vmha add /shared/{name}.xml --yes --wait 120")


def block(word: str) -> str:
    """Return the commands of the page that have this word."""
    (body,) = [body for _, _, body in guide.blocks(PAGE) if word in body]
    return body


def download(nodes: Sequence[Node]) -> None:
    with ThreadPoolExecutor() as together:
        list(together.map(lambda node: install(node, block("--download-only")), nodes))


def upgrade(nodes: Sequence[Node]) -> None:
    command = block("--wait").replace(" --wait", " --yes --uncovered --wait")
    nodes[-1].run(shell(command), TEST_S)
    until(TEST_S, lambda: records(nodes[0]) == [], "the last node is not done")


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_three_nodes_become_debian_13_while_their_guests_run(
    old: Lab, figures: list[str]
) -> None:
    nodes = old.nodes[:3]
    download(nodes)
    with old.watch() as watch:
        for guest in GUESTS:
            watch.wait_tick(guest, 0.0, 60.0)
        began_s = time.monotonic()
        upgrade(nodes)
        ended_s = time.monotonic()
        for guest in GUESTS:
            watch.wait_tick(guest, ended_s, 60.0)
            assert watch.breaks(guest) == []
            assert watch.most_copies(guest) == 1
    for node in nodes:
        assert typed(node, "cat /etc/debian_version").startswith("13.")
    assert Cluster(nodes).status().find("./failures/failure") is None
    figures.append(f"Debian 12 to 13, three nodes: {ended_s - began_s:.0f} s")
