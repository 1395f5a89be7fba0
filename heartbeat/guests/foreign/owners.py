"""Keeps the files of the cluster's guests out of a foreign guest.

Called by ``vmha create``. A source in the shared folder can name them, and the disk of
a stopped guest has no lock. Files are compared on this node, so a link hides none.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import Document
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests.foreign import images
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.images import backing_file


def require_none(
    unconfirmed: Mapping[str, str], cib: Configuration, known: Sequence[KnownDefinition]
) -> None:
    """Refuse a file that a guest has; ``unconfirmed`` is that of an ``Offer``."""
    if not unconfirmed:
        return
    owners = {
        _identity(path): guest
        for guest, path in _paths(cib, known)
        if os.path.isfile(path)
    }
    # Only libvirt knows the folder of a pool, so the name of a volume must do.
    volumes = {
        source.get("volume"): guest.resource or guest.name
        for guest in known
        for disk in Definition.of(guest.xml).disks
        for source in disk.layers()
        if source.get("volume")
    }
    for path, option in unconfirmed.items():
        if owner := owners.get(_identity(path)) or volumes.get(os.path.basename(path)):
            raise CannotDo(
                f"the source names {path!r}, which is a file of the guest {owner}: "
                f"if the new guest is to get its content, add {option}",
                "--map",
            )


def _paths(
    cib: Configuration, known: Sequence[KnownDefinition]
) -> Iterator[tuple[str, str]]:
    for name in cib.of_agents(GUEST_AGENTS):
        yield name, (cib.parameters(name) or {}).get("config", "")
    named = {(g.resource or g.name, path) for g in known for path in _named(g.xml)}
    for name, path in sorted(named):
        for layer in _chain(path):
            yield name, layer


def _named(xml: Document) -> Iterator[str]:
    yield from xml.attributes("devices//source", "file")
    yield from xml.attributes("devices//source", "path")
    yield firmware.nvram_path(xml)
    yield from map(xml.text_at, ("os/kernel", "os/initrd"))


def _chain(path: str) -> Iterator[str]:
    """Yield a file and its backing files, as far as this node can read them."""
    for _ in range(images.LONGEST_CHAIN):
        if not os.path.isfile(path):
            return
        yield path
        name = ""
        with suppress(OSError):
            name = backing_file(Path(path))
        if not name:
            return
        path = os.path.join(os.path.dirname(path), name)


def _identity(path: str) -> tuple[int, int]:
    status = os.stat(path)
    return status.st_dev, status.st_ino
