"""What the mirrors need of their two nodes, by what these publish. Changes nothing."""

from __future__ import annotations

import shlex
from collections.abc import Collection

from vmha.agents.cib import Configuration
from vmha.agents.mirror.published import Condition
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.cluster.mirrors import GuestMirror
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage.interface import Redundancy, Stranded
from vmha.heartbeat.text.durations import at_most

REPORT_POLL_S = 1.0
RESYNC_POLL_S = 3.0
STALLED_S = 120.0
CURRENT = (
    Condition.IN_SYNC,
    Condition.DIFFERS,
    Condition.SYNC_SOURCE,
    Condition.ALONE,
    Condition.PEER_DISKLESS,
)


class MirrorRedundancy(Redundancy):
    """Each mirrored guest has a copy on either node."""

    without_nodes = mirrors.WITHOUT_PEER

    def is_used(self, cib: Configuration) -> bool:
        """Return whether a guest names a mirror."""
        return bool(mirrors.configured(cib))

    def refusals(
        self, context: Context, cib: Configuration, node: str, guest: str
    ) -> list[Refusal]:
        """Object with the state of each such mirror."""
        refusals = []
        for mirror in context.mirrors(cib):
            is_needed = mirror.needs(node) if node else not mirror.is_protected
            if is_needed and guest in ("", mirror.guest):
                refusals.append(Refusal("mirror", mirror.text, facts=mirror.as_json()))
        return refusals

    def await_copies(self, context: Context, cib: Configuration) -> list[str]:
        """Wait for the end of each resync."""
        return _wait(context, cib, mirrors.EQUAL)

    def await_connections(self, context: Context, cib: Configuration) -> list[str]:
        """A guest can start on the source of a resync."""
        return _wait(context, cib, (*mirrors.EQUAL, mirrors.RESYNC))

    def stranded(self, context: Context, wait_s: float) -> list[Stranded]:
        """A node reports its mirrors only some time after it has quorum."""
        deadline = context.deadline(wait_s)
        while True:
            cib = Configuration(context.cluster.read(context.deadline()))
            every = context.mirrors(cib)
            if deadline.expired() or all(any(m.reports.values()) for m in every):
                return [_advice(m) for m in every if not m.nodes(*CURRENT)]
            context.show_wait("the mirrors report their state", deadline)
            deadline.sleep(REPORT_POLL_S)


def _wait(context: Context, cib: Configuration, enough: Collection[str]) -> list[str]:
    """Wait for one of these states while a resync advances; describe the rest."""
    least_kib: dict[str, int] = {}
    patience = context.deadline(STALLED_S)
    while late := [m for m in context.mirrors(cib) if m.state not in enough]:
        resyncs = {m.guest: m.resync for m in late if m.resync}
        for guest, resync in resyncs.items():
            if resync.out_of_sync_kib < least_kib.get(guest, float("inf")):
                least_kib[guest] = resync.out_of_sync_kib
                patience = context.deadline(STALLED_S)
        if patience.expired():
            break
        last = max(late, key=lambda m: (m.resync.remaining_s or 0) if m.resync else -1)
        text = last.text
        if not last.resync:
            limit = at_most(round(patience.remaining_s()))
            text = f"waiting for the mirror of {last.guest}, at most {limit}"
        context.progress(text, mirrors=[mirror.as_json() for mirror in late])
        patience.sleep(RESYNC_POLL_S)
        cib = Configuration(context.cluster.read(context.deadline()))
    return [mirror.text for mirror in late]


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
