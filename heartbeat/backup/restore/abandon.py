"""Gives up an exchange that nobody can finish, and deletes nothing of it.

Called by ``restoring`` for ``--force``, after the new restore is planned.
"""

from __future__ import annotations

import time
from pathlib import Path

from vmha.agents.protocol import durable, vfs
from vmha.heartbeat.backup.restore.plan import RestorePlan
from vmha.heartbeat.backup.restore.version1 import DEVICE
from vmha.heartbeat.records.copies import name_of
from vmha.heartbeat.records.restores import FILE, RestoreRecord


def give_up(record: RestoreRecord, plan: RestorePlan) -> list[str]:
    """Rename the previous images and the record; return notes. Raises OSError."""
    suffix = f"given-up-{name_of(time.time())}"
    folder = record.folder.parent
    moves = {
        Path(one.part.former): Path(f"{one.part.path}.vmha-{suffix}")
        for one in plan.sources
        if one.part.kind.is_renamed
    }
    for one in (*vfs.glob(folder, f"*{DEVICE}*"), folder / FILE, record.folder):
        moves[one] = folder / f"{suffix}-{one.name}"
    moves = {old: new for old, new in moves.items() if vfs.lexists(old)}
    for old, new in moves.items():
        if vfs.lexists(new):
            raise FileExistsError(0, "it exists already", str(new))
        durable.rename(old, new)
    return [f"{new} is left from the interrupted restore" for new in moves.values()]
