"""Guests that two resources mean, and guests of nobody: each of them stays whole."""

from __future__ import annotations

import signal
import time
from typing import TYPE_CHECKING

import pytest
from lab.processes import Process

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.watch import Watch

GUEST, SECOND, LOOSE = "web1", "web1-again", "loose"
MOVE_S = 120.0


@pytest.fixture
def second(lab: Lab) -> Iterator[None]:
    """Another resource with the definition of the first one."""
    create = ("resource", "create", SECOND, "ocf:vmha:VirtualMachine", "--force")
    config = f"config={lab.guest_file(GUEST)}"
    lab.cluster.pcs(*create, config, "migration_transport=tcp")
    yield
    lab.cluster.pcs("resource", "delete", SECOND, "--force")
    lab.wait_idle()


@pytest.mark.usefixtures("second")
def test_one_definition_in_two_resources_is_one_guest(lab: Lab, watch: Watch) -> None:
    """Also when Pacemaker starts both at the same moment, on two nodes."""
    cluster = lab.cluster
    lab.wait_idle()
    place = cluster.wait_running(GUEST)
    assert watch.breaks(GUEST) == []
    assert watch.executing(GUEST) == [place]
    assert cluster.where(SECOND) == []

    cluster.pcs("resource", "disable", GUEST, SECOND, "--wait=60", timeout_s=90)
    cluster.run(["crm_resource", "--refresh", "-r", SECOND])
    lab.wait_idle()
    apart = ("constraint", "colocation", "add", SECOND, "with", GUEST, "-INFINITY")
    cluster.pcs(*apart, "id=apart")
    began_s = time.monotonic()
    cluster.pcs("resource", "enable", GUEST, SECOND)
    lab.wait_idle()

    place = cluster.wait_running(GUEST)
    watch.wait_tick(GUEST, began_s, MOVE_S, node=place)
    assert cluster.where(SECOND) == []
    assert watch.most_copies(GUEST) == 1
    cluster.pcs("constraint", "delete", "apart")


@pytest.fixture
def loose(lab: Lab) -> Iterator[None]:
    """A guest that no resource has."""
    lab.guest(LOOSE)
    source = lab.node(lab.cluster.wait_running(GUEST))
    source.run(["virsh", "create", lab.guest_file(LOOSE)])
    yield
    for node in lab.nodes:
        node.run(["virsh", "destroy", LOOSE], check=False)


@pytest.mark.usefixtures("loose")
def test_an_unmanaged_guest_is_not_taken_for_one_that_ended_on_its_way(
    lab: Lab, watch: Watch
) -> None:
    """It was moved by hand to the node on which the cluster's guest then ends."""
    cluster = lab.cluster
    source = cluster.wait_running(GUEST)
    target = next(n for n in lab.nodes if n.name != source)
    watch.wait_tick(LOOSE, 0.0, MOVE_S)
    by_hand = ["virsh", "migrate", "--live", LOOSE, f"qemu+tcp://{target.name}/system"]
    lab.node(source).run(by_hand)
    moved_s = time.monotonic()
    executor = Process.of(target.pids("pacemaker-execd")[0])
    executor.signal(signal.SIGSTOP)  # so that migrate_from waits until it has ended
    try:
        cluster.run(["crm_resource", "--move", "-r", GUEST, "--node", target.name])
        while lab.story().first("migrate_to ended", GUEST, moved_s) is None:
            assert time.monotonic() < moved_s + MOVE_S, "migrate_to has not ended"
            time.sleep(0.05)
        target.run(["virsh", "destroy", GUEST])
    finally:
        executor.signal(signal.SIGCONT)
    lab.wait_idle()

    came = lab.story().first("migrate_from ended", GUEST, moved_s)
    assert came is not None
    assert came.result != "0"
    watch.wait_tick(LOOSE, time.monotonic(), MOVE_S, node=target.name)
    assert watch.breaks(LOOSE) == []
    place = cluster.wait_running(GUEST)
    watch.wait_tick(GUEST, time.monotonic(), MOVE_S, node=place)
    cluster.run(["crm_resource", "--clear", "-r", GUEST])
