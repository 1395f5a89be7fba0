"""What the doctor and the documentation tell an administrator to type harms no guest.

A guest that was live-migrated and then died runs again, and its failure is still shown.
``pcs resource cleanup`` would restart it: Pacemaker 2.1.5 and 3.0.0 then take
the migration for unfinished.
"""

from __future__ import annotations

import re
import signal
import time
from typing import TYPE_CHECKING

import pytest
from lab.checkout import guide
from lab.processes import Process

from vmha.heartbeat.doctor.checks.cluster import failed_actions

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch

GUEST = "web1"
DIES_S = 60.0
SECTION = "A guest does not start anywhere"


def of_the_check() -> str:
    """Return the first command that the check for failed actions names."""
    found = re.search(r"pcs resource \w+ RESOURCE", failed_actions.remedy)
    assert found
    return found[0].replace("RESOURCE", GUEST)


def of_the_page() -> str:
    """Return the last command of the section about guests that do not start."""
    (text,) = [
        body
        for title, kind, body in guide.blocks("how-to/guest-down.md")
        if title == SECTION and kind == "sh nodes"
    ]
    return re.sub(r"\bweb\b", GUEST, text.splitlines()[-1])


def migrated_and_recovered(lab: Lab, watch: Watch) -> None:
    """Move the guest alive, kill its emulator, wait until it runs again."""
    source = lab.cluster.wait_running(GUEST)
    lab.cluster.pcs("node", "standby", source)
    lab.wait_idle()
    lab.cluster.pcs("node", "unstandby", source)
    lab.wait_idle()
    assert lab.cluster.wait_running(GUEST) != source
    first = watch.sightings(GUEST)[-1].tick
    Process.of(watch.copies(GUEST)[-1].pid).signal(signal.SIGKILL)
    ends_s = time.monotonic() + DIES_S
    while watch.sightings(GUEST)[-1].tick.boot == first.boot:
        assert time.monotonic() < ends_s, "it was not started again"
        time.sleep(0.2)
    lab.wait_idle()
    assert lab.cluster.status().find("./failures/failure") is not None


@pytest.mark.parametrize(
    "remedy", [of_the_check, pytest.param(of_the_page, marks=pytest.mark.long)]
)
def test_the_remedy_for_a_recovered_guest_leaves_its_uptime_alone(
    lab: Lab, watch: Watch, remedy: object
) -> None:
    assert callable(remedy)
    migrated_and_recovered(lab, watch)
    began_s = time.monotonic()
    lab.cluster.run(remedy().split())
    lab.wait_idle()
    assert lab.cluster.status().find("./failures/failure") is None
    watch.wait_tick(GUEST, time.monotonic(), DIES_S)
    assert watch.breaks(GUEST, began_s) == []
