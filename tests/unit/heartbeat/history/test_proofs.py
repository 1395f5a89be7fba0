"""Only a device that has switched a node off proves the path to it."""

from __future__ import annotations

import pytest
from unit.heartbeat.history.test_incidents import event, found

from vmha.heartbeat.history.proofs import proven
from vmha.heartbeat.records import event as kinds


@pytest.mark.parametrize(("by", "nodes"), [("node1", ["node2"]), ("a human", [])])
def test_a_confirmation_by_hand_proves_no_fence_device(by, nodes):
    past = found(
        event(400.0, kinds.LOST, "node2"),
        event(403.0, kinds.FENCED, "node2", by, source=kinds.LOG),
    )
    assert past[0].is_over
    assert list(proven(past)) == nodes
