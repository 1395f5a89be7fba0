"""``vmha backup drill``, by hand or by vmha-restore-drill.timer."""

from __future__ import annotations

import os
from collections.abc import Sequence

from vmha.heartbeat.backup.selection import named_stores
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.runner import require_root
from vmha.heartbeat.records.trials import Trial


def drill(
    context: Context, guests: Sequence[str], only_due: bool, script: str, timeout_s: int
) -> list[Trial]:
    """Boot the newest backups of the named guests, else of those on this node."""
    if not (stores := named_stores(context, guests, only_due)):
        return []
    from vmha.heartbeat.backup import drills
    from vmha.heartbeat.domain.sandbox.life import Sign

    require_root(context, "backup drill")
    if script and not os.access(script, os.X_OK):
        raise CannotDo(f"{script} cannot be run", "--script")
    sign = Sign(script and os.path.abspath(script), timeout_s=timeout_s)
    return drills.run(context, stores, sign, bool(guests), only_due)


def earlier_drills(context: Context, guests: Sequence[str]) -> list[Trial]:
    """Return the recorded drills of each guest, the newest first."""
    stores = named_stores(context, guests).values()
    return [trial for store in stores for trial in store.trials(context.notice)]
