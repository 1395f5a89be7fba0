"""How old the newest restorable copy of each guest is: the RPO clock.

The folder of copies may hang, so only ``look`` touches it: each minute for
vmha-ledger.timer, and after each backup on this node. It notes here what it has seen.
Status, check, report and metrics read the notes, which never takes long. Off-site
copies have a clock of their own.
"""

from __future__ import annotations

import os
import shlex
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, write_atomically
from vmha.heartbeat.cluster.ownership import is_away
from vmha.heartbeat.records import copies, trials
from vmha.heartbeat.render.backup import backed_up, invalid
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.records.copies import Copy, Owner
    from vmha.heartbeat.render.model import Backup

NOTES = "/var/lib/vmha/copies.json"
LOCKS = "/run/vmha"
FLOCK, STAT = "/usr/bin/flock", "/usr/bin/stat"
FSTAB, MOUNTS = "/etc/fstab", "/proc/self/mounts"
AGAIN_S = 290.0
"""The folders are read each five minutes, or as soon as somebody uses a new one."""
MOUNT_S = 10.0
SILENT_S = 1800.0
"""Notes that are older come from a node that does not look any more."""


class Newest(NamedTuple):
    """The moments of a guest's newest restorable copies, 0.0 for none.

    ``verified_s`` is when the one in the folder was verified. ``damaged`` counts the
    damaged ones, including those with an ``unreadable`` record. ``sending_s`` is how
    long a transfer off site took lately. ``drill`` is the outcome of the last restore
    drill, which was at ``drill_s``.

    Only the copies of ``owner`` count, which is "" in notes of version 1; ``foreign``
    counts the others. ``is_unknown``: the node could not read the guest's definition.
    ``bad_records`` has a sentence for each copy or drill that cannot be read.
    """

    at_s: float = 0.0
    verified_s: float = 0.0
    offsite_at_s: float = 0.0
    damaged: int = 0
    sending_s: float = 0.0
    drill_s: float = 0.0
    drill: str = ""
    owner: str = ""
    foreign: int = 0
    is_unknown: bool = False
    unreadable: int = 0
    bad_records: tuple[str, ...] = ()

    def with_unreadable(self, count: int, sentences: Iterable[str]) -> Newest:
        """Return it with so many unreadable copies, and ``bad_records``."""
        return self._replace(
            damaged=self.damaged + count, unreadable=count, bad_records=tuple(sentences)
        )


class Place(NamedTuple):
    """A folder of copies: when this node could last read it, and why it cannot now.

    ``guests`` is what there was.
    """

    read_s: float = 0.0
    tried_s: float = 0.0
    problem: str = ""
    guests: Mapping[str, Newest] = {}


Notes = Mapping[str, Place]
"""What this node has seen, by folder."""
FORMAT = Record("notes on backups", dict[str, Place])


def read(path: str = NOTES) -> Notes:
    """Return the notes of this node, empty ones if there are none."""
    return FORMAT.cached(path) or {}


def is_due(folders: Iterable[str], notes: Notes, now_s: float) -> bool:
    """Return whether one of the folders is to be read again."""
    tried = [notes.get(folder, Place()).tried_s for folder in folders]
    return any(not 0 <= now_s - tried_s < AGAIN_S for tried_s in tried)


def look(
    folders: Iterable[str],
    owners: Mapping[str, Owner],
    limit_s: float,
    path: str = NOTES,
) -> Notes:
    """Read the folders, and note what is there; raises OSError if that fails.

    Each folder may take ``limit_s``. What was known of one that cannot be read stays.
    """
    before = read(path)
    now_s = time.time()
    notes = dict(before)
    for folder in sorted(set(folders)):
        known = before.get(folder, Place())
        deadline = Deadline(limit_s)
        try:
            _check_mount(folder, deadline)
            found, unreadable = copies.survey(folder, deadline, through=once(folder))
            drills, bad_drills = trials.read(folder, deadline, through=once(folder))
        except AgentError as error:
            notes[folder] = known._replace(tried_s=now_s, problem=str(error))
            continue
        guests = {}
        for guest, owner in owners.items():
            every = found.get(guest, [])
            bad = unreadable.get(name_for(guest), [])
            count = len(bad)
            bad = [*bad, *bad_drills.get(name_for(guest), ())]
            if not (every or bad):
                continue
            one = newest(every, owner, known.guests.get(guest, Newest()), now_s)
            if last := trials.last(trials.own(drills.get(guest, ()), owner, every)):
                one = one._replace(drill_s=last.at_s, drill=last.outcome)
            guests[guest] = one.with_unreadable(count, sorted(map(str, bad)))
        notes[folder] = Place(now_s, now_s, "", guests)
    _write(notes, path)
    return notes


def note(
    folder: str, guest: str, owner: Owner, found: Sequence[Copy], path: str = NOTES
) -> None:
    """Note the copies of one guest, as they are after a backup; raises OSError."""
    notes = read(path)
    now_s = time.time()
    place = notes.get(folder)
    if place is not None:  # else the next look is due
        before = place.guests.get(guest, Newest())
        one = newest(found, owner, before, now_s)
        one = one.with_unreadable(before.unreadable, before.bad_records)
        place = place._replace(guests={**place.guests, guest: one}, problem="")
        _write({**notes, folder: place}, path)


def _write(notes: Notes, path: str) -> None:
    os.makedirs(os.path.dirname(path), mode=0o755, exist_ok=True)
    write_atomically(path, FORMAT.text(dict(notes)), 0o644)


def once(folder: str) -> list[str]:
    """Return the words that keep a second reader away while one hangs in the kernel.

    Such a process cannot be killed, and there must not be one more each minute.
    """
    os.makedirs(LOCKS, mode=0o755, exist_ok=True)
    lock = os.path.join(LOCKS, f"copies-{name_for(folder)}.lock")
    return [FLOCK, "--wait", "5", lock]


def _check_mount(folder: str, deadline: Deadline) -> None:
    """Raise Refused if the shared storage is not mounted at the folder."""
    check_declared_mounts(folder)
    words = [*once(folder), STAT, "-L", "--format=%d", "--", folder]
    answer = copies.ask(folder, words, deadline.part(MOUNT_S))
    if answer.exit_code != 0:
        said = answer.stderr.rpartition(": ")[2] or "an earlier look at it still hangs"
        raise Refused(f"{folder} cannot be read: {said}")
    if answer.stdout.strip() == str(os.stat("/").st_dev):
        raise Refused(f"{folder} is not mounted: it is on the root file system")


def check_declared_mounts(folder: str) -> None:
    """Raise Refused if a folder is below a mount of /etc/fstab that is missing now.

    Copies would fill a disk of this node. The folder itself is not touched.
    """
    texts = []
    for path in (FSTAB, MOUNTS):
        try:
            texts.append(Path(path).read_text("utf-8", "surrogateescape"))
        except OSError:
            return
    missing = missing_mount(folder, *texts)
    if missing:
        remedy = f"mount {shlex.quote(missing)}"
        raise Refused(f"{folder} is not mounted on this node: {remedy}")


def missing_mount(folder: str, fstab: str, mounts: str) -> str:
    """Return the declared mount point that a folder needs and lacks, "" for none; pure.

    Both texts are in the form of fstab(5).
    """
    declared, mounted = (
        {one.split()[1].rstrip("/") for one in text.splitlines() if _is_mount(one)}
        for text in (fstab, mounts)
    )
    path = f"{os.path.normpath(folder)}/".replace(" ", "\\040")
    needed = [one for one in declared if path.startswith(f"{one}/")]
    return max((one for one in needed if one not in mounted), key=len, default="")


def _is_mount(line: str) -> bool:
    return not line.lstrip().startswith("#") and len(line.split()) > 1


def newest(every: Sequence[Copy], owner: Owner, before: Newest, now_s: float) -> Newest:
    """Return the newest of a guest's own copies; pure.

    Off site there may be newer ones than those that are left here.
    """
    if owner.uuid is None:
        return Newest(is_unknown=True)
    found = [one for one in every if owner.owns(one)]
    foreign = len(every) - len(found)
    until_s = now_s + copies.AHEAD_S
    is_same = before.owner == str(owner) if before.owner else not foreign
    before = before if is_same else Newest()
    last = copies.newest_verified(found, now_s)
    sent = [one for one in found if one.offsite_s and one.at_s <= until_s]
    far = [before.offsite_at_s, *(one.at_s for one in sent)]
    times = [one.sending_s for one in sorted(sent, key=lambda c: c.name)[-5:]]
    return Newest(
        last.at_s if last else 0.0,
        last.verified_s if last else 0.0,
        max((at_s for at_s in far if at_s <= until_s), default=0.0),
        sum(1 for one in found if one.damage),
        sum(times) / len(times) if times else 0.0,
        before.drill_s,
        before.drill,
        str(owner),
        foreign,
    )


class Protection(NamedTuple):
    """One guest: how it is backed up, and its newest copies as far as is known.

    ``invalid`` are its settings that cannot be read, as NAME=VALUE.
    """

    guest: str
    backup: Backup
    newest: Newest = Newest()
    place: Place = Place()
    invalid: tuple[str, ...] = ()

    def age_s(self, now_s: float) -> float | None:
        """Return the age of the newest verified copy, None if there is none."""
        return max(0.0, now_s - self.newest.at_s) if self.newest.at_s else None

    def as_json(self, now_s: float) -> dict[str, object]:
        """Return it for programs; docs/reference/doctor.md describes it."""
        return {
            "guest": self.guest,
            "at_s": self.newest.at_s or None,
            "allowed_age_s": self.backup.allowed_age_s,
            "is_late": self.is_late(now_s),
            "offsite_at_s": self.newest.offsite_at_s or None,
            "is_late_offsite": self.is_late_offsite(now_s),
            "damaged": self.newest.damaged,
            "unread": self.place.problem,
            "foreign": self.newest.foreign,
            "is_owner_unknown": self.newest.is_unknown,
            "invalid": list(self.invalid),
        }

    def is_well(self, now_s: float) -> bool:
        """Return whether nothing about the guest's copies asks for somebody."""
        is_old = self.is_late(now_s) or self.is_late_offsite(now_s)
        return not (
            is_old or self.is_unread(now_s) or self.newest.damaged or self.invalid
        )

    def is_late(self, now_s: float) -> bool:
        """Return whether that is too old, or there is none."""
        age_s = self.age_s(now_s)
        return age_s is None or age_s > self.backup.allowed_age_s

    def is_unread(self, now_s: float) -> bool:
        """Return whether the folder cannot be read now, or nobody has looked lately."""
        return bool(self.place.problem) or now_s - self.place.tried_s > SILENT_S

    def is_late_offsite(self, now_s: float) -> bool:
        """Return whether the newest off-site copy is too old, if there is to be one."""
        is_old = now_s - self.newest.offsite_at_s > self.allowed_offsite_s
        return bool(self.backup.offsite_file) and is_old

    @property
    def allowed_offsite_s(self) -> float:
        """Return how old that may be: one interval more, as it follows the one here."""
        return self.backup.allowed_age_s + 3600 * self.backup.interval_h


def of(cib: Configuration, notes: Notes) -> tuple[Protection, ...]:
    """Return every guest that is backed up, unless another site owns it; pure."""
    found = []
    for guest, backup in backed_up(cib).items():
        if is_away(cib, guest):
            continue
        place = notes.get(backup.folder, Place())
        one = place.guests.get(guest, Newest())
        found.append(Protection(guest, backup, one, place, invalid(cib.meta(guest))))
    return tuple(found)
