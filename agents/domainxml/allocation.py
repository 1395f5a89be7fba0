"""The processors and the memory that a definition gives a guest, as libvirt counts.

Pure. Sources: libvirt's domain XML ("CPU Allocation", "Memory Allocation"), and its
virDomainDefPostParseMemory and virScaleInteger.
"""

from __future__ import annotations

from vmha.agents.domainxml.document import Document

_PREFIXES = "kmgtpe"


def most_cpu(document: Document) -> int:
    """Return the processors that the guest can have, 0 if that cannot be read."""
    return _whole(document.text_at("vcpu") or "1")


def cpu(document: Document) -> int:
    """Return the processors that the guest starts with, 0 if that cannot be read."""
    if document.has("vcpus/vcpu"):
        return len(document.parts("vcpus/vcpu[@enabled='yes']"))
    current = document.attributes("vcpu", "current")
    return _whole(current[0]) if current else most_cpu(document)


def memory_kib(document: Document) -> int:
    """Return the whole memory, with modules; 0 if it cannot be read.

    NUMA cells replace a missing <memory>. For QEMU they also overrule it.
    """
    stated_kib = sum(amounts_kib(document, "memory[1]"))
    cells = [
        kib(cell.attribute("memory"), cell.attribute("unit"))
        for cell in document.parts("cpu/numa/cell")
    ]
    if not cells or (stated_kib and document.attribute("type") not in ("kvm", "qemu")):
        return stated_kib
    return sum(cells) + sum(amounts_kib(document, "devices/memory/target/size"))


def current_kib(document: Document) -> int:
    """Return the memory that the balloon leaves to the guest."""
    whole_kib = memory_kib(document)
    return min(sum(amounts_kib(document, "currentMemory[1]")), whole_kib) or whole_kib


def amounts_kib(document: Document, path: str) -> list[int]:
    """Return the amount of memory in each element at an ElementPath."""
    parts = document.parts(path)
    return [kib(part.text_at("."), part.attribute("unit")) for part in parts]


def kib(number: str, unit: str) -> int:
    """Return an amount in KiB, rounded up; 0 if it cannot be read."""
    return -(-_whole(number) * unit_bytes(unit) // 1024)


def unit_bytes(unit: str) -> int:
    """Return the bytes in one of libvirt's units ("" is KiB), 0 for an unknown one."""
    name = unit.lower() or "k"
    if name in ("b", "byte", "bytes"):
        return 1
    base = {"": 1024, "ib": 1024, "b": 1000}.get(name[1:], 0)
    return int(base ** (_PREFIXES.index(name[0]) + 1)) if name[0] in _PREFIXES else 0


def _whole(text: str) -> int:
    digits = text.strip().removeprefix("+")
    is_whole = digits.isascii() and digits.isdigit() and len(digits) < 20
    return int(digits) if is_whole else 0
