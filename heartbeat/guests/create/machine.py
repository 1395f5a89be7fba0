"""What a new guest is, whatever it is made from, and where its files are. Pure."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.network.vlan import Vlan
from vmha.heartbeat.storage.interface import IMAGE, DiskForm
from vmha.heartbeat.storage.staging import TPM_STATE

BIOS, UEFI, SECURE_BOOT = "bios", "uefi", "secure-boot"
Q35, PC = "q35", "pc"


class NewDisk(NamedTuple):
    """A qcow2 image. ``bus`` is virtio, scsi, sata, or ide (only with the chipset pc).

    The guest tries its disks by rising ``boot_rank``, except for 0, and then its ISO.
    """

    size_bytes: int
    bus: str = "virtio"
    serial: str = ""
    boot_rank: int = 1


class Card(NamedTuple):
    """``network`` is bridge=NAME, network=NAME, either's NAME, or "" for the usual.

    ``former`` is its network on the platform that it comes from. It
    ``may_change_mac`` if its source is often a template for several guests. ``vlan``
    is its tag on that network, 0 for none; None if it keeps its ``former_vlan``.
    """

    mac: str
    model: str = "virtio"
    network: str = ""
    is_connected: bool = True
    former: str = ""
    may_change_mac: bool = False
    vlan: int | None = None
    former_vlan: int = 0

    @property
    def source(self) -> str:
        """The name that its definition has; ``network`` must be KIND=NAME."""
        name = self.network.partition("=")[2]
        return Vlan(name, self.vlan).bridge if self.vlan else name


class Machine(NamedTuple):
    """A new guest. ``system`` has the strings of SMBIOS type 1, by libvirt's names."""

    name: str
    uuid: str
    cpu: int
    memory_mib: int
    disks: tuple[NewDisk, ...]
    cards: tuple[Card, ...]
    chipset: str = Q35
    firmware: str = BIOS
    has_tpm: bool = False
    is_windows: bool = False
    clock: str = "utc"
    scsi_model: str = "virtio-scsi"
    iso: str = ""
    has_seed: bool = False
    genid: str = ""
    system: Mapping[str, str] = {}
    description: str = ""


class Files(NamedTuple):
    """The paths of a guest's own files in a folder.

    Where its storage has volumes, its disks and then its UEFI variables are
    ``devices`` instead.
    """

    folder: str
    name: str
    devices: tuple[str, ...] = ()
    form: DiskForm = IMAGE

    def disk(self, number: int) -> str:
        """Return the image of a disk, counted from 0."""
        if self.devices:
            return self.devices[number]
        return self._path(f"-disk{number}.qcow2")

    @property
    def seed(self) -> str:
        """Return the disk for cloud-init."""
        return self._path("-seed.iso")

    @property
    def nvram(self) -> str:
        """Return the UEFI variables; libvirt makes them if they are missing."""
        return self.devices[-1] if self.devices else self._path("_VARS.fd")

    @property
    def tpm_state(self) -> str:
        """Return where a source leaves the state of its TPM 2.0, by swtpm's name."""
        return os.path.join(self.folder, TPM_STATE)

    @property
    def definition(self) -> str:
        """Return the XML file."""
        return self._path(".xml")

    def of(self, machine: Machine) -> list[str]:
        """Return all that this machine has, the definition last."""
        paths = [self.disk(number) for number in range(len(machine.disks))]
        if machine.has_seed:
            paths.append(self.seed)
        if machine.firmware != BIOS:
            paths.append(self.nvram)
        return [*paths, self.definition]

    def _path(self, ending: str) -> str:
        return os.path.join(self.folder, self.name + ending)


def mac(uuid: str, number: int) -> str:
    """Return a private address for a guest's card, with 40 bits from its UUID."""
    return "52:" + hashlib.sha256(f"{uuid}/{number}".encode()).digest()[:5].hex(":")
