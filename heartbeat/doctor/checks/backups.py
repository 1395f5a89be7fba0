"""Backups: is there a recent copy, and does it survive what the disks do not?"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.doctor import frozen
from vmha.heartbeat.doctor.check import (
    CIB,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.evidence import Evidence, Reading
from vmha.heartbeat.records import live_restores, protection, trials
from vmha.heartbeat.records.protection import AGAIN_S, Newest, Notes, Place, Protection
from vmha.heartbeat.render.backup import backed_up
from vmha.heartbeat.text.durations import DAY, duration

PART = "copies"
BUSY = 0.9
"""Part of the time in which a node may send copies and still keep its schedule."""


class BackupFacts(NamedTuple):
    """What the nodes say: their notes, and their answers as they are."""

    notes: Mapping[str, Notes]
    answers: Mapping[str, Reading]
    unreadable: Mapping[str, str]


def _seen(evidence: Evidence) -> BackupFacts:
    notes = {}
    unreadable = {}
    answers = dict(evidence.parts(PART))
    for node, part in answers.items():
        places = part.part("places")
        try:
            raw = places.raw if places else {}
            notes[node] = protection.FORMAT.of(raw, "its list of backups")
        except BadRecord as error:
            unreadable[node] = str(error)
    return BackupFacts(notes, answers, unreadable)


def _protected(evidence: Evidence, seen: BackupFacts) -> tuple[Protection, ...]:
    """Return the guests with the newest copies that any node sees."""
    merged: dict[str, Place] = {}
    for notes in seen.notes.values():
        for folder, place in notes.items():
            known = merged.get(folder, Place())
            guests = dict(known.guests)
            for guest, one in place.guests.items():
                guests[guest] = _better(one, guests.get(guest, one))
            last = max(known, place, key=lambda one: one.read_s)
            merged[folder] = last._replace(guests=guests)
    return protection.of(evidence.cib.configuration, merged)


def _better(one: Newest, other: Newest) -> Newest:
    """Return the newer of two nodes' notes; one that knows the owner comes first."""
    worse, best = sorted(
        (one, other), key=lambda n: (bool(n.owner), not n.is_unknown, n)
    )
    if best.owner != worse.owner:
        return best
    return best._replace(
        offsite_at_s=max(best.offsite_at_s, worse.offsite_at_s),
        damaged=max(best.damaged, worse.damaged),
        bad_records=best.bad_records or worse.bad_records,
    )


def _gaps(evidence: Evidence) -> Iterator[Unknown]:
    """Yield the nodes of which nothing is known, if there are backups at all."""
    if evidence.was_asked and backed_up(evidence.cib.configuration):
        for node, why in (*evidence.silent(PART), *_seen(evidence).unreadable.items()):
            yield Unknown(f"node {node}", why)


@check(
    "backup-age",
    "Guest without a recent verified backup",
    Severity.WARNING,
    "Lost or overwritten data can be recovered only from the last backup "
    "that can be restored. Backups that were not verified do not count.",
    "Run vmha backup create GUEST: it makes one now, or says why it cannot.",
    (CIB,),
)
def backup_age(evidence: Evidence) -> Iterator[Finding | Unknown]:
    """Compare the age of the newest verified copy with what is allowed."""
    yield from _gaps(evidence)
    seen = _seen(evidence)
    now_s = time.time()
    for one in _protected(evidence, seen):
        if not one.place.read_s or not one.is_late(now_s):
            continue  # the folder has a finding of its own
        text = "it has no verified backup"
        if one.newest.is_unknown:
            text = "no node can read its definition, and tell which backups are its own"
        elif one.newest.foreign:
            text += "; the backups with its name are of another guest or cluster"
        age_s = one.age_s(now_s)
        if age_s is not None:
            text = f"its newest verified backup is {duration(age_s)} old, and "
            text += f"{duration(one.backup.allowed_age_s, exact=True)} are allowed"
        yield Finding(f"guest {one.guest}", text + _failure(one, seen))


def _failure(one: Protection, seen: BackupFacts) -> str:
    """Return why the last try failed, if it was after the newest copy."""
    last_s = one.newest.at_s
    text = ""
    for node, part in seen.answers.items():
        for guest, failed in part.members("failed"):
            at_s = failed.number("at_s") or 0.0
            if guest == one.guest and at_s > last_s:
                last_s = at_s
                text = f"; the last try on {node} failed: {failed.text('reason')}"
    return text


@check(
    "backup-damaged",
    "Damaged backups",
    Severity.WARNING,
    "A damaged backup, and all that build on it, cannot be restored.",
    "Run vmha backup verify GUEST: if only the storage failed for a while, the backups "
    "are whole again. If not, check that storage. The next backup is a full one; after "
    "it, the folders of the damaged backups may be deleted.",
    (CIB,),
)
def backup_damaged(evidence: Evidence) -> Iterator[Finding | Unknown]:
    """Count what verifications have found, and name records that cannot be read."""
    seen = _seen(evidence)
    for node, part in seen.answers.items():
        for sentence in part.texts("bad_records"):
            yield Unknown(f"node {node}", sentence)
    for one in _protected(evidence, seen):
        for sentence in one.newest.bad_records:
            yield Unknown(f"guest {one.guest}", sentence)
        if one.newest.damaged:
            count = one.newest.damaged
            text = "1 backup is" if count == 1 else f"{count} backups are"
            state = "damaged or unreadable" if one.newest.unreadable else "damaged"
            yield Finding(f"guest {one.guest}", f"{text} {state}")


@check(
    "backup-frozen",
    "Guest that could not be thawed",
    Severity.ERROR,
    "A backup or a snapshot has frozen its file systems, and its guest agent has not "
    "answered since. A frozen guest looks alive and cannot write.",
    "Thaw or restart the guest. vmha tries to thaw it every five minutes, and reports "
    "it until that works.",
    (CIB,),
)
def backup_frozen(evidence: Evidence) -> Iterator[Finding]:
    """Look at what the nodes report in their attributes."""
    for one in frozen.of(evidence.cib):
        yield Finding(f"guest {one.guest}", f"it may be frozen: {one.remedy}")


@check(
    "live-restore",
    "Guest that still runs from its backup",
    Severity.WARNING,
    "Until a live restore has copied all data, the guest needs the storage of its "
    "backup too. It gets no new backups meanwhile.",
    "Keep that storage available, and let the guest run.",
    (CIB,),
)
def live_restore(evidence: Evidence) -> Iterator[Finding]:
    """Look at the marks of the guests."""
    for guest, restore in live_restores.of(evidence.cib.configuration).items():
        if not restore.problem:
            yield Finding(f"guest {guest}", f"it depends on {restore.place}")


@check(
    "live-restore-waits",
    "Live restore that cannot continue",
    Severity.ERROR,
    "The backup is damaged or cannot be read, or the guest's storage is full. The "
    "guest keeps what it has written, but its disks are incomplete.",
    "Fix the cause; vmha status says how. The copy then continues by itself.",
    (CIB,),
)
def live_restore_waits(evidence: Evidence) -> Iterator[Finding]:
    """Look at the problems in those marks."""
    for guest, restore in live_restores.of(evidence.cib.configuration).items():
        if restore.problem:
            yield Finding(f"guest {guest}", restore.problem)


@check(
    "backup-settings",
    "Backup setting that cannot be read",
    Severity.WARNING,
    "vmha cannot know which backups to keep, so it deletes none of this guest, "
    "here or off site. The backup folder fills up.",
    "If the cluster file has this setting, run vmha apply. Otherwise "
    "correct or remove the meta attribute with pcs resource meta. Numbers have no "
    "unit, and a time of day is HH:MM; docs/how-to/backup.md has the names.",
    (CIB,),
)
def backup_settings(evidence: Evidence) -> Iterator[Finding]:
    """Look at the meta attributes of each guest that is backed up."""
    for one in protection.of(evidence.cib.configuration, {}):
        for setting in one.invalid:
            yield Finding(f"guest {one.guest}", f"{setting} is not a valid setting")


@check(
    "backup-drill",
    "Backup that failed its restore drill",
    Severity.WARNING,
    "The guest showed no sign of life when it was booted from its backup.",
    "vmha backup drill --list GUEST shows the reason. Correct it, then run vmha backup "
    "create GUEST and vmha backup drill GUEST.",
    (CIB,),
)
def backup_drill(evidence: Evidence) -> Iterator[Finding]:
    """Look at the outcome of each guest's last drill."""
    for one in _protected(evidence, _seen(evidence)):
        if one.newest.drill == trials.FAILED:
            yield Finding(f"guest {one.guest}", "its last restore drill failed")


@check(
    "backup-folder",
    "Folder of backups missing on a node, or not shared",
    Severity.WARNING,
    "Guests get their backup on the node where they run, and after a failover on "
    "another one. All nodes need the same folder.",
    "Mount the same shared storage there on every node, for example with a line in "
    "/etc/fstab that has the option _netdev. Check it with vmha backup list.",
    (CIB,),
)
def backup_folder(evidence: Evidence) -> Iterator[Finding]:
    """Look at the folders as each node has seen them."""
    seen = _seen(evidence)
    now_s = time.time()
    for one in {o.backup.folder: o for o in _protected(evidence, seen)}.values():
        folder = one.backup.folder
        for node, notes in seen.notes.items():
            place = notes.get(folder, Place())
            if place.problem:
                yield Finding(f"node {node}", place.problem)
            elif one._replace(place=place).is_unread(now_s):
                text = (
                    f"nobody has looked at {folder} lately: vmha-ledger.timer does it"
                )
                yield Finding(f"node {node}", text)
            elif _lacks(place, one.place):
                text = f"{folder} has other backups than on other nodes"
                yield Finding(f"node {node}", text)


def _lacks(place: Place, whole: Place) -> bool:
    """Return whether a copy that others see was there when this node looked, too."""
    return any(
        one.verified_s
        and one.verified_s + 2 * AGAIN_S < place.read_s
        and place.guests.get(guest, Newest()).at_s < one.at_s
        and not place.guests.get(guest, Newest()).is_unknown
        for guest, one in whole.guests.items()
    )


@check(
    "backup-beside-disks",
    "Backups on the same storage as the guest",
    Severity.WARNING,
    "If that storage fails, it takes the guest's disks and their backups.",
    "Keep the backups on another machine, or off site: offsite_file in the cluster "
    "file (docs/how-to/off-site.md).",
    (CIB,),
)
def backup_beside_disks(evidence: Evidence) -> Iterator[Finding]:
    """Compare the servers or devices from which both are mounted.

    It is a hint for guests that have a recent off-site copy.
    """
    seen = _seen(evidence)
    now_s = time.time()
    guests = {one.guest: one for one in _protected(evidence, seen)}
    for guest, node, facts in evidence.hosted():
        one = guests.get(guest)
        part = seen.answers.get(node)
        mounts = part.part("mounts") if part else None
        if one is None or mounts is None:
            continue
        copies = _storage(one.backup.folder, mounts)
        disks = {_storage(path, mounts) for path in facts.texts("shared_disks")}
        if copies and copies in disks:
            is_safe = one.backup.offsite_file and not one.is_late_offsite(now_s)
            text = f"its disks and its backups are both on {copies}"
            severity = Severity.INFO if is_safe else None
            yield Finding(f"guest {guest}", text, severity)


def _storage(path: str, mounts: Reading) -> str:
    """Return the server or device that a path is mounted from, "" if it is not known.

    Several exports of one server (server:/export) fail together.
    """
    points = [p for p in mounts.raw if f"{path}/".startswith(f"{p.rstrip('/')}/")]
    source = mounts.text(max(points, key=len)) if points else ""
    server, colon, _ = source.partition(":/")
    return server if colon else source


@check(
    "backup-offsite",
    "Off-site backups that are missing, too old or too slow",
    Severity.WARNING,
    "After a fire, a theft or an attack only what is off site comes back.",
    "Run vmha backup send GUEST: it sends the newest backup, or says why it cannot. If "
    "bandwidth is short, back up less often (every_h), or send only important guests.",
    (CIB,),
)
def backup_offsite(evidence: Evidence) -> Iterator[Finding]:
    """Look at the age at the far side, at each node's settings, and at the speed."""
    seen = _seen(evidence)
    now_s = time.time()
    guests = [o for o in _protected(evidence, seen) if o.backup.offsite_file]
    for one in guests:
        if (
            one.place.read_s
            and one.is_late_offsite(now_s)
            and not one.newest.is_unknown
        ):
            age_s = now_s - one.newest.offsite_at_s
            text = f"its newest off-site backup is {duration(age_s)} old"
            if not one.newest.offsite_at_s:
                text = "it has no off-site backup"
            yield Finding(f"guest {one.guest}", text)
    for node, part in seen.answers.items():
        settings = part.part("settings")
        if settings is None:
            continue
        for file in sorted(settings.raw):
            if problem := settings.text(file):
                yield Finding(f"node {node}", problem)
    intervals = ((one.newest.sending_s, 3600 * one.backup.interval_h) for one in guests)
    share = sum(sending_s / every_s for sending_s, every_s in intervals)
    nodes = max(1, len(evidence.cib.nodes))
    if share > BUSY * nodes:
        text = (
            f"sending the backups of a day takes {duration(DAY * share / nodes)} on "
            "each node"
        )
        yield Finding("the cluster", text)
