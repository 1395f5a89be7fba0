"""Guests that are nodes of the cluster."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import number
from vmha.heartbeat.doctor.check import CIB, CheckResult, Finding, Severity, check
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render.guest_nodes import by_guest
from vmha.heartbeat.text.durations import duration

_HISTORY = "status/node_state/lrm/lrm_resources/lrm_resource"


@check(
    "guest-node-timeout",
    "Guest node that connects late or not at all",
    Severity.WARNING,
    "Pacemaker restarts a guest that has not answered within its timeout. Guests boot "
    "more slowly after a failover, when many start at once.",
    "Set connect_timeout_s of its cluster_node to twice its boot with vmha edit. If it "
    "never connects, prepare it as docs/how-to/guest-nodes.md says.",
    (CIB,),
)
def guest_node_timeout(evidence: Evidence) -> Iterator[CheckResult]:
    """The start of the connection lasts from the guest's start to its first answer."""
    for guest, node in by_guest(evidence.cib.configuration).items():
        starts = [
            start
            for history in evidence.cib.root.iterfind(_HISTORY)
            if history.get("id") == node.name
            for start in history.iterfind("lrm_rsc_op[@operation='start']")
            if start.get("op-status") != "-1"  # under way
        ]
        took_s = max([0, *(number(s.get("exec-time", "0")) for s in starts)]) // 1000
        limit = duration(node.connect_timeout_s, exact=True)
        if any(start.get("rc-code") != "0" for start in starts):
            text = f"the connection failed; its timeout is {limit}"
            yield Finding(f"guest {guest}", text)
        elif 2 * took_s > node.connect_timeout_s:
            text = f"it answered after {duration(took_s)}; its timeout is {limit}"
            yield Finding(f"guest {guest}", text)
