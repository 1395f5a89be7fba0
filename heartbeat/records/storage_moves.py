"""What a guest's resource records of ``vmha move --storage``. Pure; raises BadRecord.

Both records are meta attributes. So every node has them, and they change in the same
patch as the guest's definition.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

from vmha.agents.cib.storage_moves import FORMER_PATHS, SETTLED, STORAGE_MOVE
from vmha.heartbeat.text.record import Record


class Phase(str, Enum):
    """In the first two the old copy is current, and in the others the new one."""

    COPYING = "copying"
    ABANDONED = "abandoned"  # the new copy is being deleted
    SWITCHED = "switched"  # the guest may still be paused
    UNCONFIRMED = SETTLED  # only the old copy is left to delete


class Side(NamedTuple):
    """The old or the new copy of a guest.

    ``volumes`` are the parameters that name its storage, and none for a folder.
    ``files`` are deleted with it. Each has the mount point on which it must then be.
    """

    config: str
    volumes: Mapping[str, str]
    files: Mapping[str, str]

    @property
    def parameters(self) -> dict[str, str]:
        """What the resource of a guest on this copy has."""
        return {"config": self.config, **self.volumes}


class StorageMove(NamedTuple):
    """The journal of one move, which the host ``node`` carries out.

    ``disks`` has the old location of each disk that moves. ``checksum`` is that of the
    old definition. ``helpers`` are the resources that only the new storage needs.
    ``stamp`` is another one after each write. ``may_switch`` is on the disk of every
    member before the switch. ``is_held``: ``vmha unblock`` has since let members go on
    that may have missed the switch, or that are alone in having it.
    """

    guest: str
    storage: str
    node: str
    old: Side
    new: Side
    disks: Mapping[str, str]
    checksum: str
    helpers: tuple[str, ...] = ()
    phase: Phase = Phase.COPYING
    stamp: str = ""
    may_switch: bool = False
    is_held: bool = False

    @property
    def has_switched(self) -> bool:
        """Whether the guest starts on the new copy."""
        return self.phase in (Phase.SWITCHED, Phase.UNCONFIRMED)

    @property
    def remedy(self) -> str:
        """The command that ends it."""
        flag = "--confirm" if self.has_switched else "--abort"
        return f"vmha move {self.guest} {flag}"


class FormerPaths(NamedTuple):
    """The definitions and disks that a guest has left, and that must not return."""

    paths: tuple[str, ...] = ()


JOURNAL = Record("storage move", StorageMove, is_stamped=True)
FORMER = Record("former paths", FormerPaths, remedy="delete it", is_stamped=True)


def read(meta: Mapping[str, str]) -> StorageMove | None:
    """Return the journal among a guest's meta attributes."""
    text = meta.get(STORAGE_MOVE)
    return JOURNAL.read(text, f"the meta attribute {STORAGE_MOVE}") if text else None


def former_paths(meta: Mapping[str, str]) -> tuple[str, ...]:
    """Return where a guest had its definition and its disks before it moved."""
    text = meta.get(FORMER_PATHS)
    return FORMER.read(text, f"the meta attribute {FORMER_PATHS}").paths if text else ()


def why_copying(meta: Mapping[str, str]) -> str:
    """Say why no other command may change a guest's disks now; else ""."""
    move = read(meta)
    if move is None or move.phase is not Phase.COPYING:
        return ""
    return (
        f"the disks of {move.guest} are being moved to {move.storage}: wait for that, "
        f"or if the command was killed, run {move.remedy}"
    )


def why_open(meta: Mapping[str, str]) -> str:
    """Say why a guest must keep its resource and its name; else ""."""
    if move := read(meta):
        return why_copying(meta) or (
            f"{move.guest} has a second copy of its disks since its move to "
            f"{move.storage}: first run {move.remedy}"
        )
    return ""
