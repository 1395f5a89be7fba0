"""The key ``cluster_node`` of a guest: reading, checking and writing. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict, replace

from vmha.heartbeat.clusterfile import addresses
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.render.guest_nodes import default
from vmha.heartbeat.render.marks import PREFIX
from vmha.heartbeat.render.model import ClusterFile, GuestEntry, GuestNode

KEY = "cluster_node"


def read(name: str, guest: Section) -> GuestNode | None:
    """Return the node that a guest's entry asks for."""
    if guest.get(KEY, False) is False:
        return None
    return replace(default(name), **guest.section(KEY))


def written(guest: GuestEntry) -> dict[str, str | int] | bool | None:
    """Return the value of the key, None for a guest without it."""
    if guest.cluster_node is None:
        return None
    usual, own = asdict(default(guest.name)), asdict(guest.cluster_node)
    return {key: value for key, value in own.items() if value != usual[key]} or True


def problems(root: Section, file: ClusterFile) -> Iterator[Problem]:
    """Yield the guest nodes that cannot work. Pacemaker ignores the case of names."""
    names = {node.name.lower() for node in file.nodes}
    names |= {guest.name.lower() for guest in file.guests}
    owners = {(a, GuestNode.port): n.name for n in file.nodes for a in n.addresses}
    for guest in file.guests:
        if node := guest.cluster_node:
            why = _unfit(guest)
            owner = owners.setdefault((node.address, node.port), guest.name)
            if node.name.lower() in names or node.name.startswith(PREFIX):
                why = f"the name {node.name} is taken: give the node another name"
            elif advice := addresses.accepted(node.address):
                why = f"the address {node.address!r} is not accepted: {advice}"
            elif owner != guest.name:
                why = f"{owner} has the address {node.address}: give the guest's own"
            names.add(node.name.lower())
            if why:
                yield root.problem(("guests", guest.name, KEY), why)


def _unfit(guest: GuestEntry) -> str:
    if not guest.ha:
        return "Pacemaker does not connect to a guest with ha: false; remove either key"
    if guest.guest_cluster:
        return "a guest cannot be in its own cluster and in that of the hosts"
    if (guest.hypervisor or guest.options.get("hypervisor", "")).startswith("lxc"):
        return "a container cannot be a node: the pause of a backup could restart it"
    return ""
