"""One node of Debian 12 and one of 13: vmha knows which guests cross live."""

from __future__ import annotations

import json
import os
import time
from typing import TYPE_CHECKING

import pytest
from cluster.drills.test_drill import logged_in
from cluster.maintenance.test_maintenance import AGREED, maintain
from lab import Lab

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab.embedded.node import Node

MODEL = "<cpu><model>Nehalem</model><topology {} threads='1'/></cpu>"
GUESTS = {
    "plain": "",
    "sockets": MODEL.format("sockets='2' cores='1'"),
    "cores": MODEL.format("sockets='1' cores='2'"),
    "dropped": "<cpu><model>Nehalem</model><feature name='pcommit'/></cpu>",
}


@pytest.fixture
def mixed(debs: list[Path]) -> Iterator[Lab]:
    """All guests run on node1, which has Debian 12."""
    name = f"mixed-{os.getpid()}"
    with Lab(name, 2, "bookworm", debs, boot_delay_s=0, token_ms=1000) as lab:
        lab.reinstall(lab.nodes[1], "trixie")
        lab.configure([])
        lab.cluster.pcs("node", "standby", "node2")
        for guest, cpu in GUESTS.items():
            text = lab.guest(guest).xml().replace("<vcpu>1", f"{cpu}<vcpu>2")
            for node in lab.nodes:
                node.path(lab.guest_file(guest)).write_text(text)
            lab.cluster.add_guest(guest, lab.guest_file(guest))
        lab.wait_idle()
        lab.cluster.pcs("node", "unstandby", "node2")
        lab.wait_idle()
        with logged_in(lab):
            yield lab


def not_live(node: Node) -> set[str]:
    """Return the guests that cannot leave a node live, as the command names them."""
    said = maintain(node, node.name, "--dry-run", "--uncovered", "--json")
    refused = json.loads(said.stdout)["refused"]
    assert {one["code"] for one in refused} == {"not-live"}, said.stdout
    return {one["text"].split()[0] for one in refused}


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_guests_that_were_named_restart_and_none_goes_back(mixed: Lab) -> None:
    old, new = mixed.nodes
    with mixed.watch() as watch:
        for guest in GUESTS:
            watch.wait_tick(guest, 0.0, 120.0, old.name)
        named = not_live(old)
        said = maintain(new, old.name, *AGREED, "--allow-restart", "--", "true")
        assert said.code == 0, said.stdout + said.stderr
        for guest in GUESTS:
            watch.wait_tick(guest, time.monotonic(), 120.0, new.name)
            assert watch.most_copies(guest) == 1
        restarted = {guest for guest in GUESTS if watch.breaks(guest)}
    assert named == restarted == {"cores", "dropped"}
    mixed.wait_idle()
    assert not_live(new) == set(GUESTS)
