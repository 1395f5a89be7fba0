"""Snapshots on the real cluster: live migration, and a revert that nobody disturbs."""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING

import pytest
from cluster.counting import COUNT, GUEST, counting, home
from lab.waiting import until

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch

__all__ = ["counting"]
WORKS_S = 180.0
BEFORE = re.compile(r"before-revert-\w+")


def snapshot(lab: Lab, *words: str) -> str:
    """Run ``vmha snapshot`` where the guest runs and return its answer."""
    return home(lab).run(["vmha", "snapshot", *words], WORKS_S).stdout


def found_at_boot(lab: Lab) -> int:
    """Return what the guest has found on its disk when it last started."""
    console = home(lab).path(f"/var/log/vmha-lab/{GUEST}.serial")
    counts = COUNT.findall(console.read_text(errors="replace"))
    return int(counts[-1]) if counts else -1


@pytest.mark.long
def test_a_guest_with_ten_snapshots_leaves_a_node_live_and_can_be_reverted(
    counting: Lab, watch: Watch, figures: list[str]
) -> None:
    lab = counting
    watch.wait_tick(GUEST, 0.0, 60.0)
    for number in range(10):
        snapshot(lab, "create", GUEST, f"s{number}", "--for", "1d")
    first = home(lab)
    left_s = time.monotonic()
    lab.cluster.pcs("node", "standby", first.name)
    watch.wait_tick(GUEST, left_s, WORKS_S, not_on=first.name)
    assert watch.breaks(GUEST, left_s) == [], "it was not restarted"
    lab.cluster.pcs("node", "unstandby", first.name)

    time.sleep(3)
    began_s = time.monotonic()
    said = snapshot(lab, "revert", GUEST, "s0", "--yes")
    figures.append(f"revert to a snapshot: {time.monotonic() - began_s:.1f} s")
    watch.wait_tick(GUEST, began_s, 60.0)
    until(30, lambda: found_at_boot(lab) > 0, "the guest says nothing of its disk")
    reverted = found_at_boot(lab)

    (before,) = BEFORE.findall(said)
    snapshot(lab, "revert", GUEST, before, "--yes")
    watch.wait_tick(GUEST, time.monotonic(), 60.0)
    until(30, lambda: found_at_boot(lab) > reverted + 10, "the newer disk is lost")
