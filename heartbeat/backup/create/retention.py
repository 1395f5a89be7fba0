"""Which copies are kept, and why. Pure: called after each backup and by ``list``.

Days, weeks and months are those of UTC, weeks begin on Monday. A copy that others build
on is kept as long as they are. The newest verified copy is always kept, whatever the
settings say, and so is the last one with a disk that a kept one lacks. Nothing is
deleted because of its age alone: a clock that jumps ahead, or a backup that fails for
months, costs no copy.
"""

from __future__ import annotations

import math
import time

from vmha.heartbeat.records.copies import AHEAD_S, ancestors, is_sound, newest_verified

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup


def kept(
    copies: Sequence[Copy], rules: Backup, now_s: float = math.inf
) -> dict[str, str]:
    """Return the names of the copies to keep, each with the reason.

    ``copies`` has the newest first. A damaged copy takes the place of no sound one. It
    is still kept as long as a sound one would be: perhaps only the storage failed when
    it was read. Nor does a copy with a wrong time take a place: the rules are applied
    to the order of the times and to that of the names, and either keeps a copy.

    Copies of a stopped guest may all be alike, so they displace none from when it ran.
    """
    of_running = [copy for copy in copies if not copy.was_stopped]
    reasons = _kept(copies, rules, now_s)
    if len(of_running) < len(copies):
        for name in _kept(of_running, rules, now_s):
            reasons.setdefault(name, "from when it ran")
    return reasons


def _kept(copies: Sequence[Copy], rules: Backup, now_s: float) -> dict[str, str]:
    sound = [one for one in copies if is_sound(one, copies)]
    dated = [one for one in sound if one.at_s <= now_s + AHEAD_S]
    dated.sort(key=lambda one: one.at_s, reverse=True)
    found = {**_chosen(dated, rules), **_chosen(sound, rules)}
    newest = newest_verified(copies)
    if newest is not None:
        found.setdefault(newest.name, "newest verified")
    # Not the newest alone: a backup misses no disk while the definition is unreadable.
    lacking = {name for c in copies if c.name in found for name in c.left_out_names}
    for disk in sorted(lacking):
        having = (c for c in sound if disk in {d.target for d in c.disks})
        if last := next(having, None):
            found.setdefault(last.name, f"last with {disk}")
    for name, reason in _chosen(copies, rules).items():
        found.setdefault(name, f"{reason}, if it can be read again")
    return {**_needed(found, copies), **found}


def _chosen(copies: Sequence[Copy], rules: Backup) -> dict[str, str]:
    """Return the copies that the settings ask for."""
    found = {copy.name: "newest" for copy in copies[: max(1, rules.keep_last)]}
    periods = (
        ("%Y-%m-%d", "of the day", rules.keep_daily),
        ("%G-%V", "of the week", rules.keep_weekly),
        ("%Y-%m", "of the month", rules.keep_monthly),
    )
    for pattern, reason, count in periods:
        last_of: dict[str, str] = {}
        for copy in copies:
            period = time.strftime(pattern, time.gmtime(copy.at_s))
            last_of.setdefault(period, copy.name)
        for name in [*last_of.values()][:count]:
            found.setdefault(name, f"last {reason}")
    return found


def _needed(found: dict[str, str], copies: Sequence[Copy]) -> dict[str, str]:
    """Return the copies on which those that are kept are built."""
    needed: dict[str, str] = {}
    for copy in copies:
        if copy.name in found:
            for parent in (ancestors(copy, copies) or _back_to_full(copy, copies))[1:]:
                needed.setdefault(parent.name, f"needed by {copy.name}")
    return needed


def _back_to_full(copy: Copy, copies: Sequence[Copy]) -> list[Copy]:
    """Return a copy and those that it may need, if a record in its chain is missing.

    Perhaps that record was only unreadable this time.
    """
    older = [one for one in copies if one.name <= copy.name]
    full = next((one.name for one in older if not one.parent), "")
    return [one for one in older if one.name >= full]
