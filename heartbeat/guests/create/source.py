"""What a new guest is made from. A source is only read."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from vmha.heartbeat.guests.create.machine import Files, Machine
from vmha.heartbeat.storage.progress import Say


class Offer(NamedTuple):
    """The machine that a source gives; the administrator's options then change it.

    ``origin`` ends the sentence "made from ...". ``needed_bytes`` is the most room that
    ``fill`` takes. ``remarks`` are sentences for the plan, such as what is left behind.
    If it ``is_blank``, its disks are empty, and may have any size.

    ``reads`` has all files of this node that a source of several consists of. Those
    that the administrator has not named are ``unconfirmed``, with the option for that.
    """

    machine: Machine
    origin: str
    needed_bytes: int = 0
    remarks: tuple[str, ...] = ()
    is_blank: bool = False
    reads: tuple[str, ...] = ()
    unconfirmed: Mapping[str, str] = {}


def silent(_: str) -> None:
    """Show no progress."""


class Source(Protocol):
    """Both methods raise CannotDo, AgentError or OSError."""

    def offer(self, name: str, say: Say = silent) -> Offer:
        """Look at the source, and write nothing to the storage."""

    def fill(self, machine: Machine, files: Files, say: Say) -> Machine:
        """Write the disks, and the seed or UEFI variables; return the final machine.

        ``files.folder`` is private, on the storage, and removed afterwards, so it also
        takes temporary files. Disks beyond the offered ones are made by the caller,
        which also grows each image to its size.
        """
