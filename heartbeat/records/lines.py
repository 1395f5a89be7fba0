"""Lines of log files and of the journal, each with its moment.

Called by ``node``. Log files have neither a year nor a time zone; with whole seconds a
line may be up to a second younger than it says. Only lines that contain a wanted word
are kept, and of a long file only what is younger than asked is read.
"""

from __future__ import annotations

import glob
import gzip
import json
import os
import re
import time
from collections.abc import Iterator
from datetime import datetime
from typing import BinaryIO, NamedTuple, cast

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.records.clock_steps import NO_STEPS, Steps

JOURNALCTL = "/usr/bin/journalctl"
MONTHS = b"JanFebMarAprMayJunJulAugSepOctNovDec"
DAY_S = 86400.0
WHOLE_S = 0.5  # the error of a time in whole seconds, taken from their middle
ZONES_S = 900.0  # all time zones differ by quarters of an hour
ZONE_ERROR_S = 60.0
NEAR_BYTES = 65536
_OLD = re.compile(rb"^(\w{3}) ([ \d]\d) (\d\d):(\d\d):(\d\d)(\.\d+)? (.*)")
_ISO = re.compile(rb"^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)([.,]\d+)?(\S*) (.*)")
_ZONE = re.compile(r"([+-]\d\d):?(\d\d)")


class LogLine(NamedTuple):
    """One line without its time; ``at_s`` may be off by ``error_s``."""

    at_s: float
    error_s: float
    text: str


def of_files(
    path: str,
    since_s: float,
    wanted: re.Pattern[bytes],
    deadline: Deadline,
    unread: dict[str, str] | None = None,
    steps: Steps = NO_STEPS,
) -> list[LogLine]:
    """Return the wanted lines of a log file and of its rotated predecessors, in order.

    A damaged or truncated file is read as far as possible. If the time is over, the
    oldest files are missing, and ``unread`` gets the reason. Raises OSError if there is
    no such file, and Refused if even the newest one takes too long.
    """
    now_s = time.time()
    paths = [path, *glob.glob(f"{glob.escape(path)}[.-]*")]
    known = [(os.stat(one).st_mtime, one) for one in paths if os.path.exists(one)]
    if not known:
        raise FileNotFoundError(path)
    found: list[LogLine] = []
    for written_s, one in sorted(known, reverse=True):
        if written_s < steps.earliest_s(since_s):
            break
        try:
            latest_s = min(written_s, now_s)
            found += _of_file(one, latest_s, since_s, wanted, deadline, steps)
        except Refused as error:
            if not found:
                raise
            if unread is not None:
                unread[f"older parts of {os.path.basename(path)}"] = str(error)
            break
    return sorted(found, key=lambda line: line.at_s)


def _of_file(
    path: str,
    written_s: float,
    since_s: float,
    wanted: re.Pattern[bytes],
    deadline: Deadline,
    steps: Steps,
) -> list[LogLine]:
    """Return a file's lines; its last one tells the time zone in which it was written.

    That is another one than ours if the zone was changed and the daemon still runs.
    """
    found: list[LogLine] = []
    last: LogLine | None = None
    try:
        with gzip.open(path) if path.endswith(".gz") else open(path, "rb") as file:
            if not path.endswith(".gz"):
                first_s = steps.earliest_s(since_s) - DAY_S
                _skip(cast(BinaryIO, file), first_s, written_s)
            for number, raw in enumerate(file):
                if number % 10000 == 0 and deadline.expired():
                    raise Refused(f"{path} is too long to be read in time")
                if wanted.search(raw):
                    line = parsed(raw, written_s)
                    found += [line] if line else []
                last_raw = raw
            last = parsed(last_raw, written_s) if found else None
    except (EOFError, gzip.BadGzipFile):
        pass  # compressed only in part: what was read counts
    shift_s = _shift_s(last, written_s) if last else 0.0
    if any(abs(abs(shift_s) - size_s) < ZONE_ERROR_S for size_s in steps.sizes_s):
        shift_s = 0.0  # it is the clock that was set, not the zone
    moved = [line._replace(at_s=line.at_s + shift_s) for line in found]
    return [line for line in steps.corrected(moved) if line.at_s >= since_s]


def _shift_s(last: LogLine, written_s: float) -> float:
    """Return what to add if the last line is whole quarters of an hour off."""
    off_s = written_s - last.at_s
    quarters = round(off_s / ZONES_S)
    is_zone = quarters and abs(off_s - quarters * ZONES_S) < ZONE_ERROR_S
    return quarters * ZONES_S if is_zone and abs(off_s) < DAY_S else 0.0


def _skip(file: BinaryIO, since_s: float, written_s: float) -> None:
    """Go to a place shortly before the first line of a time, by halving the file."""
    low = 0
    high = os.fstat(file.fileno()).st_size
    while high - low > NEAR_BYTES:
        middle = (low + high) // 2
        file.seek(middle)
        file.readline()  # the rest of a line
        lines = (parsed(file.readline(), written_s) for _ in range(50))
        line = next(filter(None, lines), None)
        if line is None or line.at_s >= since_s:
            high = middle
        else:
            low = middle
    file.seek(low)
    if low:
        file.readline()


def parsed(raw: bytes, written_s: float) -> LogLine | None:
    """Return a line with its time; None for one that begins without a time.

    ``written_s`` is when its file was last written: no line is younger, which gives the
    year.
    """
    old = _OLD.match(raw)
    try:
        if old:
            moment_s, rest = _of_old(old, written_s), old.group(7)
            fraction = old.group(6)
        else:
            new = _ISO.match(raw)
            if not new:
                return None
            moment_s, rest, fraction = _of_iso(new), new.group(5), new.group(3)
    except (ValueError, OverflowError):
        return None
    digits = (fraction or b"").decode().lstrip(".,")
    exact_s = moment_s + (float(f"0.{digits}") if digits else WHOLE_S)
    error_s = 0.5 * 10.0 ** -len(digits) if digits else WHOLE_S
    return LogLine(exact_s, error_s, rest.decode("utf-8", "replace").rstrip("\r\n"))


def _of_old(found: re.Match[bytes], written_s: float) -> float:
    """Return the moment of ``Dec 22 21:04:40``, which is in local time."""
    month = MONTHS.index(found.group(1)) // 3 + 1
    day, hour, minute, second = (int(found.group(n)) for n in (2, 3, 4, 5))
    year = time.localtime(written_s).tm_year
    for candidate in (year, year - 1):
        stamp = (candidate, month, day, hour, minute, second, 0, 0, -1)
        at_s = time.mktime(stamp)
        if at_s <= written_s + DAY_S:
            return at_s
    return at_s


def _of_iso(found: re.Match[bytes]) -> float:
    day, clock, zone = (found.group(n).decode() for n in (1, 2, 4))
    return of_words(f"{day} {clock}", zone)


def of_words(moment: str, zone: str = "") -> float:
    """Return the moment of ``2026-12-22 21:04:40``; without a zone it is local time.

    Raises ValueError.
    """
    at = datetime.strptime(moment, "%Y-%m-%d %H:%M:%S")
    offset = _ZONE.fullmatch(zone)
    if zone == "Z" or offset:
        utc_s = (at - datetime(1970, 1, 1)).total_seconds()
        hours, minutes = (int(n) for n in offset.groups()) if offset else (0, 0)
        signed = -minutes if zone.startswith("-") else minutes
        return utc_s - hours * 3600 - signed * 60
    return time.mktime(at.timetuple())


def of_journal(
    programs: tuple[str, ...],
    since_s: float,
    wanted: re.Pattern[bytes],
    deadline: Deadline,
    steps: Steps = NO_STEPS,
) -> list[LogLine]:
    """Return the wanted lines that the journal has of these programs.

    They look as in a log file: ``PROGRAM: MESSAGE``. Raises AgentError if there is no
    journal.
    """
    fields = "MESSAGE,SYSLOG_IDENTIFIER,_SOURCE_REALTIME_TIMESTAMP"
    words = ["--no-pager", "--quiet", "--output=json", f"--output-fields={fields}"]
    names = [f"--identifier={name}" for name in programs]
    since = f"--since=@{max(0, int(steps.earliest_s(since_s)))}"
    result = process.run([JOURNALCTL, *words, *names, since], deadline)
    if result.exit_code != 0:
        raise Refused(f"journalctl does not answer: {result.stderr.strip()}")
    return steps.corrected(list(_entries(result.stdout, wanted)))


def _entries(text: str, wanted: re.Pattern[bytes]) -> Iterator[LogLine]:
    for raw in text.splitlines():
        if not wanted.search(raw.encode()):
            continue
        try:
            entry = json.loads(raw)
            source = entry.get("_SOURCE_REALTIME_TIMESTAMP")
            micros = int(source or entry["__REALTIME_TIMESTAMP"])
            message = entry["MESSAGE"]
        except (AgentError, KeyError, TypeError, ValueError, AttributeError):
            continue  # an entry cut off, or bytes that are no text
        if isinstance(message, str):
            yield LogLine(
                micros / 1e6, 0.001, f"{entry['SYSLOG_IDENTIFIER']}: {message}"
            )
