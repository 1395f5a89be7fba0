"""StorageGuard on the real cluster, with storage that really fails.

Each node has the same folder through a file system of its own that fails on command. A
guest writes to its disk there, so that errors and hangs reach it at once.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest
from cluster.conftest import GUESTS
from cluster.counting import definition
from lab.waiting import never, until

from vmha.agents.health.storage.judgement import RETURNS_S

if TYPE_CHECKING:
    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUEST, GUARD = "disk1", "guests-guard"
POINT = "/srv/guests"
DISK = f"{POINT}/{GUEST}.raw"
MIB = 1 << 20
MOVES_S = 180.0  # 20 s on a quiet machine
CONTINUES_S = 120.0  # 20 s on a quiet machine
QUIET_S = 2.0
STAYS_S = 30.0  # longer than the storage must fail before a node gives up its guests


@pytest.fixture
def guarded(lab: Lab) -> Iterator[Lab]:
    """A lab with a guarded file system, and a guest whose disk is on it."""
    for node in lab.nodes:
        node.mount_storage(POINT)
    disk = lab.directory / f"shared/storage/{GUEST}.raw"
    disk.write_bytes(b"\0" * MIB)
    text = definition(lab, GUEST, DISK).xml()
    for node in lab.nodes:
        node.path(lab.guest_file(GUEST)).write_text(text)
    guard = ["ocf:vmha:StorageGuard", f"directory={POINT}"]
    lab.cluster.pcs("resource", "create", GUARD, *guard, "clone")
    lab.wait_idle()
    lab.cluster.add_guest(GUEST, lab.guest_file(GUEST))
    lab.wait_idle()
    lab.cluster.wait_running(GUEST)
    yield lab
    lab.recover()
    for (
        node
    ) in lab.nodes:  # or pcs waits for ever on Pacemaker 3.0: docs/reference/limits.md
        node.mount_storage(POINT)
    for resource in (GUEST, GUARD):
        lab.cluster.pcs("resource", "delete", resource, timeout_s=120)
    lab.wait_idle()


@pytest.fixture
def alone(guarded: Lab, watch: Watch) -> Iterator[None]:
    """Stop the other guests: on a falsely confirmed node they would run twice."""
    guarded.cluster.pcs("resource", "disable", *GUESTS, "--wait=180", timeout_s=200)
    yield
    guarded.cluster.pcs("resource", "enable", *GUESTS)


def home(lab: Lab, watch: Watch) -> Node:
    """Return the guest's node; the guest has executed there."""
    node = lab.node(lab.cluster.wait_running(GUEST))
    watch.wait_tick(GUEST, 0.0, 60.0, node=node.name)
    time.sleep(RETURNS_S)  # only then the other guards confirm that it works there
    return node


def cut(lab: Lab, since_s: float) -> set[str]:
    """Return the nodes that have lost their power."""
    return {event.subject for event in lab.story().since(since_s, "power cut")}


def is_paused(node: Node) -> bool:
    """Return whether a disk error has paused the guest there."""
    said = node.run(["virsh", "domstate", "--reason", GUEST], check=False)
    return "I/O error" in said.stdout


def is_quiet(watch: Watch) -> bool:
    return not watch.sightings(GUEST, time.monotonic() - QUIET_S)


@pytest.mark.long
def test_guests_of_storage_that_hangs_on_one_node_run_elsewhere(
    guarded: Lab, watch: Watch, figures: list[str]
) -> None:
    node = home(guarded, watch)
    began_s = time.monotonic()
    node.storage.fail("hang")
    tick = watch.wait_tick(GUEST, began_s, MOVES_S, not_on=node.name)
    figures.append(
        f"storage hangs: guest elsewhere after {tick.time_s - began_s:.1f} s"
    )
    assert cut(guarded, began_s) == {node.name}


@pytest.mark.long
@pytest.mark.parametrize("fault", ["error", "read-only"])
def test_guests_of_storage_that_fails_on_one_node_move_without_fencing(
    guarded: Lab, watch: Watch, figures: list[str], fault: str
) -> None:
    node = home(guarded, watch)
    began_s = time.monotonic()
    node.storage.fail(fault)
    tick = watch.wait_tick(GUEST, began_s, MOVES_S, not_on=node.name)
    took_s = tick.time_s - began_s
    figures.append(f"storage {fault}: guest elsewhere after {took_s:.1f} s")
    assert cut(guarded, began_s) == set()


@pytest.mark.long
def test_if_all_nodes_lose_it_nobody_is_fenced_and_guests_continue_later(
    guarded: Lab, watch: Watch, figures: list[str]
) -> None:
    node = home(guarded, watch)
    boot = watch.sightings(GUEST)[-1].tick.boot
    began_s = time.monotonic()
    for fault in ("error", "hang"):
        for one in guarded.nodes:
            one.storage.fail(fault)
        if fault == "error":
            until(CONTINUES_S, lambda: is_paused(node), "the guest is not paused")
        never(STAYS_S, lambda: cut(guarded, began_s), "a node was fenced")
        for one in guarded.nodes:
            one.storage.work()
        back_s = time.monotonic()
        tick = watch.wait_tick(GUEST, back_s, CONTINUES_S)
        figures.append(
            f"storage back after {fault}: guest continues after "
            f"{tick.time_s - back_s:.1f} s"
        )
        assert (tick.node, tick.tick.boot) == (node.name, boot)


@pytest.mark.long
def test_full_storage_moves_nothing(guarded: Lab, watch: Watch) -> None:
    node = home(guarded, watch)
    began_s = time.monotonic()
    node.storage.fail("full")
    never(STAYS_S, lambda: cut(guarded, began_s), "a node was fenced")
    assert guarded.cluster.where(GUEST) == [node.name]
    assert watch.breaks(GUEST, began_s) == []


@pytest.mark.usefixtures("alone")
def test_a_paused_guest_with_a_successor_is_never_resumed(
    guarded: Lab, watch: Watch
) -> None:
    """Somebody confirms the fencing of a node that is isolated, but alive.

    The fixture of ``watch`` asserts that the guest never ran twice.
    """
    node = home(guarded, watch)
    others = [one for one in guarded.nodes if one is not node]
    # Otherwise Pacemaker stops the guest on the isolated node.
    guarded.cluster.pcs("property", "set", "no-quorum-policy=freeze")
    for one in guarded.nodes:
        one.storage.fail("error")
    until(CONTINUES_S, lambda: is_paused(node), "the guest is not paused")
    # libvirt says so before the last tick is on the console.
    until(CONTINUES_S, lambda: is_quiet(watch), "the paused guest ticks on")
    node.bmc.set_fault("deaf")
    node.cut()
    for one in others:
        one.storage.work()
    confirmed_s = time.monotonic()
    others[0].run(["stonith_admin", "--confirm", node.name], 60)
    watch.wait_tick(GUEST, confirmed_s, MOVES_S, not_on=node.name)
    node.storage.work()
    time.sleep(STAYS_S)
    assert watch.first_tick(GUEST, confirmed_s, node=node.name) is None
    node.bmc.set_fault("deaf", None)
    node.power_off()  # before its cable is in again
    guarded.cluster.pcs("property", "unset", "no-quorum-policy")
