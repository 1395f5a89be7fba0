"""A node's network devices, and whether they can carry a VLAN for guests. Pure.

Source of the format: ``ip -details -json link``. Linux gives a tagged frame to a card's
VLAN device before the card's bridge sees it. So a VLAN that the node itself uses is
refused: it would lose that network, and Corosync may run there.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from vmha.agents.network.bridges import leads_out
from vmha.agents.network.vlan import Vlan


class Link(NamedTuple):
    """A network device. A plain card has no ``kind``; a VLAN device has a ``tag``."""

    kind: str = ""
    master: str = ""
    parent: str = ""
    tag: int = 0
    is_up: bool = True
    filters_vlans: bool = False
    has_arp: bool = True


Links = Mapping[str, Link]


def read(text: str) -> Links:
    """Return the devices by name; raises ValueError."""
    return {link["ifname"]: _link(link) for link in json.loads(text)}


def _link(link: Mapping[str, Any]) -> Link:
    kind = link.get("linkinfo", {}).get("info_kind", "")
    details = link.get("linkinfo", {}).get("info_data", {})
    return Link(
        kind=kind,
        master=link.get("master", ""),
        parent=link.get("link") or "",
        tag=details.get("id", 0) if kind == "vlan" else 0,
        is_up="UP" in link.get("flags", ()),
        has_arp="NOARP" not in link.get("flags", ()),
        filters_vlans=bool(details.get("vlan_filtering")),
    )


def uplinks(links: Links, bridge: str) -> list[str]:
    """Return the ports of a bridge that lead to the network.

    A veth with any name may be a container's. It counts only if there is no other port:
    then the node itself is a container.
    """
    ports = [
        name
        for name, link in links.items()
        if link.master == bridge and link.kind != "tun"
        if link.tag or leads_out(name)
    ]
    return [name for name in ports if links[name].kind != "veth"] or ports


def is_by_hand(links: Links, vlan: Vlan) -> bool:
    """Return whether the administrator has made its bridge, which vmha leaves alone.

    vmha makes its own without ARP, so it knows them also after they lost their port.
    """
    bridge = links.get(vlan.bridge, Link())
    if bridge.kind not in ("bridge", "openvswitch") or vlan.port in links:
        return False
    tags = {links[port].tag for port in uplinks(links, vlan.bridge)}
    return bridge.has_arp or tags == {vlan.tag}


def is_connected(links: Links, vlan: Vlan) -> bool:
    """Return whether its bridge is switched on, and has a port that adds the tag."""
    ports = [links[name] for name in uplinks(links, vlan.bridge)]
    has_port = any(port.tag == vlan.tag and port.is_up for port in ports)
    return has_port and links[vlan.bridge].is_up


def is_cut_off(links: Links, vlan: Vlan) -> bool:
    """Return whether its bridge has guests, but no way to the network."""
    ports = {name for name, link in links.items() if link.master == vlan.bridge}
    has_guests = bool(ports - {vlan.port})
    return has_guests and not (is_by_hand(links, vlan) or is_connected(links, vlan))


def obstacle(links: Links, vlan: Vlan) -> str:
    """Return why guests cannot get the VLAN, "" if its bridge exists or can be made."""
    if is_by_hand(links, vlan):
        return ""
    ports = uplinks(links, vlan.parent)
    used = links.get(vlan.port, Link()).parent
    if used in ports and is_connected(links, vlan):  # its frames bypass the parent
        return _conflict(links, vlan, used)
    return _unfit_parent(links, vlan.parent) or _conflict(links, vlan, ports[0])


def risk(links: Links, vlan: Vlan) -> str:
    """Return what is wrong with a VLAN that guests still get, "" for nothing."""
    if is_by_hand(links, vlan):
        # A port without a tag may lead to a switch that adds it.
        tags = {links[port].tag for port in uplinks(links, vlan.bridge)} - {0}
        if tags and vlan.tag not in tags:
            return f"the bridge {vlan.bridge} leads to VLAN {min(tags)}, not {vlan.tag}"
    elif not obstacle(links, vlan) and (reason := _unfit_parent(links, vlan.parent)):
        return f"{vlan} works only until the next reboot: {reason}"
    return ""


def _unfit_parent(links: Links, parent: str) -> str:
    if parent not in links:
        return f"there is no bridge {parent}"
    if links[parent].kind != "bridge":
        return f"{parent} is no Linux bridge"
    if links[parent].filters_vlans:  # any of its ports, or the node, may have the VLAN
        return f"{parent} filters VLANs itself"
    ports = uplinks(links, parent)
    if not ports:
        return f"{parent} has no port to the network"
    if len(ports) > 1:  # a second bridge between them would make a loop
        return f"{parent} has several ports to the network ({', '.join(ports)})"
    if links[ports[0]].tag:
        return f"{parent} is in VLAN {links[ports[0]].tag} already"
    return ""


def _conflict(links: Links, vlan: Vlan, uplink: str) -> str:
    cards = [name for name, link in links.items() if link.master == uplink]  # of a bond
    for name, link in links.items():
        has_tag = link.tag == vlan.tag
        if name == vlan.port:
            is_free = link.master in ("", vlan.bridge)
            if not (has_tag and link.parent == uplink and is_free):
                return f"the name {name} belongs to another device"
        elif has_tag and link.parent in (vlan.parent, uplink, *cards):
            if link.master:
                return f"the bridge {link.master} has that VLAN already"
            return f"the node itself uses that VLAN, as {name}"
    if vlan.bridge in links and links[vlan.bridge].kind != "bridge":
        return f"the name {vlan.bridge} belongs to another device"
    for name in uplinks(links, vlan.bridge):
        if name != vlan.port:
            return f"{vlan.bridge} has the port {name}, which may lead out of the VLAN"
    return ""
