"""Links of bonds and bridges, and pressure."""

from __future__ import annotations

from pathlib import Path

import pytest
from unit.agents.health.node.nodes import Node, keys, look

from vmha.agents.health.node.findings import (
    LEAVE,
    LINK,
    NO_LINK,
    NO_NEW_GUESTS,
    PRESSURE,
)
from vmha.agents.health.node.sources import network, pressure

NET = "sys/class/net"


@pytest.fixture
def node(tmp_path: Path) -> Node:
    """A node with a bridge for guests on a bond of two cards, and a guest."""
    one = Node(tmp_path)
    one.write({f"{NET}/br0/bridge/x": "", f"{NET}/br0/uevent": "INTERFACE=br0"})
    one.write({f"{NET}/bond0/bonding/x": "", f"{NET}/bond0/uevent": "INTERFACE=bond0"})
    one.write({f"{NET}/bond0/lower_eth0/x": "", f"{NET}/vnet0/tun_flags": "0x1002"})
    for port, master in (
        ("bond0", "br0"),
        ("vnet0", "br0"),
        ("eth0", "bond0"),
        ("eth1", "bond0"),
    ):
        folder = one.root / NET / port
        folder.mkdir(exist_ok=True)
        (folder / "master").symlink_to(f"../{master}")
        link(one, port, is_up=True)
    for card in "eth0", "eth1":
        one.write({f"{NET}/{card}/device/x": ""})
    return one


def link(node: Node, port: str, is_up: bool, was_up: bool = True) -> None:
    """Set a port's link."""
    node.write({f"{NET}/{port}/carrier": int(is_up)})
    node.write({f"{NET}/{port}/carrier_up_count": int(was_up)})
    if port.startswith("eth"):
        state = "up" if is_up else "down"
        node.write({f"{NET}/{port}/bonding_slave/mii_status": state})


def test_a_lost_cable_of_a_bond_gets_no_new_guests(node: Node) -> None:
    assert keys(look(network.SOURCE, node)) == []
    link(node, "eth1", is_up=False)
    assert keys(look(network.SOURCE, node)) == [(LINK, "eth1", NO_NEW_GUESTS)]


def test_a_bridge_without_any_link_loses_its_guests(node: Node) -> None:
    link(node, "bond0", is_up=False)
    assert keys(look(network.SOURCE, node)) == [(NO_LINK, "br0", LEAVE)]


def test_a_port_that_never_had_a_cable_is_no_fault(node: Node) -> None:
    for port in "bond0", "eth0", "eth1":
        link(node, port, is_up=False, was_up=False)
    assert keys(look(network.SOURCE, node)) == []
    wanted = {"bridges": "br0 br7"}
    expected = [(NO_LINK, "br0", LEAVE), (NO_LINK, "br7", LEAVE)]
    assert keys(look(network.SOURCE, node, given=wanted)) == expected


def test_a_bridge_between_guests_only_needs_no_link(node: Node) -> None:
    (node.root / NET / "bond0/master").unlink()
    link(node, "vnet0", is_up=False)
    assert keys(look(network.SOURCE, node)) == []


def waited(memory: str, processors: str = "0.00") -> dict[str, object]:
    """Return the kernel's files, with the averages of five minutes."""
    some = f"some avg10=99.00 avg60=99.00 avg300={processors} total=1"
    full = f"full avg10=99.00 avg60=99.00 avg300={memory} total=1"
    folder = "proc/pressure"
    return {
        f"{folder}/memory": f"{some}\n{full}",
        f"{folder}/io": some,
        f"{folder}/cpu": some,
    }


def test_only_lasting_pressure_counts_and_never_moves_a_guest(tmp_path: Path) -> None:
    node = Node(tmp_path)
    assert look(pressure.SOURCE, node).unknown
    node.write(waited("9.50"))
    assert keys(look(pressure.SOURCE, node)) == []
    node.write(waited("35.10", "90.00"))
    expected = [(PRESSURE, "cpu", NO_NEW_GUESTS), (PRESSURE, "memory", NO_NEW_GUESTS)]
    assert keys(look(pressure.SOURCE, node)) == expected
    off = {"pressure_cpu": "0", "pressure_memory": "36"}
    assert keys(look(pressure.SOURCE, node, given=off)) == []


FORWARDING, WAITING, SILENT = 61, 7, 69  # a port's LACP state


@pytest.mark.parametrize(
    ("ports", "idle", "is_cut_off"),
    [
        ([(1, FORWARDING), (1, FORWARDING)], [], False),
        ([(1, FORWARDING), (2, WAITING)], [], False),
        ([(1, FORWARDING), (2, SILENT)], ["eth1"], False),
        ([(1, WAITING), (1, FORWARDING)], ["eth0"], False),
        ([(1, SILENT), (2, SILENT)], ["eth0", "eth1"], False),
        ([(1, WAITING), (1, WAITING)], ["eth0", "eth1"], True),
        ([("N/A", "N/A"), ("N/A", "N/A")], [], False),
    ],
    ids=["both", "standby", "no partner", "blocked", "no LACP", "none", "other mode"],
)
@pytest.mark.parametrize("has_vlan", [False, True])
def test_a_port_with_a_link_may_carry_nothing(node, ports, idle, is_cut_off, has_vlan):
    node.write({f"{NET}/bond0/bonding/ad_aggregator": 1})
    node.write({f"{NET}/bond0/lower_eth1/x": ""})
    if has_vlan:
        node.write({f"{NET}/vlan7/lower_bond0/x": ""})
        link(node, "vlan7", is_up=True)
        (node.root / NET / "bond0/master").rename(node.root / NET / "vlan7/master")
    for number, (aggregator, state) in enumerate(ports):
        folder = f"{NET}/eth{number}/bonding_slave"
        node.write({f"{folder}/ad_aggregator_id": aggregator})
        node.write({f"{folder}/ad_actor_oper_port_state": state})
    expected = [(LINK, port, NO_NEW_GUESTS) for port in idle]
    expected += [(NO_LINK, "br0", LEAVE)] if is_cut_off else []
    assert keys(look(network.SOURCE, node)) == expected
