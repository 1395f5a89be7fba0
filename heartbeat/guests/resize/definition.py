"""The hardware in a guest's XML: read, and changed; nothing else is touched. Pure.

Processors and memory are here, ``cards`` and ``limits`` have their own modules. Source
of the format: libvirt's domain XML, "CPU Allocation", "Memory Allocation" and "Memory
devices". It is the same for a definition and for a running guest.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml import allocation
from vmha.agents.domainxml.document import Document, text_of
from vmha.agents.hypervisor.uri import LXC
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.guests.resize import cards, layout, limits
from vmha.heartbeat.guests.resize.cards import Card

KIB = 1024
MIB = 1024 * 1024
_HARD_LIMIT = "memtune/hard_limit"
_DIMM = "devices/memory[@model='dimm']"


class Hardware(NamedTuple):
    """What can be changed of a running guest, and how far.

    ``cpu`` of ``most_cpu`` processors are there. ``memory_kib`` is what the balloon
    leaves of ``total_kib``. That includes ``modules``, which were added to a running
    guest; there is room for ``slots`` modules and for ``largest_kib`` in all. ``cards``
    are its network cards.
    """

    cpu: int
    most_cpu: int
    memory_kib: int
    total_kib: int
    modules: tuple[int, ...] = ()
    slots: int = 0
    largest_kib: int = 0
    cards: tuple[Card, ...] = ()
    limits: Mapping[str, Mapping[str, int]] = {}

    @property
    def is_container(self) -> bool:
        """Return whether it is that of a container, which has no ``most_cpu``."""
        return not self.most_cpu

    @property
    def size(self) -> tuple[int, int, tuple[int, ...]]:
        """Return the processors, the memory and its modules."""
        return self.cpu, self.memory_kib, tuple(sorted(self.modules))

    @property
    def macs(self) -> tuple[str, ...]:
        """Return the addresses of the network cards."""
        return tuple(sorted(card.mac for card in self.cards))

    @property
    def changeable(self) -> tuple[object, ...]:
        """Return all that a step can change."""
        return (*self.size, self.macs, limits.effective(self.limits))

    def is_between(self, before: Hardware, after: Hardware) -> bool:
        """Return whether each part is as it was before a step, or as after it."""
        parts = zip(self.size, before.size, after.size)
        has = self.beside(before, after)
        return all(now in pair for now, *pair in parts) and limits.are_between(
            has.limits, before.limits, after.limits
        )

    def only(self, macs: Collection[str], places: Collection[str]) -> Hardware:
        """Return it with these network cards only, and the limits of these places."""
        return self._replace(
            cards=tuple(one for one in self.cards if one.mac in macs),
            limits={p: one for p, one in self.limits.items() if p in places},
        )

    def beside(self, before: Hardware, after: Hardware) -> Hardware:
        """Return what can be compared with the hardware before and after a step.

        Cards and limits that the step does not name may be anything.
        """
        return self.only({*before.macs, *after.macs}, {*before.limits, *after.limits})

    def with_modules(self, modules: tuple[int, ...]) -> Hardware:
        """Return it with other modules, which change the whole memory."""
        total_kib = self.total_kib - sum(self.modules) + sum(modules)
        return self._replace(modules=modules, total_kib=total_kib)


def parse(text: str, source: str) -> etree._Element:
    """Parse a definition; raises Refused for what is none. Entities stay as they are.

    Anybody with write access to the shared storage may have written it.
    """
    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        root = etree.fromstring(text.encode(), parser)
    except etree.XMLSyntaxError as error:
        raise Refused(f"{source} is not well-formed XML: {error.msg}") from error
    if "<!DOCTYPE" in text:
        raise Refused(
            f"{source} declares a document type, which libvirt has no use for"
        )
    if root.tag != "domain":
        raise Refused(f"{source} holds <{root.tag}> instead of <domain>")
    return root


def hardware(root: etree._Element, source: str) -> Hardware:
    """Return the hardware in a definition; raises Refused if it has no memory."""
    domain = Document(root, "", source)
    cpu = allocation.cpu(domain)
    total_kib = allocation.memory_kib(domain)
    if not total_kib or not cpu:
        tag = "vcpu" if total_kib else "memory"
        raise Refused(f"{source} has no <{tag}> that can be read")
    if root.get("type") == LXC:  # a hard limit overrules <memory>: lxc_cgroup.c
        kib = _kib(root.find(_HARD_LIMIT)) or total_kib
        every = limits.read(root).items()
        limited = {p: values for p, values in every if not p.startswith(limits.DISK)}
        return Hardware(cpu, 0, kib, kib, cards=cards.read(root), limits=limited)
    most = root.find("maxMemory")
    return Hardware(
        cpu,
        allocation.most_cpu(domain),
        allocation.current_kib(domain),
        total_kib,
        tuple(allocation.amounts_kib(domain, f"{_DIMM}/target/size")),
        int(most.get("slots", 0)) if most is not None else 0,
        _kib(most),
        cards.read(root),
        limits.read(root),
    )


def changed(text: str, to: Hardware, source: str, removed: Collection[str] = ()) -> str:
    """Return a definition with other hardware; all else, also its layout, stays.

    ``removed`` are the addresses of network cards. Others that ``to`` lacks stay.
    """
    root = parse(text, source)
    has = hardware(root, source)
    (_size_container if has.is_container else _size_machine)(root, has, to)
    cards.put(root, to.cards, removed)
    limits.put(root, to.limits)
    return written(root, text)


def written(root: etree._Element, text: str) -> str:
    """Return a changed definition, with what stood around it in ``text``."""
    # Comments may stand before and after it; lxml leaves the declaration out.
    parts = [
        *reversed([*root.itersiblings(preceding=True)]),
        root,
        *root.itersiblings(),
    ]
    made = [etree.tostring(one, encoding="unicode", with_tail=False) for one in parts]
    declared = [text[: text.index("?>") + 2]] if text.startswith("<?xml") else []
    return "\n".join([*declared, *made]) + text[text.rindex(">") + 1 :]


def module(kib: int) -> str:
    """Return the XML of a memory module, in the first NUMA node of the guest."""
    target = f"<target><size unit='KiB'>{kib}</size><node>0</node></target>"
    return f"<memory model='dimm'>{target}</memory>"


def _size_machine(root: etree._Element, has: Hardware, to: Hardware) -> None:
    total_kib = has.with_modules(to.modules).total_kib
    if to.cpu != has.cpu:
        _set_cpu(root, to.cpu, has.most_cpu)
    if total_kib != has.total_kib:
        _set_modules(root, has.modules, to.modules)
        put_kib(root.find("memory"), total_kib)
    _set_current(root, to.memory_kib, total_kib)


def _size_container(root: etree._Element, has: Hardware, to: Hardware) -> None:
    if to.cpu != has.cpu:
        if root.find("vcpu") is None:
            layout.append(root, etree.Element("vcpu"))
        _set_cpu(root, to.cpu, to.cpu)
        vcpu = root.findall("vcpu")[0]
        vcpu.text = str(to.cpu)
        vcpu[:] = []
    if more_kib := to.memory_kib - has.memory_kib:
        for path in ("memory", "currentMemory", _HARD_LIMIT):
            amount = root.find(path)
            put_kib(amount, max(KIB, _kib(amount) + more_kib))


def _set_cpu(root: etree._Element, cpu: int, most_cpu: int) -> None:
    vcpu = root.find("vcpu")
    if vcpu is None:
        return
    vcpu.set("current", str(cpu))
    if cpu == most_cpu:
        del vcpu.attrib["current"]
    listed = root.find("vcpus")  # each by its number; it would count instead
    if listed is not None:
        layout.remove(listed)


def _set_modules(
    root: etree._Element, had: tuple[int, ...], wanted: tuple[int, ...]
) -> None:
    devices = root.find("devices")
    if devices is None:
        return
    missing = list(wanted)
    left = []
    for one, kib in zip(root.findall(_DIMM), had):
        if kib in missing:
            missing.remove(kib)
        else:
            left.append(one)
    for one in left:
        layout.remove(one)
    for kib in missing:
        layout.append(devices, etree.fromstring(module(kib)))


def _set_current(root: etree._Element, kib: int, total_kib: int) -> None:
    current, memory = root.find("currentMemory"), root.find("memory")
    if current is None and kib != total_kib:
        current = etree.Element("currentMemory", unit="KiB")
        if memory is None:  # it is all in NUMA cells
            layout.append(root, current)
        else:
            current.tail = memory.tail
            memory.addnext(current)
    put_kib(current, kib)


def put_kib(element: etree._Element | None, kib: int) -> None:
    """Write an amount of memory, in the unit that is there if it comes out even."""
    if element is None or _kib(element) == kib:
        return
    factor = allocation.unit_bytes(element.get("unit", ""))
    if not factor or kib * KIB % factor:
        element.set("unit", "KiB")
        factor = KIB
    element.text = str(kib * KIB // factor)
    for comment in element:  # libvirt would join the text behind it to the number
        comment.tail = None


def _kib(element: etree._Element | None) -> int:
    """Return an amount of memory, rounded up as libvirt does; 0 without one."""
    if element is None:
        return 0
    return allocation.kib(text_of(element), element.get("unit", ""))
