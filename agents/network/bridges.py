"""Which ports connect a bridge to the world outside its node. Pure."""

from __future__ import annotations

_OF_GUESTS = ("vnet", "tap", "veth", "vif", "virbr")
_DUMMY = "-mtu"  # LXD and Incus hold a bridge's MTU with such a port


def leads_out(port: str) -> bool:
    """Return whether a port belongs to neither a guest nor a container."""
    return not (port.startswith(_OF_GUESTS) or port.endswith(_DUMMY))
