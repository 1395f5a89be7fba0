"""The answer of ``vmha site failover --json``; a move reads that of the other site."""

from __future__ import annotations

from typing import NamedTuple

from vmha.heartbeat.text.record import Record

LONGEST_S = 24 * 3600.0  # until the answer
ALIVE, UNPROVEN = "site-alive", "site-unproven"


class Problem(NamedTuple):
    """Why a guest does not run."""

    code: str
    text: str
    can_force: bool = False


class GuestReport(NamedTuple):
    """A guest in ``--json``; ``age_s`` is that of its replica, None if unknown."""

    guest: str
    node: str | None
    age_s: float | None = None
    proof: str | None = None
    problems: tuple[Problem, ...] = ()
    warnings: tuple[str, ...] = ()


class Report(NamedTuple):
    """The plan or the result; a move reads that of the other site."""

    site: str
    guests: tuple[GuestReport, ...]
    refusals: tuple[Problem, ...] = ()


REPORT = Record("report of a failover", Report)
