"""Which of a guest's disks may be opened by their path.

QEMU's tools follow an image's header, and libvirt follows the definition. Code that
reads or writes a stopped guest's images asks here whether both show the same data.
"""

from __future__ import annotations

import json
import os
from collections.abc import Collection

from lxml import etree

from vmha.agents.domainxml.document import Document
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.site import blocks
from vmha.heartbeat.storage import kinds


def against(definition: Document, disk: disks.SourceDisk) -> str:
    """Say why a disk's path does not show what the guest sees; else "".

    Raises AgentError if its backing chain cannot be read.
    """
    defined = Definition.of(definition).disk(disk.target)
    if not disk.source:
        return f"disk {disk.target} has no path on this node"
    if defined is None:
        return ""
    if defined.is_encrypted:
        return f"libvirt encrypts disk {disk.target}"
    if defined.indirection:
        return f"the definition of disk {disk.target} has {defined.indirection}"
    links = defined.element.findall(".//backingStore")
    if links and not _follows_headers(disk, links):
        return f"the definition gives disk {disk.target} a backing chain of its own"
    return ""


def writable(
    definition: Document, among: Collection[str] = ()
) -> list[disks.SourceDisk]:
    """Return the disks that can take the other site's changes; raises AgentError.

    The others, and volumes, stay as they are: the guest comes back on new images. With
    ``among``, only disks with these paths are examined.
    """
    return [
        disk
        for disk in disks.chosen(definition)[0]
        if (disk.source in among or not among)
        and not (kinds.is_volume(disk.source) or against(definition, disk))
    ]


def _follows_headers(disk: disks.SourceDisk, links: list[etree._Element]) -> bool:
    """An empty <backingStore/> ends a chain; without one, libvirt reads on."""
    words = ["info", "-U", "--backing-chain", "--output=json", "-f", disk.kind]
    below = json.loads(blocks.qemu_img([*words, disk.source], lambda: None))[1:]
    named = [link for link in links if link.find("source") is not None]
    is_ended = len(named) < len(links)
    if len(named) > len(below) or (is_ended and len(named) < len(below)):
        return False
    for link, image in zip(named, below):
        path = str(link.xpath("string(source/@file | source/@dev)"))
        if not path or os.path.realpath(path) != os.path.realpath(image["filename"]):
            return False
        if link.xpath("string(format/@type)") not in ("", image["format"]):
            return False
    return True
