"""Times for people: the one printer and the one reader.

A printed time carries its offset from UTC, so it means the same moment in every option,
on every node. Only a time without an offset depends on the option: ``until`` takes it
as UTC, ``since`` as local time. Nothing here reads the clock.
"""

from __future__ import annotations

import math
import re
import time
from collections.abc import Sequence
from contextlib import suppress

from vmha.heartbeat.text import durations

EXAMPLE = "2026-12-17 03:00:00+01:00"
PRINTED = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d[+-]\d\d:\d\d"
"""Finds a ``moment`` in a text."""
_ISO_8601 = r"""(?aix)
    (?P<year>\d{4}) (?P<dash>-)? (?P<month>(?(dash)\d\d?|\d\d))
    (?(dash)-) (?P<day>(?(dash)\d\d?|\d\d))
    (?: (?:T|\s+) (?P<hour>\d\d|\d(?=:)) (?P<colon>:)?
        (?P<minute>(?(colon)\d\d?|\d\d))
        (?: :? (?P<second>\d\d|(?<=:)\d) (?:[.,](?P<fraction>\d+))? )?
        \s* (?P<zone>Z|UTC|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?
    )?"""
_SECONDS = r"(?a)\d{10}(\.\d+)?"
"""Since 1970, as ``--json`` prints a time."""


def moment(at_s: float) -> str:
    """Return the local date and time, as in 2026-12-17 03:00:00+01:00."""
    text = time.strftime("%Y-%m-%d %H:%M:%S%z", time.localtime(at_s))
    return f"{text[:-2]}:{text[-2:]}"


def stamp(at_s: float) -> str:
    """Return a time as a part of a name, as in 20261217T020000Z."""
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(at_s))


def reprinted(text: str) -> str:
    """Return a time that another program has printed as a ``moment``, else the text."""
    at_s = recorded(text)
    return moment(at_s) if at_s else text


def both(at_s: float) -> str:
    """Return a time for a question: in UTC, and in local time if that differs."""
    utc = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(at_s))
    return f"{utc} = {moment(at_s)}" if time.localtime(at_s).tm_gmtoff else utc


def day(at_s: float) -> str:
    """Return the local date as in 3 Dec."""
    return time.strftime("%d %b", time.localtime(at_s)).lstrip("0")


def until(text: str) -> float:
    """Return the last instant of a day, minute or second; UTC if it has no offset.

    So what happened at ``at_s`` is not later than ``until(moment(at_s))``. Raises
    ValueError with a sentence.
    """
    start_s, length_s = _read(text, is_local=False)
    return math.nextafter(start_s + length_s, -math.inf) if length_s else start_s


def since(text: str) -> float:
    """Return the first instant of a day, minute or second; local without an offset.

    Raises ValueError with a sentence.
    """
    return _read(text, is_local=True)[0]


def past(text: str, now_s: float) -> float:
    """Return a time as ``since`` does, or that of an age: 1h30m, 2 days ago, yesterday.

    Today and yesterday begin at local midnight. Raises ValueError with a sentence.
    """
    days_back = {"today": 0, "yesterday": 1}.get(text.strip().lower())
    if days_back is not None:
        year, month, today = time.localtime(now_s)[:3]
        return time.mktime((year, month, today - days_back, 0, 0, 0, 0, 0, -1))
    with suppress(ValueError):
        age = text.strip().removesuffix(" ago")
        if age[-1:].isalpha() and not age.startswith("-"):
            return max(1.0, now_s - durations.read(age))  # 0.0 stands for no time
    return since(text)


def recorded(text: str) -> float:
    """Return a time that another program has printed, 0.0 if the text is none."""
    try:
        return since(text)
    except ValueError:
        return 0.0


def joined(words: Sequence[str]) -> list[str]:
    """Return a command line in which a time that was pasted without quotes is one word.

    No name of a guest or node looks like a date and a time of day.
    """
    found: list[str] = []
    is_open = False
    for word in words:
        if is_open and re.fullmatch(r"Z|UTC|[+-][\d:]+", word):
            found[-1], is_open = f"{found[-1]} {word}", False
            continue
        follows_day = found and re.fullmatch(r"(--\w+=)?\d{4}-\d\d-\d\d", found[-1])
        is_open = bool(follows_day and re.match(r"\d\d?:\d\d", word))
        found.append(f"{found.pop()} {word}" if is_open else word)
    return found


def _read(text: str, is_local: bool) -> tuple[float, int]:
    """Return when a time begins, and how many seconds it names: 0 with a fraction."""
    if re.fullmatch(_SECONDS, text.strip()):
        return float(text), 0 if "." in text else 1
    found = re.fullmatch(_ISO_8601, text.strip())
    if not found:
        raise ValueError(f"{text!r} is not a time: give one such as '{EXAMPLE}'")
    try:
        start_s = _whole_seconds(found, is_local)
    except (ValueError, OverflowError):
        raise ValueError(
            f"{text!r} is not in the calendar: give year, month and day, as in "
            f"'{EXAMPLE}'"
        ) from None
    if found["fraction"]:
        return start_s + float(f"0.{found['fraction']}"), 0
    return start_s, 1 if found["second"] else 60 if found["minute"] else 86400


def _whole_seconds(found: re.Match[str], is_local: bool) -> float:
    import calendar

    parts = found.group("year", "month", "day", "hour", "minute", "second")
    fields = time.strptime(" ".join(p or "0" for p in parts), "%Y %m %d %H %M %S")
    zone = found["zone"] or ""
    if is_local and not zone:
        return time.mktime(fields)
    ahead_s = 0
    if zone.startswith(("+", "-")):
        minutes = int(zone[1:3]) * 60 + int(zone[3:].lstrip(":") or 0)
        ahead_s = -60 * minutes if zone[0] == "-" else 60 * minutes
    return float(calendar.timegm(fields) - ahead_s)
