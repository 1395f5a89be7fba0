"""The pools in Ceph whose guests may hang while Pacemaker shows them running. Pure."""

from __future__ import annotations

from vmha.agents.cib import Configuration, storages
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.services import DEGRADED, newest_code
from vmha.heartbeat.doctor.given_up import Reasons
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.render import health


def failing(cib: Configuration, state: Observed) -> Reasons:
    """Return a reason and the storage, if its guard fails on a host with its guests."""
    reasons = []
    for name, storage in storages.configured(cib).items():
        if storage.kind != storages.RBD:
            continue
        hosts = {
            node
            for guest, holding in storages.holdings(cib).items()
            if holding.storage == name and guest in state.resources
            for node in state.resources[guest].nodes
        }
        if nodes := sorted(hosts & _degraded(cib, health.pool_guard(storage).id)):
            why = f"its guard gets no answer from Ceph on {listed(nodes)}"
            reasons.append((f"{why}, so guests may hang; vmha check says why", name))
    return tuple(reasons)


def _degraded(cib: Configuration, guard: str) -> set[str]:
    """Return the nodes on which that is the guard's newest result."""
    return {
        str(node.get("uname"))
        for node in cib.root.iterfind("status/node_state")
        for history in node.iterfind("lrm/lrm_resources/lrm_resource")
        if history.get("id", "").partition(":")[0] == guard
        and newest_code(history) in DEGRADED
    }
