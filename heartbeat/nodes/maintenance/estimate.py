"""How long maintenance will take.

Called by ``api.maintain`` before the administrator is asked. The guests' moves are
calculated; how long a node is away is known only from the last time.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil
from statistics import median

from vmha.agents.protocol import events
from vmha.heartbeat.records.event import MAINTAINED
from vmha.heartbeat.records.written import of_agents

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.nodes.maintenance.plan import NodePlan

SPEED_MIB_S = 100.0  # of a link with 1 Gbit/s
GROUP_S = 4.0  # until Pacemaker has decided, and is idle again
STEPS_S = 30.0  # standby, its end, and the checks in between


def moving_s(now: NodePlan, returns: bool) -> float:
    """Return how long the guests of a node move, with the steps around it."""
    memory_mib = sum(one.memory_mib for one in now.rehearsed.values())
    groups = ceil(len(now.prediction.targets) / now.at_once)
    once_s = memory_mib / SPEED_MIB_S + groups * GROUP_S
    return STEPS_S + once_s * (2 if returns else 1)


def away_s(nodes: Sequence[str]) -> float | None:
    """Return how long a node is usually away, None if that never was measured.

    The last time of each of these nodes counts; without any, that of the others.
    """
    try:
        with open(events.PATH, encoding="utf-8", errors="replace") as log:
            history = of_agents(log, "")
    except OSError:
        return None
    last = {e.subject: e.took_s for e in history if e.kind == MAINTAINED}
    own = [last[node] for node in nodes if node in last]
    known = own or list(last.values())
    return median(known) if known else None
