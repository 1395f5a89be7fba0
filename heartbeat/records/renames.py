"""What a guest's resource records of ``vmha rename``. Pure; readers raise BadRecord.

Both records are meta attributes. So every node has them, and they change in the same
patch as the resource.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.heartbeat.render.marks import FORMER_NAMES, RENAME
from vmha.heartbeat.text.record import Record


class Move(NamedTuple):
    """A file's two paths, and the hosts that had it when the rename began."""

    old: str
    new: str
    hosts: tuple[str, ...]


class Renaming(NamedTuple):
    """The journal of one rename. The two paths of its ``definition`` may be equal."""

    old: str
    new: str
    uuid: str
    definition: Move
    files: tuple[Move, ...]
    has_backups: bool = False

    @property
    def command(self) -> str:
        """What finishes it, without "vmha"."""
        return f"rename {self.old} {self.new}"

    @property
    def paths(self) -> dict[str, str]:
        """The new path for each old one in the definition."""
        return {move.old: move.new for move in self.files}


class FormerNames(NamedTuple):
    """The names that a guest has had, and today's path for each that its files had."""

    uuid: str = ""
    names: tuple[str, ...] = ()
    paths: Mapping[str, str] = {}

    def after(self, renaming: Renaming) -> FormerNames:
        """Return the record after one more rename."""
        names = tuple(name for name in self.names if name != renaming.new)
        paths = followed(self.paths, renaming.paths)
        return FormerNames(renaming.uuid, (*names, renaming.old), paths)


JOURNAL = Record("rename", Renaming)
FORMER = Record("former names", FormerNames, remedy="delete it")


def followed(first: Mapping[str, str], then: Mapping[str, str]) -> dict[str, str]:
    """Return where each path is after two renames."""
    return {**{old: then.get(new, new) for old, new in first.items()}, **then}


def unfinished(meta: Mapping[str, str]) -> Renaming | None:
    """Return the journal among a guest's meta attributes."""
    text = meta.get(RENAME)
    return JOURNAL.read(text, f"the meta attribute {RENAME}") if text else None


def former(meta: Mapping[str, str]) -> FormerNames:
    """Return a guest's former names; most guests have none."""
    if text := meta.get(FORMER_NAMES):
        return FORMER.read(text, f"the meta attribute {FORMER_NAMES}")
    return FormerNames()
