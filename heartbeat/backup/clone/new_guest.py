"""Makes a new guest from a copy, beside the original: its definition and its images.

Called by ``vmha clone`` and ``vmha backup restore --as``. The original and the copy are
only read.
"""

from __future__ import annotations

import os
import shutil
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Callable, NamedTuple

from vmha.agents.domainxml import document, firmware
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import verification, volumes
from vmha.heartbeat.backup.clone import container, sysprep
from vmha.heartbeat.backup.clone.sizing import sized
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.domain import disks, identity
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.domain.container.folders import Folder
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.lookup import resolved
from vmha.heartbeat.records.copies import NVRAM
from vmha.heartbeat.storage import images, staging
from vmha.heartbeat.storage.allocation import Allocation
from vmha.heartbeat.storage.progress import SPARE_BYTES, Watch
from vmha.heartbeat.storage.seed import Network, write_seed
from vmha.heartbeat.text.sizes import size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Container, Iterator, Mapping, Sequence
    from contextlib import AbstractContextManager

    from vmha.agents.domainxml.document import Document
    from vmha.heartbeat.records.copies import CopiedDisk, Copy
    from vmha.heartbeat.storage.interface import Storage, Volume, VolumeStorage

PREFIX = ".vmha-clone"


class CloneOptions(NamedTuple):
    """What is to be different in the new guest; None and "": as in the original.

    ``folder`` takes the images; a request may have a storage's name there. Without
    ``is_connected`` its network cards are unplugged, because the original's addresses
    are inside the guest. ``network`` is for its cloud-init.
    """

    name: str
    folder: str = ""
    cpu: int | None = None
    memory_mib: int | None = None
    is_connected: bool = False
    network: Network | None = None


class File(NamedTuple):
    """A file of the new guest: what it is made from, its path, whose owner it gets.

    A seed is made of ``texts``, and has no source. ``options`` are an image's.
    """

    source: str
    path: str
    like: str
    texts: Mapping[str, str] = {}
    options: str = ""


class NewGuest(NamedTuple):
    """A guest that can be made: its definition and files, what it lacks, its copy."""

    name: str
    uuid: str
    xml: str
    files: tuple[File, ...]
    lacks: tuple[str, ...]
    place: Path
    folders: tuple[Folder, ...] = ()  # only a container has them

    @property
    def paths(self) -> list[str]:
        """The paths of all its files."""
        return [file.path for file in self.files]

    @property
    def images(self) -> list[str]:
        """The paths of its disks."""
        return [one.path for one in self.files if one.path.endswith(images.COPIED)]


def planned(
    copy: Copy,
    place: Path,
    options: CloneOptions,
    uri: str = SYSTEM,
    takes_all: bool = False,
) -> NewGuest:
    """Return the guest that a copy in ``place`` can become; raises Refused.

    If its folder ``takes_all``, the UEFI variables go there too.
    """
    definition = verification.definition(copy, place)
    if copy.is_container:
        return _container(copy, place, options, definition)
    original = document.parse(definition, copy.guest)
    files = [_image(copy, place, disk, options) for disk in _found(copy, original, uri)]
    nvram = ""
    home = options.folder if takes_all else ""
    if vfs.exists(place / NVRAM):
        former = firmware.nvram_path(original)
        folder = home or os.path.dirname(former) or firmware.NVRAM_FOLDER
        nvram = os.path.join(folder, f"{options.name}_VARS.fd")
        files.append(File(str(place / NVRAM), nvram, former))
    own = {disk.target: one.path for disk, one in zip(copy.disks, files)}
    who = identity.new(
        options.name, own, nvram or _first_nvram(copy, original, options.name, home)
    )
    seed = ""
    if options.network:
        seed = os.path.join(os.path.dirname(files[0].path), f"{options.name}-seed.iso")
        files.append(File("", seed, files[0].like, sysprep.seed(who, options.network)))
    renewed = identity.renewed(definition, who)
    xml, lost = sized(
        sysprep.with_seed(renewed.xml, seed), options.cpu, options.memory_mib
    )
    xml = identity.link_up(xml) if options.is_connected else identity.link_down(xml)
    lacks = (*renewed.lacks, *_left_behind(original, own, nvram), *lost)
    return NewGuest(who.name, who.uuid, xml, tuple(files), lacks, place)


def _first_nvram(copy: Copy, original: Document, name: str, folder: str) -> str:
    """Return where libvirt is to make the variables, if the original has never run.

    Its default folder is not shared, so a failover would lose them.
    """
    former = firmware.nvram_path(original)
    if not (former and copy.was_stopped):
        return ""
    path = os.path.join(folder or os.path.dirname(former), f"{name}_VARS.fd")
    staging.require_free([path])
    return path


def on_volumes(
    copy: Copy, place: Path, options: CloneOptions, storage: VolumeStorage
) -> tuple[NewGuest, list[Volume]]:
    """Return a guest whose only file is a seed, and the volumes it would get now."""
    volumes.check_whole(storage, verification.definition(copy, place), copy, place)
    new = storage.planned(volumes.sizes(storage.form, copy, place))
    guest = planned(copy, place, options._replace(folder=storage.folder))
    xml = volumes.defined(guest.xml, copy, storage.form, new)
    seeds = tuple(file for file in guest.files if file.texts)
    return guest._replace(xml=xml, files=seeds), new


def _container(
    copy: Copy, place: Path, options: CloneOptions, definition: str
) -> NewGuest:
    """Return a container whose folders are next to those of the original."""
    originals = [Folder(disk.target, disk.source) for disk in copy.disks]
    paths = {}
    for folder in originals:
        parent = os.path.realpath(options.folder or os.path.dirname(folder.source))
        is_inside = any(trees.is_within(parent, other.source) for other in originals)
        if is_inside or not os.path.isdir(parent):
            raise Refused(
                f"{parent} is no folder of this node outside the original: name one "
                "for the new files with --disks"
            )
        paths[folder] = os.path.join(parent, f"{options.name}-{folder.name}")
    pairs = zip(copy.disks, paths.values())
    files = tuple(File(str(place / disk.file), path, "") for disk, path in pairs)
    who = identity.new(options.name, {})
    network = (options.is_connected, options.network)
    renewed = container.defined(definition, who, paths, *network)
    xml, lost = sized(renewed.xml, options.cpu, options.memory_mib)
    own = tuple(Folder(folder.target, path) for folder, path in paths.items())
    lacks = (*renewed.lacks, *lost)
    return NewGuest(who.name, who.uuid, xml, files, lacks, place, own)


def _found(copy: Copy, original: Document, uri: str) -> list[CopiedDisk]:
    """Return a copy's disks; the first version has recorded no path of a volume."""
    if all(disk.source for disk in copy.disks):
        return list(copy.disks)
    paths = {d.target: d.source for d in disks.chosen(resolved(original, uri))[0]}
    return [d._replace(source=d.source or paths.get(d.target, "")) for d in copy.disks]


def _left_behind(original: Document, own: Container[str], nvram: str) -> Iterator[str]:
    """Yield the keys and the state of the original that the new guest does not get."""
    for disk in Definition.of(original).disks:
        if disk.target in own and disk.is_encrypted:
            yield f"the encryption of disk {disk.target}"
    if firmware.nvram_path(original) and not nvram:
        yield "its UEFI variables"
    if firmware.has_emulated_tpm(original):
        yield "the state of its TPM (keys that are sealed there, as BitLocker's)"


def _image(copy: Copy, place: Path, disk: CopiedDisk, options: CloneOptions) -> File:
    """Return the file of a disk, next to the original's image."""
    folder = options.folder
    target = disk.target
    original = disk.source
    if not folder and not (original and os.path.isfile(original)):
        raise Refused(
            f"disk {target} of the original is {original or 'on the network'}: no "
            "file on this node. Name a folder for the new images with --disks"
        )
    folder = folder or os.path.dirname(original)
    like = original if os.path.isfile(original) else folder
    path = os.path.join(folder, f"{options.name}-{target}.{images.COPIED}")
    origin = copy.origins.get(disk.file)
    image_options = origin.options if origin else ""
    return File(str(place / disk.file), path, like, options=image_options)


def check_room(guest: NewGuest, chain: Sequence[Copy], count: int = 1) -> None:
    """Raise Refused if the images would leave the storage of other guests full.

    ``chain`` has the copy and those that it needs. It is written ``count`` times.
    """
    needed = sum(copy.size_bytes for copy in chain)
    if guest.folders:  # its archives may be compressed
        needed = sum(disk.size_bytes for disk in chain[0].disks)
    needed *= count
    folder = os.path.dirname(guest.files[0].path)
    left = staging.earlier(Path(folder), f"{PREFIX}.{guest.name}")
    free = shutil.disk_usage(folder).free + sum(one.used_bytes() for one in left)
    if free - needed < SPARE_BYTES:
        raise Refused(
            f"{folder} has {size(free)} free, and the new images need up to "
            f"{size(needed)}: other guests there would stop for lack of room"
        )


def allocation(guest: NewGuest, storage: Storage) -> Allocation:
    """Return an attempt to give the guest its disks and files."""
    return Allocation(storage, f"{PREFIX}.{guest.name}")


def alone(guest: NewGuest) -> AbstractContextManager[None]:
    """Be the only command that makes this guest's files; raises Refused."""
    if not guest.files:
        return nullcontext()
    first = Path(guest.files[0].path)
    return exclusive(first.with_name(f".{first.name}.vmha-lock"), f"writes {first}")


def write(
    guest: NewGuest,
    attempt: Allocation,
    say: Callable[[str], None],
    written: Mapping[str, str] | None = None,
) -> dict[str, str]:
    """Write the guest's files, while ``alone``; raises OSError, AgentError.

    Returns where they are until ``publish``, by their sources. As ``written``, that
    lets another guest share their blocks.
    """
    with _privately():
        staged = _staged(guest, attempt.staged)
        for path in guest.paths:  # released versions wrote it here
            trees.remove(f"{path}.{images.NEW}")
        for file, new in zip(guest.files, staged.files):
            if guest.folders:
                _unpack(file, new.path, say)
            else:
                _write(file, new.path, say, (written or {}).get(file.source))
    return {file.source: file.path for file in staged.files}


def publish(
    guest: NewGuest,
    attempt: Allocation,
    renew: Callable[[NewGuest], str] = lambda _: "",
) -> str:
    """Give the written files their paths; raises OSError, AgentError.

    ``renew`` changes them before, and returns why it has not; so does this.
    """
    with _privately():
        not_renewed = renew(_staged(guest, attempt.staged))
        attempt.note(guest.xml)
        attempt.publish(guest.paths)
    return not_renewed


@contextmanager
def _privately() -> Iterator[None]:
    """An image is readable by others only if the original is."""
    mask = os.umask(0o077)
    try:
        yield
    finally:
        os.umask(mask)


def _staged(guest: NewGuest, inside: Callable[[str], str]) -> NewGuest:
    """Return the guest with the paths that its files have until they are published."""
    files = [file._replace(path=inside(file.path)) for file in guest.files]
    folders = [one._replace(source=inside(one.source)) for one in guest.folders]
    return guest._replace(files=tuple(files), folders=tuple(folders))


def _unpack(file: File, new: str, say: Callable[[str], None]) -> None:
    trees.unpack(file.source, new, Watch(file.path, say, os.path.dirname(file.path)))


def _write(file: File, new: str, say: Callable[[str], None], twin: str | None) -> None:
    if file.path.endswith(images.COPIED):
        watch = Watch(file.path, say, os.path.dirname(file.path))
        if twin is None or not images.share(twin, new, watch):
            images.copy(file.source, images.COPIED, new, watch, options=file.options)
    else:
        with images.written(new):
            if file.texts:
                write_seed(file.texts, new)
            else:
                shutil.copyfile(file.source, new)
    if os.path.isfile(file.like):
        status = os.stat(file.like)
        os.chown(new, status.st_uid, status.st_gid)
        os.chmod(new, status.st_mode & 0o777)
    else:
        os.chmod(new, 0o600)
    durable.sync_file(new)
