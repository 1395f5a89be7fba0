"""A first start soon after a fencing is an outage only if the node was still away."""

from __future__ import annotations

import pytest

from vmha.heartbeat.history.losses import Loss
from vmha.heartbeat.history.outages import follow
from vmha.heartbeat.records import event as kinds
from vmha.heartbeat.records.event import Event


@pytest.mark.parametrize(("back_s", "outages"), [(None, 1), (150.0, 1), (130.0, 0)])
def test_a_guest_that_is_added_after_the_proof_of_fencing_was_never_down(
    back_s: float | None, outages: int
) -> None:
    off = Event(102.0, kinds.FENCED, "node2", "node1", "agent")
    loss = Loss("node2", 100.0, ends=(off,), back_s=back_s)
    start = Event(140.0, kinds.START, "web", "node1", "agent")
    assert len(follow("web", [start], [loss], []).downs) == outages
