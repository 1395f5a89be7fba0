"""``vmha backup list`` and ``verify``: the copies of guests, and their state.

Called by ``backup``; ``verify --due`` by vmha-verify.service.
"""

from __future__ import annotations

import argparse
import time
from functools import partial

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.backup import schedule
from vmha.heartbeat.backup.create.retention import kept
from vmha.heartbeat.backup.store import in_folders
from vmha.heartbeat.command.tables import Table, show
from vmha.heartbeat.records.copies import AHEAD_S, flaw, newest_verified
from vmha.heartbeat.text.durations import HOUR, duration
from vmha.heartbeat.text.sizes import size
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy
    from vmha.heartbeat.render.model import Backup

ANSWERS_S = 15.0
COLUMNS = ("time", "copy", "size", "file systems", "state", "kept")
FOREIGN = ("time", "cluster", "UUID", "size", "state")


def verify(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Read the guests' copies back; 1 if one is damaged, or a guest has none."""
    found: list[tuple[Copy, str]] = []
    is_failed = False
    known = in_folders(chosen, streams.say) if arguments.due else {}
    for guest in known if arguments.due else chosen:
        store = chosen[guest]
        try:
            if arguments.due:
                read = _due(store, known[guest], streams)
            else:
                read = _all(store, streams)
                is_failed = is_failed or not read or bool(store.unknown)
            every = store.read() if read else []
            is_failed = bool(read and _unreadable(store, every, streams)) or is_failed
        except AgentError as error:
            if len(chosen) == 1:
                raise
            streams.say(f"{guest}: {error}")
            is_failed = True
        else:
            found += [(copy, flaw(copy, every)) for copy in read]
    damaged = [(copy, reason) for copy, reason in found if reason]
    if arguments.json:
        streams.json({"copies": [{**c.as_json(), "flaw": why} for c, why in found]})
    elif found:
        for copy, reason in damaged:
            streams.line(f"{copy.guest}: the copy {copy.name} is damaged: {reason}")
        streams.line(f"{len(found) - len(damaged)} of {len(found)} copies are intact")
    return int(is_failed or bool(damaged))


def _unreadable(store: Store, every: Sequence[Copy], streams: Streams) -> list[str]:
    """Name the copies whose record cannot be read, and return them."""
    reasons = store.unreadable(every)
    for reason in reasons.values():
        streams.say(f"{store.guest}: {reason}")
    return list(reasons)


def _all(store: Store, streams: Streams) -> list[Copy]:
    """Verify the guest's copies; all with its name if its UUID is not known."""
    found = store.read() if store.unknown else store.own()
    if not found:
        streams.say(f"{store.guest}: there is no copy in {store.settings.folder}")
    elif store.unknown:
        streams.say(store.unknown)
    return store.reread_all(found, lambda _: True, streams.progress)


def _due(store: Store, every: Sequence[Copy], streams: Streams) -> list[Copy]:
    from vmha.heartbeat.backup.create.node import runs_here

    here, now_s = runs_here(store.guest), time.time()
    is_due = partial(schedule.is_due_for_reading, runs_here=here, now_s=now_s)
    own = [copy for copy in every if is_due(copy) and store.owner.owns(copy)]
    return store.reread_all(own, is_due, streams.progress)


def listed(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Show the copies; 1 if one is damaged, or the newest verified one is too old."""
    now_s, is_wrong, answer = time.time(), False, {}
    for guest, store in chosen.items():
        every, backup = store.read(ANSWERS_S), store.settings
        own = [copy for copy in every if store.owner.owns(copy)]
        foreign = [copy for copy in every if copy not in own]
        newest = newest_verified(own, now_s)
        age_s = max(0.0, now_s - newest.at_s) if newest else None
        far = [now_s - c.at_s for c in own if c.offsite_s and c.at_s < now_s + AHEAD_S]
        is_late = age_s is None or age_s > backup.allowed_age_s
        is_wrong = is_wrong or is_late or any(copy.damage for copy in own)
        is_wrong = bool(_unreadable(store, every, streams)) or is_wrong
        why = kept(own, backup, now_s)
        if store.invalid:
            why = {copy.name: why.get(copy.name, "invalid setting") for copy in own}
        answer[guest] = {
            "age_s": age_s,
            "allowed_age_s": backup.allowed_age_s,
            "offsite_age_s": min(far, default=None),
            "copies": [
                {**c.as_json(), "kept": why.get(c.name, ""), "flaw": flaw(c, every)}
                for c in own
            ],
            "foreign": [{**c.as_json(), "flaw": flaw(c, every)} for c in foreign],
        }
        if not arguments.json:
            ages = _ages(backup, age_s, min(far, default=None))
            streams.line(f"{guest}: {settings(backup)}; {ages}")
            rows = [
                _row(c, every, why.get(c.name, "is deleted next time")) for c in own
            ]
            show(streams, Table("", COLUMNS, rows, frozenset({"size"})))
            _show_rest(store, foreign, every, streams)
    if arguments.json:
        streams.json({"guests": answer})
    return int(is_wrong)


def _ages(backup: Backup, age_s: float | None, offsite_s: float | None) -> str:
    text = "there is no verified copy"
    if age_s is not None:
        text = f"the newest verified copy is {duration(age_s)} old"
        text += " (too old)" if age_s > backup.allowed_age_s else ""
    if backup.offsite_file:
        text += f"; off site: {'none' if offsite_s is None else duration(offsite_s)}"
    return text


def _show_rest(
    store: Store, foreign: Sequence[Copy], every: Sequence[Copy], streams: Streams
) -> None:
    """Show invalid settings, and the copies that are not the guest's own."""
    if store.invalid:
        streams.line(
            f"No copy expires while this is invalid: {', '.join(store.invalid)}"
        )
    if not foreign:
        return
    other = "of another guest or cluster; they neither count nor expire"
    streams.line(f"Foreign copies ({store.unknown or other}):")
    rows = [
        (
            moment(copy.at_s),
            copy.cluster or "unknown",
            copy.uuid or "none",
            size(copy.size_bytes),
            flaw(copy, every) or "verified",
        )
        for copy in foreign
    ]
    show(streams, Table("", FOREIGN, rows, frozenset({"size"})))


def settings(backup: Backup) -> str:
    """Return how often a guest is copied, and what is kept, as a phrase."""
    counts = (
        (backup.keep_last if backup.keep_last > 1 else 0, "last"),
        (backup.keep_daily, "daily"),
        (backup.keep_weekly, "weekly"),
        (backup.keep_monthly, "monthly"),
    )
    keeps = " + ".join(f"{count} {name}" for count, name in counts if count)
    rpo = duration(backup.allowed_age_s, exact=True)
    return (
        f"every {duration(backup.every_h * HOUR, exact=True)}, keep "
        f"{keeps or 'the last'}, RPO {rpo}"
    )


def content(copy: Copy) -> str:
    """Return what is in a copy, as a phrase."""
    what = f"changes since {copy.parent}" if copy.parent else f"full ({copy.reason})"
    return f"{what}, without {copy.left_out}" if copy.left_out else what


def _row(copy: Copy, every: Sequence[Copy], why: str) -> tuple[str, ...]:
    state = flaw(copy, every) or "verified"
    state += ", off site" if copy.offsite_s else ""
    return (
        moment(copy.at_s),
        content(copy).replace(f" since {copy.parent}", ""),  # the name is too wide
        size(copy.size_bytes),
        "not frozen" if copy.frozen_s is None else f"frozen {duration(copy.frozen_s)}",
        state,
        why,
    )


def summary(copy: Copy) -> str:
    """Return what was copied, as a phrase."""
    frozen = "crash-consistent (not frozen)"
    if copy.frozen_s is not None:
        frozen = f"frozen for {duration(copy.frozen_s)}"
    state = copy.damage or "verified"
    return f"{copy.name}, {content(copy)}, {size(copy.size_bytes)}, {frozen}, {state}"
