"""Which guests of this node are to be copied, read again or tried out now.

Pure. Called on every node by vmha-backup.timer. The node where a guest runs copies it,
so the schedule moves with the guests, and no node depends on another one. A copy is due
while the last one is too old, not only at one moment: neither a change to summer time
nor a node that was off leaves a copy out.
"""

from __future__ import annotations

import datetime
import time
from itertools import islice
from typing import NamedTuple

from vmha.heartbeat.records.copies import AHEAD_S, newest_verified
from vmha.heartbeat.records.trials import FAILED, last
from vmha.heartbeat.render.model import DAY_H

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from vmha.heartbeat.records.attempts import Attempt
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.records.trials import Trial
    from vmha.heartbeat.render.model import Backup

SLACK_S = 300.0
"""The timer's interval: a copy may be so much early, or its time would drift."""
TRIAL_S = 30 * 86400.0
AGAIN_S = 86400.0
REREAD_S = 7 * 86400.0


class Due(NamedTuple):
    """A guest that is to be copied, and how late it is: 1.0 is all that is allowed."""

    lateness: float
    guest: str


def due(
    guests: Mapping[str, Backup],
    copies: Mapping[str, Sequence[Copy]],
    failed: Mapping[str, Attempt],
    now_s: float,
) -> list[str]:
    """Return the guests to copy now, the most overdue one first.

    After the loss of a node many guests need a full copy at once. They are copied one
    after the other, and the age of each, as a part of what is allowed, decides who is
    next. A copy that cannot be restored, or is from the future, does not count.
    """
    found = []
    for guest, backup in guests.items():
        newest = newest_verified(copies.get(guest, ()), now_s)
        age_s = now_s - newest.at_s if newest else now_s
        is_tried = guest in failed and not failed[guest].is_over(now_s)
        if not is_tried and _is_outdated(backup, newest, now_s):
            found.append(Due(age_s / backup.allowed_age_s, guest))
    return [one.guest for one in sorted(found, key=lambda d: (-d.lateness, d.guest))]


def _is_outdated(backup: Backup, newest: Copy | None, now_s: float) -> bool:
    if newest is None:
        return True
    if not backup.at:
        return now_s - newest.at_s >= 3600 * backup.every_h - SLACK_S
    days = max(1, backup.interval_h // DAY_H)
    past = (at_s for at_s in _times_backwards(backup, now_s) if at_s <= now_s)
    return newest.at_s < next(islice(past, days - 1, None))


def _times_backwards(backup: Backup, now_s: float) -> Iterator[float]:
    """Yield each day's time of ``at``, and its repetitions within 24 hours.

    The latest comes first. A time that the change to summer time skips is an hour
    later, and one that exists twice counts the first time (PEP 495).
    """
    hour, minute = map(int, backup.at.split(":"))
    today = datetime.date(*time.localtime(now_s)[:3])
    first = datetime.datetime.combine(today, datetime.time(hour, minute))
    while True:
        for hours in reversed(range(0, DAY_H, backup.every_h)):
            yield (first + datetime.timedelta(hours=hours)).timestamp()
        first -= datetime.timedelta(days=1)


def is_due_for_reading(copy: Copy, runs_here: bool, now_s: float) -> bool:
    """Return whether this node is to read a copy again now.

    The guest's node does it each week. Any node does it two days later, so that the
    copies of a stopped guest are read, too.
    """
    age_s = abs(now_s - (copy.verified_s or copy.at_s))
    return age_s >= REREAD_S + (0 if runs_here else 2 * AGAIN_S)


def due_for_trial(
    guests: Iterable[str], trials: Mapping[str, Sequence[Trial]], now_s: float
) -> list[str]:
    """Return the guests whose restore is to be tried now, the most overdue one first.

    Each once a month, and a day after a failure. ``trials`` has the newest first.
    """
    found = []
    for guest in guests:
        known = [one for one in trials.get(guest, ()) if one.at_s <= now_s + AHEAD_S]
        tried_s = max((trial.at_s for trial in known), default=0.0)
        done = last(known)
        proven_s = done.at_s if done and done.outcome != FAILED else 0.0
        if now_s - proven_s >= TRIAL_S and now_s - tried_s >= AGAIN_S:
            found.append(Due(now_s - proven_s, guest))
    return [one.guest for one in sorted(found, reverse=True)]
