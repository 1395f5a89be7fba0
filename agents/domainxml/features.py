"""The processor and memory that a running guest needs.

Called before a migration; ``needs`` has its other requirements. Source of the format:
libvirt's domain XML (``cpu``, ``currentMemory``).
"""

from __future__ import annotations

from vmha.agents.domainxml.document import Document

HOST_CPU = "it uses its host's processor model, which must be the same"
_KIB = {"k": 1, "kib": 1, "m": 1024, "mib": 1024, "g": 1048576, "gib": 1048576}


class Features:
    """``cpu`` is the ``<cpu>`` element as XML if it requires a certain model.

    ``is_host_cpu``: the guest uses the host's processor model. ``has_siblings``: a
    socket has several cores or threads. ``memory_kib`` is its present memory.
    """

    __slots__ = ("cpu", "has_siblings", "is_host_cpu", "memory_kib")

    def __init__(self, document: Document) -> None:
        processors = document.parts("cpu")
        mode = processors[0].attribute("mode") if processors else ""
        self.cpu = processors[0].xml() if mode == "custom" else ""
        self.is_host_cpu = mode in ("host-passthrough", "maximum")
        self.has_siblings = any(
            count != "1"
            for level in ("dies", "cores", "threads")
            for count in document.attributes("cpu/topology", level)
        )
        self.memory_kib = _memory_kib(document)


def _memory_kib(document: Document) -> int:
    for element in (*document.parts("currentMemory"), *document.parts("memory")):
        unit = _KIB.get((element.attribute("unit") or "KiB").lower())
        number = element.text_at(".")
        if unit and number.isdigit():
            return int(number) * unit
    return 0
