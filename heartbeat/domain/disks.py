"""Which of a guest's disks are copied, and libvirt's XML for the job.

Pure. A running guest's definition names its disks; read-only ones and media have
nothing of its own, shared ones belong to several guests.
"""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml import devices
from vmha.heartbeat.domain.definition import Definition

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.agents.domainxml.document import Document

RECORDING = "qcow2"
"""The format whose images can record which of their parts change (bitmaps)."""


class SourceDisk(NamedTuple):
    """A disk that is copied: its name in the guest, its image and the image's format.

    ``source`` is "" for an image that qemu-img cannot open; ``pool`` is then that
    of its volume, if any. An old one, of qcow2's version 2, cannot record changes.
    """

    target: str
    source: str
    kind: str
    is_old: bool = False
    pool: str = ""

    @property
    def records_changes(self) -> bool:
        """Return whether a copy of the changes alone is possible."""
        return self.kind == RECORDING and not self.is_old


def chosen(definition: Document) -> tuple[list[SourceDisk], list[str]]:
    """Return the disks to copy, and what is left out, each with the reason."""
    found = []
    left_out = []
    for disk in Definition.of(definition).disks:
        if disk.is_medium or disk.is_read_only or not disk.has_source:
            continue
        if disk.device == "lun":
            left_out.append(f"{disk.target} (SCSI passthrough)")
        elif disk.is_shareable:
            left_out.append(f"{disk.target} (shared)")
        elif disk.has("transient"):
            left_out.append(f"{disk.target} (transient)")
        else:
            kind = disk.driver("type") or "raw"
            pool = disk.source("pool")
            found.append(SourceDisk(disk.target, disk.location, kind, pool=pool))
    return found, left_out


def dropped(stored: Document, running: Document) -> list[str]:
    """Return, as ``chosen`` does, the optional disks that the guest runs without.

    libvirt removes one that it cannot open at the start (formatdomain.rst,
    startupPolicy). Its data are then lost or out of reach, but not unwanted.
    """
    present = {disk.target for disk in Definition.of(running).disks}
    return [
        f"{disk.target} (optional, and missing in the running guest)"
        for disk in Definition.of(stored).disks
        if disk.is_optional and disk.is_written and disk.target not in present
    ]


def backup_xml(
    disks: Iterable[SourceDisk], socket: str, scratch: str, parent: str, bitmap: str
) -> str:
    """Return the job that shows the disks over NBD at a socket.

    ``scratch`` begins the paths of the files that keep what the guest overwrites during
    the job. With a ``parent`` checkpoint, disks that record changes also show these, as
    ``bitmap``.
    """
    root = etree.Element("domainbackup", mode="pull")
    etree.SubElement(root, "server", transport="unix", socket=socket)
    listed = etree.SubElement(root, "disks")
    for disk in disks:
        words = {"name": disk.target, "backup": "yes", "type": "file"}
        if parent:
            words["backupmode"] = "full"
        if parent and disk.records_changes:
            words["backupmode"], words["incremental"] = "incremental", parent
            words["exportbitmap"] = bitmap
        one = etree.SubElement(listed, "disk", words)
        etree.SubElement(one, "scratch", file=f"{scratch}{disk.target}")
    return etree.tostring(root, encoding="unicode")


def checkpoint_xml(disks: Iterable[SourceDisk], name: str) -> str:
    """Return the checkpoint from which changes are recorded, "" if no disk can."""
    root = etree.Element("domaincheckpoint")
    etree.SubElement(root, "name").text = name
    listed = etree.SubElement(root, "disks")
    can_record = False
    for disk in disks:
        can_record = can_record or disk.records_changes
        kind = "bitmap" if disk.records_changes else "no"
        etree.SubElement(listed, "disk", name=disk.target, checkpoint=kind)
    return etree.tostring(root, encoding="unicode") if can_record else ""


def alone(checkpoint: str) -> str:
    """Return a checkpoint's XML without its parent, which other hosts do not have."""
    root = etree.fromstring(checkpoint.encode())
    for parent in root.findall("parent"):
        root.remove(parent)
    return etree.tostring(root, encoding="unicode")


def nvram_device(definition: Document) -> str:
    """Return the volume with a guest's UEFI variables, "" for none."""
    from vmha.heartbeat.storage import kinds  # most callers need none of what it loads

    paths = [devices.Disk(nvram).location for nvram in definition.parts("os/nvram")]
    return next((path for path in paths if kinds.is_volume(path)), "")
