"""The storage that a new cluster file names, so that StorageGuard watches it."""

from __future__ import annotations

import shlex

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.setup.site import Site
from vmha.heartbeat.setup.steps import SHORT_S, Steps

# The guard writes there, which root_squash may forbid.
IS_WRITABLE = "! timeout 20 test -w {} || echo yes"


def of_guests(site: Site, steps: Steps) -> tuple[str, ...]:
    """Return the one share that all nodes have mounted; raises Refused.

    Of several, any may be for backups: its loss must not restart guests.
    """
    shares = frozenset.intersection(*(machine.shares for machine in site.machines))
    shares -= {"/", "/home"}
    if len(shares) != 1:
        return ()
    script = IS_WRITABLE.format(shlex.quote(min(shares)))
    answers = steps.run(site.names, script, Deadline(SHORT_S))
    return tuple(shares) if all(text.strip() for text in answers.values()) else ()
