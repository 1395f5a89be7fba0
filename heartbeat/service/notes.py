"""What a member remembers of each service between two looks, until it reboots.

An observation waits here while Pacemaker is busy, and keeps its time.
"""

from __future__ import annotations

import os
from typing import NamedTuple

from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.services import ANSWERS, Observation, Run
from vmha.heartbeat.text.record import Record

PATH = "/run/vmha/services.json"
GAP_S = 90.0  # between two looks: the timer has stopped, or the clock has jumped


class Note(NamedTuple):
    """``observation`` is to be published. Times are 0 for "not now"."""

    observation: Observation
    run: str = ""
    looked_s: float = 0.0
    missed_s: float = 0.0  # the first of the probes in a row without an answer
    waiting_s: float = 0.0  # since then it is silent, and nothing holds the guest
    has_booted: bool = False  # it has answered since the guest's last start


NOTES = Record("notes on services", dict[str, Note])


def load() -> dict[str, Note]:
    """Return the notes by guest; without them all waits begin again."""
    return NOTES.cached(PATH) or {}


def save(notes: dict[str, Note]) -> None:
    """Replace the notes; raises OSError."""
    os.makedirs(os.path.dirname(PATH), exist_ok=True)
    write_atomically(PATH, NOTES.text(notes), 0o600)


def continued(note: Note, run: Run, now_s: float) -> Note:
    """Return a note without what a new run or a gap has outdated. Pure."""
    if not 0 <= now_s - note.looked_s <= GAP_S:
        has_booted = note.has_booted and note.run == run.id
    elif note.run != run.id:
        has_booted = note.has_booted and not run.is_boot
    else:
        return note._replace(looked_s=now_s)
    return Note(note.observation, run.id, now_s, has_booted=has_booted)


def probed(note: Note, result: str, address: str, gateway: str, is_host: bool) -> Note:
    """Return a note with a new result. One miss alone is not published. Pure."""
    before = note.observation
    reached = before.reached
    if result == ANSWERS:
        note = note._replace(missed_s=0.0, has_booted=True)
        reached = (reached or services.LOCALLY) if is_host else services.REMOTELY
    elif not note.missed_s:
        return note._replace(missed_s=note.looked_s)
    after = before._replace(
        run=note.run, result=result, address=address, gateway=gateway, reached=reached
    )
    has_ceased = before.result == ANSWERS and result != ANSWERS
    if before.run != after.run or has_ceased:
        after = after._replace(since_s=int(note.missed_s or note.looked_s))
    elif before.result != result and not (before.is_silent and after.is_silent):
        after = after._replace(since_s=int(note.looked_s))
    return note._replace(observation=after)
