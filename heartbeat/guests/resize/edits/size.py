"""A definition's size for the next start: its maxima grow with it, never shrink. Pure.

Source: libvirt's domain XML, "CPU model and topology" and "Memory Allocation".
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.guests.create.definition import MOST_CPU, MOST_ROOM_MIB
from vmha.heartbeat.guests.resize import definition, layout
from vmha.heartbeat.guests.resize.definition import KIB, Hardware

_CELLS = {"cpu/numa/cell[2]": "several NUMA nodes"}
_FIXED_MEMORY = {
    **_CELLS,
    "memtune/hard_limit": "a hard limit of memory",
    "memoryBacking/hugepages": "huge pages",
    "devices/memory[@model!='dimm']": "special memory devices",
}


def of(has: Hardware) -> str:
    """Return a size as an edit has it."""
    return " ".join(map(str, (*has[:4], has.largest_kib, *sorted(has.modules))))


def read(size: str) -> Hardware:
    """Return the hardware in a text of ``of``."""
    cpu, most, memory, total, largest, *modules = map(int, size.split())
    return Hardware(cpu, most, memory, total, tuple(modules), largest_kib=largest)


def after(has: Hardware, cpu: int | None, memory_mib: int | None) -> Hardware:
    """Return the hardware with this size; modules become ordinary memory."""
    if cpu is not None:
        has = has._replace(cpu=cpu, most_cpu=max(cpu, has.most_cpu))
    if memory_mib is None:
        return has
    kib = memory_mib * KIB
    if kib != has.total_kib:
        has = has._replace(total_kib=kib, modules=())
        if 0 < has.largest_kib <= kib:  # QEMU wants room for its slots
            most_kib = max(MOST_ROOM_MIB * KIB, kib + KIB * KIB)
            has = has._replace(largest_kib=min(2 * kib, most_kib))
    return has._replace(memory_kib=kib)


def changed(text: str, to: Hardware, source: str) -> str:
    """Return a definition with another size; raises Refused if that needs a person."""
    root = definition.parse(text, source)
    has = definition.hardware(root, source)
    if to.most_cpu != has.most_cpu:
        _refuse(root, _CELLS, source)
        _set_most_cpu(root, to.most_cpu)
    base_kib = to.total_kib - sum(to.modules)
    if base_kib != has.total_kib - sum(has.modules):
        _refuse(root, _FIXED_MEMORY, source)
        definition.put_kib(root.find("memory"), base_kib + sum(has.modules))
        for cell in root.iterfind("cpu/numa/cell"):
            cell.attrib.update({"memory": str(base_kib), "unit": "KiB"})
    definition.put_kib(root.find("maxMemory"), to.largest_kib)
    return definition.changed(definition.written(root, text), to, source)


def _refuse(root: etree._Element, settings: dict[str, str], source: str) -> None:
    for path, setting in settings.items():
        if root.xpath(path):
            raise Refused(f"{source} has {setting}: change its size there by hand")


def _set_most_cpu(root: etree._Element, most: int) -> None:
    if most > MOST_CPU:
        raise Refused(f"vmha gives a guest at most {MOST_CPU} processors")
    if root.find("vcpu") is None:
        layout.append(root, etree.Element("vcpu"))
    vcpu = root.findall("vcpu")[0]
    vcpu.text = str(most)
    vcpu[:] = []
    for listed in root.findall("vcpus"):
        layout.remove(listed)
    for cell in root.iterfind("cpu/numa/cell"):
        cell.set("cpus", f"0-{most - 1}")
    for topology in root.iterfind("cpu/topology"):
        step = 1
        for name in ("sockets", "dies", "clusters", "threads"):
            step *= int(topology.get(name, 1))
        if most % step:
            raise Refused(
                f"its sockets and threads need a multiple of {step} processors"
            )
        topology.set("cores", str(most // step))
