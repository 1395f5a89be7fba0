"""Two nodes keep their guests when the controllers or the witness are away.

The scenarios share a pair, which gets its witness after the first one.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time

import pytest
from cluster.apply.test_apply import HEAD, NODE, SECRET, provide
from cluster.doctor.test_doctor import conf
from cluster.drills.test_drill import done, logged_in
from cluster.quorum.test_two_nodes import LEAST_S, cut_since, part
from lab import Lab, Progress
from lab.embedded import plan, sweep
from lab.images.cache import RUN
from lab.waiting import until

pytestmark = pytest.mark.long

FILE = "/etc/vmha.yaml"
GUESTS = ("web1", "web2")
WAIT_S = 240.0
DEVICE = """\
device {{
    model: net
    votes: 1
    net {{
        host: {}
        tls: off
        algorithm: ffsplit
    }}
}}
"""
QNETD = """\
mount -t tmpfs run "$1/run"
mount --rbind /dev "$1/dev"
mkdir "$1/run/corosync-qnetd"
exec chroot "$1" corosync-qnetd -f -s off -4 -l "$2"
"""


@pytest.fixture(scope="module")
def pair(debs, suite):
    """Bring up two nodes with one equal guest each, configured by ``vmha apply``."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    lab = Lab(
        f"votes-{os.getpid()}",
        2,
        suite,
        debs,
        boot_delay_s=4.0,
        token_ms=1000,
        progress=Progress(sys.stderr),
        quick=True,
        more_packages=("corosync-qdevice", "corosync-qnetd"),
    )
    try:
        with lab, logged_in(lab):
            first, second = lab.nodes
            first.path(FILE).write_text(written(lab))
            provide(first)
            assert "on node2" in vmha(first, "apply", FILE, "--yes", "--adopt").stderr
            provide(second)
            said = vmha(first, "apply", FILE, "--yes", "--adopt", "--wait", "90")
            assert said.code == 0, said.stdout + said.stderr
            yield lab
    finally:
        sweep.sweep(RUN / lab.name)


def written(lab):
    # The load of a busy host must not count as that of a node.
    text = f"quorum: {{tie_break_s: 8}}\npolicy: {{health: false}}\n{HEAD}"
    for node in lab.nodes:
        bmc = {"bmc": node.bmc.address, "user": node.bmc.user, "secret": SECRET}
        text += NODE.format(name=node.name, address=node.address, **bmc)
    text += "guests:\n"
    for name in GUESTS:
        lab.guest(name)
        text += (
            f"  {name}: {{config: {lab.guest_file(name)}, cpu: 1, memory_mib: 128, "
            "options: {migration_transport: tcp}}\n"
        )
    return f"{text}rules: [{{spread: [web1, web2], hard: false}}]\n"


def vmha(node, *words):
    return node.run(["vmha", *words], WAIT_S, check=False)


def status(node):
    return json.loads(vmha(node, "status", "--json").stdout)


def test_after_an_outage_of_the_management_network_one_node_survives_a_split(pair):
    first = pair.nodes[0]
    assert len({pair.cluster.wait_running(guest) for guest in GUESTS}) == 2
    for node in pair.nodes:
        node.bmc.unplug()
    starts = "//lrm_resource[@class='stonith']/*[@operation='start'][@rc-code!='0']"
    query = ["cibadmin", "--query", "--xpath", starts]

    def has_failed_everywhere():
        return first.run(query, check=False).stdout.count("<lrm_rsc_op") == 4

    until(WAIT_S, has_failed_everywhere, "the devices have not failed")
    assert "Any one node" not in vmha(first, "plan").stdout
    for node in pair.nodes:
        node.bmc.plug()
    until(WAIT_S, lambda: status(first)["well"], "the devices have not come back")
    survivor = status(first)["parting"]["survivor"]
    with pair.watch() as watch:
        cut, _ = part(pair, LEAST_S)
        assert cut == [node.name for node in pair.nodes if node.name != survivor]
        assert all(watch.most_copies(guest) <= 1 for guest in GUESTS)


@pytest.fixture
def witness(pair):
    """Give the pair a witness on its switch; return that process."""
    pair.recover()
    found = plan.read(pair.name)
    address = pair.nodes[0].bmc.second_address
    words = ["nsenter", f"--net={found.hub}", "unshare", "--mount", "sh", "-ec", QNETD]
    with subprocess.Popen([*words, "sh", found.lower[-1], address]) as qnetd:
        try:
            for node in pair.nodes:
                text = conf(node).read_text()
                conf(node).write_text(
                    text.replace("two_node: 1\n", DEVICE.format(address))
                )
            pair.cluster.run(["corosync-cfgtool", "-R"])
            for node in pair.nodes:
                if not node.pids("corosync-qdevic"):
                    node.run(["mkdir", "-p", "/run/corosync-qdevice"])
                    node.run(["corosync-qdevice"])
            wait_unvoted(pair, [])
            yield qnetd
        finally:
            qnetd.kill()


def wait_unvoted(lab, names):
    until(WAIT_S, lambda: status(lab.nodes[0])["unvoted"] == names, "other votes")


def test_no_node_is_taken_away_while_the_witness_is_dead(pair, witness):
    own = pair.nodes[1]
    maintain = ("maintain", "node1", "--dry-run", "--uncovered", "--allow-restart")
    pair.wait_idle()
    said = vmha(own, *maintain)
    assert said.code == 0, said.stdout + said.stderr
    witness.kill()
    wait_unvoted(pair, ["node1", "node2"])
    for words in (
        maintain,
        ("drill", "power", "node1", "--yes"),
        ("status",),
        ("plan",),
    ):
        said = vmha(own, *words)
        assert said.code == 1
        assert "witness does not vote" in " ".join((said.stdout + said.stderr).split())
    assert "witness-vote" in vmha(own, "check", "--json").stdout
    assert pair.cluster.online() == ["node1", "node2"]


@pytest.mark.usefixtures("witness")
def test_a_cut_fences_the_cut_node_although_the_witness_prefers_it(pair, figures):
    """Of two halves that reach it, the witness votes for the lowest node ID."""
    own = pair.nodes[1]
    pair.wait_idle()
    began_s = time.monotonic()
    found = done(own, "cut", "node1")
    assert [node for _, node in cut_since(pair, began_s)] == ["node1"]
    assert found["result"] == "ok", found["differences"]
    figures.append(f"a cut with a witness: {found['stages']}")
