"""Two sources of a new guest: a disk image with cloud-init, and an installer's ISO."""

from __future__ import annotations

import os
import tempfile
import uuid
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.guests.create import compression, partitions
from vmha.heartbeat.guests.create.cloud_init import CloudInit
from vmha.heartbeat.guests.create.machine import (
    BIOS,
    SECURE_BOOT,
    UEFI,
    Card,
    Files,
    Machine,
    NewDisk,
    mac,
)
from vmha.heartbeat.guests.create.source import Offer, silent
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import images, iso, seed
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.text.sizes import GIB, MIB

WINDOWS = "windows"
# ECMA-119, primary volume descriptor. osinfo-db knows Windows by this publisher too.
_PUBLISHER_AT = 33086
_HEAD_BYTES = 34816
# qemu-img writes the tables and the first clusters of a qcow2 image at its start.
_SAMPLE_BYTES = 16 * MIB


def usual(name: str, is_windows: bool) -> Machine:
    """Return a machine with one empty disk.

    Windows gets the minimum of osinfo-db for Windows 11, and no virtio disk or card:
    its installer has no drivers for them.
    """
    own = str(uuid.uuid4())
    if not is_windows:
        return Machine(name, own, 2, 2048, (NewDisk(20 * GIB),), (Card(mac(own, 0)),))
    disks = (NewDisk(64 * GIB, "sata"),)
    cards = (Card(mac(own, 0), "e1000e"),)
    return Machine(name, own, 2, 4096, disks, cards)._replace(
        firmware=SECURE_BOOT, has_tpm=True, is_windows=True, clock="localtime"
    )


class Installer(NamedTuple):
    """An ISO, which stays where it is. ``system`` is "" if the ISO is to tell."""

    path: str
    system: str = ""

    def offer(self, name: str, say: Say = silent) -> Offer:
        """Return a machine that suits the ISO."""
        path = os.path.abspath(self.path)
        head = _head(self.path, "--iso")
        if not head.startswith(iso.SIGNATURES, iso.SIGNATURE_AT):
            raise CannotDo(f"{path} is not an ISO: give a disk with --image", "--iso")
        if obstacle := iso.obstacle(path):
            raise CannotDo(f"{path} {obstacle}", "--iso")
        is_microsoft = head.startswith(b"MICROSOFT CORPORATION", _PUBLISHER_AT)
        is_windows = self.system == WINDOWS if self.system else is_microsoft
        machine = usual(name, is_windows)._replace(iso=path)
        return Offer(machine, f"the installer {path}", is_blank=True)

    def fill(self, machine: Machine, files: Files, say: Say) -> Machine:
        """Leave the disks to the installer."""
        return machine


class Image(NamedTuple):
    """A disk image, which may be compressed, and the data for its cloud-init."""

    path: str
    system: str = ""
    cloud_init: CloudInit | None = None

    def offer(self, name: str, say: Say = silent) -> Offer:
        """Return a machine with this disk."""
        path = os.path.abspath(self.path)
        _head(self.path, "--image")
        if compression.program(path):
            disk = self._compressed_disk(Watch(path, say))
        else:
            disk = self._disk(path)
        given = self.cloud_init
        machine = usual(name, self.system == WINDOWS)
        machine = machine._replace(
            disks=(machine.disks[0]._replace(size_bytes=disk.size_bytes),),
            has_seed=given is not None,
        )
        remarks = []
        if machine.firmware == BIOS and partitions.needs_uefi(disk.head):
            machine = machine._replace(firmware=UEFI)
            remarks.append("the image has no boot code for a BIOS, so it needs UEFI")
        elif disk.is_estimate and not partitions.has_boot_mark(disk.head):
            remarks.append(
                "the image's partitions are unknown until it is unpacked: give "
                "--firmware uefi if it needs that"
            )
        if given:
            if not os.path.exists(seed.MAKES_ISO):
                raise CannotDo(
                    "cloud-init's disk needs the package xorriso on this node"
                )
            remarks += given.remarks
        if not (given and (given.keys or given.user_data)):
            remarks.append("without --ssh-key nobody can log in to a cloud image")
        return Offer(machine, f"the image {path}", disk.needed_bytes, tuple(remarks))

    def fill(self, machine: Machine, files: Files, say: Say) -> Machine:
        """Copy the image, and write the seed."""
        path = os.path.abspath(self.path)
        watch = Watch(path, say, files.folder)
        with tempfile.TemporaryDirectory(dir=files.folder) as work:
            plain = path
            if compression.program(path):
                plain = os.path.join(work, os.path.basename(path))
                compression.unpack(path, plain, watch)
            kind = self._format(plain)
            # It may have been replaced since the plan.
            if images.measure(plain, kind)[0] > machine.disks[0].size_bytes:
                raise CannotDo(f"{path} has grown since the plan: try again")
            if self.cloud_init:
                with images.written(files.seed):
                    seed.write_seed(self.cloud_init.files(machine), files.seed)
            images.copy(plain, kind, files.disk(0), watch)
        return machine

    def _disk(self, path: str) -> _ImageFacts:
        kind = self._format(path)
        size_bytes, needed_bytes = images.measure(path, kind)
        head = images.head(path, kind, partitions.HEAD_BYTES)
        return _ImageFacts(size_bytes, needed_bytes, head)

    def _compressed_disk(self, watch: Watch) -> _ImageFacts:
        """Only a raw disk is read to its end: nothing else tells its size."""
        path = os.path.abspath(self.path)
        head = b""
        with tempfile.TemporaryDirectory() as work:
            sample = os.path.join(work, os.path.basename(path))
            compression.unpack(path, sample, watch, _SAMPLE_BYTES)
            kind = self._format(sample)
            if kind == "raw":
                size_bytes = compression.size_bytes(path, watch)
                size_bytes += -size_bytes % images.SECTOR
            else:
                images.require_self_contained(sample, path)
                size_bytes = images.size_bytes(sample)
            with suppress(Refused):  # a table lies beyond the sample
                head = images.head(sample, kind, partitions.HEAD_BYTES)
        # Room for the unpacked file and its copy; the copying watches the real need.
        needed_bytes = 2 * os.path.getsize(path)
        return _ImageFacts(size_bytes, needed_bytes, head, is_estimate=True)

    def _format(self, plain: str) -> str:
        """QEMU would take any file for raw, also an archive or an error page."""
        head = _head(plain, "--image")
        if head.startswith(images.MAGIC):
            return "qcow2"
        if head.startswith(b"CD001", iso.SIGNATURE_AT):
            first = "unpack it, and " if compression.program(self.path) else ""
            text = f"{self.path} is an ISO: {first}give it with --iso"
            raise CannotDo(text, "--image")
        if not partitions.has_boot_mark(head):
            raise CannotDo(
                f"{self.path} is neither a qcow2 image nor a raw disk that can boot: "
                "unpack a tar or zip archive first, and give other formats with --from",
                "--image",
            )
        return "raw"


class _ImageFacts(NamedTuple):
    """``head`` is the start of the disk as a guest sees it."""

    size_bytes: int
    needed_bytes: int
    head: bytes
    is_estimate: bool = False


def _head(path: str, option: str) -> bytes:
    if "://" in path:
        raise CannotDo("download it first: vmha image add URL", option)
    if not os.path.isfile(path):
        raise CannotDo(f"there is no file {path} on this node", option)
    with open(path, "rb") as file:
        return file.read(_HEAD_BYTES)
