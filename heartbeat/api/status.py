"""``vmha status``: the cluster at a glance, with its problems."""

from __future__ import annotations

import os
from collections.abc import Iterator

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.heartbeat.api.overview import READ_S, Status, statuses
from vmha.heartbeat.operation.context import Context

__all__ = ["Status", "is_guest", "status"]


def status(context: Context, path: str = "", anew: bool = False) -> Iterator[Status]:
    """Yield the present status each time it is asked for; raises AgentError."""
    return statuses(context, path, anew)


def is_guest(context: Context, word: str) -> bool:
    """Return whether a word means a guest, perhaps a misspelt one, and not a file.

    A folder is no cluster file, and is often named after its guest.
    """
    if "/" in word or (os.path.lexists(word) and not os.path.isdir(word)):
        return False
    if "." not in word:
        return True
    cib = Configuration(context.cluster.read(context.deadline(READ_S)))
    return word in cib.of_agents(GUEST_AGENTS)
