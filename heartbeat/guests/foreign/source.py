"""The source of ``vmha create --from``: a guest or a disk of another platform."""

from __future__ import annotations

import os
import re
import shutil
import tempfile
from collections.abc import Mapping
from functools import cached_property
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.heartbeat.guests.create import partitions
from vmha.heartbeat.guests.create.machine import BIOS, UEFI, Card, Files, Machine
from vmha.heartbeat.guests.create.media import WINDOWS
from vmha.heartbeat.guests.create.source import Offer, silent
from vmha.heartbeat.guests.foreign import conversion, images, ovf, proxmox, vmx
from vmha.heartbeat.guests.foreign.files import Finder, require_unused, stamps
from vmha.heartbeat.guests.foreign.guest import (
    LEAVE_OUT,
    BadValue,
    ForeignGuest,
    PackedDisk,
    printable,
)
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import images as copies
from vmha.heartbeat.storage.progress import SPARE_BYTES, Say, Watch
from vmha.heartbeat.text.sizes import MIB, size

DISK_CPU, DISK_MEMORY_MIB = 2, 2048  # a bare disk says nothing about them


class Foreign:
    """``mapped`` is --map, ``system`` --os. A Proxmox guest is never converted."""

    def __init__(
        self,
        context: Context,
        path: str,
        mapped: Mapping[str, str],
        converts: bool = True,
        system: str = "",
    ) -> None:
        self._context = context
        self._system = system
        self._path = Path(path).absolute()
        self._mapped = {
            name: place if place == LEAVE_OUT else os.path.abspath(place)
            for name, place in mapped.items()
        }
        self._converts = converts and self._path.suffix.lower() != ".conf"

    @cached_property
    def _read(self) -> tuple[ForeignGuest, Mapping[Path, object]]:
        guest = read(self._path, self._mapped)
        if self._system and (self._system == WINDOWS) != guest.machine.is_windows:
            is_windows = self._system == WINDOWS
            clock = "localtime" if is_windows else "utc"
            guest.machine = guest.machine._replace(is_windows=is_windows, clock=clock)
        return guest, stamps(guest.parts)

    def offer(self, name: str, say: Say = silent) -> Offer:
        """Read and check the source; a package's checksums are left to ``fill``."""
        guest, _ = self._read
        remarks = list(guest.remarks)
        if self._converts:
            conversion.require_installed()
            remarks.append(
                "virt-v2v converts the copy, to virtio if it has the drivers"
            )
        if guest.left_behind:
            lost = "; ".join(dict.fromkeys(guest.left_behind))
            remarks.append(f"not carried over: {lost}")
        if guest.tpm_state:
            remarks.append(
                "the TPM keeps its keys, but the firmware changes: BitLocker needs its "
                "recovery key"
            )
        if guest.machine.cards:
            remarks.append("the guest may give its network cards new names")
        remarks.append("the original must be shut down, and must stay off")
        return Offer(
            guest.machine._replace(name=name),
            str(self._path),
            sum(volume.used_bytes for volume in guest.volumes),
            tuple(map(printable, remarks)),
            reads=tuple(map(str, guest.parts)),
            unconfirmed={str(path): how for path, how in guest.unconfirmed.items()},
        )

    def fill(self, machine: Machine, files: Files, say: Say) -> Machine:
        """Copy or convert the disks, and write the firmware's state."""
        guest, _ = self._read
        self._require_unchanged()
        with tempfile.TemporaryDirectory(dir=files.folder) as work:
            disks = [
                _unpacked(volume, work, say)
                if isinstance(volume, PackedDisk)
                else volume
                for volume in guest.volumes
            ]
            _require_room(files.folder, sum(disk.used_bytes for disk in disks))
            if self._converts:
                environ = self._context.environ
                machine, warnings = conversion.convert(
                    machine, disks, files, environ, say
                )
                for warning in warnings:
                    self._context.notice(f"virt-v2v: {warning}")
            else:
                for number, disk in enumerate(disks):
                    watch = Watch(disk.path.name, say, files.folder)
                    copies.copy(str(disk.path), disk.format, files.disk(number), watch)
        variables = guest.uefi_variables if machine.firmware != BIOS else b""
        for path, content in (
            (files.nvram, variables),
            (files.tpm_state, guest.tpm_state),
        ):
            if content:
                with copies.written(path):
                    Path(path).write_bytes(content)
        self._require_unchanged()
        return machine

    def _require_unchanged(self) -> None:
        _, before = self._read
        for path, stamp in stamps(before).items():
            require_unused(path)
            if stamp != before[path]:
                raise CannotDo(
                    f"{path} has changed meanwhile: shut its guest down first"
                )


def read(path: Path, mapped: Mapping[str, str]) -> ForeignGuest:
    """Return the guest of a file, whose kind its ending gives; raises CannotDo."""
    readers = {
        ".ova": ovf.read,
        ".ovf": ovf.read,
        ".vmx": vmx.read,
        ".conf": proxmox.read,
    }
    readers.update(dict.fromkeys((".vmdk", ".vhdx", ".vhd"), _of_disk))
    finder = Finder(mapped)
    try:
        if not vfs.is_file(path):
            raise CannotDo(f"there is no file {path}", "--from")
        if ".vma" in path.suffixes[-2:]:
            raise BadValue(
                "is a backup in Proxmox's format: decompress it, run vma extract "
                "FILE FOLDER on Proxmox, and give --from FOLDER/qemu-server.conf"
            )
        if path.suffix.lower() not in readers:
            raise BadValue(
                f"ends in none of {', '.join(readers)}; for raw and qcow2 use --image"
            )
        require_unused(path)
        guest = readers[path.suffix.lower()](path, finder)
        finder.require_known()
        if not guest.volumes:
            raise BadValue("describes no guest with a disk")
    except BadValue as error:
        raise CannotDo(printable(f"{path.name} {error}"), "--from") from None
    except OSError as error:
        raise CannotDo(
            f"{error.filename or path} cannot be read: {error.strerror}"
        ) from None
    links = [part for part in finder.found if vfs.is_symlink(part)]
    targets = [link.resolve() for link in links]
    guest.parts = list(dict.fromkeys([path, *guest.parts, *finder.found, *targets]))
    guest.unconfirmed = finder.unconfirmed
    return guest


def _of_disk(path: Path, finder: Finder) -> ForeignGuest:
    image = images.checked(path, finder)
    stem = re.escape(re.sub(r"-\d{6}$", "", path.stem))
    snapshot = re.compile(rf"(?i){stem}(-\d{{6}}\.vmdk|_[0-9a-f-]{{36}}\.avhdx?)")
    for other in sorted(set(path.parent.iterdir()) - set(image.parts)):
        if snapshot.fullmatch(other.name):
            raise BadValue(
                f"lacks the data in the snapshot {other.name}: merge the snapshots "
                "first, or name the guest's .vmx file"
            )
    guest = ForeignGuest.of("", DISK_CPU, DISK_MEMORY_MIB)
    guest.add_disk(image, "sata")
    guest.add_card(Card("", "e1000e"))
    if partitions.has_efi_partition(images.head(image, partitions.HEAD_BYTES)):
        guest.machine = guest.machine._replace(firmware=UEFI)
    return guest


def _unpacked(disk: PackedDisk, work: str, say: Say) -> images.Image:
    folder = Path(tempfile.mkdtemp(dir=work))
    path = folder / disk.file_name

    def reserve(block_bytes: int) -> None:
        _require_room(work, block_bytes)
        say(f"{path.name}: unpacking, {size(path.stat().st_size)}")

    if disk.href:
        with_tables = disk.size_bytes * 11 // 10 + 64 * MIB
        disk.package.unpack(disk.href, path, with_tables, reserve)
    else:
        copies.create(str(path), disk.size_bytes)
    image = images.checked(path, Finder({}))
    if image.size_bytes > disk.size_bytes + MIB:  # a capacity may be rounded
        raise disk.package.damaged(f"{disk.href!r} is larger than its disk")
    if image.format == "raw" and image.size_bytes < disk.size_bytes:
        raise disk.package.damaged(f"{disk.href!r} is truncated")
    return image


def _require_room(folder: str, needed_bytes: int) -> None:
    """A full storage would pause the other guests."""
    free_bytes = shutil.disk_usage(folder).free
    if free_bytes < needed_bytes + SPARE_BYTES:
        raise CannotDo(
            f"the storage is too small: the disks need at least {size(needed_bytes)} "
            f"more, and {size(SPARE_BYTES)} of {size(free_bytes)} must stay free"
        )
