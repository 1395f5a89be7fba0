"""The backup copies of guests: what the folder of copies has, and reads it.

Written by ``vmha backup``; read by it, by status, check, report and metrics. One folder
for each guest, in it one for each copy, named after its time. A copy is whole when it
has a record; without one it is being written, or was given up:

    db1/2026-12-17T000000Z/record.json domain.xml vda.qcow2 ...

The folder is on shared storage, which may hang: other programs look into it, within a
time limit.
"""

from __future__ import annotations

import calendar
import json
import math
import os
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from vmha.agents.protocol import process
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.files import name_for
from vmha.agents.protocol.formats import KEY, BadRecord
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pathlib import Path

    from vmha.agents.protocol.deadline import Deadline

RECORD = "record.json"
DEFINITION, CHECKPOINT = "domain.xml", "checkpoint.xml"
NVRAM, TPM = "nvram.fd", "tpm"
ARCHIVE = "tar"
NAMES = "%Y-%m-%dT%H%M%SZ"
WITH_FOLDERS = 2
DEPTH = 3
FIND = "/usr/bin/find"
LINES = ("/bin/grep", "--text", "--with-filename", "--null", "")
"""Prints each line of files after the file's path and a NUL."""
AHEAD_S = 60.0
"""The clocks of two nodes may differ by so much."""


class CopiedDisk(NamedTuple):
    """A disk in a copy: its name in the guest, its file there, where it came from.

    ``source`` is the path of the guest's own image, ``kind`` its format. ``size_bytes``
    is the size that the guest sees, ``sha256`` that of the file in the copy.
    A container's folder is of the kind ARCHIVE; its size is the room that it takes.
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

    Names give the true order of a guest's copies, whatever the clocks did. ``at_s`` is
    the moment that its disks show, by the node's clock. ``parent`` is the copy to which
    this one has the changes, "" for a full one; ``reason`` says why it is a full one.
    ``frozen_s`` is for how long the file systems stood still, None if they were not
    frozen. ``damage`` says what the last verification found. ``offsite_s`` is when it
    was off site; for this ``sent_bytes`` left this site in ``sending_s``.
    ``untidy`` is the ID of its snapshot there, while the older ones are still to be
    deleted.
    ``left_out`` names the guest's disks that are not in it. If the guest
    ``was_stopped``, its images record no changes from this copy on.

    ``cluster`` and ``uuid`` say whose it is (``Owner``). ``checksums`` are those of its
    files that are no disks. They and the ``origins`` are listed by the file's path in
    the copy. Version 1 has none of these four; its UUID is read from its definition.

    After ``vmha rename`` the record has the guest's new name and paths. The definition
    still has its ``former_name``, and the keys of ``renamed_paths``.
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
    untidy: str = ""
    was_stopped: bool = False
    former_name: str = ""
    renamed_paths: Mapping[str, str] = {}

    @property
    def is_verified(self) -> bool:
        """Return whether it was read back and was whole."""
        return self.verified_s > 0 and not self.damage

    @property
    def left_out_names(self) -> set[str]:
        """Return the names in ``left_out``, which lists "NAME (REASON)" with commas."""
        return {part.partition(" (")[0] for part in self.left_out.split("), ")} - {""}

    @property
    def is_container(self) -> bool:
        """Return whether it has archives of folders, and no images."""
        return any(disk.kind == ARCHIVE for disk in self.disks)

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        pairs = _with_disks(FORMAT.as_json(self))
        return {n: v for n, v in pairs.items() if n != FORMAT.key}

    def text(self) -> str:
        """Return the record, one line of JSON."""
        return f"{json.dumps(FORMAT.as_json(self))}\n"


def _migrated(pairs: Any) -> Any:
    """Correct ``at_s``: version 1 took it from the name, which may be in the future."""
    if "cluster" not in pairs and "verified_s" in pairs and pairs["verified_s"]:
        return {**pairs, "at_s": min(pairs["at_s"], pairs["verified_s"])}
    return pairs


class _CopyRecord(Record[Copy]):
    """The record of a container has format 2, and "folders" in the place of "disks".

    Older nodes would take its archives for damaged images. The first release skips a
    record without "disks", and later ones leave a newer format alone.
    """

    def of(self, raw: Any, where: object, **defaults: object) -> Copy:
        return super().of(_with_disks(raw), where, **defaults)

    def as_json(self, content: Copy, former: Any = None) -> Any:
        pairs = super().as_json(content, _with_disks(former))
        if content.is_container:
            pairs.update({KEY: WITH_FOLDERS, "folders": pairs.pop("disks")})
        return pairs


def _with_disks(raw: Any) -> Any:
    if isinstance(raw, dict) and raw.get(KEY) == WITH_FOLDERS and "folders" in raw:
        raw = {**raw, KEY: 1}
        raw["disks"] = raw.pop("folders")
    return raw


FORMAT = _CopyRecord("backup", Copy, migrate=_migrated, is_stamped=True)


class Created(NamedTuple):
    """What ``vmha backup create`` answers on another node; failures are by guest."""

    copies: tuple[Copy, ...]
    failures: Mapping[str, str] = {}


CREATED = Record("backup answer", Created)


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

    def __str__(self) -> str:
        return f"cluster {self.cluster or 'unknown'}, UUID {self.uuid or 'none'}"


def name_of(at_s: float) -> str:
    """Return the name of a copy's folder; names sort by time."""
    return time.strftime(NAMES, time.gmtime(at_s))


def named_s(name: str) -> float:
    """Return the time in a copy's name, 0.0 if there is none."""
    with suppress(ValueError):
        return calendar.timegm(time.strptime(name, NAMES))
    return 0.0


def read(
    folder: str, deadline: Deadline, guest: str = "", through: Sequence[str] = ()
) -> dict[str, list[Copy]]:
    """Return the copies of each guest, or of one, the newest first.

    ``through`` are the words of a program that starts the one that reads. Raises
    Refused if the folder cannot be read, Unreachable if it does not answer in time.
    A record counts only in the folder of its own guest and copy.
    """
    return survey(folder, deadline, guest, through)[0]


def survey(
    folder: str, deadline: Deadline, guest: str = "", through: Sequence[str] = ()
) -> tuple[dict[str, list[Copy]], dict[str, list[BadRecord]]]:
    """Return what ``read`` does, and the unreadable records by guest's folder."""
    found: dict[str, Copy] = {}
    unreadable: dict[str, list[BadRecord]] = {}
    for path, text in texts(folder, RECORD, DEPTH, deadline, guest, through).items():
        place = os.path.dirname(path)
        try:
            copy = FORMAT.read(text, path)
        except BadRecord as error:
            if named_s(os.path.basename(place)):
                unreadable.setdefault(place.split("/")[-2], []).append(error)
            continue
        if place == os.path.join(folder, name_for(copy.guest), copy.name):
            found[os.path.join(place, DEFINITION)] = copy
    old = [path for path, copy in found.items() if not (copy.cluster or copy.uuid)]
    if old:
        answer = ask(folder, [*through, *LINES, "--", *old], deadline)
        for path, text in _by_path(answer.stdout).items():
            found[path] = found[path]._replace(uuid=uuid_in(text))
    return _grouped(found.values()), unreadable


def texts(
    folder: str,
    name: str,
    depth: int,
    deadline: Deadline,
    guest: str = "",
    through: Sequence[str] = (),
) -> dict[str, str]:
    """Return all files of a name by path, so many folders deep; raises as ``read``."""
    words = [*through, FIND, "-H", folder, "-mindepth", "1", "-maxdepth", str(depth)]
    if guest:  # the folders of others are not opened
        own = _literal(os.path.join(folder, name_for(guest)))
        words += ["-not", "-path", own, "-not", "-path", f"{own}/*", "-prune", "-o"]
    # grep prints nothing of a file that is empty or cannot be opened, so find does.
    words += ["-name", name, "-printf", r"%p\0\n", "-exec", *LINES, "{}", "+"]
    answer = ask(folder, words, deadline)
    found = _by_path(answer.stdout)
    if answer.exit_code != 0 and answer.stderr and not any(found.values()):
        said = " ".join(answer.stderr.split()).removeprefix(f"{FIND}: ")
        raise Refused(f"the backups in {folder} cannot be read: {said}")
    return {p: t for p, t in found.items() if f"{p}: No such file" not in answer.stderr}


def _by_path(output: str) -> dict[str, str]:
    found: dict[str, list[str]] = {}
    for line in output.split("\n"):
        path, nul, text = line.partition("\0")
        if nul:
            found.setdefault(path, []).append(text)
    return {path: "\n".join(lines) for path, lines in found.items()}


def uuid_in(definition: str) -> str:
    """Return the UUID in a guest's definition, "" if it has none or is damaged."""
    from vmha.agents.domainxml import document, identity

    with suppress(AgentError, UnicodeError):
        return identity.declared_uuid(document.parse(definition, DEFINITION))
    return ""


def ask(folder: str, words: Sequence[str], deadline: Deadline) -> process.Result:
    """Run a program that looks into a folder; raises Unreachable if it hangs."""
    try:
        return process.run(words, deadline)
    except Unreachable:
        raise Unreachable(
            f"{folder} gave no answer within {duration(deadline.timeout_s)}: check its "
            "mount and its server"
        ) from None


def _literal(text: str) -> str:
    """Return a text in which find's patterns see nothing but letters."""
    return "".join(f"\\{c}" if c in "*?[\\" else c for c in text)


def _grouped(copies: Iterable[Copy]) -> dict[str, list[Copy]]:
    found: dict[str, list[Copy]] = {}
    for copy in sorted(copies, key=lambda one: one.name, reverse=True):
        found.setdefault(copy.guest, []).append(copy)
    return found


def at(place: Path) -> Copy:
    """Return the copy in a folder; raises Refused, also if it was deleted."""
    copy = FORMAT.load(place / RECORD)
    if copy is None:
        raise Refused(f"{place / RECORD} cannot be read: No such file or directory")
    if not (copy.cluster or copy.uuid):
        with suppress(OSError):
            text = (place / DEFINITION).read_text("utf-8", "replace")
            return copy._replace(uuid=uuid_in(text))
    return copy


def noted(place: Path, **changes: object) -> Copy:
    """Change the record of the copy in a folder, and return it.

    It is read again: a verification takes hours, in which others write, too. Raises
    Refused if the copy was deleted meanwhile.
    """
    copy = at(place)._replace(**changes)  # type: ignore[arg-type]
    record = place / RECORD
    try:
        FORMAT.save(record, copy)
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


def flaw(copy: Copy, copies: Iterable[Copy]) -> str:
    """Return why a copy cannot be restored, "" if it can."""
    chain = ancestors(copy, copies)
    if chain is None:
        return copy.damage or "a backup that it needs is missing"
    for one in chain:
        if one is copy and not one.is_verified:
            return one.damage or "not verified"
        if not one.is_verified:
            state = "damaged" if one.damage else "not verified"
            return f"needs {one.name}, which is {state}"
    return ""


def is_restorable(copy: Copy, copies: Iterable[Copy]) -> bool:
    """Return whether it and all copies that it needs are there, and verified."""
    return not flaw(copy, copies)


def up_to(copies: Sequence[Copy], until_s: float) -> Copy | None:
    """Return the newest restorable copy of those that were taken up to a moment."""
    for copy in sorted(copies, key=lambda one: one.name, reverse=True):
        if copy.at_s <= until_s and is_restorable(copy, copies):
            return copy
    return None


def newest_verified(copies: Sequence[Copy], now_s: float = math.inf) -> Copy | None:
    """Return the restorable copy from which the age of a guest's backup counts.

    One from the future has no known age.
    """
    return up_to(copies, now_s + AHEAD_S)
