"""The links of bonds and of the guests' bridges.

Source: Documentation/ABI/testing/sysfs-class-net. A link that has been down since the
boot is no fault: many servers have ports without a cable. With LACP a port can have a
link and carry nothing (drivers/net/bonding/bond_3ad.c).
"""

from __future__ import annotations

from vmha.agents.health.node.findings import (
    LEAVE,
    LINK,
    NO_LINK,
    NO_NEW_GUESTS,
    Finding,
    Report,
    Source,
)
from vmha.agents.protocol.parameters import STRING, Parameter

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.agents.health.node.machine import Machine
    from vmha.agents.protocol.parameters import Values

FOLDER = "sys/class/net"
OPEN_VSWITCH = "ovs-system"
# Bits of a port's LACP state (IEEE 802.1AX).
FORWARDS = 0x30  # collecting and distributing
NO_PARTNER = 0xC0  # defaulted or expired
CARRIES = "carries"
STANDS_BY = "stands by"
UNANSWERED = "unanswered"
BLOCKED = "blocked"
IDLE = {
    UNANSWERED: "the switch does not answer LACP",
    BLOCKED: "LACP does not let it forward",
}

PARAMETERS = (
    Parameter(
        "bridges",
        STRING,
        "Bridges that must have a link, separated by spaces",
        "Guests leave the node if one of these bridges has no link to the network. "
        "Empty: all bridges whose link has worked since the node was booted. Open "
        "vSwitch shows all its bridges as ovs-system.",
        reloadable=True,
    ),
)


def look(machine: Machine, values: Values, notes: dict[str, Any]) -> Report:
    """Report links that are lost."""
    del notes
    wanted = values.text("bridges").split()
    findings = []
    links = _links(machine)
    for bridge, ports in links.items():
        lost = [port for port in ports if not _is_up(machine, port)]
        had = any(_was_up(machine, port) for port in ports)
        if len(lost) == len(ports) and (bridge in wanted if wanted else had):
            text = f"the bridge {bridge} has no link at {', '.join(ports)}"
            findings.append(Finding(NO_LINK, bridge, LEAVE, text))
    for bridge in set(wanted) - links.keys():
        text = f"the bridge {bridge} has no port to the network"
        findings.append(Finding(NO_LINK, bridge, LEAVE, text))
    for port in machine.names(FOLDER):
        bond = f"{FOLDER}/{port}/bonding_slave"
        is_down = machine.text(f"{bond}/mii_status") == "down"
        if is_down and _was_up(machine, port):
            text = f"{port}, which is part of a bond, has no link"
            findings.append(Finding(LINK, port, NO_NEW_GUESTS, text))
        why = IDLE.get(_lacp(machine, port))
        if why:
            text = f"{port}, which is part of a bond, has a link, but {why}"
            findings.append(Finding(LINK, port, NO_NEW_GUESTS, text))
    return Report(findings)


def _lacp(machine: Machine, port: str) -> str:
    """Return what LACP does with a port; "" for one without a link or without LACP.

    A port with a partner outside of the active aggregator stands by: it leads to a
    second switch, and takes over when the first one fails.
    """
    folder = f"{FOLDER}/{port}/bonding_slave"
    state = machine.text(f"{folder}/ad_actor_oper_port_state")
    if not state.isdecimal() or machine.text(f"{folder}/mii_status") != "up":
        return ""
    if int(state) & NO_PARTNER:
        return UNANSWERED
    active = machine.text(f"{FOLDER}/{port}/master/bonding/ad_aggregator")
    if active and machine.text(f"{folder}/ad_aggregator_id") != active:
        return STANDS_BY
    return CARRIES if int(state) & FORWARDS == FORWARDS else BLOCKED


def _links(machine: Machine) -> dict[str, list[str]]:
    """Return the ports of each bridge that lead to the network, not to guests."""
    found: dict[str, list[str]] = {}
    for port in machine.names(FOLDER):
        folder = f"{FOLDER}/{port}"
        # A card has a device; a bond or a VLAN stands on other interfaces.
        is_link = machine.exists(f"{folder}/device") or any(
            name.startswith("lower_") for name in machine.names(folder)
        )
        bridge = _bridge(machine, folder)
        if is_link and bridge:
            found.setdefault(bridge, []).append(port)
    return found


def _bridge(machine: Machine, folder: str) -> str:
    """Return the name of the bridge to which a port belongs, "" for none."""
    for line in machine.text(f"{folder}/master/uevent").splitlines():
        name, _, value = line.partition("=")
        if name == "INTERFACE":
            is_bridge = machine.exists(f"{folder}/master/bridge")
            return value if is_bridge or value == OPEN_VSWITCH else ""
    return ""


def _is_up(machine: Machine, port: str) -> bool:
    """Return whether a port has a link; one that is switched off has none.

    Neither has a bond whose ports LACP blocks, nor a VLAN on it. Without any partner
    the kernel still sends through one port, which may work.
    """
    folder = f"{FOLDER}/{port}"
    if machine.text(f"{folder}/carrier") != "1":
        return False
    names = machine.names(folder)
    lower = [name.removeprefix("lower_") for name in names if name.startswith("lower_")]
    states = {_lacp(machine, one) for one in lower}
    if BLOCKED in states and CARRIES not in states:
        return False
    return len(lower) != 1 or _is_up(machine, lower[0])


def _was_up(machine: Machine, port: str) -> bool:
    return machine.number(f"{FOLDER}/{port}/carrier_up_count") > 0


SOURCE = Source("network", look, PARAMETERS)
