"""A guest as its old platform describes it, and the values that all readers check."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple
from uuid import uuid4

from vmha.agents.domainxml.identity import canonical_uuid
from vmha.heartbeat.guests.create.machine import Card, Machine, NewDisk, mac
from vmha.heartbeat.guests.foreign.images import Image, apparent_format
from vmha.heartbeat.guests.foreign.package import Package

LEAVE_OUT = "none"  # as the path of --map


class BadValue(ValueError):
    """A description cannot be used; the text continues the name of its file."""


class PackedDisk(NamedTuple):
    """A disk in a package, empty without ``href``; ``used_bytes`` is an estimate."""

    package: Package
    href: str
    file_name: str
    size_bytes: int
    used_bytes: int


@dataclass
class ForeignGuest:
    """``volumes`` has the content of each disk, ``parts`` every file that is read.

    ``unconfirmed`` has the parts that the administrator has not named: see ``Finder``.
    ``left_behind`` lists what is not carried over, ``remarks`` has whole sentences.
    """

    machine: Machine
    volumes: list[Image | PackedDisk] = field(default_factory=list)
    parts: list[Path] = field(default_factory=list)
    unconfirmed: Mapping[Path, str] = field(default_factory=dict)
    left_behind: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    uefi_variables: bytes = b""
    tpm_state: bytes = b""

    @classmethod
    def of(cls, uuid: str, cpu: int, memory_mib: int) -> ForeignGuest:
        """Return one without devices; without ``uuid`` it gets a new one."""
        guest = cls(Machine("", uuid or str(uuid4()), cpu, memory_mib, (), ()))
        if not uuid:
            guest.remarks.append("the source has no UUID, so the guest gets a new one")
        return guest

    def add_disk(
        self, volume: Image | PackedDisk, bus: str, boot_rank: int = 1, serial: str = ""
    ) -> None:
        """Add the next disk."""
        if isinstance(volume, Image):
            if volume.path in self.parts:
                raise BadValue(f"has two disks in {volume.path}: name each with --map")
            self.parts += volume.parts
            if volume.format == "raw" and apparent_format(volume.path) != "raw":
                self.remarks.append(
                    f"{volume.path} is copied as a raw disk, but begins like an image "
                    f"in the format {apparent_format(volume.path)}: if it is one, give "
                    "its name that format's ending"
                )
        self.volumes.append(volume)
        disk = NewDisk(volume.size_bytes, bus, serial, boot_rank)
        self.machine = self.machine._replace(disks=(*self.machine.disks, disk))

    def add_card(self, card: Card) -> None:
        """Add the next card; without a MAC address it gets a new one."""
        cards = self.machine.cards
        address = card.mac.lower().replace("-", ":")
        if not address.strip("0:"):
            address = mac(self.machine.uuid, len(cards))
            self.remarks.append(
                f"the source has no MAC address for card {len(cards) + 1}, so it gets "
                "a new one"
            )
        if not re.fullmatch(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}", address):
            raise BadValue(f"has {card.mac!r}, which is no MAC address of a card")
        if not card.former.isprintable():
            raise BadValue(f"has {card.former[:60]!r}, which is no name of a network")
        self.machine = self.machine._replace(cards=(*cards, card._replace(mac=address)))


def boot_rank(disk: str, order: Sequence[str]) -> int:
    """Return a disk's place in a boot order; without an order, all disks can boot."""
    if not order:
        return 1
    return order.index(disk) + 1 if disk in order else 0


def count(text: str, what: str) -> int:
    """Return a positive number."""
    if not re.fullmatch(r"0*[1-9][0-9]{0,17}", text):
        raise BadValue(f"has {text[:40]!r} as {what}, which is no positive number")
    return int(text)


def checked_uuid(text: str) -> str:
    """Return a UUID in its usual form, "" for none."""
    uuid = canonical_uuid(text.replace(" ", ""))
    if text and not uuid:
        raise BadValue(f"has {text[:60]!r}, which is no UUID")
    return uuid if uuid.strip("0-") else ""


def printable(text: str) -> str:
    """Return a foreign text without what XML or a terminal cannot take."""
    return "".join(c for c in text if c.isprintable() or c == "\n").strip()


def natural(name: str) -> tuple[str, list[int]]:
    """Return the key that sorts scsi2 before scsi10."""
    return name.rstrip("0123456789:"), [int(n) for n in re.findall(r"\d+", name)]
