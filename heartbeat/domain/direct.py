"""Direct access to a stopped guest's images: by their paths, without libvirt or a lock.

Called for replicas, backups and clones. QEMU's tools follow an image's header, and
libvirt follows the definition, so the two may show different data.
"""

from __future__ import annotations

import hashlib
import json
import os
import stat
from collections.abc import Mapping, Sequence

from lxml import etree

from vmha.agents.domainxml import rbd
from vmha.agents.domainxml.document import Document
from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore import overlay
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.rbd_pool import Pool

ANSWERS_S = 60.0


def against(definition: Document, disk: disks.SourceDisk) -> str:
    """Say why a disk's path does not show what the guest sees; else "".

    Raises AgentError if its backing chain cannot be read.
    """
    defined = Definition.of(definition).disk(disk.target)
    if not disk.source:
        return f"disk {disk.target} has no path on this node"
    if _is_incomplete(disk):
        return f"the live restore of disk {disk.target} has not ended"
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


def _is_incomplete(disk: disks.SourceDisk) -> bool:
    """Its header may name no backing file, and what it lacks then reads as zeros."""
    if disk.kind != images.COPIED:
        return False
    try:
        return vfs.is_file(disk.source) and overlay.unfinished(disk.source) is not None
    except PermissionError:  # root_squash: no restore has made that image
        return False
    except OSError as error:
        raise Refused(f"{error.filename or disk.source}: {error.strerror}") from error


def _follows_headers(disk: disks.SourceDisk, links: list[etree._Element]) -> bool:
    """An empty <backingStore/> ends a chain; without one, libvirt reads on."""
    words = ["info", "-U", "--backing-chain", "--output=json", "-f", disk.kind]
    answer = process.run([images.QEMU_IMG, *words, disk.source], Deadline(ANSWERS_S))
    if answer.exit_code != 0:
        raise Refused(" ".join(answer.stderr.split()))
    below = json.loads(answer.stdout)[1:]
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


def unlocked(path: str) -> str:
    """Return the name that opens an image without a lock.

    Its backing files are locked, but only against writers. A data file or the extents
    of a VMDK are locked too, and those the guest must write.
    """
    return images.named({"file": images.protocol(path, locking="off")})


def stamp(chains: Mapping[str, Sequence[str]]) -> str:
    """Return what changes with each write to these files; raises GaveWay for a writer.

    NFS asks its server for the times when a file is opened (nfs(5), close-to-open).
    """
    facts: list[object] = [chains]
    for path in (path for chain in chains.values() for path in chain):
        if images.has_writer(path):
            raise GaveWay(f"{path} is in use, although the guest was stopped")
        if image := rbd.at(path):
            facts.append(Pool.of(image).modified(image.name))
            continue
        with open(path, "rb") as file:
            now = os.fstat(file.fileno())
            if stat.S_ISREG(now.st_mode):
                facts.append(
                    (now.st_ino, now.st_size, now.st_mtime_ns, now.st_ctime_ns)
                )
            else:  # another node may have written it since this one last read it
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return hashlib.sha256(repr(facts).encode()).hexdigest()[:32]
