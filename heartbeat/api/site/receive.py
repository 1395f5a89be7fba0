"""Serves one connection of another site's key."""

from __future__ import annotations

from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.site.receiver import Receiver


def receive(context: Context, site: str) -> None:
    """Answer the requests on standard input until it ends."""
    Receiver(context, site, (0, 1)).serve()
