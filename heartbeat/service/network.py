"""This node's own network, as ``ip -json`` shows it. Nothing is changed."""

from __future__ import annotations

import ipaddress
import json
from collections.abc import Collection, Iterable
from typing import Any

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.services import DOWN, UP


def own_addresses(deadline: Deadline) -> set[str]:
    """Return all addresses of this node; raises AgentError."""
    links = _ip(["address", "show"], deadline)
    return {entry.get("local", "") for link in links for entry in link["addr_info"]}


def allowed(addresses: Iterable[str], own: Collection[str]) -> list[str]:
    """Return the addresses that can be a guest's. Pure.

    Its agent may report anything, and the node's own services must not answer for it.
    """
    found = []
    for text in addresses:
        try:
            ip = ipaddress.ip_address(text.partition("%")[0])
        except ValueError:
            continue
        ip = getattr(ip, "ipv4_mapped", None) or ip
        is_this_node = ip.is_loopback or ip.is_unspecified or str(ip) in own
        if not (is_this_node or ip.is_link_local or ip.is_multicast or ip.is_reserved):
            found.append(str(ip))
    return found


def gateway_state(address: str, deadline: Deadline) -> str:
    """Return whether the interface toward an address reaches its gateway.

    It is UP, DOWN, or "" without a gateway and for one that ignores pings. Raises
    AgentError.
    """
    try:
        route = _ip(["route", "get", address], deadline)[0]
    except Refused:  # there is no route
        return DOWN
    device = route["dev"]
    if "NO-CARRIER" in _ip(["link", "show", "dev", device], deadline)[0]["flags"]:
        return DOWN
    family = "-6" if ":" in address else "-4"
    routes = [route, *_ip([family, "route", "show", "dev", device], deadline)]
    gateway = next((entry["gateway"] for entry in routes if "gateway" in entry), "")
    if not gateway:
        return ""
    ping = ["ping", "-n", "-c", "1", "-W", "1", "-I", device, gateway]
    if process.run(ping, deadline).exit_code == 0:
        return UP
    neighbours = _ip(["neighbour", "show", gateway, "dev", device], deadline)
    return "" if any("lladdr" in entry for entry in neighbours) else DOWN


def _ip(words: list[str], deadline: Deadline) -> Any:
    result = process.run(["ip", "-json", *words], deadline)
    if result.exit_code != 0:
        raise Refused(f"ip failed: {result.stderr}")
    return json.loads(result.stdout)
