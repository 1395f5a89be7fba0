"""Writes a backup to a guest's DRBD mirror, for a restore or a clone.

All writes go through DRBD, so both nodes get them. DRBD's device numbers are used again
after a mirror is deleted: those in a backup are never trusted.
"""

from __future__ import annotations

import os
from pathlib import Path

from lxml import etree

from vmha.agents.mirror.resource import CACHE, Mirror
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.disks import DRBD_DEVICES
from vmha.heartbeat.records.copies import NVRAM, Copy
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import flush


def contents(copy: Copy, place: Path) -> dict[str, int]:
    """Return the files of a backup that become volumes, with a guest's size of each."""
    sizes = {str(place / disk.file): disk.size_bytes for disk in copy.disks}
    if (place / NVRAM).exists():
        sizes[str(place / NVRAM)] = (place / NVRAM).stat().st_size
    return sizes


def write(file: str, device: str, say: Say, is_zeroed: bool = False) -> None:
    """Write a backup's file to a device and read it back; raises Refused, OSError."""
    if os.path.basename(file) != NVRAM:
        watch = Watch(f"writing {device}", say)
        images.fill(file, device, watch, is_zeroed=is_zeroed)
        return
    variables = Path(file).read_bytes()
    with open(device, "r+b", buffering=0) as volume:
        volume.write(variables)
        flush(volume.fileno())
        if os.pread(volume.fileno(), len(variables), 0) != variables:
            raise Refused(f"{device} does not read back as written")


def fill(new: Mirror, copy: Copy, place: Path, say: Say) -> None:
    """Write a backup to a mirror that was just made for its ``contents``."""
    for file, volume in zip(contents(copy, place), new.volumes):
        write(file, volume.device, say, is_zeroed=True)


def check_whole(definition: str, copy: Copy, place: Path) -> None:
    """Raise Refused unless a new mirror would have all that the guest needs."""
    root = identity.parsed(definition)
    copied = {disk.target for disk in copy.disks}
    if copy.is_container or identity.at(root, "devices/tpm/backend[@type='emulator']"):
        raise Refused(f"{copy.name} has a container or a TPM: neither can be mirrored")
    if identity.at(root, "os/nvram") and not (place / NVRAM).exists():
        raise Refused(f"the backup {copy.name} lacks the UEFI variables")
    for disk in Definition(root).disks:
        if disk.source("dev").startswith(DRBD_DEVICES) and disk.target not in copied:
            raise Refused(f"the backup {copy.name} lacks disk {disk.target}")


def defined(definition: str, copy: Copy, new: Mirror) -> str:
    """Return a definition with the volumes that ``fill`` writes. Pure."""
    root = identity.parsed(definition)
    disks = Definition(root).disks
    users = [
        [disk.element for disk in disks if disk.target == copied.target]
        for copied in copy.disks
    ]
    users.append(identity.at(root, "os/nvram"))
    former = "source|backingStore|mirror|auth|encryption|driver/metadata_cache"
    for elements, volume in zip(users, new.volumes):
        for element in elements:
            for child in identity.at(element, former):
                identity.remove(child)
            element.text = None
            element.set("type", "block")
            etree.SubElement(element, "source", dev=volume.device)
            for driver in element.iterfind("driver"):
                driver.attrib.update({"type": "raw", "cache": CACHE})
                identity.strip(driver, "discard")  # the copies could differ after one
                if driver.get("io") == "native":  # that needs direct I/O
                    identity.strip(driver, "io")
    return identity.written(root)
