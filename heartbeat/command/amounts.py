"""Options that take a duration or a size: the readers of ``text`` with their limits."""

from __future__ import annotations

import math
from argparse import ArgumentTypeError
from collections.abc import Callable
from contextlib import suppress

from vmha.heartbeat.text import durations, sizes
from vmha.heartbeat.text.durations import DAY, HOUR, MINUTE, SECOND, duration

_NAMES = {SECOND: "seconds", MINUTE: "minutes", DAY: "days"}


def up_to(most: float, unit: int = SECOND) -> Callable[[str], float]:
    """Return the type of an option for a duration above 0, as a number of ``unit``."""

    def read(text: str) -> float:
        with suppress(ValueError):
            if 0 < (amount := durations.read_in(text, unit)) <= most:
                return amount
        longest = duration(most * unit, exact=True)
        raise ArgumentTypeError(
            f"{text!r} is not accepted: give {_NAMES[unit]} or a duration with a "
            f"unit, more than 0 and at most {longest}"
        )

    return read


def whole(least: int, most: int, unit: int = SECOND) -> Callable[[str], int]:
    """Return the type of an option for a duration that is rounded up to a ``unit``."""

    def read(text: str) -> int:
        amount = length(text, unit)
        if least <= amount <= most:
            return math.ceil(amount)
        limits = " to ".join(duration(n * unit, exact=True) for n in (least, most))
        raise ArgumentTypeError(
            f"{text!r} is not accepted: give {_NAMES[unit]} or a duration with a "
            f"unit, from {limits}"
        )

    return read


def timeout(text: str) -> float:
    """Return the seconds of a time limit or an interval, which is at most an hour."""
    return up_to(HOUR)(text)


def wait(text: str) -> int:
    """Return the seconds of a ``--wait``, rounded up."""
    return math.ceil(length(text))


def length(text: str, unit: int = SECOND) -> float:
    """Return any duration as a number of ``unit``."""
    try:
        return durations.read_in(text, unit)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def mib(text: str, bare_unit: int | None = sizes.MIB) -> int:
    """Return any size in MiB, rounded up."""
    try:
        return sizes.read_mib(text, bare_unit)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def cpu_and_mib(text: str) -> tuple[int, int]:
    """Return the processors and the MiB of 2,4096 or 2,4G."""
    cpu, comma, memory = text.partition(",")
    if not (comma and cpu.strip().isdecimal()):
        raise ArgumentTypeError(f"{text!r} is not CPU,MEMORY, such as 2,4096 or 2,4G")
    return int(cpu), mib(memory)
