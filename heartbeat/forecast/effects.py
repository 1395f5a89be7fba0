"""What a series of changes for one guest does to it, and to the other resources.

Called before a guest is started, stopped, restarted or moved. Changes nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import guest_nodes
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.obstacles import ClusterPlacement, Rules
from vmha.heartbeat.forecast.state import settled

Step = Callable[[etree._Element], etree._Element]
START, STOP, RESTART, MIGRATE = "start", "stop", "restart", "migrate"


class Effect(NamedTuple):
    """What happens to a resource in all, and its node before and after."""

    resource: str
    action: str
    source: str | None
    target: str | None


def after_each(now: Forecast, steps: Sequence[Step]) -> list[Forecast]:
    """Return the forecast of each step, made when Pacemaker has finished the last."""
    stages = [now.of(steps[0](now.document))]
    for step in steps[1:]:
        stages.append(now.of(step(settled(stages[-1].document, stages[-1].now))))
    return stages


def of(now: Forecast, stages: Sequence[Forecast]) -> dict[str, Effect]:
    """Return the effects by resource, without what Pacemaker would do anyway.

    Fence devices are left out: they fence wherever they are monitored. So are a guest
    node's connection, and its instance of a clone that keeps running elsewhere.
    """
    anyway = {action._replace(reason="") for action in now.now.actions}
    kinds: dict[str, set[str]] = {}
    nodes = guest_nodes.of(now.document)
    for action in (action for stage in stages for action in stage.now.actions):
        if action.resource in nodes:
            continue
        if nodes & {action.source, action.target}:
            others = {*now.now.before.get(action.resource, ())}
            others -= {action.source, action.target}
            if others.intersection(stages[0].now.after.get(action.resource, ())):
                continue
        is_new = action._replace(reason="") not in anyway and not action.is_blocked
        if is_new and now.cib.agent(action.resource)[0] != "stonith":
            kinds.setdefault(action.resource, set()).add(action.kind)
    effects = {}
    for name in sorted(kinds):
        source = now.now.before.get(name, (None,))[0]
        target = stages[-1].now.where(name)
        moved = MIGRATE if kinds[name] == {MIGRATE} else RESTART
        kind = START if not source else moved if target else STOP
        effects[name] = Effect(name, kind, source, target)
    return effects


def obstacles(then: Forecast, guest: str, nodes: Sequence[str]) -> str:
    """Return what keeps a guest from these nodes, "" if nothing is known."""
    now = then.now
    placement = ClusterPlacement(Rules(then.cib), now.nodes, now.after, now.scores)
    reasons = []
    for node in nodes:
        if on_node := placement.obstacles(guest, node):
            reasons.append(f"{node}: {on_node[0].text}")
    return "; ".join(reasons)
