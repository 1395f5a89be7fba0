"""Two nodes that lose each other: one survives, the one that should, and no third act.

Both have quorum then, and both fence. The node with the less important guests waits, or
a delay on one of the two devices decides the race before it begins.
"""

from __future__ import annotations

import os
import sys
import time
from typing import TYPE_CHECKING

import pytest
from cluster.drills.test_drill import done, drill, logged_in
from lab import Lab, Progress
from lab.checkout import guide
from lab.embedded import sweep
from lab.images.cache import RUN
from lab.waiting import until

from vmha.heartbeat.render import scores, tiebreak

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from lab.embedded.node import Node

GUEST, LESSER = "web1", "web2"
GOLD, BRONZE = scores.priority(3), scores.priority(1)
ROUNDS, RIGHT = 20, 19
ROUND_S = 240
POWER_CUT = "The power was out, and one of two nodes does not come back"
UNBLOCKS_S = 400.0
DELAY_S = 6
FENCED_S = 60.0
# As long as the loser needs to boot and to see nobody: it must not fence then.
AFTERWARDS_S = 25.0
LEAST_S = 4.0
BOOT_S = 4.0


@pytest.fixture(scope="module")
def pair(debs: list[Path], suite: str) -> Iterator[Lab]:
    """Bring up a lab of two nodes beside the other one."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    name, progress = f"pair-{os.getpid()}", Progress(sys.stderr)
    lab = Lab(name, 2, suite, debs, boot_delay_s=BOOT_S, progress=progress, quick=True)
    try:
        with lab:
            lab.configure([GUEST])
            yield lab
    finally:
        sweep.sweep(RUN / lab.name)


@pytest.fixture
def whole(pair: Lab) -> Iterator[Lab]:
    """Give the pair whole, and take the delays away again."""
    pair.recover()
    pair.cluster.wait_running(GUEST)
    yield pair
    pair.recover()
    for node in pair.nodes:
        pair.cluster.pcs("stonith", "update", f"fence-{node.name}", "pcmk_delay_base=")
    forget = ["--type", "crm_config", "--name", "priority-fencing-delay", "--delete"]
    pair.cluster.run(["crm_attribute", *forget])


def part(lab: Lab, afterwards_s: float) -> tuple[list[str], float]:
    """Part the nodes; returns which were cut, and when the first was, in seconds."""
    began_s = time.monotonic()
    lab.part()
    ends_s = began_s + FENCED_S
    while not cut_since(lab, began_s):
        assert time.monotonic() < ends_s, "nobody was fenced"
        time.sleep(0.1)
    time.sleep(afterwards_s)
    cut = cut_since(lab, began_s)
    return [node for _, node in cut], cut[0][0] - began_s


def cut_since(lab: Lab, since_s: float) -> list[tuple[float, str]]:
    told = lab.story().since(since_s, "power cut")
    return [(event.time_s, event.subject) for event in told]


def other(lab: Lab, node: Node) -> Node:
    return next(one for one in lab.nodes if one is not node)


def move_away(lab: Lab, guest: str) -> None:
    """Have a guest on the other node."""
    home = lab.node(lab.cluster.wait_running(guest))
    to = other(lab, home).name
    lab.cluster.run(["crm_resource", "--move", "-r", guest, "--node", to])
    lab.wait_idle()
    lab.cluster.wait_where(guest, [to])
    lab.cluster.run(["crm_resource", "--clear", "-r", guest])


@pytest.fixture
def afterwards_s(is_long: bool) -> float:
    return AFTERWARDS_S if is_long else LEAST_S


@pytest.mark.long
def test_the_node_whose_device_waits_survives(
    whole: Lab, repetitions: int, afterwards_s: float, figures: list[str]
) -> None:
    """The device that fences the survivor waits: whoever asks it comes too late."""
    for number in range(repetitions):
        survivor = whole.nodes[number % 2]
        loser = other(whole, survivor)
        device = f"fence-{survivor.name}"
        whole.cluster.pcs("stonith", "update", device, f"pcmk_delay_base={DELAY_S}s")
        whole.wait_idle()
        cut, after_s = part(whole, afterwards_s)
        figures.append(f"pcmk_delay_base: {cut} cut after {after_s:.1f} s")
        assert cut == [loser.name]
        assert survivor.init() is not None
        whole.recover()
        whole.cluster.pcs("stonith", "update", device, "pcmk_delay_base=")


def test_the_node_with_the_more_important_guest_survives(
    whole: Lab, afterwards_s: float, figures: list[str]
) -> None:
    """Its guest does not even notice."""
    decide(whole, {GUEST: GOLD}, DELAY_S)
    home = whole.node(whole.cluster.wait_running(GUEST))
    with whole.watch() as watch:
        watch.wait_tick(GUEST, 0.0, 60.0)
        cut, after_s = part(whole, afterwards_s)
        figures.append(f"{tiebreak.OPTION}: {cut} cut after {after_s:.1f} s")
        assert cut == [other(whole, home).name]
        assert watch.breaks(GUEST) == []
        assert watch.most_copies(GUEST) == 1


@pytest.mark.long
@pytest.mark.timeout(ROUNDS * ROUND_S)
def test_of_twenty_times_always_one_survives_and_nearly_always_the_right_one(
    whole: Lab, figures: list[str]
) -> None:
    """With the wait that setup derives from a measured fencing, on a busy machine."""
    if LESSER not in whole.cluster.resources():
        whole.guest(LESSER)
        whole.cluster.add_guest(LESSER, whole.guest_file(LESSER))
    wait_s = tiebreak.wait_s(fenced_s(whole))
    decide(whole, {GUEST: GOLD, LESSER: BRONZE}, wait_s)
    with whole.watch() as watch:
        right = sum(is_right(whole, number) for number in range(ROUNDS))
        copies = {guest: watch.most_copies(guest) for guest in (GUEST, LESSER)}
    figures.append(f"{ROUNDS} partitions, wait {wait_s} s: {right} as wanted")
    assert copies == {GUEST: 1, LESSER: 1}
    assert right >= RIGHT


@pytest.mark.long
@pytest.mark.timeout(900)
def test_after_a_power_cut_one_node_goes_on_alone_only_if_the_other_is_off(
    whole: Lab,
) -> None:
    """Types docs/how-to/no-quorum.md; the other node's devices are asked."""
    plain, confirmed = (
        text.splitlines()[-1]
        for title, _, text in guide.blocks("how-to/no-quorum.md")
        if title == POWER_CUT
    )
    first, second = whole.nodes
    guests = [name for name in (GUEST, LESSER) if name in whole.cluster.resources()]
    boot_alone(whole, first, second)
    assert "no proof that its address is node2's" in unblock(first, plain, 1)
    whole.recover()
    with logged_in(whole):
        trial = ("power", second.name, "--dry-run")
        until(ROUND_S, lambda: drill(first, *trial).code == 0, "no drill is allowed")
        done(first, "power", second.name)
    for answers in (True, False):
        boot_alone(whole, first, second)
        second.cut()
        second.power_on()
        assert "node2 is on" in unblock(first, plain, 1)
        second.power_off()
        if answers:
            unblock(first, plain, 0)
        else:
            second.bmc.freeze()
            assert "--off node2" in unblock(first, plain, 1)
            assert first.guests() == []
            unblock(first, confirmed, 0)
        wait_guests(first, guests)
        whole.recover()


def boot_alone(lab: Lab, first: Node, second: Node) -> None:
    """Cut the power of both, and let one come back; it waits for the other."""
    for node in (first, second):
        node.power_off()
    first.power_on()
    first.wait_booted(FENCED_S)
    ends_s = time.monotonic() + FENCED_S
    while not lab.cluster.dc():
        assert time.monotonic() < ends_s, "Pacemaker does not answer"
        time.sleep(0.5)
    assert first.guests() == []


def unblock(node: Node, text: str, code: int) -> str:
    """Type the command at a terminal, and yes to its question; return what it says."""
    terminal = ["script", "--quiet", "--return", "--command", text, "/dev/null"]
    said = node.run(terminal, UNBLOCKS_S, check=False, stdin="y\n")
    assert said.code == code, said.stdout
    return " ".join(said.stdout.split())


def decide(lab: Lab, priorities: dict[str, int], wait_s: int) -> None:
    """Configure guests, devices and the wait as ``vmha render`` does for two nodes."""
    devices = [f"fence-{node.name}" for node in lab.nodes]
    every = {**dict(zip(devices, scores.TIE_BREAKERS)), **priorities}
    for name, priority in every.items():
        words = ["--meta", "-r", name, "-p", "priority", "-v", str(priority)]
        lab.cluster.run(["crm_resource", *words])
    option = ["--type", "crm_config", "--name", tiebreak.OPTION]
    lab.cluster.run(["crm_attribute", *option, "--update", f"{wait_s}s"])
    lab.wait_idle()


def fenced_s(lab: Lab) -> float:
    """Fence a node, as setup does, and return how long it took until it was off."""
    first, second = lab.nodes
    began_s = time.monotonic()
    first.run(["stonith_admin", "--reboot", second.name], FENCED_S)
    took_s = time.monotonic() - began_s
    lab.recover()
    return took_s


def is_right(lab: Lab, number: int) -> bool:
    """Part the nodes, and return whether the one survives that should.

    Exactly one must, and it must run both guests then. Before that, one of them moves
    to the other node: the lesser one, the important one, none.
    """
    if number % 3 < 2:
        move_away(lab, (LESSER, GUEST)[number % 3])
    lab.wait_idle()
    where = {name: lab.cluster.wait_running(name) for name in known(lab)}
    wanted = tiebreak.survivor([n.name for n in lab.nodes], known(lab), where)
    (loser,), _ = part(lab, LEAST_S)
    survivor = other(lab, lab.node(loser))
    wait_guests(survivor, [GUEST, LESSER])
    lab.recover()
    return survivor.name == wanted


def wait_guests(node: Node, guests: list[str]) -> None:
    """Wait until a node runs exactly these guests."""
    ends_s = time.monotonic() + FENCED_S
    while node.guests() != guests:
        assert time.monotonic() < ends_s, f"{node.name} runs {node.guests()}"
        time.sleep(0.5)


def known(lab: Lab) -> dict[str, int]:
    """Return the priorities of all that has one."""
    devices = [f"fence-{node.name}" for node in lab.nodes]
    return {GUEST: GOLD, LESSER: BRONZE, **dict(zip(devices, scores.TIE_BREAKERS))}
