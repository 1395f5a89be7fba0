"""Which guests still need a backup to run, and which backups they need.

The mark in the CIB is for status, check, alerts and refusals. It follows the images'
own records (``agents.restore.overlay``), on which the guest's data depend.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol import vfs
from vmha.agents.protocol.formats import BadRecord
from vmha.agents.restore.overlay import PIN
from vmha.heartbeat.records.copies import Copy, ancestors
from vmha.heartbeat.render.marks import LIVE_RESTORE
from vmha.heartbeat.text.record import Record


class LiveRestore(NamedTuple):
    """``place`` is the backup's folder, ``damaged`` that of a backup in its chain.

    ``problem`` is why the copy waits. ``tokens`` tell it from a restore that follows.
    """

    place: str
    images: tuple[str, ...]
    tokens: tuple[str, ...] = ()
    problem: str = ""
    damaged: str = ""

    @property
    def copy(self) -> str:
        """The name of the backup."""
        return os.path.basename(self.place)

    def as_json(self, guest: str) -> dict[str, object]:
        """Return it for programs."""
        return {
            "guest": guest,
            "backup": self.place,
            "problem": self.problem or None,
            "damaged": self.damaged or None,
        }

    def text(self, guest: str) -> str:
        """Return its state and the next step, in sentences."""
        if not self.place:
            return (
                f"The live restore of {guest} is in an unknown state: {self.problem}."
            )
        depends = f"depends on the storage of its backup {self.place}"
        if self.damaged:
            return (
                f"The live restore of {guest} has met a damaged backup. The guest gets "
                f"I/O errors, because {self.problem}. It keeps its new data, and still "
                f"{depends}. Without an off-site copy see "
                "docs/how-to/live-restore.md, else "
                f"run: vmha backup fetch {guest} --at {os.path.basename(self.damaged)}"
            )
        if self.problem:
            return (
                f"The live restore of {guest} waits: {self.problem}. It continues by "
                f"itself once that is fixed. The guest still {depends}."
            )
        return (
            f"Guest {guest} {depends} until its live restore has copied all data. To "
            f"see the progress: vmha backup restore {guest} --live"
        )


FORMAT = Record("live restore", LiveRestore, remedy="delete it; the copy goes on")


def read(meta: Mapping[str, str]) -> LiveRestore | None:
    """Return the live restore of a guest; raises BadRecord."""
    text = meta.get(LIVE_RESTORE)
    return FORMAT.read(text, f"the meta attribute {LIVE_RESTORE}") if text else None


def of(cib: Configuration) -> dict[str, LiveRestore]:
    """Return all by guest; one that cannot be read has only a ``problem``."""
    restores = {}
    marked = f".//primitive/meta_attributes/nvpair[@name='{LIVE_RESTORE}']/../.."
    for primitive in cib.root.iterfind(f"configuration/resources/{marked}"):
        guest = primitive.get("id", "")
        try:
            if restore := read(cib.meta(guest)):
                restores[guest] = restore
        except BadRecord as error:
            restores[guest] = LiveRestore("", (), problem=str(error))
    return restores


def alerts(cib: Configuration) -> dict[str, str]:
    """Return a warning for each that waits, by a key that changes with damage."""
    return {
        f"{guest} {'damaged' if restore.damaged else 'waits'}": restore.text(guest)
        for guest, restore in of(cib).items()
        if restore.problem
    }


def needed(folder: Path, copies: Sequence[Copy]) -> set[str]:
    """Return those copies in a folder that a guest of any cluster runs from."""
    pinned = set()
    for pin in vfs.glob(folder, f"*.{PIN}"):
        with suppress(FileNotFoundError):
            pinned.add(pin.read_text("utf-8", "replace"))
    chains = (ancestors(c, copies) or copies for c in copies if c.name in pinned)
    return {copy.name for chain in chains for copy in chain}
