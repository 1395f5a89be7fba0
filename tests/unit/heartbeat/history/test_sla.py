"""Seconds of outage: each counted once, the gravest reading first, nothing guessed."""

from __future__ import annotations

import math

import pytest

from vmha.heartbeat.history import sla
from vmha.heartbeat.history.entries import Book
from vmha.heartbeat.history.incident import (
    CRASH,
    DRILL,
    GUEST,
    HOST,
    MAINTENANCE,
    Incident,
    Outage,
)

DAY_S = 86400.0
NOW_S = 100 * DAY_S
ALWAYS = {"db1": ((0.0, math.inf),)}
WATCHED = ((0.0, NOW_S),)


def account(*outages: tuple[float, float | None, str], **book: object) -> sla.Account:
    """Return db1's account; times are seconds before now."""
    made = tuple(
        Outage("db1", NOW_S - began, None if ended is None else NOW_S - ended, cause)
        for began, ended, cause in outages
    )
    incident = Incident(made[0].began_s if made else 0.0, GUEST, "db1", "x", (), made)
    fields = {"watched": WATCHED, "guests": ALWAYS, **book}
    return sla.accounts(Book((incident,), **fields), NOW_S)[0]  # type: ignore[arg-type]


def test_the_target_allows_21_minutes_and_36_seconds_in_30_days() -> None:
    assert sla.allowed_s() == pytest.approx(1296)
    assert account().left_s == pytest.approx(1296)


@pytest.mark.parametrize(
    ("outages", "unplanned_s", "planned_s"),
    [
        ([(100, 94, HOST)], 6, 0),
        ([(100, 40, DRILL), (30, 20, MAINTENANCE)], 0, 70),
        # It would have been down anyhow, but nobody had wanted the first part.
        ([(100, 40, DRILL), (70, 30, CRASH)], 40, 30),
        ([(100, 40, HOST), (70, 30, CRASH)], 70, 0),
        ([(100, None, CRASH)], 100, 0),
        ([(31 * DAY_S, 30 * DAY_S - 5, HOST)], 5, 0),
        ([(50 * DAY_S, 40 * DAY_S, HOST)], 0, 0),
    ],
)
def test_each_second_counts_once(
    outages: list[tuple[float, float | None, str]], unplanned_s: int, planned_s: int
) -> None:
    found = account(*outages)
    assert found.unplanned_s == pytest.approx(unplanned_s)
    assert found.planned_s == pytest.approx(planned_s)
    assert found.unknown_s == 0


@pytest.mark.parametrize(
    ("unwatched_s", "down_s", "verdict"),
    [
        (0, 1200, sla.MET),
        (90, 1200, sla.MET),
        (900, 1200, sla.UNPROVEN),
        (0, 1300, sla.MISSED),
        (900, 1300, sla.MISSED),
    ],
)
def test_unknown_time_is_never_up(
    unwatched_s: float, down_s: float, verdict: str
) -> None:
    watched = ((0.0, NOW_S - 5000), (NOW_S - 5000 + unwatched_s, NOW_S))
    found = account((9000, 9000 - down_s, HOST), watched=watched)
    assert found.unknown_s == pytest.approx(unwatched_s)
    assert found.verdict == verdict


def test_an_outage_that_is_known_later_is_no_unknown_time() -> None:
    """Nobody watched while all nodes were off; their records tell it afterwards."""
    watched = ((0.0, NOW_S - 500), (NOW_S - 100, NOW_S))
    found = account((500, 50, HOST), watched=watched)
    assert (found.unplanned_s, found.unknown_s) == (450, 0)


def test_a_guest_counts_from_when_the_ledger_first_had_it() -> None:
    found = account(guests={"db1": ((NOW_S - 2 * DAY_S, math.inf),)}, watched=())
    assert found.period_s == 2 * DAY_S
    assert found.unknown_s == 2 * DAY_S
