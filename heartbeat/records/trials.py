"""The history of restore drills: which copy was booted when, and what came of it.

Written by ``vmha backup drill``, read by its schedule and by the report. It is a file
in the guest's folder of copies, one line of JSON for each drill, and outlives the copy.

Version 1 skips a line with a key that it does not know. So the owners of all drills are
in a line of their own. That is the last one, because version 1 trims from the top.
"""

from __future__ import annotations

import fcntl
import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from vmha.agents.protocol import vfs
from vmha.agents.protocol.files import write_atomically
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster.locks import lock_on_storage
from vmha.heartbeat.records import copies
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.records.copies import Copy, Owner

FILE, LOCK = "trials.json", ".trials.lock"
OWNERS = "owners"
DEPTH = 2
MOST = 60  # are kept of each guest: monthly ones for five years

PASSED = "passed"
UNCONFIRMED = "unconfirmed"  # it ran, but nothing in it could say that it is well
FAILED = "failed"
POSTPONED = "postponed"  # the node had no room for it, or needed the room meanwhile


class Trial(NamedTuple):
    """One drill; ``text`` says what was seen, or why it failed or was postponed.

    ``cluster`` and ``uuid`` say whose it is; version 1 has neither.
    """

    guest: str
    copy: str
    at_s: float
    node: str
    outcome: str
    text: str
    took_s: float = 0.0
    cluster: str = ""
    uuid: str = ""


class Owners(NamedTuple):
    """The line with the cluster and the UUID of each drill."""

    owners: Mapping[str, tuple[str, str]]


FORMAT = Record("restore drill", Trial, remedy="delete that line")
OWNERS_FORMAT = Record("owners of restore drills", Owners, remedy=FORMAT.remedy)


class History:
    """One file: each line with its drill, None if it is ``unreadable``.

    ``owners`` is the JSON of the line of owners, which is not among the ``entries``.
    """

    def __init__(self, text: str, path: Path | str) -> None:
        self.unreadable: list[BadRecord] = []
        self.owners: dict[str, Any] = {}
        self.entries: list[tuple[str, Trial | None]] = []
        owners: dict[str, tuple[str, str]] = {}
        for number, line in enumerate(text.strip("\n").split("\n"), 1):
            if not line.strip():
                continue
            where = f"line {number} of {path}"
            try:
                raw = FORMAT.parse(line, where)
                if isinstance(raw, dict) and OWNERS in raw and "guest" not in raw:
                    owners.update(OWNERS_FORMAT.of(raw, where).owners)
                    self.owners.update(raw)
                else:
                    drill = FORMAT.of(raw, where)
                    self.entries.append((_line(raw), drill))
            except BadRecord as error:
                self.unreadable.append(error)
                self.entries.append((line, None))
        for index, (line, trial) in enumerate(self.entries):
            if trial and _key(trial) in owners:
                cluster, uuid = owners[_key(trial)]
                self.entries[index] = line, trial._replace(cluster=cluster, uuid=uuid)

    @property
    def trials(self) -> list[Trial]:
        """The drills, the newest first."""
        drills = [trial for _, trial in self.entries if trial]
        return sorted(drills, key=lambda trial: trial.at_s, reverse=True)


def read(
    folder: str, deadline: Deadline, guest: str = "", through: Sequence[str] = ()
) -> tuple[dict[str, list[Trial]], dict[str, list[BadRecord]]]:
    """Return the drills of each guest, or of one, the newest first.

    Arguments, errors and the second result are those of ``copies.survey``.
    """
    drills: dict[str, list[Trial]] = {}
    unreadable = {}
    texts = copies.texts(folder, FILE, DEPTH, deadline, guest, through)
    for path, text in texts.items():
        history = History(text, path)
        own = Path(path).parent.name
        unreadable[own] = history.unreadable
        for trial in history.trials:
            drills.setdefault(trial.guest, []).append(trial)
    for trials in drills.values():
        trials.sort(key=lambda trial: trial.at_s, reverse=True)
    return drills, unreadable


def _key(trial: Trial) -> str:
    return f"{trial.guest} {trial.copy} {trial.node} {float(trial.at_s)}"


def _line(pairs: Mapping[str, object]) -> str:
    return json.dumps({n: v for n, v in pairs.items() if n not in ("cluster", "uuid")})


def own(trials: Iterable[Trial], owner: Owner, every: Sequence[Copy]) -> list[Trial]:
    """Return the drills of a guest; ``every`` has its own and the foreign copies.

    Where there are foreign copies, a drill of version 1 counts only with its copy.
    """
    names = {copy.name for copy in every if owner.owns(copy)}
    return [
        one
        for one in trials
        if (one.cluster, one.uuid) == owner
        or (not one.cluster and (one.copy in names or len(names) == len(every)))
    ]


def last(trials: Iterable[Trial]) -> Trial | None:
    """Return the newest drill that took place; ``trials`` has the newest first."""
    return next((one for one in trials if one.outcome != POSTPONED), None)


def add(folder: Path, trial: Trial) -> None:
    """Add a drill to the history in a guest's folder; raises OSError.

    Lines that cannot be read stay.
    """
    path = folder / FILE
    with (folder / LOCK).open("ab") as lock:  # another cluster may use the folder
        lock_on_storage(lock, fcntl.LOCK_EX)
        text = path.read_text("utf-8", "backslashreplace") if vfs.exists(path) else ""
        history = History(text, path)
        entries = [*history.entries, (_line(trial._asdict()), trial)]
        whose = ((trial.cluster, trial.uuid), ("", ""))
        found = [one for _, one in entries if one and one.guest == trial.guest]
        earlier = [one for one in found[:-1] if (one.cluster, one.uuid) in whose]
        old = sorted(earlier, key=lambda one: one.at_s)[: 1 - MOST]
        lines = [line for line, one in entries[:-1] if one not in old]
        lines.append(entries[-1][0])
        kept = [trial, *(one for _, one in entries if one and one not in old)]
        if owners := {
            _key(one): (one.cluster, one.uuid) for one in kept if one.cluster
        }:
            lines.append(json.dumps({**history.owners, OWNERS: owners}))
        write_atomically(str(path), "".join(f"{line}\n" for line in lines))
