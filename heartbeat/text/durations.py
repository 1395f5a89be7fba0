"""Durations for people: the one reader and the one printer. Pure.

The durations in a CIB follow Pacemaker's rules; they are not read here.
"""

from __future__ import annotations

import math
import re

MILLISECOND = 0.001
SECOND = 1
MINUTE = 60
HOUR = 3600
DAY = 86400
WEEK = 604800
_NAMES = {
    WEEK: "w week weeks",
    DAY: "d day days",
    HOUR: "h hr hrs hour hours",
    MINUTE: "m min mins minute minutes",
    SECOND: "s sec secs second seconds",
    MILLISECOND: "ms msec millisecond milliseconds",
}
_PART = r"(\d{1,20}(?:\.\d{1,20})?|\.\d{1,20})\s*([A-Za-z]+)\s*"
_PRINTED = (
    ("days", DAY, 2 * DAY - 0.05 * HOUR),
    ("h", HOUR, 2 * HOUR - 0.05 * MINUTE),
    ("min", MINUTE, 89.95),
    ("s", SECOND, 0.9495),
)
"""Each unit with its length, and from how many seconds on it is used: what would be
rounded to 48 h is already 2 days."""


def read(text: str, bare_unit: float | None = None) -> float:
    """Return the seconds of 30s, 1h30m, 3 min, 1.5 days or 500ms.

    A number alone counts in ``bare_unit`` seconds; without that only 0 is accepted.
    The result is finite, but may be negative. Raises ValueError with a sentence.
    """
    try:
        number = float(text)
    except ValueError:
        return _with_units(text)
    seconds = number * (bare_unit or SECOND)
    if not math.isfinite(seconds):
        raise _no_duration(text)
    if number and bare_unit is None:
        raise ValueError(f"{text!r} has no unit: add s, m, h, d or w")
    return seconds


def read_in(text: str, unit: float) -> float:
    """Return a duration as a number of ``unit``, in which a number alone counts too.

    ``read_in("1.1s", MILLISECOND)`` is exactly 1100. Raises as ``read`` does.
    """
    return float(f"{read(text, unit) / unit:.15g}")


def _with_units(text: str) -> float:
    unsigned = text.strip().removeprefix("-")
    if not re.fullmatch(f"(?:{_PART}){{1,{len(_NAMES)}}}", unsigned):
        raise _no_duration(text)
    seconds = 0.0
    former_unit = math.inf
    for number, name in re.findall(_PART, unsigned):
        unit = next((u for u in _NAMES if name.lower() in _NAMES[u].split()), math.inf)
        if unit >= former_unit or name == "M":  # which is a month to systemd
            raise _no_duration(text)
        seconds = seconds + float(number) * unit
        former_unit = unit
    return round(seconds if unsigned == text.strip() else -seconds, 6)


def _no_duration(text: str) -> ValueError:
    return ValueError(f"{text!r} is not a duration: give one such as 30s, 1h30m or 7d")


def duration(seconds: float, exact: bool = False) -> str:
    """Return 0 s, 50 ms, 6.1 s, 21.6 min, 3.5 h or 12 days.

    With ``exact`` the unit is one that needs no rounding, as in 100 s, down to a
    millisecond: for what is configured, and for what a person is to type.
    """
    sign = "-" if seconds < 0 else ""
    length = abs(seconds)
    for name, unit, least_s in _PRINTED:
        number = f"{length / unit:.1f}" if length >= 1 else "1"
        is_exact = abs(float(number) * unit - length) < MILLISECOND / 2
        if unit > SECOND and not float(number).is_integer():
            is_exact = False  # nobody configures 2.1 min
        if length >= least_s and (is_exact or not exact):
            return f"{sign}{number.removesuffix('.0')} {name}"
    return f"{sign}{length * 1000:.0f} ms" if length > MILLISECOND / 2 else "0 s"


def at_most(seconds: float) -> str:
    """Return a duration that is an upper bound: it is never rounded down."""
    unit = next((unit for _, unit, least_s in _PRINTED if seconds >= least_s), SECOND)
    step_s = max(SECOND, unit // 10)
    return duration(math.ceil(seconds / step_s) * step_s)
