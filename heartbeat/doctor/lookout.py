"""The early warnings of the ledger's timer: it looks, keeps the look, and announces.

Called by ``api.metrics`` each minute on every node.
"""

from __future__ import annotations

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.doctor import concerns
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.filling import HOUR_S
from vmha.heartbeat.records import outlook, warnings

AGAIN_S = 290.0
LOOK_S = 30.0


def keep(cib: Cib, node: str, now_s: float, deadline: Deadline) -> None:
    """Look each five minutes, and at certificates each hour; raises OSError."""
    before = outlook.read()
    if 0 <= now_s - before.at_s < AGAIN_S:
        return
    try:
        from vmha.heartbeat.doctor.node.outlook import look
    except ImportError:
        seen = outlook.unseen(now_s, "vmha-agents is not installed here")
    else:
        is_same_hour = now_s // HOUR_S == before.at_s // HOUR_S
        seen = look(cib, node, before, now_s, deadline, keeps_certificates=is_same_hour)
    for topic in outlook.TOPICS:
        warnings.warn(topic, concerns.messages(seen, node, topic, warnings.of(topic)))
    outlook.write(seen)
