"""The machines of a set-up: who is a member, and at which addresses. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents import cib as cibs
from vmha.heartbeat.cluster.shares import Share
from vmha.heartbeat.corosync import reading, timing
from vmha.heartbeat.setup import hosts, links
from vmha.heartbeat.setup.links import Links
from vmha.heartbeat.setup.machine import Machine


class Site(NamedTuple):
    """The machines, in the order in which they were named, and their links.

    ``newcomer`` is the last of them if it is to join the cluster of the others. The
    first is a member. ``links`` are those of the members.
    """

    machines: tuple[Machine, ...]
    links: Links
    newcomer: str = ""

    @property
    def names(self) -> tuple[str, ...]:
        """The machines' names."""
        return tuple(one.name for one in self.machines)

    def machine(self, name: str) -> Machine:
        """Return the machine of a name."""
        return self.machines[self.names.index(name)]

    @property
    def members(self) -> tuple[Machine, ...]:
        """The machines that run Corosync, or are to."""
        return tuple(machine for machine in self.machines if not machine.is_remote)

    @property
    def member_names(self) -> tuple[str, ...]:
        """The members' names."""
        return tuple(machine.name for machine in self.members)

    @property
    def remote_hosts(self) -> tuple[Machine, ...]:
        """The other machines."""
        return tuple(machine for machine in self.machines if machine.is_remote)

    @property
    def configuration(self) -> cibs.Configuration:
        """The first machine's CIB; an empty one without a cluster."""
        return cibs.parse(self.machines[0].cib or "<cib><configuration/></cib>")

    @property
    def newcomers(self) -> tuple[str, ...]:
        """Those that are set up: the one that joins, the replacements, or all."""
        if self.newcomer:
            return (self.newcomer,)
        return tuple(machine.name for machine in self.replacements) or self.names

    @property
    def survivors(self) -> tuple[Machine, ...]:
        """The members that have this cluster with its resources, and are not new."""
        wanted = frozenset(self.member_names)
        return tuple(
            m
            for m in self.members
            if cluster_of(m) == wanted and has_resources(m) and not m.is_replacing
        )

    @property
    def replacements(self) -> tuple[Machine, ...]:
        """The other members, if each is a new machine in the place of a lost one."""
        survivors = self.survivors
        rest = tuple(machine for machine in self.members if machine not in survivors)
        if not rest or len({(m.corosync, m.authkey) for m in survivors}) != 1:
            return ()
        known = cibs.parse(survivors[0].cib).members

        def is_new(machine: Machine) -> bool:
            is_blank = not (has_resources(machine) or machine.is_held)  # held: --join
            is_free = cluster_of(machine) in (None, cluster_of(survivors[0]))
            return is_free and (is_blank or machine.is_replacing)

        return rest if all(m.name in known and is_new(m) for m in rest) else ()

    @property
    def witness(self) -> str | None:
        """The host of the cluster's quorum device."""
        first = self.machines[0]
        text = first.corosync if cluster_of(first) else ""
        return reading.qdevice_host(reading.parse(text))

    @property
    def locking(self) -> list[Share]:
        """The machines' mounts of NFS and GlusterFS, each once."""
        return list(dict.fromkeys(s for one in self.machines for s in one.locking))

    @property
    def timers(self) -> timing.Timers:
        """The timers of the first machine's cluster."""
        return timing.configured(reading.parse(self.machines[0].corosync))

    @property
    def addresses(self) -> Mapping[str, tuple[str, ...]]:
        """The members' rings, and one address of each remote host: ring 0 is best."""
        addresses = dict(self.rings)
        first = self.names[0]
        ring = addresses.get(first, ())[:1]
        for host in self.remote_hosts:
            shared = links.common([*self.members, host])
            best = sorted(shared, key=lambda link: link[first] not in ring)[:1]
            addresses[host.name] = tuple(link[host.name] for link in best)
        return addresses

    @property
    def rings(self) -> Mapping[str, tuple[str, ...]]:
        """The addresses of each member, link by link: Corosync's if it has them."""
        if is_whole(self.machines) or self.newcomer or self.replacements:
            rings = reading.addresses(reading.parse(self.machines[0].corosync))
            if self.newcomer in rings or self.newcomer not in self.member_names:
                return rings
            return links.extended(rings, self.links, self.newcomer)
        return {
            name: tuple(link[name] for link in self.links) for name in self.member_names
        }


def cluster_of(machine: Machine) -> frozenset[str] | None:
    """Return the nodes of a machine's cluster; None where it has none.

    They are empty for a configuration that cannot be understood.
    The example that Debian's package starts, a cluster of 127.0.0.1 alone, is none.
    """
    try:
        found = reading.addresses(reading.parse(machine.corosync))
    except reading.BadConf:
        return frozenset()
    rings = [address for own in found.values() for address in own]
    return None if all(map(hosts.is_local, rings)) else frozenset(found)


def has_resources(machine: Machine) -> bool:
    """Return whether its CIB has any; a stopped cluster has it on disk."""
    return bool(machine.cib) and bool(cibs.parse(machine.cib).primitives)


def is_whole(machines: Sequence[Machine]) -> bool:
    """Return whether the members are one cluster, by their files."""
    machines = [machine for machine in machines if not machine.is_remote]
    files = {(one.corosync, one.authkey) for one in machines}
    wanted = frozenset(one.name for one in machines)
    return len(files) == 1 and cluster_of(machines[0]) == wanted
