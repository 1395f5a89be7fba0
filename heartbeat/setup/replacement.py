"""Whether a freshly installed machine may take the place of a member. Pure.

Called by ``vmha setup``. A node that joins under a member's name ends the cluster's
wait for that member. So the old server must be proven off before.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_address

from vmha.agents import cib as cibs
from vmha.agents.cib import membership
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup.machine import Machine
from vmha.heartbeat.setup.site import Site, has_resources


def outside(site: Site) -> list[Machine]:
    """Return the replacements that have never been in the cluster."""
    return [machine for machine in site.replacements if not has_resources(machine)]


def obstacles(site: Site) -> Iterator[Refusal]:
    """Yield what a person must decide or repair first; a survivor is named first."""
    cib, survivors = site.configuration, site.survivors
    if stopped := [m.name for m in survivors if not m.is_active("pacemaker")]:
        text = f'the cluster is stopped on {listed(stopped)}: run "pcs cluster start"'
        yield Refusal("offline", f"{text} there first")
        return
    if len(survivors) + 1 <= len(site.members) // 2:
        yield Refusal(
            "minority",
            f"{listed([m.name for m in survivors])} would lose the quorum when one "
            f"more of {len(site.members)} nodes joins: remove the lost nodes with pcs "
            "cluster node remove, and add each with vmha setup --join",
        )
    for machine in outside(site):
        has_met = machine.is_replacing and machine.is_active("corosync")
        if not (has_met and machine.corosync == survivors[0].corosync):
            yield from _of_old_server(cib, machine.name, survivors[0].name)
        yield from _of_addresses(site, cib, machine)
        yield from _of_storage(site, cib, machine)
        if machine.guests:
            text = (
                f"{machine.name} runs {listed([*machine.guests])} outside the cluster"
            )
            yield Refusal("in-use", f"{text}: shut that down first")


def _of_old_server(
    cib: cibs.Configuration, name: str, survivor: str
) -> Iterator[Refusal]:
    state = membership.states(cib).get(name)
    has_quorum = cibs.is_true(cib.root.get("have-quorum"))
    if state is None or membership.is_lost(state) or not has_quorum:
        yield Refusal(
            "not-proven-off",
            f"the cluster has no proof that the old {name} is off, so it may still run "
            f"guests. Switch the old and the new {name} off, run vmha unblock on "
            f"{survivor}, start the new one, and run this again",
        )
    elif not cibs.is_false(state.get("in_ccm")):
        text = f"another machine is still in the cluster as {name}: shut it down first"
        yield Refusal("still-online", text)


def _of_addresses(
    site: Site, cib: cibs.Configuration, machine: Machine
) -> Iterator[Refusal]:
    name = machine.name
    for address in filter(_is_address, site.rings[name]):
        if address not in machine.plain_addresses:
            text = f"the cluster knows {name} at {address}: give it that address"
            yield Refusal("network", text)
    devices = [cib.parameters(d) or {} for way in fencing.ways(cib, name) for d in way]
    known = [device.get("ip", "") for device in devices if "plug" not in device]
    is_comparable = machine.controller and known and all(map(_is_address, known))
    if is_comparable and machine.controller not in known:
        yield Refusal(
            "controller",
            f"the controller of {name} has the address {machine.controller}, but its "
            f"fence device has {known[0]}: give the controller that address, or change "
            "the device with vmha edit",
        )


def _of_storage(
    site: Site, cib: cibs.Configuration, machine: Machine
) -> Iterator[Refusal]:
    """Yield the shares that the cluster uses, and does not mount itself."""
    shares = frozenset.intersection(*(survivor.shares for survivor in site.survivors))
    used = [pair.get("value", "") for pair in cib.root.iter("nvpair")]
    for share in sorted(shares - machine.shares - local_files.mounts(cib)):
        if any(local_files.is_below(path, [share]) for path in used):
            yield Refusal(
                "storage",
                f"{machine.name} has not mounted {share}: mount it as /etc/fstab of "
                f"{site.names[0]} does",
            )


def _is_address(text: str) -> bool:
    try:
        ip_address(text)
    except ValueError:  # a host name
        return False
    return True
