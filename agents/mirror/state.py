"""The state of a mirror on this node, from /proc/drbd (Linux, drbd_proc.c).

Reading it needs no process and no lock, so it works while DRBD waits for a handler.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from vmha.agents.mirror.resource import Mirror
from vmha.agents.protocol.errors import NotInstalled

PROC = "/proc/drbd"
PRIMARY, UP_TO_DATE, UNKNOWN = "Primary", "UpToDate", "DUnknown"
UNCONFIGURED, STANDALONE = "Unconfigured", "StandAlone"
NO_DISK = frozenset({"Diskless", "Failed"})
_SETTLED = frozenset({"Connected", "VerifyS", "VerifyT"})
_RESYNC = re.compile(r"Sync|BitMap")
_STATES = re.compile(r"(\w+) ro:(\w+)/(\w+) ds:(\w+)/(\w+) . ([rs]).* oos:(\d+)", re.S)
_PROGRESS = re.compile(r"(\d+)\.\d%.*finish: (\d+):(\d+):(\d+)", re.S)


class VolumeState(NamedTuple):
    """One volume in DRBD's words; the last two are of a resync or a verification."""

    connection: str = UNCONFIGURED
    role: str = "Secondary"
    peer_role: str = "Unknown"
    disk: str = "Diskless"
    peer_disk: str = UNKNOWN
    is_frozen: bool = False
    out_of_sync_kib: int = 0
    percent: int | None = None
    remaining_s: int | None = None

    @property
    def is_connected(self) -> bool:
        """Whether writes reach the peer."""
        return self.connection in _SETTLED or bool(_RESYNC.search(self.connection))

    @property
    def is_unconfirmed(self) -> bool:
        """Whether it is whole, and only the absent peer knows if it is the newest."""
        return self.disk == "Consistent" and not self.is_connected


class MirrorState(NamedTuple):
    """The volumes of a mirror, in the order of ``Mirror.volumes``."""

    volumes: tuple[VolumeState, ...]

    @property
    def is_up(self) -> bool:
        """Whether the kernel has the mirror."""
        return any(v.connection != UNCONFIGURED for v in self.volumes)

    @property
    def is_connected(self) -> bool:
        """Whether all volumes reach the peer."""
        return all(v.is_connected for v in self.volumes)

    @property
    def is_standalone(self) -> bool:
        """Whether DRBD has stopped trying to connect."""
        return any(v.connection == STANDALONE for v in self.volumes)

    @property
    def is_primary(self) -> bool:
        """Whether a volume can be written here."""
        return any(v.role == PRIMARY for v in self.volumes)

    @property
    def is_peer_primary(self) -> bool:
        """Whether the peer is known to be primary for a volume."""
        return any(v.peer_role == PRIMARY for v in self.volumes)

    @property
    def is_up_to_date(self) -> bool:
        """Whether this node's own disks have every confirmed write."""
        return all(v.disk == UP_TO_DATE for v in self.volumes)

    @property
    def is_peer_unknown(self) -> bool:
        """Whether the peer is lost, and not known to be behind."""
        return any(v.peer_disk == UNKNOWN for v in self.volumes)

    @property
    def is_ahead(self) -> bool:
        """Whether it is alone, and writes or holds the peer to be behind."""
        is_apart = not any(v.is_connected for v in self.volumes)
        writes = self.is_primary and not self.is_frozen  # resume-io records nothing
        return is_apart and self.is_up_to_date and (writes or not self.is_peer_unknown)

    @property
    def is_stalled(self) -> bool:
        """Whether it is the source of a resync that has nothing left to send.

        The target's new state can overtake its last acknowledgement, and the source
        then waits for ever (Linux, receive_state()).
        """
        return any(
            v.connection == "SyncSource" and not v.out_of_sync_kib for v in self.volumes
        )

    @property
    def is_in_sync(self) -> bool:
        """Whether both nodes are connected and up to date."""
        return self.is_up_to_date and all(
            v.connection in _SETTLED and v.peer_disk == UP_TO_DATE for v in self.volumes
        )

    @property
    def is_verifying(self) -> bool:
        """Whether the two copies are being compared."""
        return any(v.connection.startswith("Verify") for v in self.volumes)

    @property
    def is_frozen(self) -> bool:
        """Whether DRBD holds back the guest's I/O."""
        return self.is_primary and any(v.is_frozen for v in self.volumes)

    @property
    def out_of_sync_kib(self) -> int:
        """How much is known to differ."""
        return sum(v.out_of_sync_kib for v in self.volumes)

    def __str__(self) -> str:
        """Return DRBD's words, for a message."""
        words = (f"{v.connection} {v.disk}/{v.peer_disk}" for v in self.volumes)
        return ", ".join(dict.fromkeys(words))


def read(mirror: Mirror) -> MirrorState:
    """Return a mirror's state; raises NotInstalled for another DRBD than 8.4."""
    return of(mirror, minors())


def of(mirror: Mirror, known: dict[int, VolumeState]) -> MirrorState:
    """Return a mirror's part of ``minors()``."""
    return MirrorState(tuple(known.get(v.minor, VolumeState()) for v in mirror.volumes))


def minors() -> dict[int, VolumeState]:
    """Return all DRBD devices of this node, also those that vmha has not made."""
    try:
        with open(PROC, encoding="ascii") as file:
            return parse(file.read())
    except FileNotFoundError:  # the module is not loaded
        return {}


def parse(text: str) -> dict[int, VolumeState]:
    """Return the devices in the text of /proc/drbd; raises NotInstalled."""
    if not text.startswith("version: 8.4."):
        version = "".join(text.split()[1:2])
        raise NotInstalled(
            f"this node has DRBD {version}: vmha supports only 8.4, the module that "
            "comes with Linux"
        )
    parts = re.split(r"(?m)^ *(\d+): cs:", text)
    return {int(minor): _volume(part) for minor, part in zip(parts[1::2], parts[2::2])}


def _volume(text: str) -> VolumeState:
    states = _STATES.match(text)
    if not states:
        return VolumeState()
    connection, role, peer, disk, peer_disk, io, kib = states.groups()
    volume = VolumeState(connection, role, peer, disk, peer_disk, io == "s", int(kib))
    if not (progress := _PROGRESS.search(text)):
        return volume
    percent, hours, minutes, seconds = map(int, progress.groups())
    remaining_s = hours * 3600 + minutes * 60 + seconds
    return volume._replace(percent=percent, remaining_s=remaining_s)
