"""The configurations that are compared. Pure.

``vmha apply`` writes the first. The others are made from it, so that all have the same
cluster options, placement, timeouts and fencing levels.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from copy import deepcopy
from typing import TYPE_CHECKING

from lxml import etree

from lab.embedded.readme import PASSWORD

if TYPE_CHECKING:
    from lab import Lab

OURS, PEERS, FLOOR = "vmha", "VirtualDomain", "floor"
GUESTS = "resources/primitive[@type='VirtualMachine']"
MONITOR = "operations/op[@name='monitor']"
_NOT_SET = ("cpu", "host_memory", "hv_memory")


def cluster_file(lab: Lab, guests: Sequence[str]) -> str:
    """Return a cluster file in which each node has room for all guests."""
    room = f"{{cpu: {2 * len(guests)}, memory_mib: {256 * len(guests)}}}"
    lines = ["cluster: {name: bench, detection_ms: 2200}", "nodes:"]
    for node in lab.nodes:
        device = (
            f"agent: fence_vmha_ipmi, ip: {node.bmc.address}, "
            f"username: {node.bmc.user}, password_file: {PASSWORD.format(node.name)}"
        )
        lines.append(
            f"  {node.name}: {{addresses: [{node.address}], capacity: {room}, "
            f"fencing: [[{{{device}}}]]}}"
        )
    lines.append("guests:")
    lines += [
        f"  {name}: {{config: {lab.guest_file(name)}, cpu: 1, memory_mib: 128, "
        "options: {migration_transport: ssh}}"
        for name in guests
    ]
    return "\n".join(lines) + "\n"


def configuration(
    applied: etree._Element, kit: str, password: str, parameters: Mapping[str, str]
) -> etree._Element:
    """Return a kit's ``<configuration>``; ``parameters`` are for vmha's guests."""
    made = deepcopy(applied)
    if kit == OURS:
        for guest in made.iterfind(GUESTS):
            _add(guest, parameters)
        return made
    _remove(made, "resources/clone")
    if kit == FLOOR:
        _remove(made, GUESTS)
        return made
    for guest in made.findall(GUESTS):
        guest.attrib.update({"provider": "heartbeat", "type": "VirtualDomain"})
        _remove(guest, "instance_attributes/nvpair[starts-with(@name, 'autoset_')]")
        _remove(guest, "*/nvpair[@name='hang_policy' or @name='panic_device']")
        _add(guest, {f"autoset_utilization_{name}": "false" for name in _NOT_SET})
        for monitor in guest.iterfind(MONITOR):
            monitor.set("interval", "10s")
    for device in made.iterfind("resources/primitive[@class='stonith']"):
        device.set("type", "fence_ipmilan")
        _remove(device, "instance_attributes/nvpair[@name='password_file']")
        _add(device, {"password": password, "lanplus": "1", "cipher": "3"})
    return made


def without_monitors(made: etree._Element) -> None:
    """Remove the monitors of the guests, so that only their starts are counted."""
    _remove(made, f"resources/primitive[@class='ocf']/{MONITOR}")


def prefer(made: etree._Element, guest: str, node: str, score: int) -> None:
    """Let a guest prefer a node."""
    words = {"rsc": guest, "node": node, "score": str(score)}
    (constraints,) = made.iterfind("constraints")
    etree.SubElement(constraints, "rsc_location", words, id=f"bench-{guest}-{node}")


def _add(primitive: etree._Element, parameters: Mapping[str, str]) -> None:
    (pairs,) = primitive.iterfind("instance_attributes")
    for name, value in parameters.items():
        ident = f"bench-{primitive.get('id')}-{name}"
        etree.SubElement(pairs, "nvpair", id=ident, name=name, value=value)


def _remove(root: etree._Element, path: str) -> None:
    for element in root.xpath(path):
        element.getparent().remove(element)
