"""Writes a backup to a guest's volumes, for a restore or a clone.

The paths of deleted volumes are used again: those in a backup are never trusted.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from vmha.agents.domainxml import firmware
from vmha.agents.domainxml.document import parse
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import tpm
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.records.copies import NVRAM, Copy
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.interface import DiskForm, Volume, VolumeStorage
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.tpm import SIZE_BYTES as TPM_BYTES


def contents(copy: Copy, place: Path) -> dict[str, int]:
    """Return the files of a backup that become volumes, with a guest's size of each."""
    sizes = {str(place / disk.file): disk.size_bytes for disk in copy.disks}
    if vfs.exists(place / NVRAM):
        sizes[str(place / NVRAM)] = (place / NVRAM).stat().st_size
    return sizes


def size_bytes(file: str) -> int:
    """Return the size of the volume for a file of a backup."""
    if os.path.basename(file) == NVRAM:
        return os.path.getsize(file)
    if tpm.is_state(file):
        return TPM_BYTES
    return images.size_bytes(file)


def sizes(form: DiskForm, copy: Copy, place: Path) -> list[int]:
    """Return the sizes of new volumes: for the ``contents``, and last for a TPM."""
    return [*contents(copy, place).values(), *tpm.sizes(form, place)]


def write(file: str, device: str, say: Say, is_zeroed: bool = False) -> None:
    """Write a backup's file to a device and read it back; raises Refused, OSError."""
    if os.path.basename(file) == NVRAM:
        images.fill_with_bytes(file, device)
    elif tpm.is_state(file):
        tpm.write(file, device)
    else:
        watch = Watch(f"writing {device}", say)
        images.fill(file, device, watch, is_zeroed=is_zeroed)


def fill(new: Sequence[Volume], copy: Copy, place: Path, say: Say) -> None:
    """Write a backup to volumes that were just made for it; see also ``tpm``."""
    for file, volume in zip(contents(copy, place), new):
        write(file, volume.path, say, is_zeroed=True)


def check_whole(
    storage: VolumeStorage, definition: str, copy: Copy, place: Path
) -> None:
    """Raise Refused unless new volumes would have all that the guest needs."""
    root = identity.parsed(definition)
    copied = {disk.target for disk in copy.disks}
    if copy.is_container:
        raise Refused(f"{copy.name} has a container: it cannot be on a {storage.noun}")
    if identity.at(root, "os/nvram") and not vfs.exists(place / NVRAM):
        raise Refused(f"the backup {copy.name} lacks the UEFI variables")
    for disk in Definition(root).disks:
        if storage.is_volume(disk.location) and disk.target not in copied:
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
    for elements, volume in zip(users, new):
        for element in elements:
            form.point(element, volume.path)
    has_tpm = tpm.gets_volume(form, parse(definition, copy.name))
    firmware.set_tpm_volume(root, new[-1].path if has_tpm else "")
    return identity.written(root)
