"""Which ports each machine must open, and to whom. Pure.

They are opened only to the other nodes: a migration's port takes any connection, and
the guests are often in the nodes' network.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address, ip_interface

from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup import firewalld, links, systems
from vmha.heartbeat.setup.firewalld import Rule
from vmha.heartbeat.setup.machine import Machine
from vmha.heartbeat.setup.site import Site

_TCP = 'port port="{}" protocol="tcp"'
OF_NODES = (
    'service name="ssh"',
    'service name="high-availability"',  # Corosync, pcsd, pacemaker-remoted, dlm
    _TCP.format("49152-49215"),  # libvirt's migrations
)
OF_DLM = 'port port="21064" protocol="sctp"'  # over several links
OF_MIRRORS = _TCP.format("7800-8799")
OF_WITNESS = (_TCP.format(2224), _TCP.format(qdevice.PORT))


def obstacles(machine: Machine) -> Iterator[Refusal]:
    """Yield that firewalld cannot be configured now, and may close the ports later."""
    unit = firewalld.UNIT
    is_used = machine.is_active(unit) or machine.at_boot(unit) == "enabled"
    if is_used and not (machine.firewall.running and machine.firewall.permanent):
        yield Refusal(
            "firewall",
            f"firewalld on {machine.name} does not answer, so the cluster's ports "
            "cannot be opened: restart it, or disable it",
        )


def closed(site: Site, machine: Machine) -> set[Rule]:
    """Return the rules that a node lacks."""
    if not machine.firewall.running:
        return set()
    rings = site.rings
    may_mirror = len(site.machines) == 2 and systems.MIRRORS not in machine.os.lacks
    rules: set[Rule] = set()
    for other in site.machines:
        if other.name == machine.name:
            continue
        ports = [*OF_NODES]
        if not (machine.is_remote or other.is_remote):
            ports.append(OF_DLM)
        if may_mirror:
            ports.append(OF_MIRRORS)
        addresses = {link[other.name] for link in links.common([machine, other])}
        for ring in rings.get(other.name, ()):
            with suppress(ValueError):  # a host name
                addresses.add(str(ip_address(ring)))
        rules |= _lacking(machine, addresses, ports)
    return rules


def closed_on_witness(site: Site, witness: Machine) -> set[Rule]:
    """Return the rules that the witness lacks; a router may be before it."""
    every = [address for node in site.members for address in node.plain_addresses]
    own = [a for a in every if every.count(a) == 1]  # not that of libvirt's network
    return _lacking(witness, own, OF_WITNESS)


def opened(machine: Machine) -> set[Rule]:
    """Return the rules that it has as a node. It may be another cluster's witness."""
    rules = machine.firewall.rules
    return {r for r in rules if not any(port in r.text for port in OF_WITNESS)}


def _lacking(
    machine: Machine, addresses: Iterable[str], ports: Collection[str]
) -> set[Rule]:
    rules: set[Rule] = set()
    for address in addresses:
        rules |= machine.firewall.lacking(address, _device(machine, address), ports)
    return rules


def _device(machine: Machine, address: str) -> str:
    """Return the device on which the packets of an address arrive."""
    for own in map(ip_interface, machine.addresses):
        if ip_address(address) in own.network:
            return machine.network.holder(str(own.ip))
    return machine.network.gateway
