"""Two sources of a new guest: a disk image with cloud-init, and an installer's ISO."""

from __future__ import annotations

import json
import os
import re
import uuid
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.guests.create.machine import (
    SECURE_BOOT,
    Card,
    Files,
    Machine,
    NewDisk,
    mac,
)
from vmha.heartbeat.guests.create.source import Offer
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage import images, iso, seed
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.text.sizes import GIB

WINDOWS = "windows"
# ECMA-119, primary volume descriptor. osinfo-db knows Windows by this publisher too.
_PUBLISHER_AT = 33086
_BOOT_MARK_AT, _HEAD_BYTES = 510, 34816
_PUBLIC_KEY = re.compile(r"(^|\s)(ssh|ecdsa|sk)-\S+ AAAA\S+")
# Debian's and Ubuntu's cloud images have no agent.
_AGENT = {
    "packages": ["qemu-guest-agent"],
    "runcmd": ["systemctl start --no-block qemu-guest-agent || :"],
}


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

    def offer(self, name: str) -> Offer:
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
    """A disk image, and its cloud-init's data: ``keys`` and ``user_data`` are paths."""

    path: str
    system: str = ""
    keys: tuple[str, ...] = ()
    user_data: str = ""
    network: seed.Network | None = None

    def offer(self, name: str) -> Offer:
        """Return a machine with this disk."""
        path = os.path.abspath(self.path)
        kind = self._format()
        size_bytes, needed_bytes = images.measure(path, kind)
        machine = usual(name, self.system == WINDOWS)
        machine = machine._replace(
            disks=(machine.disks[0]._replace(size_bytes=size_bytes),),
            has_seed=bool(self.keys or self.user_data or self.network),
        )
        remarks = []
        if machine.has_seed:
            self._seed(machine)
            if not os.path.exists(seed.MAKES_ISO):
                raise CannotDo(
                    "cloud-init's disk needs the package xorriso on this node"
                )
            remarks.append("cloud-init is asked to install qemu-guest-agent")
        if not (self.keys or self.user_data):
            remarks.append("without --ssh-key nobody can log in to a cloud image")
        return Offer(machine, f"the image {path}", needed_bytes, tuple(remarks))

    def fill(self, machine: Machine, files: Files, say: Say) -> Machine:
        """Copy the image, and write the seed."""
        path = os.path.abspath(self.path)
        kind = self._format()
        images.measure(path, kind)  # it may have been replaced since the plan
        if machine.has_seed:
            with images.written(files.seed):
                seed.write_seed(self._seed(machine), files.seed)
        images.copy(path, kind, files.disk(0), Watch(path, say, files.folder))
        return machine

    def _format(self) -> str:
        """QEMU would take any file for raw, also an archive or an error page."""
        head = _head(self.path, "--image")
        if head.startswith(images.MAGIC):
            return "qcow2"
        if head.startswith(b"CD001", iso.SIGNATURE_AT):
            raise CannotDo(f"{self.path} is an ISO: give it with --iso", "--image")
        if not head.startswith(b"\x55\xaa", _BOOT_MARK_AT):
            raise CannotDo(
                f"{self.path} is neither a qcow2 image nor a raw disk that can boot: "
                "unpack an archive first, and give other formats with --from",
                "--image",
            )
        return "raw"

    def _seed(self, machine: Machine) -> dict[str, str]:
        meta = {
            "instance-id": machine.uuid,
            "local-hostname": seed.host_name(machine.name),
            "public-keys": [key for path in self.keys for key in _keys(path)],
        }
        user = _text(self.user_data) if self.user_data else "#cloud-config\n{}\n"
        if (
            not user.lstrip()
            .lower()
            .startswith(("#", "content-type:", "mime-version:"))
        ):
            text = (
                f"cloud-init would ignore {self.user_data}: begin it with #cloud-config"
            )
            raise CannotDo(text, "--user-data")
        files = {"meta-data": json.dumps(meta), "user-data": user}
        files["vendor-data"] = f"#cloud-config\n{json.dumps(_AGENT)}\n"
        if machine.cards:
            network = self.network or seed.Network(seed.DHCP)
            files["network-config"] = seed.network_config(machine.cards[0].mac, network)
        return files


def _keys(path: str) -> list[str]:
    lines = map(str.strip, _text(path).splitlines())
    keys = [line for line in lines if line and not line.startswith("#")]
    if not keys or not all(map(_PUBLIC_KEY.search, keys)):
        text = f"{path} is not a public SSH key: give a file such as id_ed25519.pub"
        raise CannotDo(text, "--ssh-key")
    return keys


def _text(path: str) -> str:
    return read_text(os.path.abspath(path), Deadline(images.ANSWERS_S))


def _head(path: str, option: str) -> bytes:
    if not os.path.isfile(path):
        raise CannotDo(f"there is no file {path} on this node", option)
    with open(path, "rb") as file:
        return file.read(_HEAD_BYTES)
