"""Reasons to try the work on a guest again, later or on another node."""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused


class NotHere(Refused):
    """The guest does not run on this node."""


class GaveWay(Refused):
    """The backup was given up for the guest's sake; the next one tries again."""
