"""Whether this host can use the cluster's pools in Ceph, as a part of its facts."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from vmha.agents import ceph
from vmha.agents.cib.storages import NamedStorage
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.storage.rbd_pool import Pool

ASKING_SHARE = 0.9  # the rest of the time is for the report


def tell(storages: Sequence[NamedStorage], deadline: Deadline) -> dict[str, object]:
    """Return for each storage its "images", its "problem", or why that is "unknown"."""
    limit = deadline.part(deadline.remaining_s() * ASKING_SHARE)
    questions = {s.name: partial(_look, Pool.named(s, limit), limit) for s in storages}
    return {
        name: {"unknown": str(answer)} if isinstance(answer, AgentError) else answer
        for name, answer in together(questions, limit).items()
    }


def _look(pool: Pool, deadline: Deadline) -> dict[str, object]:
    if why := ceph.obstacle([pool.image("")], "", deadline):
        return {"problem": why}
    return {"images": [pool.image(name).path for name in pool.names()]}
