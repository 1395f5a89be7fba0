"""Stores a guest's newest copy off site.

Called by ``vmha backup send``, by hand or by vmha-offsite.timer. A chain is read before
it is sent, and what restic has read is checked again afterwards. Only then are older
snapshots deleted, by ``tidying``.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup.hold import held
from vmha.heartbeat.backup.offsite import owners, tidying
from vmha.heartbeat.backup.offsite.repository import Repository, Snapshot
from vmha.heartbeat.records import protection
from vmha.heartbeat.records.copies import Copy, ancestors, newest_verified, noted
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.text.durations import HOUR, duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.render.model import Backup

LEAST_BYTES = 1024 * 1024
"""Smaller transfers say nothing about the speed of the line."""


def due(
    backups: Mapping[str, Backup], copies: Mapping[str, Sequence[Copy]]
) -> dict[str, Copy]:
    """Return the newest verified copy of each guest that is not off site yet; pure."""
    found = {}
    for guest, backup in backups.items():
        newest = newest_verified(copies.get(guest, ()))
        if backup.offsite_file and newest is not None and not newest.offsite_s:
            found[guest] = newest
    return found


def expected_s(copy: Copy, copies: Sequence[Copy]) -> float:
    """Return how long a transfer will take at the speed of the last ones; pure.

    0.0 if nothing is known about the speed. What it needs and is not there yet counts.
    """
    sent = [one for one in copies if one.sending_s and one.sent_bytes > LEAST_BYTES]
    if not sent:
        return 0.0
    rate = sum(one.sent_bytes for one in sent) / sum(one.sending_s for one in sent)
    new = [one for one in ancestors(copy, copies) or [copy] if not one.offsite_s]
    return sum(one.size_bytes for one in new) / rate


def send(store: Store, backups: Mapping[str, Backup], say: Say, warn: Say) -> list[str]:
    """Send the newest verified copy, if it is not there yet, and return its name.

    ``backups`` are the settings of all guests that are sent. Raises AgentError.
    """
    guest = store.guest
    known = store.own()
    copy = due(backups, {guest: known}).get(guest)
    if copy is None:
        if not known:
            raise Refused(
                store.unknown or f"it has no backup yet: vmha backup create {guest}"
            )
        return []
    lasts_s = expected_s(copy, known)
    every_h = store.settings.interval_h
    if lasts_s > 3600 * every_h:
        warn(
            f"{guest}: sending this backup takes about {duration(lasts_s)}, as fast "
            "as the last ones, but one is made every "
            f"{duration(every_h * HOUR, exact=True)}"
        )
    repository = Repository(store.settings.offsite_file)
    before = owners.own(repository, owners.listed(repository, store), store.owner)
    if repository.warning:
        warn(repository.warning)
    with held(store.folder, copy.name):
        chain = [*reversed(ancestors(copy, known) or [copy])]
        new = _stored(repository, store, chain, before, say)
        with suppress(OSError, AgentError):
            protection.note(store.settings.folder, guest, store.owner, store.read())
    prunes = tidying.cleans_up(guest, backups, known, time.time())
    tidying.after_sending(repository, store, new, before, prunes, say, warn)
    return [copy.name]


def _stored(
    repository: Repository,
    store: Store,
    chain: Sequence[Copy],
    before: Sequence[Snapshot],
    say: Say,
) -> Snapshot:
    """Make a snapshot of a sound chain, which has the full copy first."""
    copy = chain[-1]
    _check(store, chain, say)
    places = tuple(str(store.folder / one.name) for one in chain)
    # An earlier snapshot of this copy may lack files. The new one sorts after it.
    at_s = max([copy.at_s, *(one.at_s + 1 for one in before if one.copy == copy.name)])
    new = Snapshot("", places, at_s, store.owner, True, copy.was_stopped)
    # Version 1 sent files unchecked, so restic must not take them from its snapshots.
    parent = next(
        (one for one in before if one.is_tagged and one.copy != copy.name), None
    )
    watch = Watch(f"{store.guest}: sending {copy.name} off site", say)
    began_s = time.monotonic()
    made, sent_bytes = repository.store(
        store.guest, new, parent.id if parent else "", watch
    )
    sending_s = round(time.monotonic() - began_s, 1)
    # restic knows a file by its path, which a rename of the guest changes.
    unread = {*map(os.path.basename, {*parent.places} & {*places})} if parent else set()
    try:
        _check(store, [one for one in chain if one.name not in unread], say)
    except AgentError as error:
        try:
            repository.forget([made])
        except AgentError as reason:
            stays = f"its snapshot {made} stays off site, and is no use: {reason}"
            raise Refused(f"{error}; {stays}") from error
        raise
    with suppress(Refused):  # on storage without locks it may be deleted by now
        place = store.folder / copy.name
        noted(place, offsite_s=time.time(), sent_bytes=sent_bytes, sending_s=sending_s)
    return new._replace(id=made)


def _check(store: Store, copies: Iterable[Copy], say: Say) -> None:
    for copy in copies:
        if damage := store.reread(copy, say).damage:
            raise Refused(
                f"nothing was stored off site, because {copy.name} is damaged: {damage}"
            )
