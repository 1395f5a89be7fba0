"""The disks that a guest has got or lost since a backup. Pure.

A restore changes neither the definition nor any of these disks. ``plan`` and ``losses``
both ask here, so the question names what the restore then does.
"""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.domainxml.document import Document
from vmha.heartbeat.domain import disks, removed_disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.records.copies import Copy


def removed(copy: Copy, now: Document) -> list[str]:
    """Return the disks of a backup that the guest lacks, also under any other name."""
    if copy.is_container:
        return []
    present = Definition.of(now).disks
    names = {disk.target for disk in present}
    paths = {disk.location for disk in present if disk.location}
    return [
        disk.target
        for disk in copy.disks
        if disk.target not in names and disk.source not in paths
    ]


def notes(guest: str, copy: Copy, now: Document) -> Iterator[str]:
    """Yield a sentence for each disk that is not restored."""
    if copy.is_container:
        return
    copied = {disk.target for disk in copy.disks}
    for disk in disks.chosen(now)[0]:
        if disk.target not in copied:
            yield (
                f"disk {disk.target} is not in the backup: it stays attached, and "
                "keeps its present data"
            )
    kept = removed_disks.read(Definition.of(now).root)
    for name in removed(copy, now):
        remedy = "restore the backup as a new guest with --as NAME"
        if name in kept:
            remedy = f"run vmha resize {guest} --attach-disk {name} before the restore"
        yield (
            f"disk {name} was removed since the backup, and is not restored: if the "
            f"restored system needs it, {remedy}"
        )
