"""A cluster of the last release is upgraded from the repository, as the manual says."""

import shutil
import time

import pytest
from cluster.upgrade.test_mixed_versions import shop
from lab.checkout import guide
from lab.checkout.builds import NAMES
from lab.releases.stored_cluster import COMMAND_S, FILE, HOMES, vmha

from vmha.agents.protocol.version import VERSION

__all__ = ["shop"]  # a fixture

VERSIONS = ["dpkg-query", "--show", "--showformat=${Version} ", *NAMES]


def upgrade(node, publisher):
    node.path("/etc/apt/sources.list").unlink()  # the lab's network leads to no archive
    node.path("/etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true";\n')
    shutil.copy(publisher.folder / "vmha.sources", node.path("/etc/apt/sources.list.d"))
    assert VERSION not in node.run(VERSIONS).stdout
    for title, _, text in guide.blocks("how-to/upgrading.md"):
        if title == "Upgrade":
            node.run(["bash", "-euc", text], COMMAND_S)
    assert node.run(VERSIONS).stdout.split() == [VERSION] * len(NAMES)
    assert node.run(["vmha", "--version"]).stdout == f"vmha {VERSION}\n"


def emulators(lab):
    return [node.pids("qemu-system-x86_64") for node in lab.nodes]


@pytest.mark.long
def test_an_upgrade_with_apt_restarts_no_guest(publisher, shop):
    with publisher.serving(shop.nodes), shop.watch() as watch:
        for guest in HOMES:
            watch.wait_tick(guest, 0.0, COMMAND_S)
        before = emulators(shop)
        assert all(before)
        for node in shop.nodes:
            upgrade(node, publisher)
            for asked in (shop.nodes[0], shop.nodes[-1]):
                guests = vmha(asked, "status", (0, 1))["guests"]
                assert {guest["name"]: guest["node"] for guest in guests} == HOMES
        vmha(shop.nodes[0], f"apply {FILE} --yes --wait 180")
        shop.wait_idle()
        for guest in HOMES:
            watch.wait_tick(guest, time.monotonic(), COMMAND_S)
            assert watch.breaks(guest) == []
            assert watch.most_copies(guest) == 1
        assert emulators(shop) == before
    assert shop.cluster.status().find("./failures/failure") is None
