"""The mirrored guests that quorum alone does not start, for ``vmha unblock``."""

from __future__ import annotations

import shlex
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.mirror.published import Condition
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.operation.context import Context

REPORTS_S = 120.0
PAUSE_S = 1.0
CURRENT = (
    Condition.IN_SYNC,
    Condition.DIFFERS,
    Condition.SYNC_SOURCE,
    Condition.ALONE,
    Condition.PEER_DISKLESS,
)


class Stranded(NamedTuple):
    """A guest that waits for a person, the command for it, and what to know before."""

    guest: str
    command: str
    text: str


def look(context: Context, wait_s: float = REPORTS_S) -> tuple[Stranded, ...]:
    """Return them; a node reports its mirrors only some time after it has quorum."""
    deadline = context.deadline(wait_s)
    while True:
        cib = Configuration(context.cluster.read(context.deadline()))
        every = context.mirrors(cib)
        if deadline.expired() or all(any(m.reports.values()) for m in every):
            return tuple(_advice(m) for m in every if not m.nodes(*CURRENT))
        context.progress("waiting for the state of the mirrors")
        deadline.sleep(PAUSE_S)


def _advice(mirror: GuestMirror) -> Stranded:
    guest = mirror.guest
    whole = mirror.nodes(Condition.UNCONFIRMED, Condition.OUTDATED)
    absent = [node for node, report in mirror.reports.items() if report is None]
    if not (whole and absent):
        command = shlex.join(["vmha", "mirror", "show", guest])
        return Stranded(guest, command, f"{guest} may stay down: {mirror.reason}.")
    node = whole[0]
    peer = absent[0]
    loss = mirrors.loss(guest, node, peer, bool(mirror.nodes(Condition.UNCONFIRMED)))
    text = f"{guest} stays down until {peer} is back, or you keep the copy on {node}."
    command = shlex.join(["vmha", "mirror", "keep", guest, node])
    return Stranded(guest, command, f"{text} {loss}")
