"""Copies for the tests: a time and, for one with the changes only, its parent."""

from __future__ import annotations

import calendar
import json
import time

from vmha.heartbeat.records.copies import FORMAT, CopiedDisk, Copy, name_of

HOUR_S, DAY_S = 3600.0, 86400.0
DISK = CopiedDisk("vda", "vda.qcow2", "/srv/db1.qcow2", "qcow2", 1 << 30)


def at(text: str) -> float:
    """Return the seconds since 1970 of a time such as 2026-12-16 20:00 (UTC)."""
    return float(calendar.timegm(time.strptime(text, "%Y-%m-%d %H:%M")))


def copy(at_s: float, parent: Copy | None = None, **changes: object) -> Copy:
    """Return a verified copy of db1."""
    name = parent.name if parent else ""
    one = Copy("db1", name_of(at_s), at_s, "n1", (DISK,), 1, name, verified_s=at_s + 60)
    return one._replace(**changes)  # type: ignore[arg-type]


def version_1(one: Copy) -> str:
    """Return the record of a copy as the first version wrote it."""
    pairs = json.loads(one.text())
    for key in ("cluster", "uuid", "checksums", "origins"):
        del pairs[key]
    return f"{json.dumps(pairs)}\n"


def pushed(named_s: float, taken_s: float) -> Copy:
    """Return a copy of version 1 whose name follows one from the future."""
    return FORMAT.read(version_1(copy(named_s, verified_s=taken_s)), "")


def row(times: list[float], **changes: object) -> list[Copy]:
    """Return full copies of these times, the newest first."""
    return [copy(at_s, None, **changes) for at_s in sorted(times, reverse=True)]
