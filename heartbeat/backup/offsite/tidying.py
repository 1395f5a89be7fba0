"""Deletes the off-site snapshots that are not kept, and frees their room.

It follows the rules of ``retention``, and touches only the guest's own snapshots.
restic deletes nothing while another node sends, which may be so at the same time each
day. The copy's record then says so, and the timer tries again.
"""

from __future__ import annotations

import time
from contextlib import suppress

from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.backup.create import pruning, retention
from vmha.heartbeat.backup.offsite import missing_disks, owners
from vmha.heartbeat.backup.offsite.repository import Busy, Repository, Snapshot
from vmha.heartbeat.records.copies import Copy, newest_verified, noted
from vmha.heartbeat.storage.progress import Say, Watch

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.render.model import Backup

DAY_S = 86400.0
FREEING = "freeing room off site"
NOT_DELETED = "old off-site backups were not deleted"


def cleans_up(
    guest: str, backups: Mapping[str, Backup], copies: Iterable[Copy], now_s: float
) -> bool:
    """Return whether a guest's transfer is the one that frees room off site; pure.

    Once a day is enough, and no node has to know of the others: the first guest of all
    that go to this target does it, with its first copy of the day (UTC).
    """
    file = backups[guest].offsite_file
    is_first = guest == min(g for g, one in backups.items() if one.offsite_file == file)
    days = {one.offsite_s // DAY_S for one in copies if not one.untidy}
    return is_first and now_s // DAY_S not in days


def expired(
    snapshots: Sequence[Snapshot], sent: str, rules: Backup, now_s: float
) -> list[str]:
    """Return the IDs of the snapshots that are not kept; pure.

    ``snapshots`` are one guest's, the newest first. The copy ``sent`` is always kept:
    no other one is known to be sound.
    """
    copies = {
        one.copy: Copy(
            "",
            one.copy,
            one.at_s,
            "",
            (),
            0,
            verified_s=now_s,
            was_stopped=one.was_stopped,
        )
        for one in snapshots
    }
    kept = {sent, *retention.kept([*copies.values()], rules, now_s)}
    return [one.id for one in snapshots if one.copy not in kept]


def after_sending(
    repository: Repository,
    store: Store,
    new: Snapshot,
    before: Sequence[Snapshot],
    prunes: bool,
    say: Say,
    warn: Say,
) -> None:
    """Delete what a new snapshot displaces, or warn."""
    try:
        _expire(repository, store, new, before)
        if prunes:
            repository.prune(Watch(FREEING, say))
    except (Busy, Unreachable) as error:
        warn(f"{store.guest}: old off-site backups will be deleted later: {error}")
        with suppress(Refused):
            noted(store.folder / new.copy, untidy=new.id)
    except AgentError as error:  # such as a repository that only takes new data
        warn(f"{store.guest}: {NOT_DELETED}: {error}")


def owed(copies: Sequence[Copy]) -> Copy | None:
    """Return the newest verified copy if its older snapshots are still there; pure."""
    copy = newest_verified(copies)
    return copy if copy and copy.offsite_s and copy.untidy else None


def catch_up(
    store: Store,
    backups: Mapping[str, Backup],
    copies: Sequence[Copy],
    is_all_sent: bool,
    say: Say,
    warn: Say,
) -> None:
    """Do what ``after_sending`` has had to leave; delete nothing that has come since.

    Room is freed only if ``is_all_sent``, for all guests of the repository: restic
    would throw away what an interrupted transfer has stored so far.
    """
    copy = owed(copies)
    if copy is None:
        return
    try:
        repository = Repository(store.settings.offsite_file)
        own = owners.own(repository, owners.listed(repository, store), store.owner)
        for at, snapshot in enumerate(own):  # the newest first
            if snapshot.id.startswith(copy.untidy):  # older restics tell a short ID
                _expire(repository, store, snapshot, own[at + 1 :])
        if cleans_up(store.guest, backups, copies, time.time()):
            if not is_all_sent:
                return
            repository.prune(Watch(FREEING, say))
    except (Busy, Unreachable):
        return
    except AgentError as error:
        warn(f"{store.guest}: {NOT_DELETED}: {error}")
    with suppress(Refused):
        noted(store.folder / copy.name, untidy="")


def _expire(
    repository: Repository, store: Store, new: Snapshot, before: Sequence[Snapshot]
) -> None:
    """Delete what the new snapshot replaces or displaces; raises AgentError."""
    repository.forget([one.id for one in before if one.copy == new.copy])
    left = [new, *(one for one in before if one.copy != new.copy)]
    left.sort(key=lambda one: one.copy, reverse=True)
    ids = expired(left, new.copy, store.settings, time.time())
    if ids and (reason := pruning.objection(store)):
        raise Refused(reason)
    repository.forget(missing_disks.dispensable(repository, left, ids, store.own()))
