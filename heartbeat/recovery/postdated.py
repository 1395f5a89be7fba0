"""Remote hosts that stay offline, because their failure is dated in the future.

Pure. Pacemaker connects again when ``reconnect_interval`` has passed since two times:
the one in the history, by the clock of the member that held the connection, and
last-failure, by that of the DC. If one of these clocks was ahead, so is the wait.

Source: check_operation_expiry and should_ignore_failure_timeout in
lib/pengine/unpack.c of Pacemaker 2.1.5 and 3.0.0.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.cib import Configuration, membership, number, times
from vmha.heartbeat.cluster import failcounts
from vmha.heartbeat.cluster.failcounts import Failed
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.forecast.retries import Retry
from vmha.heartbeat.render.connections import RECONNECT


def connections(
    cib: Configuration, state: Observed, now_s: float
) -> dict[Retry, float]:
    """Return each such connection on its member, with its ``reconnect_interval``."""
    found = {}
    for failed in failcounts.recorded(cib):
        host = failed.resource
        if host not in cib.remote_hosts or _dated_s(cib, failed) <= now_s:
            continue
        wait_s = times.seconds((cib.parameters(host) or {}).get(RECONNECT, ""))
        if wait_s and _is_wanted(cib, state, host) and _may_expire(cib, failed):
            found[Retry(host, failed.node)] = wait_s
    return found


def _is_wanted(cib: Configuration, state: Observed, host: str) -> bool:
    """Return whether it is stopped, by nobody's wish, and no fencing is still due."""
    if membership.is_disabled(cib, host) or failcounts.is_manual(cib, host):
        return False
    node = state.nodes.get(host)
    return node is not None and not node.is_unclean and Retry(host).is_down(state)


def _may_expire(cib: Configuration, failed: Failed) -> bool:
    """Return False while the failure is Pacemaker's reason to fence the host."""
    if membership.is_fenced(membership.states(cib).get(failed.resource)):
        return True
    counted = {name.partition("#")[2].rpartition("_")[0] for name in failed.attributes}
    recorded = {entry.get("operation") for entry in _entries(cib, failed)}
    return counted | recorded == {"start"}


def _dated_s(cib: Configuration, failed: Failed) -> int:
    entries = _entries(cib, failed)
    return max([failed.at_s, *(number(e.get("last-rc-change", "")) for e in entries)])


def _entries(cib: Configuration, failed: Failed) -> list[etree._Element]:
    """Return what the member's history has of the failure."""
    return [
        entry
        for history in membership.states(cib)[failed.node].iterfind("lrm/*/*")
        for entry in history
        if entry.get("id") == f"{failed.resource}_last_failure_0"
    ]
