"""How long the guests of a lost node take to start, the last one included.

Pure. Called by ``vmha plan`` and the drill. The model is Pacemaker's queue: starts are
ordered by priority, and each holds one of its node's actions and one of the cluster's,
also during its start-delay. docs/explanation/forecasts.md lists what is left out.
"""

from __future__ import annotations

import heapq
from collections import Counter

from vmha.agents.cib import Configuration, number, times
from vmha.heartbeat.render import throttle
from vmha.heartbeat.render.scores import CPU

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.forecast.outcome import Plan

START_S = 2.0  # of a guest of which no start is recorded
PROCESSORS = 4  # of a node that does not say what it has


def running_s(
    cib: Configuration, placed: Mapping[str, str], took_s: Mapping[str, float]
) -> dict[str, float]:
    """Return when each guest runs on its new node, in seconds after the fencing.

    ``took_s`` has the time of a guest's start, where that is known.
    """
    limits = {node: _actions(cib, node) for node in set(placed.values())}
    most = _limit(cib, throttle.BATCH_LIMIT) or len(placed)
    waiting = sorted(
        placed, key=lambda g: (-number(cib.meta(g).get("priority", "0")), g)
    )
    ends: list[tuple[float, str]] = []
    busy: Counter[str] = Counter()
    found: dict[str, float] = {}
    now_s = 0.0
    while waiting:
        for guest in waiting:
            node = placed[guest]
            if len(ends) < most and busy[node] < limits[node]:
                found[guest] = now_s + _delay_s(cib, guest) + took_s.get(guest, START_S)
                heapq.heappush(ends, (found[guest], node))
                busy[node] += 1
        waiting = [guest for guest in waiting if guest not in found]
        now_s, node = heapq.heappop(ends)
        busy[node] -= 1
    return found


def timed(plan: Plan, cib: Configuration) -> Plan:
    """Add the seconds from each fencing until the last guest runs, None for none."""
    last_s = {
        loss.lost: max(running_s(cib, loss.restarted(), {}).values(), default=None)
        for loss in plan.failures
    }
    return plan._replace(last_guest_s=last_s)


def _limit(cib: Configuration, name: str) -> int:
    return max(0, number(cib.options.get(name, "0")))


def _actions(cib: Configuration, node: str) -> int:
    """Return how many actions a node runs at a time."""
    offered = number(cib.pairs(cib.hosts.get(node), "utilization").get(CPU, "0"))
    processors = offered if offered > 0 else PROCESSORS
    usual = throttle.ACTIONS_PER_PROCESSOR * processors
    return _limit(cib, throttle.NODE_LIMIT) or usual


def _delay_s(cib: Configuration, guest: str) -> float:
    delays = (
        op.get("start-delay") or cib.pairs(op, "meta_attributes").get("start-delay")
        for source in cib.sources(guest)
        if source is not None
        for op in source.iterfind("operations/op[@name='start']")
    )
    return max((times.seconds(text) or 0.0 for text in delays), default=0.0)
