"""Gives the definition of a new guest other processors and other memory. Pure.

Called by ``new_guest``. The sockets stay, because licences count them and Windows uses
only a few. Limits stay where they still fit. Source: libvirt's domain XML, "CPU model
and topology", "CPU Tuning", "Memory Tuning".
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from lxml import etree

from vmha.agents.domainxml import allocation
from vmha.agents.hypervisor.uri import LXC
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.identity import Renewed, at, parsed, remove, strip, written

KIB = 1024
LEAST_BEYOND_MIB = 1024
BEYOND = 0.25
"""What a hard limit must leave to QEMU beyond the guest's memory; else it is killed."""
_LEVELS = ("sockets", "dies", "clusters", "threads")
_OF_ONE_CPU = {
    "cputune/vcpupin": "the pinning of its processors",
    "cputune/vcpusched": "the scheduler of its processors",
    "cputune/cachetune | cputune/memorytune": "its reserved cache and memory bandwidth",
    "vcpu[@current and @current != number(.)]": "room for more processors",
}
"""What is lost with another number of processors, as XPath, with its name."""


def sized(definition: str, cpu: int | None, memory_mib: int | None) -> Renewed:
    """Return the definition with another size, and what it loses; raises Refused."""
    root = parsed(definition)
    if cpu is None and memory_mib is None:
        return Renewed(definition, ())
    if at(root, "cpu/numa | devices/memory"):
        raise Refused(
            "the original has NUMA nodes or memory modules: make the new guest with "
            "the same size, and change its definition by hand"
        )
    lacks: list[str] = []
    if root.get("type") == LXC:
        _control_group(root, cpu, memory_mib)
    if cpu is not None:
        lacks += [*_processors(root, cpu), *_topology(root, cpu)]
    if memory_mib is not None:
        lacks += _memory(root, memory_mib)
    return Renewed(written(root), tuple(lacks))


def _control_group(
    root: etree._Element, cpu: int | None, memory_mib: int | None
) -> None:
    """Adapt what overrules the size of a container; its quota is for all processors."""
    for quota in at(root, "cputune/quota[. > 0]"):
        had = int(root.findtext("vcpu") or 1)
        quota.text = str(int(str(quota.text)) * (cpu or had) // had)
    if memory_mib:
        for limit in at(root, "memtune/hard_limit"):
            remove(limit)


def _processors(root: etree._Element, cpu: int) -> Iterator[str]:
    yield from (what for path, what in _OF_ONE_CPU.items() if at(root, path))
    for one in at(root, "vcpus | cputune/*[@vcpu or @vcpus]"):
        remove(one)
    for one in at(root, "vcpu") or [etree.SubElement(root, "vcpu")]:
        strip(one, "current")
        one.text = str(cpu)


def _topology(root: etree._Element, cpu: int) -> Iterator[str]:
    """Change the cores, and of the rest only what the processors do not fill evenly."""
    for topology in at(root, "cpu/topology"):
        cores = cpu
        for level in _LEVELS:
            before = int(topology.get(level) or 1)
            after = math.gcd(before, cores)
            cores //= after
            if after != before:
                topology.set(level, str(after))
                yield f"its {before} {level} (with {cpu} processors it has {after})"
        topology.set("cores", str(cores))


def _memory(root: etree._Element, memory_mib: int) -> Iterator[str]:
    has_grown = any(_mib(one) < memory_mib for one in at(root, "memory"))
    needed_mib = memory_mib + max(LEAST_BEYOND_MIB, BEYOND * memory_mib)
    limits = at(root, "memtune/hard_limit | memtune/swap_hard_limit")
    if has_grown and any(_mib(one) < needed_mib for one in limits):
        for one in limits:
            remove(one)
        yield "the hard limit of its memory (too low for the new size)"
    for one in at(root, "memory | currentMemory"):
        one.set("unit", "MiB")
        one.text = str(memory_mib)


def _mib(element: etree._Element) -> float:
    return allocation.kib(element.text or "", str(element.get("unit", ""))) / KIB
