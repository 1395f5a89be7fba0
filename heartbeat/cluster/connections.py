"""Remote hosts: the connection through which a member works on each of them.

Source: Pacemaker Explained, "Pacemaker Remote", and daemons/controld/
controld_remote_ra.c. A member asks the host for an answer one interval after its last
one, and gives the host up after the monitor's timeout.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import Configuration, is_false, membership, number, times
from vmha.agents.cib.constraints import guestless

PORT = 3121
TIMEOUT_S = 20.0  # of an operation that names none


class Monitor(NamedTuple):
    """The monitor of a connection; their sum is the longest detection."""

    interval_s: float
    timeout_s: float


def hosts(cib: Configuration) -> list[str]:
    """Return the hosts that vmha may ask: no remote node of another purpose."""
    return sorted(cib.hosts.keys() - guestless(cib))


def online(cib: Configuration) -> list[str]:
    """Return the hosts that are in the cluster, by the status section."""
    # "offline" and "false" until Pacemaker 2.1.6, then "0"; otherwise since when.
    inside = {
        name
        for name, state in membership.states(cib).items()
        if state.get("crmd", "0") not in ("offline", "0")
    }
    inside |= membership.attached(cib)
    return sorted(inside.intersection(hosts(cib)))


def address(cib: Configuration, host: str) -> tuple[str, int]:
    """Return the server and the TCP port that members connect to."""
    given = cib.parameters(host) or {}
    return given.get("server") or given.get("addr") or host, number(
        given.get("port", "")
    ) or PORT


def monitor(cib: Configuration, host: str) -> Monitor | None:
    """Return the quickest monitor of a connection; without one no loss is noticed."""
    defaults = cib.pairs(cib.root.find("configuration/op_defaults"), "meta_attributes")
    monitors = [
        Monitor(
            interval_s,
            times.seconds(op.get("timeout") or defaults.get("timeout")) or TIMEOUT_S,
        )
        for source in cib.sources(host)
        if source is not None
        for op in source.iterfind("operations/op[@name='monitor']")
        if (interval_s := times.seconds(op.get("interval")))
        and not is_false(op.get("enabled"))
    ]
    return min(monitors, key=sum, default=None)
