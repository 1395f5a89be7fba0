"""What ``pcs status`` shows of a failed monitor."""

from __future__ import annotations

from pathlib import Path

from unit.agents.vm.test_monitor import GONE, Node


def test_the_reason_for_a_dead_guest_begins_with_the_guest(tmp_path: Path) -> None:
    node = Node(tmp_path, vm1=[GONE])
    node.record()
    outcome = node.do("monitor", interval_s=10)
    assert outcome.exit_code == 7
    assert outcome.sentence.startswith("guest vm1 is gone from ")
