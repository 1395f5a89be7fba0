"""Guests that change their memory faster than it may be sent, and a new speed limit.

A longer downtime moves the one; the other's job is ended in time, the guest
untouched until Pacemaker, to which a migration has failed, restarts it.
"""

from __future__ import annotations

import time
from contextlib import contextmanager
from typing import TYPE_CHECKING

import pytest
from lab.embedded.watch import overlap_s

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.watch import Watch

BUSY, HOPELESS = "busy", "hopeless"
DIRTY_MIB = 24
MIGRATE_TO_S = 22
# In MiB/s: 24 MiB need longer than QEMU's own 300 ms and less than the 2 s of
# migration_downtime_max; or far longer than all the time there is.
SPEEDS = {BUSY: 30, HOPELESS: 1}
READY_S = 60.0
NO_JOB = "Job type:         None"


@contextmanager
def busy(lab: Lab) -> Iterator[dict[str, str]]:
    """Run the two guests; tells on which nodes."""
    for name, speed in SPEEDS.items():
        lab.guest(name, append=f"vmha.dirty={DIRTY_MIB}")
        lab.cluster.add_guest(name, lab.guest_file(name))
        given = [f"migration_speed={speed}", "op", "migrate_to"]
        lab.cluster.pcs("resource", "update", name, *given, f"timeout={MIGRATE_TO_S}s")
    lab.wait_idle()
    try:
        yield {name: lab.cluster.wait_running(name) for name in SPEEDS}
    finally:
        for name in SPEEDS:
            lab.cluster.pcs("resource", "delete", name, "--force", timeout_s=150)
        lab.wait_idle()


@pytest.mark.long
def test_a_guest_that_outruns_its_migration_moves_with_a_pause_or_stays_in_time(
    lab: Lab, watch: Watch, figures: list[str]
) -> None:
    began_s = time.monotonic()
    with busy(lab) as places:
        ordered(lab, watch, places, began_s)
        stayed(lab, watch, places[HOPELESS], began_s)
        moved(lab, began_s)
        assert lab.cluster.where(BUSY) != [places[BUSY]]
        restarted_once(lab, watch, began_s, figures)
        assert watch.breaks(BUSY, began_s) == []
        figures.append(f"{BUSY}: blackout {watch.blackout_s(BUSY, began_s):.2f} s")


def ordered(lab: Lab, watch: Watch, places: dict[str, str], began_s: float) -> None:
    """Both guests run and are told to go."""
    for name in SPEEDS:
        watch.wait_tick(name, began_s, READY_S)
    for name, source in places.items():
        target = next(node.name for node in lab.nodes if node.name != source)
        lab.cluster.run(["crm_resource", "--move", "-r", name, "--node", target])


def moved(lab: Lab, began_s: float) -> None:
    """A longer downtime has moved the other one."""
    ended = lab.story().first("migrate_to ended", BUSY, began_s)
    assert ended is not None, "the other one is still on its way"
    assert ended.result == "0"
    lab.wait_idle()


def stayed(lab: Lab, watch: Watch, source: str, began_s: float) -> None:
    """The migration ends by itself, with the guest as it was and no job left."""
    ends_s = time.monotonic() + MIGRATE_TO_S + READY_S
    while (ended := lab.story().first("migrate_to ended", HOPELESS, began_s)) is None:
        assert time.monotonic() < ends_s, "migrate_to has not ended by itself"
        time.sleep(0.05)
    node = lab.node(source)
    job = node.run(["virsh", "domjobinfo", HOPELESS], check=False)
    assert NO_JOB in job.stdout or not job.ok, job.stdout
    assert ended.result == "1", "it was not the agent that ended it"
    seen = watch.sightings(HOPELESS, began_s)
    until = [s for s in seen if s.time_s < ended.time_s]
    counts = [one.tick.count for one in until]
    assert {one.node for one in until} == {source}
    assert counts == list(range(counts[0], counts[-1] + 1)), "the guest was touched"


def restarted_once(lab: Lab, watch: Watch, began_s: float, figures: list[str]) -> None:
    """Pacemaker has restarted the guest: a new boot, one copy."""
    place = lab.cluster.wait_running(HOPELESS)
    watch.wait_tick(HOPELESS, time.monotonic(), READY_S, node=place)
    seen = watch.sightings(HOPELESS, began_s)
    boots = list(dict.fromkeys(s.tick.boot for s in seen))
    assert len(boots) == 2, "a failed migration is a restart by Pacemaker"
    assert watch.executing(HOPELESS) == [place]
    assert overlap_s(watch.copies(HOPELESS)) == 0.0
    figures.append(f"{HOPELESS}: restarted by Pacemaker once, after migrate_to failed")


def test_a_new_speed_limit_reaches_the_agent_and_not_the_guest(
    lab: Lab, watch: Watch
) -> None:
    """After an earlier refresh it migrates first: docs/reference/limits.md."""
    guest = "web1"
    for how in ("--move", "--clear"):
        lab.cluster.run(["crm_resource", how, "-r", guest])
        lab.wait_idle()
    source, began_s = lab.cluster.wait_running(guest), time.monotonic()
    lab.cluster.pcs("resource", "update", guest, "migration_speed=64")
    try:
        lab.wait_idle()
        watch.wait_tick(guest, time.monotonic(), 10.0, node=source)
        events = [e for e in lab.story().since(began_s) if e.subject == guest]
        assert [e.kind for e in events] == ["reloaded"]
        assert events[0].by == source
        assert watch.breaks(guest) == []
    finally:
        lab.cluster.pcs("resource", "update", guest, "migration_speed=")
        lab.wait_idle()
