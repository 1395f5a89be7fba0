"""``vmha setup`` on two bare machines, from a third one: a cluster with proven fencing.

As in test_guide the machines are fresh Debian systems with systemd and sshd. Their
network leads to no archive, so apt has downloaded its packages before. They have no
kernel of their own, so a stand-in for its IPMI driver leads to their controllers;
bmc/test_setup_inside has the real driver. Minutes: for long runs.
"""

from __future__ import annotations

import json
import random
import re
import shlex
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from cluster.guides.test_guide import (
    GUEST,
    HOME,
    INSTALL_S,
    STAND_INS,
    executes,
    hand_over,
    machines,
    typed,
)
from cluster.setup.accounts import write_accounts
from lab import processes
from lab.checkout import guide
from lab.commands import run
from lab.controllers.ipmi import system
from lab.controllers.ipmi.driver import DRIVER, PYGHMI
from lab.embedded.cluster import Cluster
from lab.embedded.plan import BMC_OPERATOR

from vmha.heartbeat.records.revisions import PROPERTY
from vmha.heartbeat.setup.detection import LENGTHEN
from vmha.heartbeat.setup.installers import UNWANTED
from vmha.heartbeat.setup.machine import PACKAGES, QDEVICE, QNETD
from vmha.heartbeat.setup.shells import LOCK

if TYPE_CHECKING:
    from collections.abc import Sequence

    from lab import Lab
    from lab.commands import Result
    from lab.embedded.node import Node

__all__ = ["machines"]  # a fixture

TEST_S = 2400
SETUP_S = 1500.0
FAILOVER_S = 90.0
KILLS = 20
SCRIPTS = 42
"""A set-up sends at least so many different scripts to its two nodes."""
PAGE = "tutorial/getting-started.md"
SETUP = "vmha setup node1 node2"
UNDO = "vmha setup --undo node1 node2"
WITNESS = "vmha setup --witness nas"
# All that a set-up leaves on a node, except what is random or measured.
STATE = """\
cat /etc/hosts /var/lib/vmha/account.json
sort .ssh/authorized_keys .ssh/known_hosts
grep -vE 'cluster_uuid|token:|ping_timeout' /etc/corosync/corosync.conf
stat -c '%n %a %s' /etc/pacemaker/bmc-*
systemctl show -p UnitFileState corosync pacemaker pcsd libvirt-guests
dpkg --audit
for part in resources constraints nodes; do cibadmin --query --scope $part; done
cibadmin --query --scope crm_config | grep -v priority-fencing-delay | sort
vmha edit --print
"""


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_guest_survives_either_server_of_a_new_cluster_and_also_with_a_witness(
    machines: Lab, debs: list[Path], figures: list[str]
) -> None:
    *nodes, desk = machines.nodes
    deliver(nodes, desk, debs)
    began_s = time.monotonic()
    set_up_at_a_terminal(nodes, desk)
    add_guest(nodes, desk)
    figures.append(f"from bare machines to a guest: {time.monotonic() - began_s:.0f} s")
    figures += [survive(nodes) for _ in nodes]
    figures.append(f"with both deaths: {time.monotonic() - began_s:.0f} s")
    add_witness(nodes, desk)
    figures.append(f"with a witness, {survive(nodes)}")
    remove_witness(nodes, desk)
    figures.append(f"without it again, {survive(nodes)}")
    remove_guest(nodes, desk)
    typed(nodes[0], LENGTHEN.format(last=0, ping_ms=900, token_ms=2000))  # as if slow
    Cluster(nodes).wait_online()
    running = typed(nodes[1], "corosync-cmapctl runtime.config.totem")
    assert "token (u32) = 2000" in running
    assert "knet_ping_timeout (u32) = 900" in running


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_guest_survives_either_server_of_a_cluster_set_up_without_questions(
    machines: Lab, debs: list[Path], figures: list[str]
) -> None:
    *nodes, desk = machines.nodes
    deliver(nodes, desk, debs)
    began_s = time.monotonic()
    assert asked(desk, SETUP)["unproven"] == []
    add_guest(nodes, desk)
    figures += [survive(nodes) for _ in nodes]
    figures.append(f"--yes, with both deaths: {time.monotonic() - began_s:.0f} s")


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_killed_twenty_times_it_makes_the_same_cluster_as_in_one_go_after_an_undo(
    machines: Lab, debs: list[Path], seed: int
) -> None:
    *nodes, desk = machines.nodes
    deliver(nodes, desk, debs)
    kill_often(nodes, desk, seed)
    interrupted = complete(nodes, desk)
    assert cuts(nodes) == [1, 1], "each was really off, once"
    undo(nodes, desk)
    at_a_terminal(desk, f"! {SETUP}", "n\n\ny\nn\nn\n")
    assert "not proven for node1, node2" in tried(nodes[1], "vmha status").stderr
    assert complete(nodes, desk) == interrupted
    assert cuts(nodes) == [2, 2], "a new cluster is proven anew"


def set_up_at_a_terminal(nodes: Sequence[Node], desk: Node) -> None:
    """Answer the questions: the bridge, a new account, the changes, each server off."""
    at_a_terminal(desk, SETUP, "y\n\ny\ny\ny\n")
    assert all(node.address in typed(node, "ip address show br0") for node in nodes)
    assert "not proven" not in tried(nodes[0], "vmha status").stderr
    assert cuts(nodes) == [1, 1], "each was really off, once"
    assert [users(node).count("vmha") for node in nodes] == [1, 1]
    assert asked(desk, SETUP)["done"] == [], "a second run finds nothing to do"
    assert "0600" in typed(nodes[1], "stat -c %#a /etc/pacemaker/bmc-node1")


def mount_storage(nodes: Sequence[Node]) -> None:
    """Type what the guide says."""
    Cluster(nodes).wait_online()
    for node in nodes:
        for place, script in STAND_INS.items():
            typed(node, f"rm -f {place}; cat >{place}; chmod 755 {place}", script)
    (block,) = [text for title, _, text in guide.blocks(PAGE) if title == "The storage"]
    at_a_terminal(nodes[0], block, "")


def add_guest(nodes: Sequence[Node], desk: Node) -> None:
    """Add a guest that has a definition."""
    first, _ = nodes
    mount_storage(nodes)
    typed(first, "qemu-img convert -O qcow2 web.img /srv/guests/web.qcow2")
    typed(first, "cp typed.xml /srv/guests/web.xml")
    at_a_terminal(first, "vmha add /srv/guests/web.xml --wait 120", "y\n")
    gone_xml = "grep -v uuid typed.xml | sed s,web,gone, >/srv/guests/gone.xml"
    gone = tried(first, f"{gone_xml}; vmha add /srv/guests/gone.xml --yes")
    assert gone.code == 1
    assert "refused: node2: /srv/guests/gone.qcow2 is not there" in gone.stderr
    Cluster(nodes).wait_running(GUEST)
    assert typed(first, "vmha diff").startswith("Nothing to change")


def survive(nodes: Sequence[Node]) -> str:
    """Let the server with the guest die and return; say how long the guest was away."""
    (dead,) = [node for node in nodes if node.guests()]
    (survivor,) = [node for node in nodes if node is not dead]
    before, began_s = cuts([dead, survivor]), time.monotonic()
    dead.cut()  # a dead kernel does not close its connection to the witness
    dead.crash()
    while not survivor.guests():
        assert time.monotonic() < began_s + FAILOVER_S, typed(survivor, "crm_mon -1")
        time.sleep(0.1)
    took_s = time.monotonic() - began_s
    assert cuts([dead, survivor]) == [before[0] + 1, before[1]], "it was fenced first"
    dead.heal()
    Cluster([survivor]).wait_online([node.name for node in nodes])
    Cluster([dead]).wait_online()  # the other sees it online before it has joined
    assert dead.guests() == [], "the guest does not go back"
    assert executes(survivor)
    return f"{dead.name} dies: the guest starts again after {took_s:.1f} s"


def add_witness(nodes: Sequence[Node], desk: Node) -> None:
    """The desk becomes the witness, over ssh and under another name."""
    before = emulators(nodes)
    typed(desk, f"echo {desk.address} nas >>/etc/hosts")
    typed(desk, "cd .ssh; cat *.pub >authorized_keys; ssh-keyscan nas >>known_hosts")
    typed(desk, "echo '# edited' >>vmha.yaml")
    assert "differs" in tried(desk, f"{WITNESS} --yes").stderr, "its file has no guest"
    typed(desk, "sed -i '$d' vmha.yaml")  # now it is only outdated, and is replaced
    assert refused(desk, "vmha setup --witness node2") == ["inside"]
    assert asked(desk, WITNESS)["done"]
    assert asked(desk, WITNESS)["done"] == []
    check_quorum(nodes, desk, "Total votes: 3 Quorum: 2 Flags: Quorate Qdevice")
    assert "priority-fencing-delay" not in typed(nodes[0], "cibadmin -Q")
    assert emulators(nodes) == before, "the guest was left alone"


def remove_witness(nodes: Sequence[Node], desk: Node) -> None:
    """The witness dies, and the two nodes get their own tie-break back."""
    before = emulators(nodes)
    typed(desk, f"systemctl stop {QNETD} pcsd")
    assert asked(desk, "vmha setup --no-witness")["done"]
    check_quorum(nodes, desk, "Total votes: 2 Quorum: 1 Flags: 2Node Quorate")
    assert "tie_break_s" in typed(desk, "cat vmha.yaml")
    assert emulators(nodes) == before, "the guest was left alone"


def check_quorum(nodes: Sequence[Node], desk: Node, expected: str) -> None:
    for node in nodes:
        assert expected in " ".join(typed(node, "corosync-quorumtool -s").split())
    assert typed(nodes[0], "vmha edit --print") == typed(desk, "cat vmha.yaml")
    assert typed(nodes[0], "vmha diff").startswith("Nothing to change")


def remove_guest(nodes: Sequence[Node], desk: Node) -> None:
    assert refused(desk, UNDO) == ["resources"]
    typed(nodes[0], "vmha remove web --yes --wait 120")
    assert [node.guests() for node in nodes] == [[], []]


def kill_often(nodes: Sequence[Node], desk: Node, seed: int) -> None:
    """Kill the command at random scripts, and start it again at once.

    Random times would nearly all fall into the installation.
    """
    chance = random.Random(seed)
    seen: set[bytes] = set()
    for point in sorted(chance.sample(range(1, SCRIPTS + 1), KILLS)):
        done = killed(desk, seen, point, chance.uniform(0, 0.4))
        if done is not None:  # right only while its last order has a server off
            assert any(cuts(nodes)), done.stdout + done.stderr
            wait_back(nodes)
            done = killed(desk, seen, point, 0)
        assert done is None, done.stdout + done.stderr
    wait_back(nodes)


def killed(desk: Node, seen: set[bytes], point: int, late_s: float) -> Result | None:
    """Kill a run and its connections once so many scripts were seen in all runs.

    Returns the result of a run that has ended before.
    """
    with ThreadPoolExecutor() as beside:
        running = beside.submit(tried, desk, f"{SETUP} --yes --json || exit 1")
        while not running.done():
            connections = desk.pids("ssh")
            for pid in connections:
                with suppress(OSError):
                    seen |= {Path(f"/proc/{pid}/cmdline").read_bytes()} - {b""}
            if connections and len(seen) >= point:
                time.sleep(late_s)
                for pid in (*desk.pids("vmha"), *desk.pids("ssh")):
                    processes.Process.of(pid).signal(signal.SIGKILL)
                return None
            time.sleep(0.08)
        return running.result()


def wait_back(nodes: Sequence[Node]) -> None:
    """Wait for a server that the last order of a killed run switches off."""
    for node in nodes:
        node.wait_booted(FAILOVER_S)
        node.run(["flock", LOCK, "true"], SETUP_S, check=False)
    if any(cuts(nodes)):
        for node in nodes:
            node.wait_booted(FAILOVER_S)
        for node in nodes:
            Cluster([node]).wait_online([one.name for one in nodes])


def complete(nodes: Sequence[Node], desk: Node) -> list[object]:
    """Run the command to its end, and return what it has made."""
    assert asked(desk, SETUP)["unproven"] == []
    Cluster(nodes).wait_online()
    measured = r"(?<=tie_break_s: )\d+|,?\s*detection_ms: \d+"
    # A revision has the time of its apply, so its text is compared, not its checksum.
    dated = f'(?<=name="{PROPERTY}" value=")[0-9a-f]+'
    texts = [typed(desk, "cat vmha.yaml"), *(typed(node, STATE) for node in nodes)]
    stable = [re.sub(f"{measured}|{dated}", "", text) for text in texts]
    return [*stable, *map(users, nodes)]


def undo(nodes: Sequence[Node], desk: Node) -> None:
    before = cuts(nodes)
    assert asked(desk, UNDO)["done"]
    assert asked(desk, UNDO)["done"] == []
    assert cuts(nodes) == before
    for node, other in zip(nodes, reversed(nodes)):
        assert node.pids("corosync") + node.pids("pacemakerd") == []
        assert not node.path("/etc/corosync/authkey").exists()
        assert not list(node.path("/etc/pacemaker").glob("bmc-*"))
        assert users(node) == [node.bmc.user, BMC_OPERATOR]
        assert tried(node, f"ssh -o BatchMode=yes {other.name} true").code != 0


def cuts(nodes: Sequence[Node]) -> list[int]:
    """Return how often each has lost its power; a slow one gets the order twice."""
    each = ([w for _, w in n.bmc.journal() if w.startswith("power ")] for n in nodes)
    return [[what for what, _ in groupby(own)].count("power cut") for own in each]


def emulators(nodes: Sequence[Node]) -> list[list[int]]:
    return [node.pids("qemu-system-x86_64") for node in nodes]


def users(node: Node) -> list[str]:
    """Return the accounts on a node's controller, as its administrator sees them."""
    login = f"-H {node.bmc.address} -U {node.bmc.user} -P {node.bmc.password}"
    listed = f"ipmitool -I lanplus -C 3 {login} -c user list 1 | cut -d, -f2"
    return typed(node, listed).split()


def deliver(nodes: Sequence[Node], desk: Node, debs: Sequence[Path]) -> None:
    """Prepare servers that can ask their own controllers, without a login."""
    hand_over(nodes, desk, debs)
    prepare(nodes, desk, debs)
    for node in nodes:
        host = node.bmc.address
        processes.end(filter(None, [node.bmc.process()]))
        port = system.open_inside(node.directory / "bmc", host, host)
        node.bmc.start()
        text = Path(system.__file__).read_text() + DRIVER.format(port=port, host=host)
        typed(node, f"dpkg-divert --local --no-rename {PYGHMI}")
        typed(node, f"mkdir -p {Path(PYGHMI).parent}; cat >{PYGHMI}", text)
        typed(node, "echo f /dev/ipmi0 >/etc/tmpfiles.d/ipmi.conf; touch /dev/ipmi0")


def prepare(nodes: Sequence[Node], desk: Node, debs: Sequence[Path]) -> None:
    """Give the nodes' apt its packages, and the desk the command and the accounts."""
    write_accounts(nodes, desk)
    for place in ("/etc/apt/apt.conf.d/00machine", "/etc/resolv.conf"):
        desk.path(place).write_bytes(nodes[0].path(place).read_bytes())
    files = [deb.name for deb in debs]
    for deb in debs:
        desk.path(f"{HOME}/{deb.name}").write_bytes(deb.read_bytes())
    command = [f"./{name}" for name in files if "common" in name or "cluster" in name]
    wanted = [name for name in PACKAGES if name != "vmha"]
    every = [f"./{name}" for name in files]
    wanted += ["chrony", "ipmitool", "bridge-utils", QDEVICE]
    with ThreadPoolExecutor() as together:
        each = ["--download-only", *wanted, *every]
        work = together.map(lambda node: _install(node, each), nodes)
        _install(desk, ["--no-install-recommends", *command])
        _install(desk, ["--no-install-recommends", "--download-only", "pcs", QNETD])
        list(work)


def _install(node: Node, packages: Sequence[str]) -> None:
    """Let apt work on this machine's network, since the lab's leads to no archive."""
    words = " ".join([*packages, *(f"{name}-" for name in UNWANTED)])
    text = f"cd; apt-get update && apt-get install {words}"
    entered = [word for word in node.command(["bash", "-euc", text]) if word != "-n"]
    run(entered, INSTALL_S, environ={"DEBIAN_FRONTEND": "noninteractive"})


def at_a_terminal(node: Node, text: str, answers: str) -> str:
    command = shlex.join(["script", "-qec", f"set -e\n{text}", "/dev/null"])
    done = node.run(shell(command), SETUP_S, check=False, stdin=answers)
    print(done.stdout)
    assert done.code == 0, done.stdout
    return done.stdout


def tried(node: Node, command: str) -> Result:
    return node.run(shell(command), SETUP_S, check=False)


def asked(desk: Node, command: str, code: int = 0) -> Any:
    """Return what the command answers at the desk, without questions."""
    done = tried(desk, f"{command} --yes --json")
    assert done.code == code, done.stdout + done.stderr
    return json.loads(done.stdout)


def refused(desk: Node, command: str) -> list[str]:
    return [one["code"] for one in asked(desk, command, 1)["refused"]]


def shell(command: str) -> list[str]:
    return ["bash", "-c", f"cd; {command}"]
