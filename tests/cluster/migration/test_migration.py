"""A live migration hands the guest over unharmed, or leaves it where it runs.

A failed migrate_to makes Pacemaker stop the guest on both nodes and start it once.
"""

from __future__ import annotations

import time
from random import Random
from typing import TYPE_CHECKING, Callable

import pytest
from lab.embedded.files import GUESTS as FILES
from lab.embedded.node import Node

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.watch import Watch

GUEST = "web1"
GUESTS = (GUEST, "web2")
MOVE_S = 120.0
# The agent tries again until its time is over; the target may only be slow.
MIGRATE_TO_S = 25
LONG_S = 3600  # with --long
SLOW_MIB_S = 12  # a migration then takes some seconds
SLOWER_MIB_S = 4  # and then a good ten
ENDS_S = 10.0
REFUSED_S = MIGRATE_TO_S + 15.0


def test_standby_moves_a_guest_whose_counter_goes_on(
    lab: Lab, watch: Watch, repetitions: int
) -> None:
    for _ in range(repetitions):
        source = lab.cluster.wait_running(GUEST)
        began = time.monotonic()
        lab.cluster.pcs("node", "standby", source)
        lab.wait_idle(MOVE_S)
        watch.wait_tick(GUEST, began, MOVE_S, not_on=source)
        for guest in GUESTS:
            assert watch.breaks(guest) == []
        print(f"blackout {watch.blackout_s(GUEST, began):.2f} s")
        lab.cluster.pcs("node", "unstandby", source)
        lab.wait_idle(MOVE_S)


@pytest.mark.parametrize(
    "announced", ["nowhere.invalid", pytest.param("localhost", marks=pytest.mark.long)]
)
def test_standby_moves_a_guest_alive_to_nodes_that_announce_a_useless_name(
    lab: Lab, watch: Watch, announced: str
) -> None:
    """libvirt names its host to the source, which cannot reach it by that name."""
    source = lab.cluster.wait_running(GUEST)
    others = [node for node in lab.nodes if node.name != source]
    began = time.monotonic()
    for node in others:
        node.run(["hostname", announced])
    try:
        lab.cluster.pcs("node", "standby", source)
        lab.wait_idle(MOVE_S)
        watch.wait_tick(GUEST, began, MOVE_S, not_on=source)
    finally:
        for node in others:
            node.run(["hostname", node.name])
    assert watch.breaks(GUEST) == []


def test_a_target_without_the_guests_file_ends_with_one_copy(
    lab: Lab, watch: Watch
) -> None:
    source = lab.cluster.wait_running(GUEST)
    for node in lab.nodes:
        if node.name != source:
            node.path(f"{FILES}/{GUEST}.xml").unlink()
    try:
        refused(lab, watch, source)
    finally:
        lab.guest(GUEST)
    ends_with_one_copy(lab, watch, source)


@pytest.mark.long  # for Pacemaker as the one above; the agent's part: tier libvirt
def test_a_target_whose_libvirt_is_away_ends_with_one_copy(
    lab: Lab, watch: Watch
) -> None:
    timeout = ("op", "migrate_to", "interval=0s", f"timeout={MIGRATE_TO_S}s")
    lab.cluster.pcs("resource", "update", GUEST, *timeout)
    lab.wait_idle()
    source = lab.cluster.wait_running(GUEST)
    others = [node for node in lab.nodes if node.name != source]
    for node in others:
        node.service("stop", "libvirtd")
    try:
        refused(lab, watch, source)
    finally:
        for node in others:
            node.service("start", "libvirtd")
    ends_with_one_copy(lab, watch, source)


@pytest.mark.long
@pytest.mark.parametrize("fault", [Node.cut, Node.power_off])
def test_a_migration_whose_target_is_lost_ends_soon_and_its_guest_counts_on(
    lab: Lab,
    watch: Watch,
    figures: list[str],
    fault: Callable[[Node], None],
    is_bench: bool,
) -> None:
    """Pacemaker waits for it before it fences anybody and recovers anything."""
    lab.cluster.pcs("resource", "update", GUEST, f"migration_speed={SLOWER_MIB_S}")
    lab.wait_idle()
    source = lab.cluster.wait_running(GUEST)
    target = next(node for node in lab.nodes if node.name != source)
    began = time.monotonic()
    lab.cluster.run(["crm_resource", "--move", "-r", GUEST, "--node", target.name])
    wait_sending(lab.node(source))

    fault(target)

    cut_s = time.monotonic()
    while (ended := lab.story().first("migrate_to ended", GUEST, began)) is None:
        assert time.monotonic() < cut_s + 3 * MOVE_S, "migrate_to has not ended"
        time.sleep(0.05)
    seen = [s for s in watch.sightings(GUEST, began) if s.time_s < ended.time_s]
    figures.append(after_the_loss(lab, watch, target.name, cut_s, fault.__name__))
    lab.recover()
    lab.cluster.pcs("resource", "update", GUEST, "migration_speed=")
    lab.cluster.run(["crm_resource", "--clear", "-r", GUEST])
    lab.wait_idle()
    assert ended.result == "1", "it was not the agent that ended it"
    if is_bench:
        assert ended.time_s - cut_s < ENDS_S
    assert {one.node for one in seen} == {source}
    counts = [one.tick.count for one in seen]
    assert counts == list(range(counts[0], counts[-1] + 1)), "it stood still"


def wait_sending(source: Node) -> None:
    """Wait until QEMU sends the guest's memory."""
    ends_s = time.monotonic() + MOVE_S
    asked = ["virsh", "qemu-monitor-command", GUEST, '{"execute": "query-migrate"}']
    while '"status":"active"' not in source.run(asked, check=False).stdout:
        assert time.monotonic() < ends_s, "no memory is sent"
        time.sleep(0.05)


def after_the_loss(
    lab: Lab, watch: Watch, target: str, cut_s: float, fault: str
) -> str:
    """Return what happened when, after a migration's target was lost."""
    lab.wait_idle(2 * MOVE_S)
    place = lab.cluster.wait_running(GUEST)
    watch.wait_tick(GUEST, time.monotonic(), MOVE_S, node=place)
    kinds = {
        "lost": target,
        "migrate_to ended": GUEST,
        "fencing requested": target,
        "fencing confirmed": target,
        "stop begun": GUEST,
        "start begun": GUEST,
    }
    events = [e for e in lab.story().since(cut_s) if e.by != target]
    told = {e.kind: e for e in reversed(events) if kinds.get(e.kind) == e.subject}
    times = [f"{kind} {e.time_s - cut_s:.1f} s" for kind, e in told.items()]
    boots = {one.tick.boot: one for one in reversed(watch.sightings(GUEST))}
    begun = [f"{one.node} at {one.time_s - cut_s:.0f} s" for one in boots.values()]
    pause_s = watch.blackout_s(GUEST, cut_s)
    return (
        f"target lost by {fault}: {', '.join(reversed(times))}; "
        f"boots seen on {', '.join(reversed(begun))}; longest pause {pause_s:.1f} s"
    )


@pytest.mark.timeout(LONG_S)
def test_a_node_that_dies_in_mid_migration_leaves_one_copy(
    lab: Lab, watch: Watch, seed: int, is_long: bool, figures: list[str]
) -> None:
    """The source and the target in turn, by their cable or power, at any instant."""
    random = Random(seed)
    speed = ("resource", "update", GUEST, f"migration_speed={SLOW_MIB_S}")
    lab.cluster.pcs(*speed, "op", "migrate_to", "interval=0s", "timeout=40s")
    try:
        for trial in range(20 if is_long else 2):
            lab.wait_idle()
            figures.append(dies(lab, watch, random, ("source", "target")[trial % 2]))
            lab.recover()
    finally:
        lab.cluster.pcs("resource", "update", GUEST, "migration_speed=")
        lab.cluster.run(["crm_resource", "--clear", "-r", GUEST])
        lab.wait_idle()


def dies(lab: Lab, watch: Watch, random: Random, side: str) -> str:
    """Let one side of a migration die; the guest then executes on a living node."""
    source = lab.cluster.wait_running(GUEST)
    target = random.choice([n.name for n in lab.nodes if n.name != source])
    lost = lab.node(source if side == "source" else target)
    fault, after_s = random.choice((Node.cut, Node.power_off)), random.uniform(0, 4)
    watch.wait_tick(GUEST, time.monotonic(), MOVE_S, node=source)
    began = time.monotonic()
    lab.cluster.run(["crm_resource", "--move", "-r", GUEST, "--node", target])
    while (begun := lab.story().first("migrate_to begun", GUEST, began)) is None:
        assert time.monotonic() < began + MOVE_S, "migrate_to has not begun"
        time.sleep(0.05)
    time.sleep(max(0.0, begun.time_s + after_s - time.monotonic()))
    fault(lost)
    cut_s = time.monotonic()
    shown = f"{side} lost by {fault.__name__} {cut_s - begun.time_s:.1f} s into it"
    while (dead := lab.story().first("dead", lost.name, began)) is None:
        assert time.monotonic() < cut_s + MOVE_S, f"{shown}: {lost.name} lives"
        time.sleep(0.1)
    watch.wait_tick(GUEST, dead.time_s, 2 * MOVE_S, not_on=lost.name)
    until_s = time.monotonic() - cut_s
    while lab.story().first("fencing confirmed", lost.name, began) is None:
        assert time.monotonic() < cut_s + MOVE_S, f"{shown}: it is not fenced"
        time.sleep(0.1)
    lab.wait_idle(MOVE_S)
    place = lab.cluster.wait_running(GUEST)
    watch.wait_tick(GUEST, time.monotonic(), MOVE_S, node=place)
    assert watch.most_copies(GUEST) == 1, shown
    return f"{shown}: the guest executes elsewhere {until_s:.1f} s later"


def refused(lab: Lab, watch: Watch, source: str) -> None:
    """Put the source on standby; migrate_to must fail and not touch the guest."""
    began = time.monotonic()
    lab.cluster.pcs("node", "standby", source)
    while (ended := lab.story().first("migrate_to ended", GUEST, began)) is None:
        assert time.monotonic() < began + REFUSED_S, "migrate_to has not ended"
        time.sleep(0.05)
    assert ended.result != "0"
    watch.wait_tick(GUEST, began, REFUSED_S)
    until = [one for one in watch.sightings(GUEST) if one.time_s < ended.time_s]
    assert {one.node for one in until} == {source}
    counts = [one.tick.count for one in until]
    assert counts == list(range(counts[0], counts[-1] + 1)), "the guest was touched"


def ends_with_one_copy(lab: Lab, watch: Watch, source: str) -> None:
    """After Pacemaker's stop and start, exactly one copy executes."""
    lab.wait_idle(2 * MOVE_S)
    lab.cluster.pcs("node", "unstandby", source)
    lab.cluster.pcs("resource", "cleanup")
    lab.wait_idle(MOVE_S)
    place = lab.cluster.wait_running(GUEST)
    watch.wait_tick(GUEST, time.monotonic(), MOVE_S, node=place)
    assert watch.executing(GUEST) == [place]
