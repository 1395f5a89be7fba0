"""Remote hosts that stay offline, because their failure is dated in the future.

Pure. Pacemaker clears a connection's failure on a member when ``reconnect_interval``
has passed since last-failure, by the clock of the DC, and since any entry of the
history there, by the member's clock. If a clock was ahead, so is the end of the wait.

Source: check_operation_expiry and should_ignore_failure_timeout in
lib/pengine/unpack.c of Pacemaker 2.1.5 and 3.0.0.
"""

from __future__ import annotations

from collections.abc import Iterator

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
    """Return each stopped one on its member, with its ``reconnect_interval``."""
    found = {}
    for failed in _postdated(cib, state, now_s):
        host = failed.resource
        # A lost connection is Pacemaker's reason to fence the host.
        is_fenced = membership.is_fenced(membership.states(cib).get(host))
        if Retry(host).is_down(state) and (is_fenced or _are_starts(cib, failed)):
            found[Retry(host, failed.node)] = _interval_s(cib, host)
    return found


def bans(cib: Configuration, state: Observed, now_s: float) -> list[Failed]:
    """Return the failed starts of connections that another member holds by now.

    If that member died and no other one could take over, the host would be fenced.
    """
    found = []
    for failed in _postdated(cib, state, now_s):
        own = state.resources.get(failed.resource)
        if own is None or own.is_failed or own.pending or not own.is_managed:
            continue
        is_elsewhere = bool(own.nodes) and failed.node not in own.nodes
        if is_elsewhere and failed.attributes and _are_starts(cib, failed):
            found.append(failed)
    return found


def _postdated(cib: Configuration, state: Observed, now_s: float) -> Iterator[Failed]:
    """Yield those that are meant to expire, of hosts whose fencing is not due."""
    for failed in failcounts.recorded(cib):
        host = failed.resource
        if host not in cib.remote_hosts or _dated_s(cib, failed) <= now_s:
            continue
        if membership.is_disabled(cib, host) or failcounts.is_manual(cib, host):
            continue
        node = state.nodes.get(host)
        if node is not None and not node.is_unclean and _interval_s(cib, host):
            yield failed


def _interval_s(cib: Configuration, host: str) -> float:
    return times.seconds((cib.parameters(host) or {}).get(RECONNECT)) or 0.0


def _are_starts(cib: Configuration, failed: Failed) -> bool:
    """Return whether only attempts to connect have failed."""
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
