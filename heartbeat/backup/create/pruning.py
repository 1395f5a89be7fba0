"""Deletes the copies that ``retention`` does not keep, if that is safe.

Called after each backup. No copy goes unless the chain of the newest restorable one was
read just before. Foreign copies are never deleted.
"""

from __future__ import annotations

import time

from vmha.heartbeat.backup.create import retention
from vmha.heartbeat.backup.hold import delete
from vmha.heartbeat.cluster import clock
from vmha.heartbeat.records import live_restores
from vmha.heartbeat.records.copies import ancestors, newest_verified

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.records.copies import Copy


def objection(store: Store) -> str:
    """Return why no copy of a guest may be deleted, here or off site, else ""."""
    if store.invalid:
        return f"{', '.join(store.invalid)} is not a valid setting"
    if reasons := list(store.unreadable().values()):  # that copy may need any other one
        return reasons[0]
    return store.unknown or clock.doubt(str(store.folder))


def prune(store: Store, say: Callable[[str], None], proven: str = "") -> list[Copy]:
    """Delete the guest's copies that are not kept, and return those that are left.

    ``proven`` names a copy that was verified a moment ago. A copy that somebody reads
    stays until the next time. Raises AgentError.
    """
    own, read = store.own(), {proven}
    if len(retention.kept(own, store.settings, time.time())) == len(own):
        return own
    if reason := objection(store):
        say(f"{store.guest}: no backup is deleted: {reason}")
        return own
    while True:
        kept = retention.kept(own, store.settings, time.time())
        newest = newest_verified(own)
        if newest is None or all(copy.name in kept for copy in own):
            return own
        unread = [one for one in ancestors(newest, own) or [] if one.name not in read]
        if not unread:
            break
        again = store.reread(unread[-1], say)
        read.add(again.name)
        own = [again if copy.name == again.name else copy for copy in own]
    needed = {*kept, *live_restores.needed(store.folder, own)}
    # The newest go first: no copy is left without one that it needs.
    return [c for c in own if c.name in needed or not delete(store.folder / c.name)]
