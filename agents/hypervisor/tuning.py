"""Whether a host has the processors and memory that a definition is tuned for.

Called for ``vmha add`` and ``vmha check`` on each node, and before a migration for its
target. libvirt refuses such a guest only when it starts it. Raises AgentError if
libvirt does not answer. Not covered: huge pages that the kernel would allocate on
demand.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator

from vmha.agents.domainxml import host, needs, tuning
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.tuning import ANY_SIZE, Tuning
from vmha.agents.hypervisor import inventory
from vmha.agents.hypervisor.connection import Connection
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

MIB_KIB = 1024
MOST_NAMED = 8


def problems(
    connection: Connection, deadline: Deadline, parsed: Document, is_here: bool = False
) -> list[str]:
    """Return what the host lacks; a guest that ``is_here`` has its huge pages."""
    wanted = tuning.of(parsed)
    if not any(wanted):
        return []
    text = inventory.capabilities(connection, deadline)
    pages = host.pages(text)
    found = [
        f"it needs {name}, which the node does not have"
        for name, path in wanted.controls
        if not host.has(text, path)
    ]
    if wanted.processors:
        ask = connection.handle.getCPUMap
        _, online, _ = connection.call("list the processors", deadline, ask)
        there = {number for number, is_online in enumerate(online) if is_online}
        found += _absent("processor", wanted.processors - there)
    found += _absent("NUMA node", wanted.cells - set(pages))
    if not is_here:
        found += _lacking_pages(connection, deadline, wanted, pages)
    return found


def excess_vcpus(connection: Connection, deadline: Deadline, parsed: Document) -> str:
    """Compare the guest's maximum of vCPUs with the host's limit for its machine."""
    wanted = parsed.text_at("vcpu")
    if not wanted.isdecimal() or int(wanted) <= 1:
        return ""
    words = [text or None for text in needs.of(parsed).machine]
    ask = connection.handle.getDomainCapabilities
    try:
        said = connection.call("ask for the limit of vCPUs", deadline, ask, *words, 0)
    except Refused:  # the driver cannot say, or lacks the machine type: another check
        return ""
    most = host.most_vcpus(str(said))
    text = f"it may have {wanted} vCPUs, and the node allows {most}"
    return text if 0 < most < int(wanted) else ""


def unmounted(parsed: Document, mounts: str) -> list[str]:
    """Return the guest's huge pages that have no hugetlbfs in /proc/mounts; pure.

    libvirt does not show its mounts, so only the node itself can ask this. Source:
    qemuGetDomainHupageMemPath; memory from memfd needs no mount.
    """
    is_memfd = "memfd" in parsed.attributes("memoryBacking/source", "type")
    if is_memfd or parsed.attribute("type") not in ("kvm", "qemu"):
        return []
    mounted = {
        option
        for fields in map(str.split, mounts.splitlines())
        if fields[2:3] == ["hugetlbfs"]
        for option in fields[3].split(",")
    }
    found = []
    ordinary_kib = os.sysconf("SC_PAGE_SIZE") // 1024
    for size_kib in tuning.of(parsed).pages_kib:
        size = f"{size_kib // MIB_KIB}M" if size_kib >= MIB_KIB else f"{size_kib}K"
        if size_kib == ANY_SIZE and not mounted:
            found.append("it needs huge pages, and no hugetlbfs is mounted")
        elif size_kib > ordinary_kib and f"pagesize={size}" not in mounted:
            found.append(f"it needs a mount of hugetlbfs with pagesize={size}")
    return found


def _absent(kind: str, numbers: Collection[int]) -> list[str]:
    named = ", ".join(map(str, sorted(numbers)[:MOST_NAMED]))
    more = " and more" if len(numbers) > MOST_NAMED else ""
    text = f"it is pinned to {kind} {named}{more}, which the node does not have"
    return [text] if numbers else []


def _lacking_pages(
    connection: Connection,
    deadline: Deadline,
    wanted: Tuning,
    pages: dict[int, dict[int, int]],
) -> Iterator[str]:
    """Compare with the free pages; without a size, any size that suffices counts."""
    sizes = sorted({size for of_cell in pages.values() for size in of_cell})
    cells = {c: n for c, n in pages.items() if c in (wanted.strict_cells or pages)}
    for size_kib, needed_kib in wanted.pages_kib.items():
        if size_kib in sizes[:1]:  # ordinary pages
            continue
        usable = sizes[1:] if size_kib == ANY_SIZE else [size_kib]
        free_kib = max(
            (_free_kib(connection, deadline, cells, size) for size in usable), default=0
        )
        if free_kib < needed_kib:
            kind = f" of {size_kib} KiB" if size_kib else ""
            yield (
                f"it needs {-(-needed_kib // MIB_KIB)} MiB in huge pages{kind}, and "
                f"the node has {free_kib // MIB_KIB} MiB of them free"
            )


def _free_kib(
    connection: Connection,
    deadline: Deadline,
    cells: dict[int, dict[int, int]],
    size_kib: int,
) -> int:
    """Ask cell by cell (virNodeGetFreePages), because their numbers may have gaps."""
    ask = connection.handle.getFreePages
    count = 0
    for cell in (cell for cell, reserved in cells.items() if reserved.get(size_kib)):
        said = connection.call("count huge pages", deadline, ask, [size_kib], cell, 1)
        count += sum(free.get(size_kib, 0) for free in said.values())
    return count * size_kib
