"""How far each guest's replica is behind: the one verdict that all views show.

The receiver's records are the only source. ``site.survey`` reads them at both
sites, and notes them on this node. Readers of the notes wait for no storage and no
line. A note keeps ageing, so whatever fails makes a replica look older.
"""

from __future__ import annotations

import math
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.files import name_for, write_atomically
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import Ownership
from vmha.heartbeat.records import trials
from vmha.heartbeat.records.replicas import UNSENT, Age, Pairing, aged
from vmha.heartbeat.render import replica
from vmha.heartbeat.render.model import Replication
from vmha.heartbeat.text.durations import at_most, duration
from vmha.heartbeat.text.record import Record

CURRENT, LATE, MISSING, UNKNOWN = "current", "late", "missing", "unknown"
CONTESTED, UNBOOTABLE = "contested", "drill-failed"
UNOWNED = "unowned"
STATES = (CONTESTED, UNOWNED, MISSING, LATE, UNKNOWN, UNBOOTABLE, CURRENT)
FAILURES = "failures"
SILENT_S = 600.0
"""Notes that are older come from a node that does not look any more."""
UNWATCHED = "this node has not looked at it lately: systemctl status vmha-ledger.timer"


class Summary(NamedTuple):
    """A replica, with ages instead of times; ``age_s`` is None without a moment.

    ``problem`` says why it cannot be judged. ``lacks`` are its networks that the
    answering node does not have.
    """

    age_s: float | None = None
    allowed_s: int = Replication("").allowed_lag_s
    drill: str = ""
    drill_age_s: float = 0.0
    problem: str = ""
    lacks: tuple[str, ...] = ()
    uuid: str = ""


class Inventory(NamedTuple):
    """A site's folder by guest: replicas, failed transfers, paths of unsent data.

    ``uuids`` are those of the guests that the site sends, as far as they are known.
    ``away`` has its records of the guests that it leaves to the other site.
    """

    replicas: Mapping[str, Summary] = {}
    unreadable: tuple[str, ...] = ()
    failures: Mapping[str, str] = {}
    unsent: Mapping[str, tuple[str, ...]] = {}
    uuids: Mapping[str, str] = {}
    away: Mapping[str, Ownership] = {}


class Sighting(NamedTuple):
    """The last inventory that was read, its age, and why there is no newer one."""

    inventory: Inventory = Inventory()
    age: Age | None = None
    problem: str = ""


class Folders(NamedTuple):
    """The two folders of a pairing."""

    here: Sighting = Sighting()
    there: Sighting = Sighting()


class Failure(NamedTuple):
    """Why the last transfer of a guest has failed."""

    guest: str
    reason: str
    uuid: str = ""


Notes = Mapping[str, Folders]
"""What this node has seen, by the other site's name."""
FORMAT = Record("notes on replicas", dict[str, Folders])
INVENTORY = Record("list of replicas", Inventory)
FAILURE = Record("failed transfer", Failure)


def path() -> Path:
    """Return the file with this node's notes."""
    return Path(os.environ.get("VMHA_SITES", "/var/lib/vmha"), "replicas.json")


def read() -> Notes:
    """Return the notes of this node, empty ones if there are none."""
    return FORMAT.cached(path()) or {}


def note_failure(paired: Pairing, guest: str, reason: str, uuid: str = "") -> None:
    """Tell all nodes why a transfer has failed; "" after a success."""
    file = paired.root / FAILURES / f"{name_for(guest)}.json"
    with suppress(OSError):  # the lag grows all the same
        if reason:
            file.parent.mkdir(mode=0o700, exist_ok=True)
            write_atomically(str(file), FAILURE.text(Failure(guest, reason, uuid)))
        else:
            file.unlink()


class Lag(NamedTuple):
    """A guest's replica, which is at the other ``site`` unless it ``is_here``.

    ``lag_s`` is an upper bound, None if no moment is known. ``why`` has the cause of
    the state or the next step. ``drill_age_s`` counts only with a ``drill``.
    """

    guest: str
    site: str
    is_here: bool
    state: str
    lag_s: float | None = None
    allowed_s: int = Summary().allowed_s
    why: str = ""
    drill: str = ""
    drill_age_s: float = 0.0
    lacks: tuple[str, ...] = ()
    unsent: tuple[str, ...] = ()

    @property
    def is_current(self) -> bool:
        """Whether the replica is known to protect the guest."""
        return self.state == CURRENT

    @property
    def place(self) -> str:
        """Where the replica is."""
        return f"here, from {self.site}" if self.is_here else f"at {self.site}"

    @property
    def behind(self) -> str:
        """The lag in words."""
        if self.lag_s is None:
            return "no copy yet" if self.state == MISSING else "lag unknown"
        allowed = duration(self.allowed_s, exact=True)
        return f"{at_most(self.lag_s)} behind (RPO {allowed})"

    @property
    def drilled(self) -> str:
        """The last drill in words."""
        if not self.drill:
            return "no drill known" if self.lag_s is None else "no drill yet"
        outcome = "failed" if self.drill == trials.FAILED else "booted"
        return f"{outcome} in a drill {duration(math.ceil(self.drill_age_s))} ago"

    @property
    def unmapped(self) -> str:
        """The missing networks in words, or ""."""
        if not self.lacks:
            return ""
        site = "this site" if self.is_here else self.site
        return f"a node of {site} has no bridge or network {', '.join(self.lacks)}"

    @property
    def kept(self) -> str:
        """The unsent data in words, or ""."""
        if not self.unsent:
            return ""
        return f"changes that never reached {self.site} are in {', '.join(self.unsent)}"

    @property
    def text(self) -> str:
        """The place, the lag and the cause in words."""
        text = f"replica {self.place}: {self.behind}"
        if self.why:
            text += f"; {self.why}"
        return text

    def as_json(self) -> dict[str, object]:
        """Return it for programs; docs/reference/replicas.md describes it."""
        labels = {"place": self.place, "behind": self.behind, "drilled": self.drilled}
        return {**self._asdict(), "labels": labels}


VERDICTS = Record("lags of a node", tuple[Lag, ...])


def of(cib: Configuration, notes: Notes, now: Age | None = None) -> tuple[Lag, ...]:
    """Return every guest that has a replica at either site, or is meant to have one."""
    wanted = replica.replicated(cib)
    lags = {}
    for site, folders in notes.items():
        for guest, summary in folders.here.inventory.replicas.items():
            if summary.age_s is not None or summary.problem:
                lags[guest, site] = Lag(guest, site, True, "")
    lags |= {(g, how.site): Lag(g, how.site, False, "") for g, how in wanted.items()}
    for guest in ownership.guests(cib):
        try:
            record = ownership.of(cib, guest)
        except BadRecord as error:
            for key in [key for key in lags if key[0] == guest]:
                lags[key] = lags[key]._replace(state=UNKNOWN, why=str(error))
            continue
        if record:
            lag = Lag(guest, record.peer, not record.is_ours, "")
            if record.is_contested:
                why = ownership.contest(guest, record)
                lag = lag._replace(state=CONTESTED, why=why)
            elif record.is_claimed:
                lag = lag._replace(state=UNKNOWN, why=ownership.why_held(cib, guest))
            elif ownership.is_away(cib, guest):
                lag = _of_hand_over(lag, record, notes.get(record.peer, Folders()))
            lags[guest, record.peer] = lag
    return tuple(
        _judged(lag, notes.get(site, Folders()), wanted.get(guest), now or aged(0.0))
        for (guest, site), lag in sorted(lags.items())
    )


def _of_hand_over(lag: Lag, ours: Ownership, folders: Folders) -> Lag:
    """Give a state to a guest that one site has given up, and the other has not taken.

    Before any move the peer leaves the guest to this site. So its answer counts only if
    it was noted together with this site's present record.
    """
    here, there = folders
    theirs = there.inventory.away.get(lag.guest)
    newer = max(ours, theirs or ours, key=lambda one: (one.epoch, one.is_unilateral))
    if not newer.is_unilateral:  # it was taken, whatever a node with an old CIB answers
        return lag
    if there.problem:
        why = f"it was handed over, and no site is known to run it: {there.problem}"
        return lag._replace(state=UNKNOWN, why=why.rstrip("."))
    if here.inventory.away.get(lag.guest) != ours:
        return lag
    if theirs is None:
        if lag.guest in there.inventory.replicas:  # it stays listed once it is taken
            return lag
        why = (
            f"it was handed over, but site {ours.peer} has no replica of it: vmha site "
            f"failover {lag.guest} --dry-run says whether it can start here"
        )
        return lag._replace(state=UNKNOWN, why=why)
    if theirs.is_claimed:
        where = f"site {ours.peer}"
    elif ours.is_unilateral and theirs.is_unilateral:
        where = "the site whose disks you want to keep"
    elif newer is ours:
        where = _taker(lag.guest, ours, here.inventory, there.inventory)
    else:
        where = _taker(lag.guest, theirs, there.inventory, here.inventory)
    why = (
        "neither site owns the guest, so it cannot run: unless a move or a failover is "
        f"under way, run vmha site failover {lag.guest} at {where}"
    )
    return lag._replace(state=UNOWNED, why=why)


def _taker(guest: str, given: Ownership, giver: Inventory, taker: Inventory) -> str:
    """Say which site should take a guest that one of them has given up."""
    summary = taker.replicas.get(guest, Summary())
    if summary.problem:
        return (
            f"the site that gave it up, because the replica at {given.site} has a "
            f"problem: {summary.problem.rstrip('.')}"
        )
    # Copies of earlier epochs are kept too, but no failover brings their changes back.
    is_kept = any(
        f"{os.path.basename(folder)}-".startswith(f"{UNSENT}{given.epoch}-")
        for folder in giver.unsent.get(guest, ())
    )
    where = f"site {given.site}"
    if given.has_unsent or is_kept:
        where += ", or at the other one to keep the changes that it never sent"
    return where


def _judged(lag: Lag, folders: Folders, how: Replication | None, now: Age) -> Lag:
    keeper, sender = folders if lag.is_here else folders[::-1]
    passed_s = keeper.age.now_s(now) if keeper.age else math.inf
    unlisted = Summary(problem="; ".join(keeper.inventory.unreadable[:1]))
    summary = keeper.inventory.replicas.get(lag.guest, unlisted)
    uuid = sender.inventory.uuids.get(lag.guest)
    stranger = ""
    if uuid and summary.uuid and uuid != summary.uuid:
        stranger = (
            f"the replica with that name is of another guest, {summary.uuid}: if that "
            f"one is gone, run vmha site forget {lag.guest} at the replica's site"
        )
        summary = Summary(allowed_s=summary.allowed_s)
    lag = lag._replace(
        allowed_s=how.allowed_lag_s if how else summary.allowed_s,
        lacks=summary.lacks,
        unsent=folders.here.inventory.unsent.get(lag.guest, ()),
    )
    if math.isfinite(passed_s) and summary.age_s is not None:
        lag = lag._replace(
            lag_s=summary.age_s + passed_s,
            drill=summary.drill,
            drill_age_s=summary.drill_age_s + passed_s,
        )
    if lag.state:
        return lag
    if keeper.problem:
        unseen = keeper.problem
    elif passed_s > SILENT_S:
        unseen = UNWATCHED
    else:
        unseen = summary.problem
    failure = sender.inventory.failures.get(lag.guest, "")
    cause = sender.problem or (failure and f"the last transfer failed: {failure}")
    state, why = _state(lag, unseen, stranger or cause)
    return lag._replace(state=state, why=why.rstrip("."))


def _state(lag: Lag, unseen: str, cause: str) -> tuple[str, str]:
    """``unseen`` says why the replica cannot be read, ``cause`` why nothing arrives."""
    where = f" at {lag.site}" if lag.is_here else ""
    remedy = f"vmha site send GUEST{where} sends it now, or says why it cannot"
    if lag.lag_s is not None and lag.lag_s > lag.allowed_s:
        return LATE, unseen or cause or remedy
    if unseen:
        return UNKNOWN, unseen
    if lag.lag_s is None:
        return MISSING, cause or remedy
    if lag.drill == trials.FAILED:
        where = "" if lag.is_here else f" at {lag.site}"
        return UNBOOTABLE, f"its last drill failed: vmha site drill GUEST{where}"
    return CURRENT, cause
