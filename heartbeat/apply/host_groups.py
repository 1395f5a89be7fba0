"""Changes of host groups: which are safe, and which group a new guest gets. Pure.

Pacemaker does not probe a guest outside its group. If it forgets a guest there, as it
does when a remote host reconnects, it starts a second copy. So a host is closed to a
guest only while the guest is known not to run there. No option overrides that.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from vmha.agents.cib import (
    GUEST_AGENTS,
    Configuration,
    host_groups,
    is_true,
    membership,
    number,
    stopped,
)
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply.target import Conflict
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.guests import memory_name, size


def conflicts(live: Forecast, then: Configuration) -> Iterator[Conflict]:
    """Yield the guests that may run on a host that the change closes to them."""
    if not (closed := host_groups.outside(then)):
        return
    before = host_groups.outside(live.cib)
    now = live.now
    maintained = {
        host
        for host in live.cib.hosts
        if is_true(live.cib.options.get("maintenance-mode"))
        or is_true(live.cib.node_attributes(host).get("maintenance"))
    }
    for guest in sorted(closed.keys() & live.cib.primitives.keys()):
        hosts = (
            closed[guest].intersection(live.cib.hosts).difference(before.get(guest, ()))
        )
        used = hosts & {*now.before.get(guest, ()), *now.after.get(guest, ())}
        unknown = hosts & maintained
        if hosts and membership.states(live.cib):  # not a bare configuration
            unknown |= hosts.intersection(stopped.unproven_hosts(live.cib, guest))
        if used:
            text = (
                f"guest {guest} runs on {min(used)}, which would be outside its host "
                "group: first stop it, or apply it without host_group and move it"
            )
        elif unknown:
            text = (
                f"it is unknown whether guest {guest} runs on {min(unknown)}, which "
                "would be outside its host group: wait until Pacemaker manages and has "
                "probed that host"
            )
        else:
            continue
        yield Conflict(f"resource {guest}", text)


def chosen(cib: Configuration, wanted: str | None) -> str | None:
    """Return the group of a new guest; raises Refused for an unknown one.

    If all guests have a group, the default is the one with the most free memory.
    """
    hosts = host_groups.of_hosts(cib)
    guests = host_groups.of_guests(cib)
    known = sorted(set(hosts.values()))
    if wanted is not None and wanted not in known:
        raise Refused(f"there is no host group {wanted!r} (known: {listed(known)})")
    if wanted or not known or set(cib.of_agents(GUEST_AGENTS)) - guests.keys():
        return wanted
    free_mib = Counter[str]()
    memory = memory_name(cib)
    for host, group in hosts.items():
        free_mib[group] += number(cib.capacity(host).get(memory, "0"))
    for guest, group in guests.items():
        free_mib[group] -= size(cib, guest)[1]
    return max(known, key=free_mib.__getitem__)


def within(cib: Configuration, group: str | None, hosts: list[str]) -> list[str]:
    """Return those of the online hosts that are in a group; raises Refused."""
    groups = host_groups.of_hosts(cib)
    inside = [host for host in hosts if group in (None, groups.get(host))]
    if not inside:
        raise Refused(f"no host of the group {group} is online")
    return inside
