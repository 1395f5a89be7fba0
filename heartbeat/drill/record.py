"""The drills of this node: one JSON file for each, kept for good.

Written when a drill begins, and again when it ends: one without an outcome was killed.
Read by ``vmha drill --list`` and by reports on drills.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from vmha.agents.protocol import durable
from vmha.agents.protocol.files import name_for
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.text import record as stored

FOLDER = "/var/lib/vmha/drills"
PRIVATE_FOLDER = 0o700
ENDING = ".json"
OK, DIFFERENT, INTERRUPTED = "ok", "different", "interrupted"


class Record(NamedTuple):
    """One drill; times are seconds since 1970. See ``docs/reference/operations.md``.

    ``result`` is OK, DIFFERENT or INTERRUPTED, and ``ended_s`` is None until it ends.
    """

    fault: str
    subject: str
    node: str
    began_s: float
    forecast: Mapping[str, object]
    ended_s: float | None = None
    result: str = INTERRUPTED
    stages: tuple[Mapping[str, object], ...] = ()
    differences: tuple[Mapping[str, object], ...] = ()


FORMAT = stored.Record("drill", Record, remedy="move it away")


def path_of(record: Record, folder: str = FOLDER) -> str:
    """Return where a drill is kept."""
    stamp = time.strftime("%Y%m%d-%H%M%S", time.gmtime(record.began_s))
    name = name_for(f"{stamp}-{record.fault}-{record.subject}")
    return os.path.join(folder, name + ENDING)


def keep(record: Record, folder: str = FOLDER) -> None:
    """Write a drill, over its earlier state; raises OSError and BadRecord."""
    durable.make_folders(folder, PRIVATE_FOLDER)
    FORMAT.save(path_of(record, folder), record, indent=2)


def kept(say: Callable[[str], None], folder: str = FOLDER) -> list[Record]:
    """Return the drills of this node, the newest first; ``say`` names bad files."""
    try:
        names = sorted(os.listdir(folder), reverse=True)
    except OSError:
        return []
    drills = []
    for name in (name for name in names if name.endswith(ENDING)):
        try:
            drills.append(FORMAT.load(os.path.join(folder, name)))
        except BadRecord as error:
            say(str(error))
    return [drill for drill in drills if drill]


def longest_ago(names: Iterable[str], known: Iterable[Record]) -> str:
    """Return the node whose last drill is the longest ago, "" if there is none.

    Nodes that were never drilled come first, by their names.
    """
    last: dict[str, float] = {}
    for one in known:
        last[one.node] = max(one.began_s, last.get(one.node, 0.0))
    return min(sorted(names), key=lambda name: last.get(name, 0.0), default="")
