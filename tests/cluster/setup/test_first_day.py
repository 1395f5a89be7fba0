"""Two servers become a cluster, get a guest, go off and come back.

The short form of test_setup and test_shutdown. The servers boot systemd and have no
cluster, but their packages are installed already: that takes most of a set-up's time.
"""

import os
import stat
import sys
import time
from pathlib import Path

import pytest
from cluster.guides.test_guide import hand_over, typed
from cluster.power.test_shutdown import STEP_S, boot
from cluster.setup.accounts import write_accounts
from cluster.setup.test_setup import SETUP, asked, cuts, tried
from lab import Lab, Progress
from lab.embedded.cluster import Cluster
from lab.embedded.files import SERIALS
from lab.images import root
from lab.images.guest import Guest
from lab.waiting import until

pytestmark = pytest.mark.timeout(1100)

GUEST = "web"
# Debian would start a cluster of one node on each machine.
DISABLED = ("corosync", "pacemaker", "pcsd", "pcsd-ruby", "logd")


class Servers(Lab):
    """Bare machines on the root of the usual nodes."""

    packages = (*root.BARE, "chrony", "dnsmasq-base")

    def _lower(self, suite, remote=False):
        base = root.base(suite, self.progress)
        server = root.extra_layer("server", [*self.packages], base, self.progress)
        debs = [Path(deb) for deb in self._plan.debs]
        vmha = root.layer([server, base], debs, self.progress)
        return [str(vmha), str(server), str(base)]

    def _prepare(self, node):
        super()._prepare(node)
        # The folder is new in its layer: a copy of that mark would hide its content.
        for mark in os.listxattr(node.disk / "etc/network"):
            os.removexattr(node.disk / "etc/network", mark)
        wanted = node.disk / "etc/systemd/system/multi-user.target.wants"
        wanted.mkdir(parents=True)
        for unit in DISABLED:
            os.mknod(wanted / f"{unit}.service", stat.S_IFCHR)  # overlayfs: deleted


@pytest.fixture(scope="module")
def lab(debs, suite):
    """Two servers after ``vmha setup``, and the administrator's machine."""
    name, progress = f"first-{os.getpid()}", Progress(sys.stderr)
    with Servers(name, 3, suite, debs, progress=progress, bare=True, quick=True) as lab:
        *nodes, desk = lab.nodes
        hand_over(nodes, desk, [])
        write_accounts(nodes, desk)
        assert asked(desk, f"{SETUP} --controllers controllers")["unproven"] == []
        Cluster(nodes).wait_online()
        Cluster(nodes).ignore_load()
        yield lab


def test_the_setup_has_switched_each_server_off_once_and_left_nothing_to_do(lab):
    *nodes, desk = lab.nodes
    assert cuts(nodes) == [1, 1]
    assert asked(desk, SETUP)["done"] == []
    assert typed(nodes[1], "vmha diff").startswith("Nothing to change")


def test_a_task_runs_as_a_unit_and_is_followed_to_its_result(lab):
    node = lab.nodes[0]
    task = typed(node, "vmha maintain --yes --detach").split()[-1]
    assert typed(node, f"vmha tasks {task}").endswith("has ended: ok.\n")
    journal = f"journalctl -q -u vmha-task-{task.split(':')[1]}"
    until(30, lambda: typed(node, journal), "the task had no unit")


def test_a_guest_is_home_again_after_a_shutdown_and_nobody_is_fenced(lab):
    first, second = nodes = lab.nodes[:2]
    for node in nodes:
        node.path(SERIALS).mkdir()
    definition = Guest(GUEST, lab.image(), f"{SERIALS}/{GUEST}.serial").xml()
    first.path("/shared/web.xml").write_text(definition)
    with lab.watch() as watch:
        asked(first, "vmha add /shared/web.xml --wait 240")
        home = lab.node(watch.wait_tick(GUEST, 0.0, STEP_S).node)
        before = cuts(nodes)

        said = tried(second, "vmha shutdown --power-off --yes")
        until(60, lambda: all(n.power() == "off" for n in nodes), repr(said))
        console = home.disk / SERIALS[1:] / f"{GUEST}.serial"
        assert "Power down" in console.read_text()

        dark_s = time.monotonic()
        boot(first)
        asked(first, "vmha startup")
        watch.wait_tick(GUEST, dark_s, STEP_S, node=home.name)
    assert watch.most_copies(GUEST) == 1
    assert sorted(Cluster(nodes).online()) == [first.name, second.name]
    assert cuts(nodes) == before
