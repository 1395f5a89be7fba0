"""Makes the bridge of a VLAN on this node, before a guest starts or arrives.

    guest - br0.v20 - br0.t20 (adds the tag) - eno1 - switch
                     the node itself - br0 ----'

It only adds devices, and writes no configuration: after a reboot they are made again.
Each step can be repeated. So several starts need no lock, and the next one completes
the work of one that was killed. No step connects a guest without the tag.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

from vmha.agents.network import links
from vmha.agents.network.vlan import Vlan
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused

SETTINGS = "/proc/sys/net"
LOADED = "/proc/net/vlan"
LIST = ("-details", "-json", "link", "show")
INTERRUPTED = "Dump was interrupted"  # iproute2 only warns


def obstacles(vlans: Sequence[Vlan], deadline: Deadline) -> list[str]:
    """Return a sentence for each VLAN that guests cannot get here; changes nothing."""
    if not vlans:
        return []
    devices = _look(deadline)
    sentences = []
    for vlan in vlans:
        reason = links.obstacle(devices, vlan)
        if not (reason or links.is_by_hand(devices, vlan) or _can_tag(deadline)):
            reason = "the kernel lacks the module 8021q"
        if reason:
            sentences.append(f"{vlan} is not possible: {reason} (docs/how-to/vlans.md)")
    return sentences


def cut_off(vlans: Sequence[Vlan], deadline: Deadline) -> list[Vlan]:
    """Return the VLANs whose guests on this node have lost the network."""
    if not vlans:
        return []
    devices = _look(deadline)
    return [vlan for vlan in vlans if links.is_cut_off(devices, vlan)]


def risks(vlans: Sequence[Vlan], deadline: Deadline) -> list[str]:
    """Return a sentence for each fault that does not keep a guest from starting."""
    if not vlans:
        return []
    devices = _look(deadline)
    return [risk for vlan in vlans if (risk := links.risk(devices, vlan))]


def provide(vlans: Sequence[Vlan], deadline: Deadline) -> None:
    """Make what is missing of the VLANs' bridges.

    Raises NotInstalled for an obstacle, so that Pacemaker tries another node.
    """
    if sentences := obstacles(vlans, deadline):
        raise NotInstalled("; ".join(sentences))
    for vlan in vlans:
        devices = _look(deadline)
        if not (links.is_by_hand(devices, vlan) or links.is_connected(devices, vlan)):
            _make(vlan, devices, deadline)


def _make(vlan: Vlan, devices: links.Links, deadline: Deadline) -> None:
    if reason := links.obstacle(devices, vlan):
        raise NotInstalled(f"{vlan} is no longer possible: {reason}")
    (uplink,) = links.uplinks(devices, vlan.parent)
    # With the card's own MAC address, a network manager may take it for the card.
    address = f"02:{os.urandom(5).hex(':')}"
    tagging = ["link", uplink, "address", address, "type", "vlan", "id", str(vlan.tag)]
    _add(vlan.port, tagging, deadline)
    _add(vlan.bridge, ["arp", "off", "type", "bridge", "forward_delay", "0"], deadline)
    _keep_node_out(vlan.port)
    _keep_node_out(vlan.bridge)
    _ip(["link", "set", "dev", vlan.port, "master", vlan.bridge, "up"], deadline)
    _ip(["link", "set", "dev", vlan.bridge, "arp", "off", "up"], deadline)
    if not links.is_connected(_look(deadline), vlan):
        raise Refused(
            f"something on this node has changed {vlan.bridge} or {vlan.port}: tell "
            "its network manager to ignore them"
        )


def _add(name: str, settings: Sequence[str], deadline: Deadline) -> None:
    try:
        _ip(["link", "add", "name", name, *settings], deadline)
    except Refused:
        if name not in _look(deadline):
            raise


def _keep_node_out(device: str) -> None:
    """Let the node accept no packet from the VLAN, and no router advertisement.

    On a device without an address, rp_filter also stops what the node would route.
    """
    paths = [f"{SETTINGS}/ipv4/conf/{device}/rp_filter"]
    if os.path.isdir(f"{SETTINGS}/ipv6/conf/{device}"):
        paths.append(f"{SETTINGS}/ipv6/conf/{device}/disable_ipv6")
    for path in paths:
        try:
            with open(path, "w", encoding="ascii") as setting:
                setting.write("1")
        except OSError as error:
            raise Refused(f"{path} cannot be set: {error.strerror}") from error


def _can_tag(deadline: Deadline) -> bool:
    if os.path.exists(LOADED):
        return True
    try:
        return process.run(["modprobe", "--dry-run", "8021q"], deadline).exit_code == 0
    except NotInstalled:
        return False


def _look(deadline: Deadline) -> links.Links:
    """Ask until the list is whole: it may lack a device if others came or went."""
    listing = _ip(LIST, deadline)
    while INTERRUPTED in listing.stderr:
        if deadline.expired():
            raise Refused("the node's network devices change all the time")
        listing = _ip(LIST, deadline)
    try:
        return links.read(listing.stdout)
    except ValueError as error:
        raise Refused(f"the answer of ip link is not JSON: {error}") from error


def _ip(arguments: Sequence[str], deadline: Deadline) -> process.Result:
    result = process.run(["ip", *arguments], deadline)
    if result.exit_code:
        raise Refused(f"ip {' '.join(arguments)} has failed: {result.stderr}")
    return result
