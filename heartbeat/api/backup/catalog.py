"""``vmha backup list`` and ``verify``: the backups of guests, and their state."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup import schedule
from vmha.heartbeat.backup.create.retention import kept
from vmha.heartbeat.backup.restore.obstacles import obstacle
from vmha.heartbeat.backup.selection import named_stores
from vmha.heartbeat.backup.store import Store, in_folders
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import live_restores
from vmha.heartbeat.records.copies import AHEAD_S, Copy, flaw, newest_verified
from vmha.heartbeat.records.restores import Phase, RestoreRecord

LISTS_S = 15.0
Checked = Sequence[tuple[Copy, str]]
"""Backups, each with the reason why it cannot be restored, or with ""."""


class Catalog(NamedTuple):
    """The backups under a guest's name; ``kept`` says by name why one is kept.

    The ages are those of the newest verified backup, and of the newest one off site.
    ``restore`` says what is left to do of a restore, "" for nothing.
    """

    store: Store
    own: Checked
    foreign: Checked
    kept: Mapping[str, str]
    age_s: float | None
    offsite_age_s: float | None
    is_late: bool
    is_damaged: bool
    restore: str


def catalogs(context: Context, guests: Sequence[str]) -> Iterator[Catalog]:
    """Yield the backups of each guest."""
    stores = named_stores(context, guests)
    now_s = context.now_s()
    for store in stores.values():
        every = store.read(LISTS_S)
        own = [copy for copy in every if store.owner.owns(copy)]
        newest = newest_verified(own, now_s)
        age_s = max(0.0, now_s - newest.at_s) if newest else None
        far = [now_s - c.at_s for c in own if c.offsite_s and c.at_s < now_s + AHEAD_S]
        why = kept(own, store.settings, now_s)
        for name in live_restores.needed(store.folder, own):
            why.setdefault(name, "needed by a live restore")
        if store.invalid:
            why = {copy.name: why.get(copy.name, "invalid setting") for copy in own}
        yield Catalog(
            store,
            [(copy, flaw(copy, every)) for copy in own],
            [(copy, flaw(copy, every)) for copy in every if copy not in own],
            why,
            age_s,
            min(far, default=None),
            age_s is None or age_s > store.settings.allowed_age_s,
            _has_unreadable(context, store, every) or any(c.damage for c in own),
            _open_restore(store),
        )


def _open_restore(store: Store) -> str:
    try:
        restore = RestoreRecord(store.folder, store.cluster).read()
    except AgentError as error:
        return str(error)
    if restore and restore.phase is Phase.RESTORED:
        return f"The restore of {restore.copy} is not yet accepted or undone."
    return obstacle(store.guest, restore) if restore else ""


def verify(
    context: Context, guests: Sequence[str], only_due: bool = False
) -> tuple[Checked, bool]:
    """Read backups back; return them, and whether one is damaged or missing."""
    stores = named_stores(context, guests, only_due)
    checked: list[tuple[Copy, str]] = []
    is_failed = False
    known = in_folders(stores, context.notice) if only_due else {}
    for guest in known if only_due else stores:
        store = stores[guest]
        try:
            if only_due:
                read = _verify_due(context, store, known[guest])
            else:
                read = _verify_all(context, store)
                is_failed |= not read or bool(store.unknown)
            if read:
                every = store.read()
                is_failed |= _has_unreadable(context, store, every)
                checked += [(copy, flaw(copy, every)) for copy in read]
        except AgentError as error:
            if len(stores) == 1:
                raise
            context.notice(f"{guest}: {error}")
            is_failed = True
    return checked, is_failed or any(reason for _, reason in checked)


def _has_unreadable(context: Context, store: Store, every: Sequence[Copy]) -> bool:
    reasons = store.unreadable(every)
    for reason in reasons.values():
        context.notice(f"{store.guest}: {reason}")
    return bool(reasons)


def _verify_all(context: Context, store: Store) -> list[Copy]:
    """Verify the guest's backups; all with its name if its UUID is not known."""
    backups = store.read() if store.unknown else store.own()
    if not backups:
        context.notice(f"{store.guest}: there is no backup in {store.settings.folder}")
    elif store.unknown:
        context.notice(store.unknown)
    return store.reread_all(backups, lambda _: True, context.progress)


def _verify_due(context: Context, store: Store, every: Sequence[Copy]) -> list[Copy]:
    from vmha.heartbeat.backup.create.node import runs_here

    here = runs_here(store.guest)
    now_s = context.now_s()
    is_due = partial(schedule.is_due_for_reading, runs_here=here, now_s=now_s)
    own = [copy for copy in every if is_due(copy) and store.owner.owns(copy)]
    return store.reread_all(own, is_due, context.progress)
