"""Which ports connect a bridge to the world outside its node. Pure."""

from __future__ import annotations

_OF_GUESTS = ("vnet", "tap", "veth", "vif", "virbr")


def leads_out(port: str) -> bool:
    """Return whether a port belongs to neither a guest nor a container."""
    return not port.startswith(_OF_GUESTS)
