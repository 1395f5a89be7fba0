"""Drills on the real cluster: what was predicted comes about, and nothing stays broken.

Each drill is one run of the installed command on a node that stays up.
"""

from __future__ import annotations

import json
import random
import re
import threading
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import pytest
from cluster.doctor.test_doctor import SSHD, connect
from lab.commands import Result
from lab.errors import LabError
from lab.processes import spawn
from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch
    from lab.processes import Process

GUEST, OTHER = "web1", "web2"
DRILL_S = 420.0
REFUSED, BAD = 1, 2
LEFT_S = 60.0  # within which nothing of a killed drill is left
CONTINUES_S = 30.0
HANGS_S, INSIDE_S = 10, 5
TABLE = "vmha_drill"
STOPPED = ("corosync", "pacemakerd", "libvirtd", "qemu-system-x86")
SEED = 18


def also_long(*faults: str) -> list[Any]:
    """Return faults that only a long run causes."""
    return [pytest.param(fault, marks=pytest.mark.long) for fault in faults]


@pytest.fixture
def drilled(lab: Lab) -> Iterator[Lab]:
    """A lab whose nodes reach each other over ssh."""
    hang_up(lab)
    connect(lab)
    yield lab
    lab.recover()
    hang_up(lab)


def hang_up(lab: Lab) -> None:
    for node in lab.nodes:
        node.run(["pkill", "-x", "sshd"], check=False)


def log_in(lab: Lab) -> None:
    """Start sshd where a node has booted meanwhile."""
    for node in lab.nodes:
        if not node.pids("sshd"):
            node.run(["sh", "-c", SSHD])


@contextmanager
def logged_in(lab: Lab) -> Iterator[None]:
    """Let the nodes reach each other over ssh, also after they have booted."""
    is_over = threading.Event()

    def serve() -> None:
        while not is_over.wait(1.0):
            try:
                log_in(lab)
            except (LabError, OSError):  # a node that is off, or boots just now
                continue

    connect(lab)
    serving = threading.Thread(target=serve, daemon=True)
    serving.start()
    try:
        yield
    finally:
        is_over.set()
        serving.join()


def other(lab: Lab, *names: str) -> Node:
    """Return a node that is none of these."""
    return next(node for node in lab.nodes if node.name not in names)


def typed(words: Sequence[str]) -> list[str]:
    """Return a drill's command; no setup has proven the addresses of a lab."""
    force = ["--force"] if words[0] == "power" else []
    return ["vmha", "drill", *words, *force, "--yes", "--json", "--wait", "120"]


def drill(node: Node, *words: str) -> Result:
    """Run a drill to its end."""
    return node.run(typed(words), DRILL_S, check=False)


def done(node: Node, *words: str) -> dict[str, Any]:
    """Run a drill that must not be refused; return its record."""
    said = drill(node, *words)
    found: dict[str, Any] = json.loads(said.stdout)
    assert found.get("done"), said.stdout + said.stderr
    return found


def left(node: Node) -> list[str]:
    """Return what a drill has left on a node; nothing on one that does not run."""
    if node.init() is None:
        return []
    try:
        files = node.run(
            ["sh", "-c", "ls /run/vmha/repairs 2>/dev/null || true"]
        ).stdout
        rules = node.run(["nft", "list", "table", "inet", TABLE], check=False).stdout
        asked = ["attrd_updater", "--name", "vmha-operation", "--query", "--all"]
        claims = node.run(asked, check=False).stdout
    except LabError:  # it has just lost its power
        return []
    found = [f"repair {name}" for name in files.split()]
    found += ["blocked packets"] if "expires" in rules else []
    found += re.findall(r'host=.* value="\d+:drill"', claims)
    return found + [f"stopped {name}" for name in STOPPED if is_stopped(node, name)]


def is_stopped(node: Node, name: str) -> bool:
    said = node.run(["ps", "-C", name, "-o", "state="], check=False)
    return "T" in said.stdout.split()


def wait_clean(lab: Lab, on: Sequence[Node] = ()) -> float:
    """Wait until no node has anything left, and these are on; return the seconds."""
    return until(
        LEFT_S,
        lambda: not any(map(left, lab.nodes)) and all(n.power() == "on" for n in on),
        "a drill has left something behind",
    )


@pytest.mark.parametrize("fault", ["cut", *also_long("power", "freeze")])
def test_a_lost_node_costs_what_was_predicted(
    drilled: Lab, watch: Watch, figures: list[str], fault: str
) -> None:
    source = drilled.cluster.wait_running(GUEST)
    own = other(drilled, source)
    began_s = time.monotonic()
    found = done(own, fault, source)
    assert found["result"] == "ok", found["differences"]
    tick = watch.wait_tick(GUEST, began_s, 60.0, not_on=source)
    assert tick.node == found["forecast"]["starts"][GUEST]
    started_s = next(s["after_s"] for s in found["stages"] if s["subject"] == GUEST)
    expected_s = found["forecast"]["outage_s"][GUEST]
    figures.append(f"drill {fault}: {started_s:.1f} s, expected {expected_s:.1f} s")
    kept = json.loads(own.run(["vmha", "drill", "--list", "--json"]).stdout)
    assert kept[0] == {name: found[name] for name in kept[0]}
    wait_clean(drilled)


@pytest.mark.long
def test_a_silent_controller_leaves_the_second_way(drilled: Lab, watch: Watch) -> None:
    source = drilled.cluster.wait_running(GUEST)
    node, pcs = drilled.node(source), drilled.cluster.pcs
    own = other(drilled, source)
    assert drill(own, "controller", source).code == REFUSED
    second = f"second-{source}"
    login = (f"username={node.bmc.user}", f"password={node.bmc.password}")
    host = (f"ip={node.bmc.second_address}", f"pcmk_host_list={source}")
    pcs("stonith", "create", second, "fence_vmha_ipmi", *login, *host)
    for level, device in enumerate((f"fence-{source}", second), 1):
        pcs("stonith", "level", "add", str(level), source, device)
    drilled.wait_idle()
    try:
        found = done(own, "controller", source)
        assert found["result"] == "ok", found["differences"]
        watch.wait_tick(GUEST, 0.0, 60.0, not_on=source)
        wait_clean(drilled)
    finally:
        drilled.recover()
        pcs("stonith", "level", "clear")
        pcs("stonith", "delete", second)
        drilled.wait_idle()


@pytest.mark.parametrize("fault", also_long("libvirtd", "libvirtd-hang"))
def test_without_libvirt_no_guest_is_touched(
    drilled: Lab, watch: Watch, fault: str
) -> None:
    source = drilled.cluster.wait_running(GUEST)
    found = done(drilled.node(source), fault, source)
    assert found["result"] == "ok", found["differences"]
    assert watch.breaks(GUEST) == watch.breaks(OTHER) == []
    wait_clean(drilled)


def test_a_crashed_guest_runs_again_and_leaves_no_failure(
    drilled: Lab, watch: Watch
) -> None:
    source = drilled.cluster.wait_running(GUEST)
    began_s = time.monotonic()
    found = done(other(drilled, source), "crash", GUEST)
    assert found["result"] == "ok", found["differences"]
    watch.wait_tick(GUEST, began_s, 60.0)
    assert drilled.cluster.status().find("./failures/failure") is None
    wait_clean(drilled)


@pytest.fixture
def strict(drilled: Lab) -> Iterator[Lab]:
    """The lab with a guest that is restarted soon after it has hung."""
    pcs = drilled.cluster.pcs
    pcs("resource", "update", GUEST, "hang_policy=fail", f"hang_timeout={HANGS_S}")
    inside = ("monitor", f"interval={INSIDE_S}s", "timeout=30s", "OCF_CHECK_LEVEL=10")
    pcs("resource", "op", "add", GUEST, *inside, "--force")
    drilled.wait_idle()
    yield drilled
    pcs("resource", "op", "remove", f"{GUEST}-monitor-interval-{INSIDE_S}s")
    pcs("resource", "update", GUEST, "hang_policy=", "hang_timeout=")
    drilled.wait_idle()


@pytest.mark.long
def test_a_hung_guest_is_found_and_restarted(strict: Lab, watch: Watch) -> None:
    source = strict.cluster.wait_running(GUEST)
    began_s = time.monotonic()
    found = done(other(strict, source), "hang", GUEST)
    assert found["result"] == "ok", found["differences"]
    watch.wait_tick(GUEST, began_s + HANGS_S, 60.0)
    wait_clean(strict)


@pytest.mark.long
def test_ctrl_c_lets_a_hung_guest_go_on_at_once(strict: Lab, watch: Watch) -> None:
    drilled = strict
    source = drilled.cluster.wait_running(GUEST)
    own = other(drilled, source)
    command = begun(drilled, own, "hang", GUEST)
    until(
        CONTINUES_S,
        lambda: is_stopped(drilled.node(source), "qemu-system-x86"),
        "the guest does not hang",
    )
    own.run(["pkill", "-INT", "-x", "vmha"])
    asked_s = time.monotonic()
    watch.wait_tick(GUEST, asked_s, CONTINUES_S)
    assert watch.breaks(GUEST) == []
    until(CONTINUES_S, lambda: not command.alive(), "the command does not end")
    wait_clean(drilled)


def test_storage_that_cannot_hang_is_refused(drilled: Lab) -> None:
    said = drill(drilled.nodes[0], "storage", drilled.nodes[1].name)
    assert said.code == REFUSED
    assert [one["code"] for one in json.loads(said.stdout)["refused"]] == ["no-storage"]


@pytest.mark.long
def test_of_two_drills_the_second_is_refused(drilled: Lab, watch: Watch) -> None:
    first, second, third = drilled.nodes
    command = begun(drilled, first, "libvirtd-hang", third.name)
    until(CONTINUES_S, lambda: is_stopped(third, "libvirtd"), "the first does nothing")
    for node in (first, second):
        said = drill(node, "libvirtd", second.name, "--no-queue")
        assert said.code == BAD
        assert "vmha drill runs on" in said.stdout
    until(DRILL_S, lambda: not command.alive(), "the first drill does not end")
    assert watch.breaks(GUEST) == []
    wait_clean(drilled)


def begun(lab: Lab, node: Node, *words: str) -> Process:
    """Start a drill and leave it alone."""
    return spawn(node.command(typed(words)), lab.directory / "drill.log")


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_a_killed_drill_leaves_nothing_behind(
    drilled: Lab, watch: Watch, is_long: bool, figures: list[str], is_bench: bool
) -> None:
    """The command is killed or interrupted, or its node loses its power, at any moment.

    The fixture of ``watch`` asserts that no guest ever ran twice.
    """
    chance = random.Random(SEED)
    longest_s = 0.0
    for _ in range(20 if is_long else 1):
        fault = chance.choice(("cut", "power", "freeze", "libvirtd-hang"))
        end = chance.choice(("KILL", "KILL", "INT", "TERM", "HUP", "power"))
        after_s = chance.uniform(0.5, 12.0)
        print(f"{fault}, after {after_s:.1f} s {end}")
        source = drilled.cluster.wait_running(GUEST)
        own = other(drilled, source)
        begun(drilled, own, fault, source)
        time.sleep(after_s)
        if end == "power":
            own.power_off()
        else:
            own.run(["pkill", f"-{end}", "-x", "vmha"], check=False)
        longest_s = max(longest_s, wait_clean(drilled, [drilled.node(source)]))
        drilled.recover()
        drilled.wait_idle()
        log_in(drilled)
        for guest in (GUEST, OTHER):
            watch.wait_tick(guest, time.monotonic(), 120.0)
    figures.append(f"killed drills: nothing left after {longest_s:.1f} s at most")
    if is_bench:
        assert longest_s <= LEFT_S
