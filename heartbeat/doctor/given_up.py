"""What Pacemaker has given up after failures, for ``vmha status``.

Each function returns pairs of a reason and a resource.
"""

from __future__ import annotations

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import failcounts
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.forecast import retries
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.forecast.obstacles import after_failure

Reasons = tuple[tuple[str, str], ...]


def mounts(cib: Configuration, state: Observed) -> Reasons:
    """Return the storage that has failed, and does not work again since. Pure."""
    if not state.failures:
        return ()
    found = []
    for name in sorted(failcounts.storage(cib).intersection(state.resources)):
        own = state.resources[name]
        if cib.meta(name).get("target-role", "").lower() == "stopped" and not own.nodes:
            continue
        failures = [
            failure
            for failure in state.failures
            if failure.resource == name and _is_in_service(state, failure.node)
        ]
        if not own.is_failed:
            failures = [
                failure
                for failure in failures
                if not retries.of(cib, name, failure.node).is_active(own)
            ]
        if failures:
            nodes = listed(sorted({failure.node for failure in failures}))
            last = failures[-1]
            what = f"{last.operation} failed on {nodes}: {last.reason.rstrip('.')}"
            is_retried = not own.is_blocked and not failcounts.is_manual(cib, name)
            found.append((f"{what}; {after_failure(name, is_retried)}", name))
    return tuple(found)


def _is_in_service(state: Observed, name: str) -> bool:
    node = state.nodes.get(name)
    return node is not None and node.is_online and not node.is_standby


def withheld(cib: Configuration, state: Observed, deadline: Deadline) -> Reasons:
    """Return what is not retried for the sake of others, with the decision to make."""
    down = retries.wanted(cib, state)
    if not down:
        return ()
    try:
        harmful = retries.RetryForecast(cib.root, deadline).choose(down).harmful
    except AgentError:  # the timer has more time; they are listed as down anyway
        return ()
    found = []
    for retry, disturbed in harmful.items():
        command = " ".join(retry.command())
        if cib.agent(retry.resource)[2] in GUEST_AGENTS:
            command = f"vmha start {retry.resource} --force"
        why = f"that could stop or move {listed(disturbed)}. To accept that: {command}"
        found.append((why, retry.resource))
    return tuple(found)
