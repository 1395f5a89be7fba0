"""Checks whether a running guest can migrate, and whether a target is suitable.

Called by ``vm.migration`` and by the doctor; ``hosting`` has further checks. A check
that the driver does not support is left out.
"""

from __future__ import annotations

from typing import Any, NamedTuple

import libvirt

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.errors import Absent
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

MIB_KIB = 1024


class Releases(NamedTuple):
    """The major and minor version of a host's hypervisor, and of its libvirt."""

    hypervisor: tuple[int, int]
    libvirt: tuple[int, int]


def releases(connection: Connection, limit: Deadline) -> Releases:
    """Return a host's releases (virConnectGetVersion, virConnectGetLibVersion)."""
    asks = (connection.handle.getVersion, connection.handle.getLibVersion)
    numbers = (int(connection.call("read the version", limit, ask)) for ask in asks)
    return Releases(*(divmod(number // 1000, 1000) for number in numbers))


def snapshots(connection: Connection, limit: Deadline, domain: Any) -> int:
    """Return the number of a guest's snapshots; with any, libvirt does not migrate it.

    Source: qemuMigrationSrcIsAllowed (libvirt 9.0).
    """
    try:
        return int(connection.call("count snapshots", limit, domain.snapshotNum))
    except (Absent, Refused):
        return 0


def display_ports(connection: Connection, limit: Deadline) -> dict[int, str]:
    """Return the display ports in use on this host, with the names of the guests."""
    from vmha.agents.domainxml import devices, document

    listing = connection.handle.listAllDomains
    flag = libvirt.VIR_CONNECT_LIST_DOMAINS_ACTIVE
    found: dict[int, str] = {}
    for domain in connection.call("list the active guests", limit, listing, flag):
        name = str(domain.name())
        try:
            text = connection.call(f"read {name}", limit, domain.XMLDesc)
        except (Absent, Refused):
            continue
        ports = devices.display_ports(document.parse(text, name), fixed_only=False)
        found.update(dict.fromkeys(ports, name))
    return found


def processor_problem(
    connection: Connection,
    limit: Deadline,
    machine: tuple[str, str, str, str],
    cpu: str,
) -> str:
    """Compare the guest's ``<cpu>`` (virConnectCompareHypervisorCPU)."""
    if not cpu:
        return ""
    words: list[Any] = [text or None for text in machine]
    compare = connection.handle.compareHypervisorCPU
    try:
        answer = connection.call(
            "compare the processor", limit, compare, *words, cpu, 0
        )
    except Refused:
        return ""
    if answer == libvirt.VIR_CPU_COMPARE_INCOMPATIBLE:
        return "the processor there lacks features that the guest was started with"
    return ""


def free_kib(connection: Connection, limit: Deadline) -> int:
    """Return the available memory of the host, -1 if libvirt does not report it."""
    ask = connection.handle.getMemoryStats
    every = libvirt.VIR_NODE_MEMORY_STATS_ALL_CELLS
    try:
        said = connection.call("ask for the memory", limit, ask, every, 0)
    except Refused:
        return -1
    names = ("free", "buffers", "cached")
    return sum(int(said.get(name, 0)) for name in names) if said else -1


def memory_problem(connection: Connection, limit: Deadline, memory_kib: int) -> str:
    """Compare the guest's memory with the available memory of the host."""
    found_kib = free_kib(connection, limit)
    if found_kib < 0 or found_kib >= memory_kib:
        return ""
    return (
        f"it has {found_kib // MIB_KIB} MiB of memory available and the guest needs "
        f"{memory_kib // MIB_KIB}"
    )
