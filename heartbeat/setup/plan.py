"""What keeps machines from being a cluster, and what they lack for it, in its order.

Pure. Called by ``vmha setup`` before every step, with machines as they are then. So
each step is listed only while it is missing, and a run that was killed is continued.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents import cib as cibs
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render import lvm
from vmha.heartbeat.setup import hosts, ports, systems
from vmha.heartbeat.setup.machine import (
    LIBVIRT_UNITS,
    PACKAGES,
    READS_CONTROLLERS,
    REMOTE_PACKAGES,
    TIME_KEEPERS,
    Machine,
)
from vmha.heartbeat.setup.site import Site, cluster_of, has_resources, is_whole

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence


__all__ = ["Site", "cluster_of", "has_resources", "is_whole"]  # the terms of a plan

WATCHERS = ("GuestWatch", "Mirror", "NodeCapacity", "NodeHealth", "StorageGuard")
WITNESSED = "a witness needs an even number of nodes: first run vmha setup --no-witness"
BY_HAND = "docs/tutorial/by-hand.md describes the way by hand"
INSTALL = "install"
FIREWALL = "firewall"
SELINUX = "selinux"
LIBVIRT = "libvirt"
NAMES = "names"
KEYS = "keys"
TRUST = "trust"
GUESTS = "guests"
CLUSTER = "cluster"
JOIN = "join"
START = "start"
FENCING = "fencing"
BEFORE_BRIDGE = (INSTALL, FIREWALL, SELINUX, LIBVIRT, NAMES, KEYS, TRUST)


class Step(NamedTuple):
    """Something that is missing on some machines; the text says what is done."""

    kind: str
    nodes: tuple[str, ...]
    text: str


def obstacles(site: Site, has_packages: bool) -> list[Refusal]:
    """Return all that a person must decide or repair first.

    ``has_packages``: vmha's own packages, or the file of their repository, are at hand.
    """
    return [
        *_of_machines(site.machines, has_packages),
        *_of_families(site.machines),
        *_of_names(site.machines),
        *_of_host_keys(site),
        *_of_members(site._replace(machines=site.members)),
        *_of_versions(site),
    ]


def _of_families(machines: Sequence[Machine]) -> Iterator[Refusal]:
    """Yield that guests could not move: QEMU's machine types and firmware differ."""
    known = [machine for machine in machines if systems.of(machine.system)]
    if len({machine.os.family for machine in known}) > 1:
        each = listed([f"{machine.name} runs {machine.system}" for machine in known])
        yield Refusal(
            "mixed-systems",
            f"{each}, and guests cannot move safely between their builds of QEMU: "
            "install the same distribution on all",
        )


def _of_versions(site: Site) -> Iterator[Refusal]:
    """Yield a new member whose Pacemaker is older than that of all the others.

    The oldest member is the DC, and it rejects an older one (controld_join_dc.c). In a
    new cluster that happens when the proof of its fencing has restarted that member.
    Some systems tell their version only after the installation.
    """
    members = [one for one in site.members if systems.of(one.system)]
    if is_whole(site.machines) or not all(m.features or m.os.features for m in members):
        return
    for one in members:
        others = [other for other in members if other.name != one.name]
        is_new = one.name in site.newcomers
        if is_new and others and _features(one) < min(map(_features, others)):
            yield Refusal(
                "older-pacemaker",
                f"{one.name} ({one.system}) has an older Pacemaker than "
                f"{listed([other.name for other in others])}, which would reject it "
                f"as a member: upgrade {one.name} first",
            )


def _features(machine: Machine) -> list[int]:
    """Return the two numbers of the feature set that a DC compares."""
    text = machine.features or machine.os.features
    return [cibs.number(part) for part in text.split(".")[:2]]


def _of_members(site: Site) -> Iterator[Refusal]:
    if replacements := site.replacements:
        if site.newcomer:
            text = f"{replacements[0].name} is a member that was installed again"
            command = f"vmha setup {' '.join(sorted(site.names))}"
            yield Refusal("replacement", f"{text}: {command} brings it back")
    elif not site.newcomer:
        yield from _of_clusters(site)
    elif site.newcomer in site.names:
        yield from _of_newcomer(site)
    elif not is_whole(site.machines):
        text = f"{listed([*site.names])} are not one cluster: run vmha setup for them"
        yield Refusal("other-cluster", text)
    elif stopped := [m.name for m in site.machines if not m.is_active("pacemaker")]:
        text = f'the cluster is stopped on {listed(stopped)}: run "pcs cluster start"'
        yield Refusal("offline", f"{text} there first")


def _of_machines(machines: Sequence[Machine], has_packages: bool) -> Iterator[Refusal]:
    seen: dict[str, str] = {}
    for one in machines:
        twin = seen.setdefault(one.ident, one.name)
        if twin != one.name:
            yield Refusal(
                "same-machine",
                f"{twin} and {one.name} are the same machine, or one is a copy of the "
                "other: their /etc/machine-id is the same",
            )
        yield from ports.obstacles(one)
        if one.has_fips:
            text = f"{one.name} is in FIPS mode, which forbids vmha's Ed25519 keys"
            yield Refusal("system", f"{text}: {BY_HAND}")
        if not systems.of(one.system):
            text = systems.unsupported(one.name, one.system)
            yield Refusal("system", f"{text}: {BY_HAND}")
        elif not (has_packages or one.finds_vmha):
            yield Refusal(
                "packages",
                f"{one.name} cannot install vmha from its package sources: add the "
                "repository (docs/how-to/installation.md), or name the folder of "
                f"{one.os.installer.files} with --packages",
            )


def _of_names(machines: Sequence[Machine]) -> Iterator[Refusal]:
    for one in machines:
        found = hosts.addresses(one.hosts)
        for other in machines:
            wrong = [
                address
                for address in found.get(other.name, ())
                if not (hosts.is_local(address) or address in other.plain_addresses)
            ]
            if wrong:
                yield Refusal(
                    "name",
                    f"/etc/hosts of {one.name} gives {other.name} the address "
                    f"{wrong[0]}, which {other.name} does not have: correct it",
                )


def _of_host_keys(site: Site) -> Iterator[Refusal]:
    replacements = site.replacements
    for one in site.machines:
        for other in site.machines:
            if one.knows_another(other) and other not in replacements:
                yield Refusal(
                    "host-key",
                    f"{one.name} knows another ssh host key of {other.name}. If "
                    f"{other.name} was installed again, forget the old key: run "
                    f'"ssh-keygen -R {other.name}" as root on {one.name}',
                )


def _of_clusters(site: Site) -> Iterator[Refusal]:
    wanted = frozenset(site.names)
    for one in site.machines:
        members = cluster_of(one)
        if members is None or members == wanted:
            continue
        others = listed(sorted(members - {one.name})) or "nobody else"
        if not members:
            text = (
                f"/etc/corosync/corosync.conf of {one.name} cannot be understood: "
                "repair it, or remove it"
            )
        elif wanted < members:
            text = f"{one.name} is in a cluster with {others}: name all its nodes"
        elif members < wanted:
            rest = listed(sorted(wanted - members))
            text = (
                f"{one.name} is in a cluster with {others}, without {rest}: add "
                "one node at a time with vmha setup --join NODE"
            )
        else:
            text = foreign(one, f", with {others}")
        yield Refusal("other-cluster", text)
        return
    if is_whole(site.machines):
        return
    busy = [one.name for one in site.machines if has_resources(one)]
    if busy:
        yield Refusal(
            "resources",
            f"{listed(busy)} has a cluster with resources, which a new cluster would "
            "delete. If these nodes are one cluster, copy /etc/corosync/corosync.conf "
            "and authkey from a node that runs it to the others",
        )
    if not site.links:
        yield Refusal(
            "network",
            f"{listed([*site.names])} have no IPv4 network in common on which each "
            "reaches the others with ping",
        )


def _of_newcomer(site: Site) -> Iterator[Refusal]:
    """Yield what keeps the last machine from joining the cluster of the others."""
    *members, newcomer = site.machines
    wanted = frozenset(site.names)
    former = wanted - {newcomer.name}
    for one in members:
        # Those that know the newcomer already have it from a run that was killed.
        if cluster_of(one) not in (wanted, former):
            text = f"{one.name} is not in a cluster of {listed(sorted(former))} alone"
            yield Refusal("other-cluster", text)
            return
    if is_whole(site.machines):
        return
    if site.witness:
        yield Refusal("witness", WITNESSED)
    stopped = [one.name for one in members if not one.is_active("corosync")]
    if stopped:
        yield Refusal(
            "offline",
            f"the cluster is stopped on {listed(stopped)}, so one more node could cost "
            'the quorum: run "pcs cluster start" there first',
        )
    if cluster_of(newcomer) not in (None, wanted) or has_resources(newcomer):
        yield Refusal("other-cluster", foreign(newcomer))
    rings = site.addresses
    if len(rings[newcomer.name]) < len(rings[members[0].name]):
        yield Refusal(
            "network",
            f"{newcomer.name} does not reach the nodes on each network of the cluster: "
            "give it an IPv4 address in all of them. If corosync.conf has names or "
            "IPv6 addresses, add it with pcs cluster node add, and run this again",
        )


def foreign(machine: Machine, partners: str = "") -> str:
    """Say that a machine is in another cluster; only an unused one may be deleted."""
    text = f"{machine.name} belongs to another cluster{partners}"
    if machine.guests or any(workload(machine)):
        return (
            f"{text}, which is in use: let it leave that one first "
            "(docs/how-to/nodes.md)"
        )
    return (
        f"{text}. To take it out and delete its configuration, run "
        '"pcs cluster destroy" there'
    )


def workload(machine: Machine) -> Iterator[str]:
    """Yield all but the fence devices, and the agents that only serve guests."""
    if machine.cib:
        cib = cibs.parse(machine.cib)
        for name in cib.primitives:
            standard, _, agent = cib.agent(name)
            is_lvm = name in lvm.LOCKING or agent == lvm.TYPE
            if standard != "stonith" and agent not in WATCHERS and not is_lvm:
                yield name


def steps(site: Site) -> list[Step]:
    """Return what is missing, in the order in which it is to be done."""
    machines = site.machines
    is_one = is_whole(site.machines)
    newcomers = [name for name in site.newcomers if name in site.member_names]
    missing = {
        INSTALL: [one.name for one in machines if lacking(one)],
        FIREWALL: [one.name for one in machines if ports.closed(site, one)],
        SELINUX: [one.name for one in machines if one.booleans],
        LIBVIRT: [one.name for one in machines if _lacks_sockets(one)],
        NAMES: [one.name for one in machines if not _finds_all(one, machines)],
        KEYS: [one.name for one in machines if not one.keys.own],
        TRUST: [one.name for one in machines if not _trusts_all(one, machines)],
        GUESTS: [
            one.name for one in machines if one.at_boot("libvirt-guests") != "masked"
        ],
        JOIN if site.newcomer else CLUSTER: () if is_one else newcomers,
        START: [
            one.name
            for one in site.members
            if not (is_started(one) and (is_one or one.name not in newcomers))
        ],
        FENCING: unfenced(site) if is_one else site.newcomers,
    }
    return steps_of(missing, TEXTS)


def steps_of(missing: Mapping[str, Sequence[str]], texts: dict[str, str]) -> list[Step]:
    """Return a step for each kind that is missing on any machine."""
    return [
        Step(kind, tuple(nodes), texts[kind].format(listed([*nodes])))
        for kind, nodes in missing.items()
        if nodes
    ]


TEXTS = {
    INSTALL: "install the packages on {}",
    FIREWALL: "open the cluster's ports in firewalld on {}, only to the other nodes",
    SELINUX: "let SELinux allow guests on shared storage on {}",
    LIBVIRT: "start the sockets of libvirt's daemons on {}, now and at boot",
    NAMES: "write the nodes' names into /etc/hosts on {}",
    KEYS: "make an ssh key for root on {}",
    TRUST: "let root log in from the other nodes on {}, for live migration",
    GUESTS: "leave starting and stopping of guests to Pacemaker on {}",
    CLUSTER: "make {} a cluster, encrypted, over each network that they share",
    JOIN: "add {} to the cluster; no guest runs there until its fencing is proven",
    START: "start the cluster on {}, now and at boot",
    FENCING: "configure the fencing of {}",
}


def lacking(machine: Machine) -> tuple[str, ...]:
    """Return the packages that a machine lacks."""
    wanted = machine.os.named(REMOTE_PACKAGES if machine.is_remote else PACKAGES)
    missing = [name for name in wanted if name not in machine.packages]
    if not machine.packages.intersection(TIME_KEEPERS):
        missing.append(TIME_KEEPERS[0])
    if machine.has_controller and READS_CONTROLLERS not in machine.packages:
        missing.append(READS_CONTROLLERS)
    return tuple(missing)


def _lacks_sockets(machine: Machine) -> bool:
    """A machine that runs libvirtd keeps it: the modular daemons would stop it."""
    return bool(machine.os.sockets) and not any(map(machine.is_active, LIBVIRT_UNITS))


def _finds_all(machine: Machine, machines: Sequence[Machine]) -> bool:
    found = hosts.addresses(machine.hosts)
    return all(
        one.name in found and set(found[one.name]) <= set(one.plain_addresses)
        for one in machines
    )


def _trusts_all(machine: Machine, machines: Sequence[Machine]) -> bool:
    """Return whether the others may log in here, and this one knows them."""
    return all(
        one.keys.own in machine.keys.authorized
        and one.keys.host in machine.keys.known.get(one.name, ())
        for one in machines
        if one.name != machine.name
    )


def is_started(machine: Machine) -> bool:
    """Return whether its cluster runs, and starts at boot."""
    units = ("corosync", "pacemaker")
    return all(
        machine.is_active(unit) and machine.at_boot(unit) == "enabled" for unit in units
    )


def unfenced(site: Site) -> list[str]:
    """Return the nodes that no device can fence, or that have no connection."""
    if not (is_whole(site.machines) and site.machines[0].cib):
        return list(site.names)
    cib = cibs.parse(site.machines[0].cib)
    is_on = fencing.is_on(cib)
    names = [n for n in site.names if not (is_on and proof.is_by_watchdog(cib, n))]
    new = {host.name for host in site.remote_hosts} - {*cib.remote_hosts}
    return [n for n in names if n in new or not (is_on and fencing.ways(cib, n))]


def unproven(site: Site) -> list[str]:
    """Return the nodes, or the one that joins, that no other node has seen off.

    One that has just joined may have the name of a former node, and is another machine.
    A record from before the change of an address says nothing about the new one.
    """
    names = [*site.newcomers]
    again = {m.name for m in site.machines if m.is_held or m.is_replacing}
    proven = {node for m in site.machines for node in m.proven if node != m.name}
    if site.machines[0].cib.strip():
        cib = cibs.parse(site.machines[0].cib)
        names = [n for n in names if not proof.is_by_watchdog(cib, n)]
        proven.update(n for n in site.names if has_proof(cib, n))
        single = (name for name in site.names if len(fencing.ways(cib, name)) == 1)
        again.update(name for name in single if proof.is_outdated(cib, name))
    again.update(*(one.failed_proofs for one in site.machines))
    return [name for name in names if name in again or name not in proven]


def has_proof(cib: cibs.Configuration, name: str) -> bool:
    """Return whether the CIB records its proof, which outlasts another node's log."""
    return any(proof.is_proven(cib, name, way) for way in fencing.ways(cib, name))
