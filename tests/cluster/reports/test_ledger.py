"""The ledger on the real cluster: one failover, and every node can account for it."""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING, Any

import pytest
from cluster.doctor.test_doctor import connect
from lab.waiting import until

from vmha.heartbeat.history.recorder import SETTLES_S

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUEST = "web1"
FAILOVER_S = 60.0
FENCED_S = 180.0
LOOK = ["vmha", "metrics", "--write", "/tmp/vmha.prom"]
LEDGER = "/var/lib/vmha/ledger"
MOST_CPU_S = 0.6  # of a minute, one per cent of a core


@pytest.fixture
def kept(lab: Lab) -> Iterator[Lab]:
    """A lab whose nodes reach each other, each with an empty ledger."""
    connect(lab)
    for node in lab.nodes:
        node.run(["rm", "-rf", LEDGER])
    look(lab)
    yield lab
    lab.recover()
    for node in lab.nodes:
        node.run(["pkill", "-x", "sshd"], check=False)


def look(lab: Lab, without: str = "") -> None:
    """Do what the timer does each minute."""
    for node in lab.nodes:
        if node.name != without:
            node.run(LOOK, 120)


def account(node: Node) -> dict[str, Any]:
    """Return what a node's ledger says about the guest."""
    said = node.run(["vmha", "sla", GUEST, "--json"], check=False)
    found: dict[str, Any] = json.loads(said.stdout)
    return found


@pytest.mark.long
def test_a_failover_is_in_the_ledger_of_every_node(
    kept: Lab, watch: Watch, is_bench: bool
) -> None:
    source = kept.cluster.wait_running(GUEST)
    earlier_s = account(kept.node(source))["guests"][0]["down_s"].get("host", 0)
    began = time.monotonic()
    kept.node(source).power_off()
    watch.wait_tick(GUEST, began, FAILOVER_S, not_on=source)
    took_s = time.monotonic() - began
    kept.cluster.wait_running(GUEST)
    look(kept, without=source)
    survivors = [node for node in kept.nodes if node.name != source]
    found = [account(node) for node in survivors]
    assert found[0]["outages"] == found[1]["outages"]
    (guest,) = found[0]["guests"]
    assert guest["down_s"]["host"] > earlier_s
    if is_bench:
        assert guest["down_s"]["host"] - earlier_s <= took_s + 1
    kept.recover()
    connect(kept)
    look(kept)
    returned = account(kept.node(source))
    assert returned["guests"][0]["down_s"]["host"] > 0, json.dumps([found, returned])


@pytest.mark.long
def test_the_metrics_say_that_pacemaker_is_down(kept: Lab) -> None:
    node = kept.nodes[0]
    assert 'vmha_pacemaker{state="running"} 1' in shown(node)
    # The others fence a node whose Pacemaker is gone: not before it has been read.
    node.bmc.freeze()
    switched = node.bmc.journal()
    # All of its daemons. Without the order, the node starts them again in a second.
    kill = "pkill -KILL pacemaker; echo stop pacemaker >/run/lab/control"
    node.run(["sh", "-ec", kill])
    assert 'vmha_pacemaker{state="running"} 0' in shown(node)
    node.bmc.thaw()
    until(FENCED_S, lambda: node.bmc.journal() != switched, "the node is not fenced")


@pytest.mark.bench
def test_a_quiet_minute_costs_less_than_a_hundredth_of_a_core(kept: Lab) -> None:
    look(kept)
    time.sleep(SETTLES_S)  # after a change, the DC asks all nodes each minute
    look(kept)
    times = "import os,subprocess,sys;subprocess.run(sys.argv[1:]);t=os.times();"
    measured = ["python3", "-c", f"{times}print(t[2]+t[3])", *LOOK]
    for node in kept.nodes:
        # The least of several: a busy machine makes the same work longer.
        runs = [node.run(measured, 60).stdout.split()[-1] for _ in range(3)]
        assert min(map(float, runs)) < MOST_CPU_S, (node.name, runs)


def shown(node: Node) -> str:
    """Return the metrics of a node as they are now."""
    node.run(LOOK, 60, check=False)
    return node.path("/tmp/vmha.prom").read_text()
