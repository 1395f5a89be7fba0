"""A guest's writable disks, for the check of the disks that a guest cluster shares."""

from __future__ import annotations

import os
from collections.abc import Iterator

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm import firmware
from vmha.heartbeat.domain.definition import Definition

_NAMING = ("protocol", "pool", "volume", "name")


def of(definition: Document, deadline: Deadline) -> Iterator[dict[str, object]]:
    """Yield each disk with the way it is opened; raises AgentError."""
    for disk in Definition.of(definition).disks:
        is_writable = disk.is_written or (disk.is_shareable and not disk.is_read_only)
        if not (disk.has_source and is_writable):
            continue
        names = filter(None, map(disk.source, _NAMING))
        is_asked = disk.is_shareable and disk.kind == "file"
        store = firmware.store_of(disk.path, deadline) if is_asked else None
        yield {
            "source": os.path.normpath(disk.path or ":".join(names)),
            "is_shareable": disk.is_shareable,
            "format": disk.driver("type") or "raw",
            "cache": disk.driver("cache"),
            "is_local": store is not None and not store.is_shared,
        }
