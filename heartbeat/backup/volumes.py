"""Writes a backup to a guest's volumes, for a restore or a clone.

The paths of deleted volumes are used again: those in a backup are never trusted.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.records.copies import NVRAM, Copy
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.interface import DiskForm, Volume, VolumeStorage
from vmha.heartbeat.storage.progress import Say, Watch


def contents(copy: Copy, place: Path) -> dict[str, int]:
    """Return the files of a backup that become volumes, with a guest's size of each."""
    sizes = {str(place / disk.file): disk.size_bytes for disk in copy.disks}
    if (place / NVRAM).exists():
        sizes[str(place / NVRAM)] = (place / NVRAM).stat().st_size
    return sizes


def write(file: str, device: str, say: Say, is_zeroed: bool = False) -> None:
    """Write a backup's file to a device and read it back; raises Refused, OSError."""
    if os.path.basename(file) == NVRAM:
        images.fill_with_bytes(file, device)
    else:
        watch = Watch(f"writing {device}", say)
        images.fill(file, device, watch, is_zeroed=is_zeroed)


def fill(new: Sequence[Volume], copy: Copy, place: Path, say: Say) -> None:
    """Write a backup to volumes that were just made for its ``contents``."""
    for file, volume in zip(contents(copy, place), new):
        write(file, volume.path, say, is_zeroed=True)


def check_whole(
    storage: VolumeStorage, definition: str, copy: Copy, place: Path
) -> None:
    """Raise Refused unless new volumes would have all that the guest needs."""
    root = identity.parsed(definition)
    copied = {disk.target for disk in copy.disks}
    if copy.is_container or identity.at(root, "devices/tpm/backend[@type='emulator']"):
        raise Refused(
            f"{copy.name} has a container or a TPM: neither can be on a {storage.noun}"
        )
    if identity.at(root, "os/nvram") and not (place / NVRAM).exists():
        raise Refused(f"the backup {copy.name} lacks the UEFI variables")
    for disk in Definition(root).disks:
        if storage.is_volume(disk.source("dev")) and disk.target not in copied:
            raise Refused(f"the backup {copy.name} lacks disk {disk.target}")


def defined(definition: str, copy: Copy, form: DiskForm, new: Sequence[Volume]) -> str:
    """Return a definition with the volumes that ``fill`` writes. Pure."""
    root = identity.parsed(definition)
    disks = Definition(root).disks
    users = [
        [disk.element for disk in disks if disk.target == copied.target]
        for copied in copy.disks
    ]
    users.append(identity.at(root, "os/nvram"))
    former = "|".join([*identity.OF_THE_IMAGE, "driver/metadata_cache"])
    for elements, volume in zip(users, new):
        for element in elements:
            for child in identity.at(element, former):
                identity.remove(child)
            element.text = None
            element.set("type", form.type)
            etree.SubElement(element, "source", {form.key: volume.path})
            for driver in element.iterfind("driver"):
                identity.strip(driver, "discard")  # not every storage can take one
                for name, value in form.driver.items():
                    driver.set(name, value)
                if driver.get("io") == "native":  # that needs direct I/O
                    identity.strip(driver, "io")
    return identity.written(root)
