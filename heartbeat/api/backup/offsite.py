"""``vmha backup send`` and ``fetch``: backups to restic's repository, and back.

Any node can do both. The timer sends the backups of the guests that run on its node.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup.offsite import fetching, sending, tidying
from vmha.heartbeat.backup.offsite.repository import Busy
from vmha.heartbeat.backup.selection import latest_s, named_stores
from vmha.heartbeat.backup.store import Store, in_folders
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.runner import require_root
from vmha.heartbeat.records.copies import Copy


class Transfers(NamedTuple):
    """By guest: the names of the transferred backups, and the first failure."""

    guests: dict[str, Sequence[str]]
    failures: dict[str, str]


def send(context: Context, guests: Sequence[str], only_due: bool = False) -> Transfers:
    """Send the newest verified backups of guests."""
    stores = _with_repository(context, guests, only_due)
    say = context.notice
    settings = {guest: store.settings for guest, store in stores.items()}
    waiting = list(stores)
    sent = Transfers({}, {})
    here: dict[str, list[Copy]] = {}
    if only_due and stores:
        from vmha.heartbeat.backup.create import node

        here = node.copies_here(stores, say)
        waiting = list(sending.due(settings, here))
    for guest in waiting:
        try:
            names = sending.send(stores[guest], settings, context.progress, say)
        except AgentError as error:
            if not (only_due and isinstance(error, Busy)):
                sent.failures[guest] = str(error)
            say(f"{guest}: {error}")
            continue
        sent.guests[guest] = names
        done = f"{names[0]} is off site" if names else "no new verified backup to send"
        context.conclude(f"{guest}: {done}")
    for guest, copies in here.items():
        if tidying.owed(copies):
            is_all_sent = _is_all_sent(context, stores, settings[guest].offsite_file)
            tidying.catch_up(
                stores[guest], settings, copies, is_all_sent, context.progress, say
            )
    return sent


def _is_all_sent(context: Context, stores: Mapping[str, Store], file: str) -> bool:
    """Return whether no guest, on any node, may have a transfer to a repository."""
    sharing = {g: one for g, one in stores.items() if one.settings.offsite_file == file}
    settings = {guest: store.settings for guest, store in sharing.items()}
    known = in_folders(sharing, context.notice)
    return len(known) == len(sharing) and not sending.due(settings, known)


def fetch(
    context: Context, guests: Sequence[str], at: str, is_foreign: bool, owner: str
) -> Transfers:
    """Fetch the newest backups up to a time; an older one instead is a failure."""
    if owner and not is_foreign:
        raise BadUsage("--owner needs --foreign", "--owner")
    wanted = fetching.Wanted(
        until_s=latest_s(at), name=at.strip(), is_foreign=is_foreign, owner=owner
    )
    fetched = Transfers({}, {})
    for guest, store in _with_repository(context, guests).items():
        try:
            copy, names, failures = fetching.fetch(store, wanted, context.progress)
            fetched.guests[guest] = names
        except AgentError as error:
            copy, failures = "", [str(error)]
        for failure in failures:
            fetched.failures.setdefault(guest, failure)
            context.notice(f"{guest}: {failure}")
        if copy:
            state = "back in the folder" if names else "in the folder already"
            context.conclude(f"{guest}: {copy} is {state}, and verified")
    return fetched


def _with_repository(
    context: Context, guests: Sequence[str], is_timer: bool = False
) -> dict[str, Store]:
    """Return the guests that have a repository; raises if a named one has none."""
    if named := named_stores(context, guests, is_timer):
        require_root(context, "backup")
    stores = {n: store for n, store in named.items() if store.settings.offsite_file}
    without = [guest for guest in named if guest not in stores]
    if without and (guests or not (stores or is_timer)):
        raise CannotDo(
            f"guest {without[0]} has no off-site repository: set offsite_file in the "
            "cluster file, or its meta attribute vmha-backup-offsite-file"
        )
    return stores
