"""The bridge that connects guests to the nodes' network: who lacks it, who may get it.

Called by ``vmha setup``. A node is without network for some seconds, so one with guests
is never changed. ``ifupdown``, ``netplan`` or ``network_manager`` writes the
configuration, and ``trial`` tries it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.agents import cib as cibs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup import (
    ifupdown,
    interfaces,
    links,
    netplan,
    network_manager,
    plan,
    trial,
)
from vmha.heartbeat.setup.machine import BRIDGES, Machine
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.steps import Steps

KIND = "bridge"
NAME = "br0"
BY_HAND = "docs/how-to/bridge.md shows how to make it by hand"


def _link(site: Site) -> Mapping[str, str]:
    """Return each node's address in the guests' network.

    That is the shared one with a bridge already, else the one with the default route.
    """

    def rank(link: Mapping[str, str]) -> tuple[int, int]:
        held = [(m.network, m.network.holder(link[m.name])) for m in site.machines]
        return (
            sum(device in network.bridges for network, device in held),
            sum(device == network.gateway for network, device in held),
        )

    shared = links.common(site.machines) if site.remote_hosts else site.links
    return max(shared, key=rank, default=dict.fromkeys(site.names, ""))


def _name(site: Site) -> str:
    """Return the name of the bridge that a node has in that network, else br0."""
    link = _link(site)
    for machine in site.machines:
        device = machine.network.holder(link[machine.name])
        if device in machine.network.bridges:
            return device
    return NAME


def lacking(site: Site) -> list[Machine]:
    """Return the machines that need the bridge: none if all have one in common."""
    if frozenset.intersection(*(m.network.bridges for m in site.machines)):
        return []
    link = _link(site)
    name = _name(site)
    return [m for m in site.machines if m.network.holder(link[m.name]) != name]


def change(site: Site, machine: Machine) -> trial.Change:
    """Return what gives a machine the bridge; raises Refused with the reason."""
    network = machine.network
    address = _link(site)[machine.name]
    name = _name(site)
    if not address:
        raise Refused("the nodes share no IPv4 network")
    theirs = frozenset.intersection(*(m.network.bridges for m in site.machines[:-1]))
    if site.newcomer and theirs and len(lacking(site)) > 1:
        raise Refused(f"vmha cannot tell which card belongs in {min(theirs)}")
    card = network.holder(address)
    tool = network.tool(card)
    interfaces.require_fit(network, card, name)
    beside = ""
    if tool == interfaces.NETWORK_MANAGER:
        network_manager.require_zone(network, card, machine.firewall)
        path, after, beside = network_manager.bridged(network, card, name)
    else:
        _require_zone(machine, card, name)
        rewrite = netplan.bridged if tool == interfaces.NETPLAN else _with_ifupdown
        path, after = rewrite(network, card, name)
    files = (path, network.files[path], after, beside)
    return trial.Change(machine.name, address, card, card, name, *files)


def _with_ifupdown(
    network: interfaces.Network, card: str, bridge: str
) -> tuple[str, str]:
    path = ifupdown.file_of(network, card)
    before = network.files[path]
    device = network.devices[card]
    if device.kind != "bond":
        return path, ifupdown.bridged(before, card, bridge)
    ifupdown.require_way_back(network, before, card)
    return path, ifupdown.bridged_bond(before, card, bridge, device.mac)


def _require_zone(machine: Machine, card: str, bridge: str) -> None:
    """Raise Refused if the node's address would get other rules of firewalld."""
    zones = machine.firewall.zones_of(card)
    if zones != machine.firewall.zones_of(bridge):
        raise Refused(
            f'{bridge} needs the zone of {card}: run "firewall-cmd --zone={zones[0]} '
            f'--change-interface={bridge}" there, and again with --permanent'
        )


def _is_member(machine: Machine) -> bool:
    return plan.cluster_of(machine) is not None and machine.is_active("corosync")


def in_use(site: Site, machine: Machine) -> str:
    """Say why a machine must keep its network now, "" if it need not."""
    name = machine.name
    advice = "stop its guests"
    if _is_member(machine):
        members = plan.cluster_of(machine) or ()
        away = [
            m.name for m in site.machines if m.name in members and not _is_member(m)
        ]
        if away:
            advice = f'run "pcs cluster start" on {listed(away)}'
        elif machine.guests or not _is_empty(machine):
            advice = f"empty it with vmha maintain {name}"
        else:
            return ""
    elif machine.is_controlled:  # it would be fenced
        advice = f"take it out with vmha setup --leave {name}"
    elif not machine.guests:
        return ""
    text = f"{name} would be without network for some seconds, so it gets no bridge now"
    return f"{text}: {advice}, then run this again"


def _is_empty(machine: Machine) -> bool:
    """Return whether a stop of its cluster can affect no guest, also on other nodes."""
    if not machine.cib:
        return False
    standby = cibs.parse(machine.cib).node_attributes(machine.name).get("standby", "")
    return cibs.is_true(standby) or not any(plan.workload(machine))


def obstacles(site: Site) -> Iterator[Refusal]:
    """Yield why a node cannot get the bridge, or why none can get it now."""
    machines = lacking(site)
    for machine in machines:
        try:
            change(site, machine)
        except Refused as error:
            text = f"{machine.name} cannot get the bridge: {error}; {BY_HAND}"
            yield Refusal("bridge", text)
    if machines and all(in_use(site, machine) for machine in machines):
        yield Refusal("in-use", in_use(site, machines[0]))


def among(steps: list[Step], site: Site) -> list[Step]:
    """Add the bridge to the steps: after the ssh keys, and before the cluster."""
    changes = [change(site, m) for m in lacking(site) if not in_use(site, m)]
    if not changes:
        return steps
    cards = listed([f"{c.card} of {c.node}" for c in changes])
    text = f"put {cards} into a bridge {_name(site)} for guests"
    if any(map(_is_member, lacking(site))):
        text += "; one node at a time leaves the cluster for that"
    place = sum(step.kind in plan.BEFORE_BRIDGE for step in steps)
    step = Step(KIND, tuple(c.node for c in changes), text)
    return [*steps[:place], step, *steps[place:]]


def make(step: Step, site: Site, steps: Steps, nodes: Nodes) -> None:
    """Give one node after the other the bridge; raises Refused and Unreachable."""
    without = [
        machine.name
        for machine in map(site.machine, step.nodes)
        if BRIDGES not in machine.packages
        and interfaces.tool_of(change(site, machine).path) == interfaces.IFUPDOWN
    ]
    steps.install(site.machines, {name: [BRIDGES] for name in without})
    for name in step.nodes:
        site = steps.look()
        machine = site.machine(name)
        if reason := in_use(site, machine):
            raise Refused(reason)
        trial.run(nodes, change(site, machine), _peer(site, name), _is_member(machine))


def _peer(site: Site, name: str) -> str:
    return next(other for other in site.names if other != name)


def is_ours(machine: Machine) -> bool:
    """Return whether a machine has a bridge that vmha made."""
    names = machine.network.kept.get("names", "").split()
    return not machine.network.bridges.isdisjoint(names)


def reversal(site: Site, machine: Machine) -> trial.Change | None:
    """Return what removes vmha's bridge; None if it is in use, or was edited since."""
    network = machine.network
    kept = machine.network.kept
    if not is_ours(machine) or machine.guests or "before" not in kept:
        return None
    card, _, name = kept["names"].strip().partition(" ")
    address = _link(site)[machine.name]
    if network.ports(name) != [card] or network.holder(address) != name:
        return None
    if any(device.parent in (card, name) for device in network.devices.values()):
        return None
    if network.files.get(network_manager.BRIDGE_FILE, "") != kept.get("beside", ""):
        return None
    for path, text in network.files.items():
        if text == kept.get("after"):
            files = (path, text, kept["before"])
            return trial.Change(machine.name, address, card, name, card, *files)
    return None


def remove(site: Site, nodes: Nodes) -> None:
    """Take vmha's bridges away, from machines whose cluster has been deleted."""
    for machine in site.machines:
        if back := reversal(site, machine):
            trial.run(nodes, back, _peer(site, machine.name))
