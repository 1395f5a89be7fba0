"""Disks and CD drives in a guest's XML: read, made, and given another medium. Pure.

Source of the format: libvirt's domain XML, "Hard drives, floppy disks, CDROMs".
"""

from __future__ import annotations

from collections.abc import Mapping

from lxml import etree

from vmha.heartbeat.domain.definition import Definition, Disk
from vmha.heartbeat.guests.resize import layout, slots
from vmha.heartbeat.guests.resize.edits.edit import Drive
from vmha.heartbeat.storage.interface import DiskForm

CDROM = "cdrom"
# No cache, for a migration; a full or lost storage pauses the guest.
_ERRORS = {"error_policy": "stop", "rerror_policy": "stop"}


def elements(root: etree._Element) -> dict[str, etree._Element]:
    """Return all drives, also empty ones, by their names."""
    return {disk.target: disk.element for disk in Definition(root).disks}


def read(root: etree._Element) -> dict[str, Drive]:
    """Return all drives by their names, in their order."""
    return {name: of(disk) for name, disk in elements(root).items()}


def of(element: etree._Element) -> Drive:
    """Describe one <disk>."""
    disk = Disk(element)
    sources = ("file", "dev", "dir", "volume", "protocol")
    return Drive(
        disk.device,
        "" if disk.kind == "block" else disk.source("file"),
        disk.driver("type") or "raw",
        disk.device == "disk" and disk.is_written,
        any(disk.source(name) for name in sources),
        disk.location if disk.kind == "network" else disk.source("dev"),
    )


def first_image(drives: Mapping[str, Drive]) -> str:
    """Return the disk that new ones are put beside, "" if no disk is a file."""
    return next((name for name, d in drives.items() if d.is_written and d.path), "")


def made(
    name: str,
    path: str,
    slot: str,
    limits: Mapping[str, int],
    form: DiskForm,
) -> str:
    """Return a new disk; by its serial it is /dev/disk/by-id/virtio-NAME in Linux."""
    disk = etree.Element("disk", type=form.type, device="disk")
    etree.SubElement(disk, "driver", {"name": "qemu", **form.driver, **_ERRORS})
    form.point(disk, path)
    etree.SubElement(disk, "target", dev=name, bus="virtio")
    etree.SubElement(disk, "serial").text = name
    if limits:
        tuning = etree.SubElement(disk, "iotune")
        for tag, value in limits.items():
            etree.SubElement(tuning, tag).text = str(value)
    slots.put(disk, slot)
    return etree.tostring(disk, encoding="unicode")


def add(root: etree._Element, xml: str) -> None:
    """Put a disk behind the others, so that the guest boots from the same one."""
    devices = root.findall("devices")[0]
    disks = Definition(root).disks
    last = devices.index(disks[-1].element) if disks else -1
    layout.insert(devices, last + 1, etree.fromstring(xml))


def load(drive: etree._Element, path: str) -> None:
    """Give a CD drive another ISO, or none for ""."""
    for child in [*drive.findall("source"), *drive.findall("backingStore")]:
        layout.remove(child)
    for target in drive.iterfind("target[@tray]"):
        del target.attrib["tray"]
    if path:  # optional: a deleted ISO must not prevent a failover
        drive.set("type", "file")
        for driver in drive.iterfind("driver"):
            driver.set("type", "raw")
        source = etree.Element("source", file=path, startupPolicy="optional")
        layout.append(drive, source)
