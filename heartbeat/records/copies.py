"""The backup copies of guests: what the folder of copies has, and reads it.

Written by ``vmha backup``; read by it, by status, check, report and metrics. One folder
for each guest, in it one for each copy, named after its time. A copy is whole when it
has a record; without one it is being written, or was given up:

    db1/2026-12-17T000000Z/record.json domain.xml vda.qcow2 ...

The folder is on shared storage, which may hang: other programs look into it, within a
time limit.
"""

from __future__ import annotations

import json
import math
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.protocol.files import write_atomically

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pathlib import Path

    from vmha.agents.protocol.deadline import Deadline

RECORD = "record.json"
DEFINITION, CHECKPOINT = "domain.xml", "checkpoint.xml"
NVRAM, TPM = "nvram.fd", "tpm"
NAMES = "%Y-%m-%dT%H%M%SZ"
FORMAT = 1
DEPTH = 3
FIND = "/usr/bin/find"
LINES = ("sed", "")
"""Prints files, each from a new line on: a torn record spoils no other one."""
AHEAD_S = 60.0
"""The clocks of two nodes may differ by so much."""


class CopiedDisk(NamedTuple):
    """A disk in a copy: its name in the guest, its file there, where it came from.

    ``source`` is the path of the guest's own image, ``kind`` its format. ``size_bytes``
    is the size that the guest sees, ``sha256`` that of the file in the copy.
    """

    target: str
    file: str
    source: str
    kind: str
    size_bytes: int
    sha256: str = ""


class Origin(NamedTuple):
    """The guest's own file from which a file of a copy was made.

    ``user`` and ``group`` are names, or numbers without one. ``options`` are those of
    an image, as ``qemu-img create -o`` takes them.
    """

    path: str
    user: str
    group: str
    mode: int
    options: str = ""


class Copy(NamedTuple):
    """One copy of a guest; times are seconds since 1970, 0.0 where it has not happened.

    ``at_s`` is the moment that its disks show. ``parent`` is the copy to which this one
    has the changes, "" for a full one; ``reason`` says why it is a full one.
    ``frozen_s`` is for how long the file systems stood still, None if they were not
    frozen. ``damage`` says what the last verification found. ``offsite_s`` is when it
    was off site; for this ``sent_bytes`` left this site in ``sending_s``.
    ``left_out`` names the guest's disks that are not in it.

    ``cluster`` and ``uuid`` say whose it is (``Owner``). ``checksums`` are those of its
    files that are no disks. They and the ``origins`` are listed by the file's path in
    the copy. Version 1 has none of these four.
    """

    guest: str
    name: str
    at_s: float
    node: str
    disks: tuple[CopiedDisk, ...]
    size_bytes: int
    parent: str = ""
    reason: str = ""
    frozen_s: float | None = None
    verified_s: float = 0.0
    damage: str = ""
    offsite_s: float = 0.0
    sent_bytes: int = 0
    sending_s: float = 0.0
    left_out: str = ""
    cluster: str = ""
    uuid: str = ""
    checksums: Mapping[str, str] = {}
    origins: Mapping[str, Origin] = {}

    @property
    def is_verified(self) -> bool:
        """Return whether it was read back and was whole."""
        return self.verified_s > 0 and not self.damage

    @property
    def taken_s(self) -> float:
        """Return the moment from which its age counts.

        A clock that was ahead leaves a name in the future. The names of later copies
        follow it, but these are verified by the right clock.
        """
        return min(self.at_s, self.verified_s or self.at_s)

    def as_json(self) -> dict[str, object]:
        """Return it for programs, as ``by_guest`` reads it."""
        return {
            **self._asdict(),
            "disks": [disk._asdict() for disk in self.disks],
            "origins": {file: one._asdict() for file, one in self.origins.items()},
        }

    def text(self) -> str:
        """Return the record, one line of JSON."""
        return f"{json.dumps({'format': FORMAT, **self.as_json()})}\n"


class Owner(NamedTuple):
    """A guest of a cluster.

    ``uuid`` is "" if its definition has none, and None if it is not known.
    """

    cluster: str
    uuid: str | None

    def owns(self, copy: Copy) -> bool:
        """Return whether a copy is known to be of this guest.

        A copy of version 1 names no cluster, and its UUID is the one that the guest had
        at that start.
        """
        if not copy.cluster:
            return self.uuid in ("", copy.uuid)
        return (copy.cluster, copy.uuid) == self


def name_of(at_s: float) -> str:
    """Return the name of a copy's folder; names sort by time."""
    return time.strftime(NAMES, time.gmtime(at_s))


def read(
    folder: str, deadline: Deadline, guest: str = "", through: Sequence[str] = ()
) -> dict[str, list[Copy]]:
    """Return the copies of each guest, or of one, the newest first.

    ``through`` are the words of a program that starts the one that reads. Raises
    Refused if the folder cannot be read, Unreachable if it does not answer in time.
    What is no record is left out.
    """
    return by_guest(lines(folder, RECORD, DEPTH, deadline, guest, through))


def lines(
    folder: str,
    name: str,
    depth: int,
    deadline: Deadline,
    guest: str = "",
    through: Sequence[str] = (),
) -> list[str]:
    """Return the lines of all files of a name, so many folders deep; raises as read."""
    words = [*through, FIND, "-H", folder, "-mindepth", "1", "-maxdepth", str(depth)]
    if guest:  # the folders of others are not opened
        own = f"*/{_literal(guest)}"
        words += ["-not", "-path", own, "-not", "-path", f"{own}/*", "-prune", "-o"]
    words += ["-name", name, "-exec", *LINES, "{}", "+"]
    answer = ask(folder, words, deadline)
    if answer.exit_code != 0 and not answer.stdout:
        said = " ".join(answer.stderr.split()).removeprefix(f"{FIND}: ")
        raise Refused(f"the copies in {folder} cannot be read: {said}")
    return answer.stdout.splitlines()


def ask(folder: str, words: Sequence[str], deadline: Deadline) -> process.Result:
    """Run a program that looks into a folder; raises Unreachable if it hangs."""
    try:
        return process.run(words, deadline)
    except Unreachable:
        raise Unreachable(
            f"{folder} gave no answer within {deadline.timeout_s:.0f} s: check its "
            "mount and its server"
        ) from None


def _literal(text: str) -> str:
    """Return a text in which find's patterns see nothing but letters."""
    return "".join(f"\\{c}" if c in "*?[\\" else c for c in text)


def by_guest(lines: Iterable[str]) -> dict[str, list[Copy]]:
    """Read records; pure."""
    found: dict[str, list[Copy]] = {}
    for line in lines:
        copy = _copy(line)
        if copy is not None:
            found.setdefault(copy.guest, []).append(copy)
    for copies in found.values():
        copies.sort(key=lambda one: one.name, reverse=True)
    return found


def _copy(line: str) -> Copy | None:
    try:
        pairs: Mapping[str, Any] = json.loads(line)
        disks = tuple(CopiedDisk(**disk) for disk in pairs["disks"])
        known = {n: v for n, v in pairs.items() if n in Copy._fields}
        origins = {n: Origin(**one) for n, one in pairs.get("origins", {}).items()}
        return Copy(**{**known, "disks": disks, "origins": origins})
    except (ValueError, TypeError, KeyError, AttributeError):
        return None


def at(place: Path) -> Copy:
    """Return the copy in a folder; raises Refused, also if it was deleted."""
    record = place / RECORD
    try:
        copy = _copy(record.read_text("utf-8"))
    except OSError as error:
        raise Refused(f"{record} cannot be read: {error.strerror}") from error
    if copy is None:
        raise Refused(f"{record} cannot be read: it is no record of a copy")
    return copy


def noted(place: Path, **changes: object) -> Copy:
    """Change the record of the copy in a folder, and return it.

    It is read again: a verification takes hours, in which others write, too. Raises
    Refused if the copy was deleted meanwhile.
    """
    copy = at(place)._replace(**changes)  # type: ignore[arg-type]
    record = place / RECORD
    try:
        write_atomically(str(record), copy.text())
    except OSError as error:
        raise Refused(f"{record} cannot be changed: {error.strerror}") from error
    return copy


def ancestors(copy: Copy, copies: Iterable[Copy]) -> list[Copy] | None:
    """Return a copy and those that it needs, the full one last; None if one lacks."""
    by_name = {one.name: one for one in copies}
    found = [copy]
    while found[-1].parent:
        parent = by_name.get(found[-1].parent)
        if parent is None or parent in found:
            return None
        found.append(parent)
    return found


def is_sound(copy: Copy, copies: Iterable[Copy]) -> bool:
    """Return whether neither it nor a copy that it needs is missing or damaged."""
    chain = ancestors(copy, copies)
    return chain is not None and not any(one.damage for one in chain)


def newest_verified(copies: Sequence[Copy], now_s: float = math.inf) -> Copy | None:
    """Return the copy from which the age of a guest's backup counts.

    It can be restored: all copies that it needs are verified, too. One from the future
    has no known age.
    """
    for copy in sorted(copies, key=lambda one: one.name, reverse=True):
        chain = ancestors(copy, copies)
        is_restorable = chain is not None and all(one.is_verified for one in chain)
        if is_restorable and copy.taken_s <= now_s + AHEAD_S:
            return copy
    return None
