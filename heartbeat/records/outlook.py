"""What a node will run out of: space, the validity of certificates, host devices.

``doctor.node.outlook`` observes it, for ``vmha check`` and for the ledger's timer. The
timer keeps its last one, because a trend needs the past. The metrics read that.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.text.record import Record

PATH = "/var/lib/vmha/outlook.json"
FILESYSTEM, THIN_DATA, THIN_METADATA = "filesystem", "thin-data", "thin-metadata"
STORAGE, CERTIFICATES, DEVICES = "storage", "certificates", "devices"
TOPICS = (STORAGE, CERTIFICATES, DEVICES)


class Space(NamedTuple):
    """A file system by its mount point, or a part of a thin pool by GROUP/POOL.

    ``guests`` have disks on it. ``doctor.filling`` sets ``stage``, and ``full_in_s``
    if there is a trend. ``storages`` are its names in the cluster file; with the kind
    lvm or rbd, that is also its ``name``.
    """

    kind: str
    name: str
    used_bytes: int
    free_bytes: int
    is_shared: bool = False
    guests: tuple[str, ...] = ()
    full_in_s: float | None = None
    stage: str = ""
    storages: tuple[str, ...] = ()

    @property
    def key(self) -> str:
        """What identifies it on its node."""
        return f"{self.kind}:{self.name}"

    @property
    def level(self) -> float:
        """The used part, from 0 to 1. As in df, root's reserve is not free."""
        return self.used_bytes / max(1, self.used_bytes + self.free_bytes)


class Certificate(NamedTuple):
    """A certificate on which ``use`` depends; ``is_shared`` by all nodes, or its own.

    ``is_by_issuer``: its issuer expires first, and ``expires_s`` is that time.
    """

    name: str
    use: str
    expires_s: float
    is_by_issuer: bool = False
    is_shared: bool = False

    @property
    def key(self) -> str:
        """What identifies it on its node."""
        return self.name


class HostDevice(NamedTuple):
    """A device that a guest takes from its host; ``model`` is PCI's vendor:device."""

    guest: str
    name: str
    is_present: bool
    model: str = ""

    @property
    def key(self) -> str:
        """What identifies it on its node."""
        return f"{self.guest}:{self.name}"


class Outlook(NamedTuple):
    """One look of a node.

    ``unknown`` has the reasons why STORAGE, CERTIFICATES or DEVICES are incomplete.
    ``usage`` has, for each key of a space, hours since 1970 with the used bytes.
    """

    at_s: float = 0.0
    spaces: tuple[Space, ...] = ()
    certificates: tuple[Certificate, ...] = ()
    devices: tuple[HostDevice, ...] = ()
    unknown: Mapping[str, tuple[str, ...]] = {}
    usage: Mapping[str, tuple[tuple[int, int], ...]] = {}


FORMAT = Record("outlook", Outlook)


def unseen(at_s: float, reason: str) -> Outlook:
    """Return an outlook of which everything is unknown."""
    return Outlook(at_s, unknown=dict.fromkeys(TOPICS, (reason,)))


def read() -> Outlook:
    """Return the timer's last look; an empty one if there is none that can be read."""
    return FORMAT.cached(PATH) or Outlook()


def write(outlook: Outlook) -> None:
    """Keep a look; raises OSError."""
    os.makedirs(os.path.dirname(PATH), mode=0o755, exist_ok=True)
    write_atomically(PATH, f"{FORMAT.text(outlook)}\n", 0o644)
