"""Makes a new guest from a copy, beside the original: its definition and its images.

Called by ``vmha clone`` and ``vmha backup restore --as``. The original and the copy are
only read. An image has its final name when it is whole; a killed command leaves files
that end with ".vmha-new", which the next one for the same guest replaces.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Callable, NamedTuple

from vmha.agents.domainxml import document, firmware
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import identity, images
from vmha.heartbeat.backup.clone import inside
from vmha.heartbeat.backup.images import NEW
from vmha.heartbeat.backup.progress import SPARE_BYTES, Watch
from vmha.heartbeat.records.copies import DEFINITION, NVRAM
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.records.copies import Copy


class Wishes(NamedTuple):
    """What is to be different in the new guest; None and "": as in the original.

    ``folder`` takes the images. Without ``is_connected`` its network cards are
    unplugged, because the original's addresses are inside the guest. ``network`` is
    for its cloud-init.
    """

    name: str
    folder: str = ""
    cpu: int | None = None
    memory_mib: int | None = None
    is_connected: bool = False
    network: inside.Network | None = None


class File(NamedTuple):
    """A file of the new guest: what it is made from, its path, whose owner it gets.

    A seed is made of ``texts``, and has no source.
    """

    source: str
    path: str
    like: str
    texts: Mapping[str, str] = {}


class NewGuest(NamedTuple):
    """A guest that can be made: its definition and files, and what it lacks."""

    uuid: str
    xml: str
    files: tuple[File, ...]
    lacks: tuple[str, ...]

    @property
    def images(self) -> list[str]:
        """The paths of its disks."""
        return [one.path for one in self.files if one.path.endswith(images.COPIED)]


def planned(copy: Copy, place: Path, wishes: Wishes) -> NewGuest:
    """Return the guest that a copy in ``place`` can become; raises Refused."""
    files = [_image(disk.target, disk.source, wishes) for disk in copy.disks]
    files = [
        one._replace(source=str(place / disk.file))
        for one, disk in zip(files, copy.disks)
    ]
    definition = (place / DEFINITION).read_text("utf-8")
    nvram = ""
    if (place / NVRAM).exists():
        former = firmware.nvram_path(document.parse(definition, copy.guest))
        folder = os.path.dirname(former) or firmware.NVRAM_FOLDER
        nvram = os.path.join(folder, f"{wishes.name}_VARS.fd")
        files.append(File(str(place / NVRAM), nvram, former))
    own = {disk.target: one.path for disk, one in zip(copy.disks, files)}
    who = identity.new(wishes.name, own, nvram)
    seed = ""
    if wishes.network:
        seed = os.path.join(os.path.dirname(files[0].path), f"{wishes.name}-seed.iso")
        files.append(File("", seed, files[0].like, inside.seed(who, wishes.network)))
    _check_free(files)
    renewed = identity.renewed(definition, who)
    xml = sized(inside.with_seed(renewed.xml, seed), wishes.cpu, wishes.memory_mib)
    if not wishes.is_connected:
        xml = identity.link_down(xml)
    return NewGuest(who.uuid, xml, tuple(files), renewed.lacks)


def _check_free(files: Sequence[File]) -> None:
    for one in files:
        if os.path.lexists(one.path):
            raise Refused(f"{one.path} exists already: choose another name")


def _image(target: str, original: str, wishes: Wishes) -> File:
    """Return the file of a disk, next to the original's image."""
    folder = wishes.folder
    if not folder and not (original and os.path.isfile(original)):
        raise Refused(
            f"disk {target} of the original is {original or 'on the network'}: no "
            "file on this node. Name a folder for the new images with --disks"
        )
    folder = folder or os.path.dirname(original)
    like = original if os.path.isfile(original) else folder
    return File("", os.path.join(folder, f"{wishes.name}-{target}.qcow2"), like)


def sized(definition: str, cpu: int | None, memory_mib: int | None) -> str:
    """Return the definition with another size; raises Refused. Pure."""
    root = identity.parsed(definition)
    if cpu is None and memory_mib is None:
        return definition
    if identity.at(root, "cpu/numa | devices/memory"):
        raise Refused(
            "the original has NUMA nodes or memory modules: make the new guest with "
            "the same size, and change its definition by hand"
        )
    if cpu is not None:
        for one in identity.at(root, "vcpus | cpu/topology | cputune"):
            identity.remove(one)
        for one in identity.at(root, "vcpu"):
            identity.strip(one, "current")
            one.text = str(cpu)
    if memory_mib is not None:
        for one in identity.at(root, "memory | currentMemory"):
            one.set("unit", "MiB")
            one.text = str(memory_mib)
    return identity.written(root)


def check_room(guest: NewGuest, chain: Sequence[Copy]) -> None:
    """Raise Refused if the images would leave the storage of other guests full.

    ``chain`` has the copy and those that it needs.
    """
    needed = sum(copy.size_bytes for copy in chain)
    folder = os.path.dirname(guest.files[0].path)
    free = shutil.disk_usage(folder).free
    if free - needed < SPARE_BYTES:
        raise Refused(
            f"{folder} has {size(free)} free, and the new images need up to "
            f"{size(needed)}: other guests there would stop for lack of room"
        )


def make(guest: NewGuest, say: Callable[[str], None]) -> None:
    """Make the guest's files; after an error none of them is left."""
    _check_free(guest.files)  # the plan is as old as the question to the operator
    mask = os.umask(0o077)  # an image is readable by others only if the original is
    try:
        for one in guest.files:
            new = f"{one.path}.{NEW}"
            if one.path.endswith(images.COPIED):
                watch = Watch(one.path, say, os.path.dirname(one.path))
                images.copy(one.source, images.COPIED, new, watch)
            elif one.texts:
                inside.write_seed(one.texts, new)
            else:
                shutil.copyfile(one.source, new)
            if os.path.isfile(one.like):
                status = os.stat(one.like)
                os.chown(new, status.st_uid, status.st_gid)
                os.chmod(new, status.st_mode & 0o777)
            else:
                os.chmod(new, 0o600)
            os.rename(new, one.path)
    except BaseException:
        remove(guest)
        raise
    finally:
        os.umask(mask)


def remove(guest: NewGuest) -> None:
    """Delete the guest's files."""
    for one in guest.files:
        Path(one.path).unlink(missing_ok=True)
        Path(f"{one.path}.{NEW}").unlink(missing_ok=True)
