"""The ledger's files on this node: one for each node that has written lines.

Every node has all of them, so that no node's loss takes a line away. Lines are only
appended, and all are read. The older half of a full file is deleted, and a line says
so. Called each minute by ``recorder``, and by whatever shows outages; ``entries`` knows
what the lines mean.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress

from vmha.agents.protocol import durable
from vmha.agents.protocol.files import name_for, write_atomically
from vmha.agents.protocol.formats import BadRecord, Damaged, Newer
from vmha.heartbeat.history import entries, silences
from vmha.heartbeat.history.entries import Book, LedgerLine
from vmha.heartbeat.history.probes import Probes
from vmha.heartbeat.history.spans import Span
from vmha.heartbeat.records.event import AGENT, ALIVE, AWAY, RETURNED, Event
from vmha.heartbeat.text.record import Record

FOLDER = "/var/lib/vmha/ledger"
SUFFIX = ".lines"
LOOKED, COPIED = "looked.json", "copied"
NOTES = Record("notes of the ledger", dict[str, object])
PROBED = "probed.json"
PROBES = Record("last probes", LedgerLine)
NEWER = "newer"
"""The file for lines of a newer vmha, until this node is upgraded and reads them."""
MOST_BYTES = 4 * 1024 * 1024  # are kept of a file that has reached twice as many
GAP_S = 150.0
"""Without a look for so long, a node did not watch."""
OPEN = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC


class Ledger:
    """The ledger in a folder. Reading never fails: what is not there has no lines."""

    def __init__(self, folder: str = FOLDER) -> None:
        self._folder = folder

    def read(self, now_s: float | None = None) -> Book:
        """Return the ledger, with outages that last until the services answer."""
        now_s = time.time() if now_s is None else now_s
        book = self.as_written(now_s)
        incidents = silences.counted(book.incidents, book.gaps, now_s)
        return book._replace(incidents=tuple(incidents))

    def as_written(self, now_s: float = math.inf) -> Book:
        """Return what all lines together say, and that this node still watches."""
        lines, unreadable, is_whole = self._parsed()
        notes = self.remembered()
        began_s, last_s = notes.get("began_s"), notes.get("last_s")
        if isinstance(began_s, float) and isinstance(last_s, float):
            span = began_s, last_s + GAP_S  # the next look is due by then
            lines.append(LedgerLine(last_s, str(notes.get("own")), watched=span))
        last = self.last_probes()
        if last and last.probes:
            if abs(now_s - last.written_s) <= GAP_S:
                last = last._replace(probes=_going_on(last.probes))
            lines.append(last)
        book = entries.read(lines)._replace(unreadable=unreadable)
        return book if is_whole else book._replace(missing_s=math.inf)

    def signs(self, since_s: float) -> list[Event]:
        """Return what no log has: when nodes ran, and when guests left the site.

        A power cut leaves no other time. A guest that is still away may have left
        before ``since_s``.
        """
        lines = self._parsed()[0]
        ends = [(one.by, one.watched[1]) for one in lines if one.watched]
        notes = self.remembered()
        if isinstance(last_s := notes.get("last_s"), float):
            ends.append((str(notes.get("own")), last_s))
        signs = [Event(s, ALIVE, by, by, AGENT) for by, s in set(ends) if s >= since_s]
        for site, guests in entries.away(lines).items():
            for guest, spans in guests.items():
                for span in spans:
                    if span[1] >= since_s:
                        signs += _of_absence(guest, site, span)
        return signs

    def _parsed(self) -> tuple[list[LedgerLine], tuple[BadRecord, ...], bool]:
        """Return the lines, what cannot be read, and whether every file was read."""
        lines = []
        unreadable = {}
        is_whole = True
        for name in self._files():
            path = os.path.join(self._folder, name)
            try:
                texts = self._lines(name)
            except OSError as error:
                unreadable[path] = BadRecord(f"{path} cannot be read: {error.strerror}")
                is_whole = False
                continue
            for text in texts:
                try:
                    lines.append(entries.FORMAT.read(text, f"a line of {path}"))
                except BadRecord as error:
                    unreadable[str(error)] = error
        return lines, tuple(unreadable.values()), is_whole

    def write(self, lines: Iterable[LedgerLine]) -> None:
        """Append lines; raises OSError."""
        self._add((entries.written(line) for line in lines), are_new=True)

    def texts(self) -> Iterator[str]:
        """Yield the lines of all nodes as they stand in the files that can be read."""
        for name in self._files():
            with suppress(OSError):  # ``read`` names it
                yield from self._lines(name)

    def take(self, texts: Iterable[str]) -> None:
        """Append those lines that are not there yet; raises OSError.

        A line goes to the file of the node that wrote it first. A damaged one stays on
        the node that has it, and a deleted one does not come back.
        """
        self._add(texts, are_new=False)

    def _add(self, texts: Iterable[str], are_new: bool) -> None:
        files: dict[str, dict[str, None]] = {}
        for text in texts:
            if writer := _writer(text):
                files.setdefault(name_for(writer) + SUFFIX, {})[text.strip()] = None
        durable.make_folders(self._folder, mode=0o755)
        for name, wanted in files.items():
            there = set(self._lines(name))
            lacking = [text for text in wanted if text not in there]
            if lacking and not are_new:
                lacking = _not_deleted(lacking, there)
            self._append(name, lacking)

    def _append(self, name: str, texts: list[str]) -> None:
        if not texts:
            return
        descriptor = os.open(os.path.join(self._folder, name), OPEN, 0o644)
        try:
            # A line that a power cut has torn must not take the next one with it.
            whole = "".join(f"{text}\n" for text in texts)
            start = "" if self._ends_well(name) else "\n"
            os.write(descriptor, (start + whole).encode())
            os.fsync(descriptor)
            is_full = os.fstat(descriptor).st_size > 2 * MOST_BYTES
        finally:
            os.close(descriptor)
        durable.sync_folder(self._folder)  # the file may be new
        if is_full:
            self._shorten(name)

    def _shorten(self, name: str) -> None:
        """Delete a file's oldest lines; those that cannot be read go first."""
        pairs = [(_line(text), text) for text in self._lines(name)]
        pairs.sort(key=lambda pair: pair[0].written_s if pair[0] else -math.inf)
        kept: list[str] = []
        room = MOST_BYTES
        while pairs and (room := room - len(pairs[-1][1]) - 1) >= 0:
            kept.append(pairs.pop()[1])
        old = [line for line, _ in pairs if line]
        remains = entries.remains(old, self.as_written()) if old else []
        texts = dict.fromkeys([*map(entries.written, remains), *reversed(kept)])
        # What another process appends meanwhile comes back from the other nodes.
        whole = "".join(f"{text}\n" for text in texts)
        write_atomically(os.path.join(self._folder, name), whole, 0o644)

    def _ends_well(self, name: str) -> bool:
        with open(os.path.join(self._folder, name), "rb") as file:
            if file.seek(0, os.SEEK_END) == 0:
                return True
            file.seek(-1, os.SEEK_END)
            return file.read() == b"\n"

    def _files(self) -> list[str]:
        try:
            names = os.listdir(self._folder)
        except OSError:
            return []
        return sorted(name for name in names if name.endswith(SUFFIX))

    def _lines(self, name: str) -> list[str]:
        """Return the lines of a file, which may not exist; raises OSError."""
        try:
            with open(os.path.join(self._folder, name), "rb") as file:
                text = file.read().decode("utf-8", "replace")
        except FileNotFoundError:
            return []
        return [line for line in text.split("\n") if line]

    # What this node remembers for itself

    def remembered(self) -> dict[str, object]:
        """Return what ``recorder`` has noted at its last look."""
        return NOTES.cached(os.path.join(self._folder, LOOKED)) or {}

    def remember(self, notes: dict[str, object]) -> None:
        """Replace these notes; raises OSError."""
        durable.make_folders(self._folder, mode=0o755)
        path = os.path.join(self._folder, LOOKED)
        write_atomically(path, NOTES.text(notes), 0o644)

    def last_probes(self) -> LedgerLine | None:
        """Return this node's last look at the services."""
        return PROBES.cached(os.path.join(self._folder, PROBED))

    def note_probes(self, line: LedgerLine | None) -> None:
        """Replace that note, or delete it; raises OSError."""
        path = os.path.join(self._folder, PROBED)
        if line is None:
            os.unlink(path)
        else:
            durable.make_folders(self._folder, mode=0o755)
            write_atomically(path, PROBES.text(line), 0o644)

    def copied_s(self) -> float:
        """Return when the nodes have last exchanged their lines, 0 for never."""
        try:
            return os.stat(os.path.join(self._folder, COPIED)).st_mtime
        except OSError:
            return 0.0

    def copied(self, now_s: float) -> None:
        """Note that this node has all lines as of now; raises OSError."""
        path = os.path.join(self._folder, COPIED)
        with open(path, "a", encoding="ascii"):
            os.utime(path, (now_s, now_s))


def _of_absence(guest: str, site: str, span: Span) -> list[Event]:
    """Return the events for a time in which another site owned a guest."""
    left_s, back_s = span
    events = [Event(left_s, AWAY, guest, "", AGENT, text=site)]
    if back_s < math.inf:
        events.append(Event(back_s, RETURNED, guest, "", AGENT, text=site))
    return events


def _going_on(probes: Probes) -> Probes:
    """Return the last probes as they hold until the next look."""
    gaps = probes.open_gaps.values()
    endless = tuple(gap._replace(span=(gap.span[0], math.inf)) for gap in gaps)
    return Probes((probes.span[0], probes.span[1] + GAP_S), endless)


def _line(text: str) -> LedgerLine | None:
    """Return what a line says, None if it is newer or damaged."""
    try:
        return entries.FORMAT.read(text, "")
    except BadRecord:
        return None


def _not_deleted(texts: Iterable[str], there: Iterable[str]) -> list[str]:
    """Return the lines that are younger than those which a file has deleted."""
    marks = (_line(text) for text in there if '"deleted_s"' in text)
    deleted_s = entries.deleted_s(filter(None, marks))
    pairs = ((_line(text), text) for text in texts)
    return [text for line, text in pairs if not line or line.written_s > deleted_s]


def _writer(text: str) -> str:
    """Return the node that wrote a line, or NEWER, or "" if it is damaged."""
    try:
        return entries.FORMAT.read(text, "").by
    except Newer:
        return NEWER
    except Damaged:
        return ""
