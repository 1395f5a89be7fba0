"""Five nodes, of which one sleeps: it is not fenced, and wakes when another one dies.

The nodes of the lab have no systemd, so a script stands in for what ``vmha power`` asks
of it: to stop the cluster in order, and to switch the machine off.
"""

from __future__ import annotations

import json
import os
import sys
import threading
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest
from cluster.doctor.test_doctor import SSHD, connect
from lab import Lab, Progress
from lab.embedded import sweep
from lab.errors import LabError
from lab.images.cache import RUN
from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab.commands import Result
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

pytestmark = pytest.mark.long

GUESTS = ("web1", "web2")
REFUSED = 1
BOOT_S = 4.0
NEVER_S = 36000.0
STEP_S = 150.0
FAILOVER_S = 120.0
USUAL = 1.5  # times another failover: only one of the two may need an election
SYSTEMCTL = """\
#!/bin/sh
order() { echo "$1 $2" >/run/lab/control; }
case "$*" in
*poweroff) setsid sh -c 'sleep 1; /usr/bin/systemctl poweroff -ff' >/dev/null 2>&1 & ;;
stop*)
    order stop pacemaker
    while pgrep -x pacemakerd; do sleep 0.2; done
    order stop corosync
    while pgrep -x corosync; do sleep 0.2; done
    ;;
start*) order start pacemaker ;;
esac >/dev/null
"""


@pytest.fixture(scope="module")
def five(debs: list[Path], suite: str) -> Iterator[Lab]:
    """Bring up a lab of five nodes that reach each other over ssh."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    name, progress = f"five-{os.getpid()}", Progress(sys.stderr)
    lab = Lab(
        name, 5, suite, debs, boot_delay_s=BOOT_S, token_ms=1000, progress=progress
    )
    is_over = threading.Event()

    def serve() -> None:
        while not is_over.wait(1.0):
            for node in lab.nodes:
                with suppress(LabError, OSError):  # it is off, or boots just now
                    if not node.pids("sshd"):
                        node.run(["sh", "-c", SSHD])

    serving = threading.Thread(target=serve, daemon=True)
    try:
        with lab:
            lab.configure(GUESTS)
            connect(lab)
            for node in lab.nodes:
                script = node.path("/usr/sbin/systemctl")
                script.write_text(SYSTEMCTL)
                script.chmod(0o755)
            serving.start()
            yield lab
            is_over.set()
            serving.join()
    finally:
        is_over.set()
        sweep.sweep(RUN / lab.name)


def power(node: Node, *words: str) -> Result:
    return node.run(["vmha", "power", *words], 900.0, check=False)


def states(node: Node) -> dict[str, str]:
    """Return what ``vmha status`` says of each node."""
    said: dict[str, Any] = json.loads(
        node.run(["vmha", "status", "--json"], STEP_S, check=False).stdout
    )
    return {one["name"]: one["state"] for one in said["nodes"]}


def fenced(node: Node) -> list[str]:
    """Return how Pacemaker has ever switched a node off."""
    said = node.run(
        ["stonith_admin", "--history", "*", "--verbose"], check=False
    ).stdout
    return [line for line in said.splitlines() if "reboot" in line or " off" in line]


def check_refused(own: Node, node: Node, why: str) -> None:
    """A second sleeper could cost the quorum, and a host may be excluded."""
    said = power(own, "sleep", node.name, "--yes")
    assert said.code == REFUSED
    assert why in said.stderr


def tick(lab: Lab) -> None:
    """Do what vmha-power.timer does on every node."""
    for node in lab.nodes:
        if node.init() is not None and not node.is_cut():
            try:
                power(node, "--timer")
            except LabError:  # it has just lost its power
                continue


def failover_s(lab: Lab, watch: Watch) -> float:
    """Cut the power of a guest's node; return when the guest counts elsewhere."""
    home = lab.node(lab.cluster.wait_running(GUESTS[0]))
    watch.wait_tick(GUESTS[0], time.monotonic(), FAILOVER_S)
    began_s = time.monotonic()
    home.power_off()
    back = watch.wait_tick(GUESTS[0], began_s, FAILOVER_S, not_on=home.name)
    return back.time_s - began_s


def test_a_sleeping_node_wakes_when_another_one_dies(
    five: Lab, figures: list[str], is_bench: bool
) -> None:
    with five.watch() as watch:
        usual_s = failover_s(five, watch)
        five.recover()
        homes = {five.cluster.wait_running(guest) for guest in GUESTS}
        free = [node for node in five.nodes if node.name not in homes]
        own, sleeper = free[0], free[-1]
        said = power(own, "sleep", sleeper.name, "--yes")
        assert said.code == 0, said.stdout + said.stderr
        assert sleeper.power() == "off"
        assert states(own)[sleeper.name] == "asleep"
        check_refused(own, free[1], "quorum")
        five.cluster.pcs("node", "attribute", free[1].name, "vmha-power=never")
        check_refused(own, free[1], "excluded")

        five.node(five.cluster.wait_running(GUESTS[0])).bmc.set_boot_delay(NEVER_S)
        took_s = failover_s(five, watch)
        figures.append(f"failover: {usual_s:.1f} s, beside a sleeper {took_s:.1f} s")
        if is_bench:
            assert took_s < USUAL * usual_s

        def is_awake() -> bool:
            tick(five)
            return states(own)[sleeper.name] == "online"

        until(STEP_S, is_awake, f"{sleeper.name} does not wake")
        assert not any(f" of {sleeper.name} " in one for one in fenced(own))
    for guest in GUESTS:
        assert watch.most_copies(guest) == 1
