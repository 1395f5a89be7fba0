"""When a guest's configuration rules out all work on its snapshots. Pure."""

from __future__ import annotations

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.render import marks


def require_snapshots(cib: Configuration, guest: str) -> None:
    """Raise Refused or CannotDo if none can be made, reverted to or deleted now."""
    ownership.require_own_disks(cib, guest)
    meta = cib.meta(guest)
    if why := storage_moves.why_copying(meta):
        raise CannotDo(why)
    Guest.of(cib, guest).require(Feature.SNAPSHOT)
    if why := marks.why_restoring(meta):
        raise Refused(f"{guest}: {why}")
