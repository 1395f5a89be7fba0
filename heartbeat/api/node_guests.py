"""``vmha node-guests``: what this node knows of some guests."""

from __future__ import annotations

from vmha.heartbeat.domain.guest_details import NODE_S, REQUEST, GuestDetails, here
from vmha.heartbeat.operation.context import Context


def describe(context: Context, request: str) -> dict[str, GuestDetails]:
    """Answer another node's request; raises BadRecord if it cannot be read."""
    return here(REQUEST.read(request, "standard input"), context.deadline(NODE_S))
