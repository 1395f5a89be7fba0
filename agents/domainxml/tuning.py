"""What a guest needs of its host's processors and memory: pinning, huge pages, caches.

Pure. Called by ``hypervisor.tuning``. Sources: libvirt's domain XML ("CPU Allocation",
"CPU Tuning", "Memory Backing", "NUMA Node Tuning") and its capabilities XML.
"""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from vmha.agents.domainxml.allocation import amounts_kib, kib
from vmha.agents.domainxml.document import Document

MOST_NUMBER = 16384  # of a processor or a NUMA node; libvirt accepts no larger one
ANY_SIZE = 0
_PINS = ("vcpu", "cputune/vcpupin", "cputune/emulatorpin", "cputune/iothreadpin")
# What a definition tunes, in words, and where the capabilities offer it.
_CONTROLS = {
    "cputune/cachetune/cache": ("cache allocation", "host/cache/bank/control"),
    "cputune/memorytune/node": (
        "memory bandwidth allocation",
        "host/memory_bandwidth/node/control",
    ),
}


class Tuning(NamedTuple):
    """The host's ``processors`` and NUMA ``cells`` that a guest is pinned to.

    ``pages_kib`` is its memory by the size of its pages in KiB; ANY_SIZE stands for the
    host's default huge pages. ``strict_cells`` are the only cells that may give memory.
    ``controls`` are features of the processor, with their place in the capabilities.
    """

    processors: set[int]
    cells: set[int]
    strict_cells: set[int]
    pages_kib: dict[int, int]
    controls: list[tuple[str, str]]


def of(document: Document) -> Tuning:
    """Return what a definition needs of its host."""
    pins = [text for path in _PINS for text in document.attributes(path, "cpuset")]
    cells = document.attributes("numatune/*", "nodeset")
    strict = [
        one.attribute("nodeset")
        for one in document.parts("numatune/memory")
        if one.attribute("mode") in ("", "strict")
        and not document.has("numatune/memnode")
    ]
    return Tuning(
        _union(pins),
        _union(cells),
        _union(strict),
        _pages(document),
        [control for path, control in _CONTROLS.items() if document.has(path)],
    )


def _union(texts: list[str]) -> set[int]:
    return {number for text in texts for number in numbers(text)}


def numbers(text: str) -> set[int]:
    """Read a set such as "1-4,^3,6" in its order (virBitmapParse)."""
    found: set[int] = set()
    for word in text.replace(" ", "").split(","):
        first, _, last = word.removeprefix("^").partition("-")
        if first.isdecimal() and (last or first).isdecimal():
            named = set(range(int(first), min(int(last or first), MOST_NUMBER) + 1))
            found = found - named if word.startswith("^") else found | named
    return found


def _pages(document: Document) -> dict[int, int]:
    """Return the memory by page size; a page with a nodeset backs only those cells."""
    if not document.has("memoryBacking/hugepages"):
        return {}
    pages = document.parts("memoryBacking/hugepages/page")
    default: int | None = None if pages else ANY_SIZE
    of_cell: dict[int, int] = {}
    for page in pages:
        size_kib = kib(page.attribute("size"), page.attribute("unit"))
        of_cell.update(dict.fromkeys(numbers(page.attribute("nodeset")), size_kib))
        default = default if page.attribute("nodeset") else size_kib
    cells = {
        min(numbers(cell.attribute("id")), default=number): kib(
            cell.attribute("memory"), cell.attribute("unit")
        )
        for number, cell in enumerate(document.parts("cpu/numa/cell"))
    }
    whole = amounts_kib(document, "memory")
    found: Counter[int] = Counter()
    for number, memory_kib in (cells or {0: sum(whole)}).items():
        size = of_cell.get(number, default)
        if size is not None:
            found[size] += memory_kib
    return dict(found)
