"""This node's mirrors and their volume group, as a part of its facts."""

from __future__ import annotations

import time

from vmha.agents.mirror import drbd, resource
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.storage import mirror_status, volumes


def tell(deadline: Deadline) -> dict[str, object]:
    """Return them; LVM comes last, because it waits for a failing disk."""
    sides = {name: _described(name, deadline) for name in resource.names()}
    try:
        free_bytes = volumes.free_bytes(deadline.part(deadline.remaining_s() * 0.8))
    except AgentError as error:
        return {"sides": sides, "problem": str(error)}
    return {"sides": sides, "free_bytes": free_bytes}


def _described(name: str, deadline: Deadline) -> dict[str, object]:
    own = mirror_status.look(name)
    if own.problem:
        return {"problem": own.problem}
    mirror = resource.read(name)
    return {
        "digest": own.digest,
        "devices": [volume.device for volume in mirror.volumes],
        "size_bytes": own.size_bytes,
        "two_primaries": own.state.is_primary and own.state.is_peer_primary,
        "allows_two": own.state.is_up and drbd.allows_two_primaries(mirror, deadline),
        "unverified_s": time.time() - (own.verified_s or own.defined_s),
    }
