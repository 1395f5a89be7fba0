"""``vmha setup --bridge`` in a cluster that runs, and its undo: for long runs."""

from __future__ import annotations

import pytest
from cluster.guides.test_guide import machines, typed
from cluster.setup.test_setup import SETUP, TEST_S, UNDO, asked, cuts, deliver, refused
from lab.embedded.cluster import Cluster

__all__ = ["machines"]  # a fixture

BRIDGE = f"{SETUP} --bridge"
NETWORK = "cat /etc/network/interfaces; ip -4 -brief address show to 192.0.2.0/24"


@pytest.mark.long
@pytest.mark.timeout(TEST_S)
def test_a_running_cluster_gets_the_bridge_and_nobody_is_fenced(machines, debs):
    *nodes, desk = machines.nodes
    first, second = nodes
    deliver(nodes, desk, debs)
    before = [typed(node, NETWORK) for node in nodes]
    asked(desk, SETUP)
    assert [typed(node, NETWORK) for node in nodes] == before, "--yes makes no bridge"
    typed(first, "pcs resource create work ocf:pacemaker:Dummy; crm_resource --wait")
    assert refused(desk, BRIDGE) == ["in-use"]
    for node, other, left in ((first, second, ["node2"]), (second, first, [])):
        typed(other, f"crm_resource --wait; vmha maintain {node.name} --yes")
        assert asked(desk, BRIDGE, len(left))["without_bridge"] == left
        assert node.address in typed(node, "ip address show br0")
        typed(other, "vmha maintain --resume --yes")
        Cluster(nodes).wait_online()
    assert asked(desk, BRIDGE)["done"] == []
    typed(first, "pcs resource delete work")
    asked(desk, UNDO)
    assert [typed(node, NETWORK) for node in nodes] == before
    assert cuts(nodes) == [1, 1], "only the proof of the fencing"
