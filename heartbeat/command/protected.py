"""Sentences about backups that are missing, too old or damaged, for ``vmha status``.

Pure. Guests with the same problem share a sentence: there may be hundreds.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.records.protection import Protection


def problems(guests: Sequence[Protection], now_s: float) -> Iterator[str]:
    """Yield what asks for somebody, the gravest first."""
    yield from _unread(guests, now_s)
    unknown = [one.guest for one in guests if one.newest.is_unknown]
    if unknown:
        yield (
            f"This node cannot tell which backups belong to {listed(unknown)}: it "
            "cannot read the definition."
        )
    known = [one for one in guests if one.place.read_s and not one.newest.is_unknown]
    missing = [one.guest for one in known if not one.newest.at_s]
    if missing:
        yield f"No verified backup yet: {listed(missing)}."
    late = {
        one.guest: one.newest.at_s
        for one in known
        if one.newest.at_s and one.is_late(now_s)
    }
    if late:
        yield f"The newest verified backup is too old: {_ages(late, now_s)}."
    far = {o.guest: o.newest.offsite_at_s for o in known if o.is_late_offsite(now_s)}
    if far:
        yield f"The newest off-site backup is too old: {_ages(far, now_s)}."
    damaged = [one.guest for one in known if one.newest.damaged]
    if damaged:
        yield f"Damaged backups: {listed(damaged)}. See vmha backup list {damaged[0]}."
    invalid = [
        f"{one.guest} ({', '.join(one.invalid)})" for one in guests if one.invalid
    ]
    if invalid:
        yield f"No backup expires while a setting is invalid: {listed(invalid)}."


def _unread(guests: Sequence[Protection], now_s: float) -> Iterator[str]:
    """Yield each folder of copies that this node cannot read."""
    places = {one.backup.folder: one for one in guests if one.is_unread(now_s)}
    for folder, one in places.items():
        if one.place.problem:
            yield f"This node cannot read backups: {one.place.problem.rstrip('.')}."
            continue
        since = f" since {moment(one.place.tried_s)}" if one.place.tried_s else " yet"
        yield (
            f"This node has not looked at the backups in {folder}{since}: systemctl "
            "status vmha-ledger.timer."
        )


def _ages(moments: dict[str, float], now_s: float) -> str:
    """Name the guests with the ages of their copies, the oldest first."""
    ages = [
        f"{guest} ({duration(now_s - at_s) if at_s else 'none'})"
        for guest, at_s in sorted(moments.items(), key=lambda pair: pair[1])
    ]
    return listed(ages)
