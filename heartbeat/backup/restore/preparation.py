"""Writes the new files of a restore, while the guest still runs.

Called by ``restoring``. Only root can read them until they are put in place.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.restore.plan import RestorePlan
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.records.restores import Kind
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Say, Watch


def prepare(plan: RestorePlan, folder: Path, name: str, say: Say) -> None:
    """Write them from a copy, whose checksums are compared meanwhile.

    Raises OSError or AgentError.
    """
    live = [source.file.name for source in plan.sources if source.is_live]
    with verification.checked(folder, name, say, live) as shown:
        for part, file, image_format, options, is_live in plan.sources:
            if is_live:
                continue
            if part.kind is Kind.DEVICE:
                continue  # it can only be written while the guest is stopped
            watch = Watch(part.path, shown, os.path.dirname(part.path))
            if part.kind is Kind.FOLDER:
                trees.unpack(str(file), part.new, watch)
                continue
            Path(part.new).unlink(missing_ok=True)  # somebody may have it open
            if part.kind is Kind.FIRMWARE:
                with images.written(part.new):
                    shutil.copyfile(file, part.new)
            else:
                watch(0.0)  # there may be no room to begin with
                source = (str(file), images.COPIED)
                images.copy(*source, part.new, watch, image_format, options)
