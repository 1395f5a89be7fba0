"""Keeps the last snapshot with a disk that newer backups had to leave out.

Called by ``sending``. restic does not list a snapshot's disks, and each record that is
read costs a run of it. So as few are read as the answer needs.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.offsite.repository import Busy, Repository, Snapshot
from vmha.heartbeat.records.copies import FORMAT, RECORD, Copy

MOST_EXAMINED = 20
"""Expired snapshots pile up in a repository that only takes new data."""
_ANY = "*"


def dispensable(
    repository: Repository,
    snapshots: Sequence[Snapshot],
    expired: Sequence[str],
    local: Sequence[Copy],
) -> list[str]:
    """Return the IDs among ``expired`` that can be deleted now; raises AgentError.

    ``snapshots`` and ``expired`` have the newest first.
    """
    if not expired:
        return []
    by_name = {copy.name: copy for copy in local}

    @cache
    def record_of(snapshot: Snapshot) -> Copy | None:
        return by_name.get(snapshot.copy) or _record(repository, snapshot)

    kept = [record_of(one) for one in snapshots if one.id not in expired]
    lacking = {name for one in (*local, *kept) if one for name in one.left_out_names}
    if None in kept:  # an unreadable one may lack any disk
        lacking.add(_ANY)
    if not lacking:
        return list(expired)
    return [
        snapshot.id
        for position, snapshot in enumerate(snapshots)
        if snapshot.id in expired[-MOST_EXAMINED:]
        and not _may_be_last(snapshot, snapshots[:position], lacking, record_of)
    ]


def _may_be_last(
    snapshot: Snapshot,
    newer: Sequence[Snapshot],
    lacking: set[str],
    record_of: Callable[[Snapshot], Copy | None],
) -> bool:
    """Return whether it may have one of the ``lacking`` disks that no newer one has."""
    only_here = set(lacking)
    if own := record_of(snapshot):
        disks = {disk.target for disk in own.disks}
        only_here = disks if _ANY in lacking else disks & lacking
    for other in reversed(newer):
        if not only_here:
            break
        if record := record_of(other):
            only_here -= {disk.target for disk in record.disks}
    return bool(only_here)


def _record(repository: Repository, snapshot: Snapshot) -> Copy | None:
    """Return the record of a snapshot's newest copy, None if it is unusable."""
    try:
        text = repository.text(snapshot, f"{snapshot.places[-1]}/{RECORD}")
        return FORMAT.read(text, snapshot.copy)
    except Busy:
        raise
    except Refused:
        return None
