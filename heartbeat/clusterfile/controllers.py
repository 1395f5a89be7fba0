"""Which power switch a fence device is: a server's controller belongs to one node.

Pure. Read by ``reading``, by the import of fence devices and by the doctor. Where two
nodes have one switch, to fence the one powers off the other, and reports success.
Sources: the metadata of fence-agents 4.12 and of vmha's own agents.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.agents.protocol.parameters import YES
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.render.hostmap import PLUGS
from vmha.heartbeat.render.model import ClusterFile

OF_ONE_SERVER = frozenset(
    {
        "fence_idrac",
        "fence_ilo",
        "fence_ilo2",
        "fence_ilo3",
        "fence_ilo3_ssh",
        "fence_ilo4",
        "fence_ilo4_ssh",
        "fence_ilo5",
        "fence_ilo5_ssh",
        "fence_ilo_ssh",
        "fence_imm",
        "fence_ipmilan",
        "fence_ipmilanplus",
        "fence_redfish",
        "fence_vmha_ipmi",
        "fence_vmha_redfish",
    }
)
"""Agents of controllers that sit in a server; others know their nodes by a plug."""
ADDRESSES = ("ip", "ipaddr", "fallback_ip")
SELECTORS = ("ipport", "target", "systems_uri", "systems-uri")
_DYNAMIC = "dynamic"  # Pacemaker puts the node's own name in its place

Switch = tuple[str, ...]


def switches(
    agent: str, parameters: Mapping[str, str], plug: str = ""
) -> frozenset[Switch]:
    """Return what tells a device's one switch from all others.

    Empty for a device that has a switch for each node, such as a power strip. One
    switch has several entries where the device has several addresses.
    """
    if parameters.get("hosts"):
        return frozenset()
    own = plug or next((parameters[n] for n in PLUGS if parameters.get(n)), "")
    own = "" if own.lower() == _DYNAMIC else own
    addresses = [parameters[name] for name in ADDRESSES if parameters.get(name)]
    selectors = [parameters.get(name, "") for name in SELECTORS]
    if agent not in OF_ONE_SERVER:
        selectors.append(own)
        return _each(addresses, selectors) if own else frozenset()
    if parameters.get("port_as_ip", "").lower() in YES:
        addresses = [own] if own else []
    return _each(addresses, selectors)


def _each(addresses: list[str], selectors: list[str]) -> frozenset[Switch]:
    return frozenset((address.lower(), *selectors) for address in addresses)


def problems(root: Section, file: ClusterFile) -> Iterator[Problem]:
    """Find each device that switches a node other than the one it stands under."""
    owners: dict[Switch, str] = {}
    for node in file.nodes:
        for at, level in enumerate(node.fencing):
            for number, device in enumerate(level):
                found = switches(device.agent, device.options, device.plug)
                others = {owners.setdefault(one, node.name) for one in found}
                for other in sorted(others - {node.name}):
                    path = ("nodes", node.name, "fencing", at, number)
                    sentence = (
                        f"this is the controller of node {other}: fencing "
                        f"{node.name} would power off {other}; give each node its own"
                    )
                    yield root.problem(path, sentence)
