"""Maintenance on the real cluster: nodes reboot one after the other, and guests run on.

The installed command is killed on the way, and continued.
"""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING, Any

import pytest
from cluster.drills.test_drill import hang_up, logged_in, other
from lab.commands import Result
from lab.processes import spawn
from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch
    from lab.processes import Process

GUEST, OTHER = "web1", "web2"
REFUSED = 1
STEP_S = 300.0
MAINTENANCE_S = 900.0
AGREED = ("--yes", "--uncovered", "--wait", "300")
# As systemd does it: the cluster's software ends in order, then the node reboots.
REBOOT = """\
echo 'stop pacemaker' >/run/lab/control
while pgrep -x pacemakerd; do sleep 0.2; done
echo 'stop corosync' >/run/lab/control
while pgrep -x corosync; do sleep 0.2; done
echo reboot >>/var/log/maintained
reboot -ff
sleep 60"""


@pytest.fixture
def kept(lab: Lab) -> Iterator[Lab]:
    """A lab whose nodes reach each other over ssh, also after they have booted."""
    hang_up(lab)
    for node in lab.nodes:
        node.run(["rm", "-f", "/var/log/maintained"])
    with logged_in(lab):
        yield lab
    lab.recover()
    maintain(lab.nodes[0], "--undo")
    hang_up(lab)


def maintain(node: Node, *words: str, timeout_s: float = MAINTENANCE_S) -> Result:
    """Run the command to its end."""
    return node.run(["vmha", "maintain", *words], timeout_s, check=False)


def records(node: Node) -> list[dict[str, Any]]:
    """Return what the command shows of maintenance that has not ended."""
    found: list[dict[str, Any]] = json.loads(maintain(node, "--json").stdout)
    return found


def begun(lab: Lab, node: Node, *words: str) -> Process:
    """Start the command and leave it alone."""
    command = node.command(["vmha", "maintain", *words])
    return spawn(command, lab.directory / "maintain.log")


def kill(node: Node) -> None:
    node.run(["pkill", "-KILL", "-x", "vmha"], check=False)


def is_in(node: Node, phase: str) -> bool:
    return any(one["phase"] == phase for one in records(node))


def wait_phase(lab: Lab, node: Node, command: Process, phase: str) -> None:
    """Wait until the maintenance is in a phase; fail at once if its command ends."""

    def is_reached() -> bool:
        assert command.alive(), (lab.directory / "maintain.log").read_text()
        return is_in(node, phase)

    until(STEP_S, is_reached, f"the maintenance is never {phase}")


def worked(node: Node) -> int:
    """Return how often the command has run on a node."""
    said = node.run(["cat", "/var/log/maintained"], check=False).stdout
    return len(said.splitlines())


def check_untouched(watch: Watch) -> None:
    """No guest has stopped for a moment longer than a migration takes."""
    assert watch.breaks(GUEST) == watch.breaks(OTHER) == []


def test_nodes_reboot_in_turn_and_the_killed_command_goes_on(
    kept: Lab, watch: Watch, figures: list[str]
) -> None:
    """It is killed while guests move, and again while the node is away."""
    source = kept.cluster.wait_running(GUEST)
    first, own = kept.node(source), other(kept, source)
    began_s = time.monotonic()
    wait_phase(kept, own, begun(kept, own, source, *AGREED, "--", REBOOT), "emptying")
    kill(own)
    wait_phase(kept, own, begun(kept, own, "--resume", *AGREED), "working")
    kill(own)
    said = maintain(own, "--resume", *AGREED)
    assert said.code == 0, said.stdout + said.stderr
    assert worked(first) == 1
    assert records(own) == []
    assert kept.cluster.wait_running(GUEST) == source
    check_untouched(watch)
    figures.append(f"maintenance of a node: {time.monotonic() - began_s:.0f} s")


@pytest.mark.long
def test_every_node_is_maintained_by_one_command(kept: Lab, watch: Watch) -> None:
    """Also the one on which it was typed: another node goes on with that."""
    own = kept.nodes[0]
    names = [node.name for node in kept.nodes]
    said = maintain(own, *names, *AGREED, "--", REBOOT)
    assert said.code == 0, said.stdout + said.stderr
    assert "goes on with it" in said.stdout
    second = kept.nodes[1]
    until(MAINTENANCE_S, lambda: records(second) == [], "it does not end")
    assert [worked(node) for node in kept.nodes] == [1, 1, 1]
    check_untouched(watch)


@pytest.mark.long
def test_an_empty_node_waits_and_is_taken_back(kept: Lab, watch: Watch) -> None:
    source = kept.cluster.wait_running(GUEST)
    own = other(kept, source)
    assert maintain(own, source, *AGREED).code == 0
    assert kept.node(source).guests() == []
    assert maintain(own, own.name, *AGREED).code != 0, "one at a time"
    assert maintain(own, "--undo").code == 0
    assert kept.cluster.wait_running(GUEST) == source
    check_untouched(watch)


@pytest.mark.long
def test_a_failed_command_leaves_the_others_alone(kept: Lab, watch: Watch) -> None:
    source = kept.cluster.wait_running(GUEST)
    own = other(kept, source)
    third = other(kept, source, own.name)
    said = maintain(
        own, source, third.name, *AGREED, "--", "echo no space >&2; exit 28"
    )
    assert said.code == REFUSED
    assert "no space" in said.stderr
    assert third.name in kept.cluster.online()
    assert {one["node"]: one["phase"] for one in records(own)} == {
        source: "empty",
        third.name: "waiting",
    }
    assert maintain(own, "--undo").code == 0
    check_untouched(watch)


@pytest.mark.long
def test_a_guest_restarts_in_place(kept: Lab, watch: Watch) -> None:
    source = kept.cluster.wait_running(GUEST)
    own = other(kept, source)
    began_s = time.monotonic()
    said = own.run(["vmha", "reboot", GUEST, "--yes", "--json"], STEP_S)
    assert json.loads(said.stdout)["restarted_s"] is not None
    assert watch.wait_tick(GUEST, began_s + 1.0, 60.0).node == source
    assert kept.cluster.status().find("./failures/failure") is None
    assert watch.breaks(OTHER) == []


@pytest.mark.long
def test_taking_back_names_a_node_that_is_away(kept: Lab, watch: Watch) -> None:
    source = kept.node(kept.cluster.wait_running(GUEST))
    own = other(kept, source.name)
    assert maintain(own, source.name, *AGREED).code == 0
    source.service("stop", "pacemaker")
    until(STEP_S, lambda: not source.pids("pacemakerd"), "Pacemaker does not end")
    remedy = ["pcs", "node", "unstandby", source.name]
    assert " ".join(remedy) in " ".join(maintain(own, "--undo").stdout.split())
    kept.recover()
    standing_by = "./nodes/node[@standby='true']"
    assert kept.cluster.status().find(standing_by) is not None
    own.run(remedy)
    assert kept.cluster.status().find(standing_by) is None
    check_untouched(watch)
