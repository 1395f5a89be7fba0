"""NodeHealth in the cluster: live guests leave a sick node, and only a sick one.

Each node gets memory counters of its own: a folder that is mounted where the kernel's
drivers would show them.
"""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING
from xml.etree import ElementTree

import pytest
from lab.embedded import events
from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUESTS = ("web1", "web2")
HEALTH = "node-health"
OFTEN = ("op", "monitor", "interval=5s", "timeout=30s")
# The nodes share a machine, which the tests keep busy.
CALM = ("pressure_memory=0", "pressure_io=0", "pressure_cpu=0")
OPTIONS = ("node-health-strategy", "node-health-base", "migration-limit")
SYSTEM, FED = "/sys/devices/system", "/run/fed"
MODULE = f"{FED}/edac/mc/mc0/dimm0"
# sysfs has no place for the counters, so the folder above them is mounted anew.
FEED = f"""
mkdir -p {FED}
for one in {SYSTEM}/*; do
    mkdir -p {FED}/${{one##*/}}
    mount --rbind $one {FED}/${{one##*/}}
done
mkdir -p {MODULE}
echo DIMM A2 > {MODULE}/dimm_label
echo 0 > {MODULE}/dimm_ce_count
echo 0 > {MODULE}/dimm_ue_count
mount --rbind {FED} {SYSTEM}
"""
TAKE_AWAY = f"""
umount -l {SYSTEM} || true
for one in {FED}/*; do umount -l $one || true; done
rm -rf {FED}/edac /run/vmha/health
"""
NOTICED_S = 60.0
# Two reports 30 s apart, 30 s for the other nodes to read it, and the monitors between.
LEAVES_S = 180.0
MOVES_S = 120.0


@pytest.fixture
def health(lab: Lab) -> Iterator[Lab]:
    """A lab whose nodes watch over their memory, which is good."""
    pcs = lab.cluster.pcs
    for node in lab.nodes:
        node.run(["sh", "-euc", FEED])
    pcs("resource", "defaults", "update", "resource-stickiness=100000")
    values = ("progressive", "600000", "2")
    pcs("property", "set", *map("=".join, zip(OPTIONS, values)))
    clone = ("clone", "allow-unhealthy-nodes=true")
    pcs("resource", "create", HEALTH, "ocf:vmha:NodeHealth", *CALM, *OFTEN, *clone)
    lab.wait_idle()
    yield lab
    lab.recover()
    pcs("resource", "delete", HEALTH)
    pcs("property", "set", *(f"{option}=" for option in OPTIONS))
    lab.cluster.stay_put()
    for node in lab.nodes:
        node.run(["sh", "-uc", TAKE_AWAY])
    lab.wait_idle()


def count(node: Node, corrected: int = 0, uncorrected: int = 0) -> None:
    """Let the memory controller of a node count these errors."""
    node.path(f"{MODULE}/dimm_ce_count").write_text(f"{corrected}\n")
    node.path(f"{MODULE}/dimm_ue_count").write_text(f"{uncorrected}\n")


def attribute(lab: Lab, node: str, name: str) -> str:
    """Return a transient attribute of a node, "" if it has none."""
    said = lab.cluster.run(["cibadmin", "--query"]).stdout
    root = ElementTree.fromstring(said)  # noqa: S314
    state = f".//node_state[@uname='{node}']/transient_attributes//nvpair"
    pair = root.find(f"{state}[@name='{name}']")
    return "" if pair is None else pair.get("value", "")


def verdict(lab: Lab, node: str) -> str:
    """Return the verdict that a node publishes."""
    text = attribute(lab, node, "vmha-health")
    return str(json.loads(text)["verdict"]) if text else ""


def wait_verdict(lab: Lab, node: str, wanted: str, limit_s: float) -> None:
    """Wait until a node publishes a verdict."""
    ends_s = time.monotonic() + limit_s
    while (seen := verdict(lab, node)) != wanted:
        assert time.monotonic() < ends_s, f"{node} is {seen}, not {wanted}"
        time.sleep(1)


def wait_sick(lab: Lab, node: str) -> None:
    """Wait for the verdict, and for the score, which the agent publishes after it."""
    wait_verdict(lab, node, "leave", NOTICED_S)
    until(
        NOTICED_S,
        lambda: attribute(lab, node, "#health-vmha") == "-500000",
        "Pacemaker does not get the score",
    )


def test_guests_leave_a_sick_node_alive(
    health: Lab, watch: Watch, figures: list[str]
) -> None:
    source = health.cluster.wait_running(GUESTS[0])
    for node in health.nodes:
        assert attribute(health, node.name, "#health-vmha") == "0"
    began_s = time.monotonic()
    count(health.node(source), uncorrected=1)
    wait_sick(health, source)
    watch.wait_tick(GUESTS[0], began_s, MOVES_S, not_on=source)
    figures.append(f"sick node: its guest left in {time.monotonic() - began_s:.1f} s")
    health.wait_idle(MOVES_S)
    for guest in GUESTS:
        assert health.cluster.where(guest) != [source]
        assert watch.breaks(guest) == [], f"{guest} was restarted"
    assert len(health.cluster.where(HEALTH)) == len(health.nodes)


@pytest.mark.long
def test_a_standby_removes_the_health_only_after_the_guests_have_left(health, watch):
    """An earlier change would abort the transition, which can restart a guest."""
    source = health.cluster.wait_running(GUESTS[0])
    log = health.node(health.cluster.dc()).disk / events.LOG
    read = log.stat().st_size
    health.cluster.pcs("node", "standby", source)
    try:
        until(MOVES_S, lambda: not verdict(health, source), "the health stays")
        health.wait_idle(MOVES_S)
        logged = log.read_bytes()[read:]
        assert attribute(health, source, "#health-vmha") == ""
    finally:
        health.cluster.pcs("node", "unstandby", source)
        health.wait_idle(MOVES_S)
    arrival = logged.rindex(b"Initiating migrate_from")
    assert arrival < logged.index(b"Transient attribute change")
    assert [guest for guest in GUESTS if watch.breaks(guest)] == []


@pytest.mark.long
def test_corrected_errors_move_guests_once_in_an_hour(
    health: Lab, watch: Watch
) -> None:
    guest = GUESTS[0]
    source = health.cluster.wait_running(guest)
    count(health.node(source), corrected=200)
    wait_verdict(health, source, "leave", LEAVES_S)
    health.wait_idle(MOVES_S)
    assert health.cluster.where(guest) != [source]
    # A new start of the agent forgets the verdict, but not that the guests have left.
    pcs = health.cluster.pcs
    pcs("resource", "disable", f"{HEALTH}-clone")
    health.wait_idle()
    assert attribute(health, source, "#health-vmha") == ""
    pcs("resource", "move", guest, source)
    pcs("resource", "enable", f"{HEALTH}-clone")
    health.wait_idle(MOVES_S)
    wait_verdict(health, source, "no-new-guests", LEAVES_S)
    ends_s = time.monotonic() + LEAVES_S
    while time.monotonic() < ends_s:
        assert verdict(health, source) != "leave"
        time.sleep(5)
    assert health.cluster.where(guest) == [source]
    assert watch.breaks(guest) == [], "the guest was restarted"


@pytest.mark.long
def test_if_all_nodes_are_sick_nothing_moves(health: Lab, watch: Watch) -> None:
    homes = {guest: health.cluster.wait_running(guest) for guest in GUESTS}
    for node in health.nodes:
        count(node, corrected=200)
    for node in health.nodes:
        wait_verdict(health, node.name, "no-new-guests", LEAVES_S)
    ends_s = time.monotonic() + LEAVES_S
    while time.monotonic() < ends_s:
        assert "leave" not in {verdict(health, node.name) for node in health.nodes}
        time.sleep(5)
    for guest, home in homes.items():
        assert health.cluster.where(guest) == [home]
        assert watch.breaks(guest) == [], f"{guest} was restarted"


@pytest.mark.long
def test_all_guests_run_on_the_sick_node_if_the_healthy_one_dies(
    health: Lab, watch: Watch
) -> None:
    sick, healthy, third = (node.name for node in health.nodes)
    pcs = health.cluster.pcs
    pcs("node", "standby", third)
    health.wait_idle(MOVES_S)
    count(health.node(sick), uncorrected=1)
    wait_sick(health, sick)
    health.wait_idle(MOVES_S)
    for guest in GUESTS:
        assert health.cluster.where(guest) == [healthy]
    died_s = time.monotonic()
    health.node(healthy).power_off()
    for guest in GUESTS:
        watch.wait_tick(guest, died_s, MOVES_S, node=sick)
    pcs("node", "unstandby", third)
