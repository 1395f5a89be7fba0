"""A printed time means the same moment to every reader, in every zone."""

import math

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from lab.zones import BERLIN, ZONES, zone

from vmha.heartbeat.records.copies import name_of
from vmha.heartbeat.text.times import both, joined, moment, past, since, stamp, until

TWO_UTC_S = 1797472800  # date -d '2026-12-17 02:00 UTC' +%s
SUMMER_ENDS_S = 1792890000  # date -d '2026-10-25 01:00 UTC' +%s
zones = st.sampled_from(ZONES)


@given(st.floats(0, 2**32), zones, zones)
@example(SUMMER_ENDS_S - 1799.5, BERLIN, BERLIN)
@example(SUMMER_ENDS_S + 1800.5, BERLIN, BERLIN)
@example(math.nextafter(TWO_UTC_S, 0), BERLIN, "UTC")
def test_a_printed_time_is_read_as_its_own_second_in_any_zone(at_s, there, here):
    with zone(there):
        printed = [moment(at_s), name_of(at_s), stamp(at_s), *both(at_s).split(" = ")]
    with zone(here):
        for text in printed:
            assert since(text) == math.floor(at_s)
            assert until(text) == math.nextafter(math.floor(at_s) + 1, 0)


@pytest.mark.parametrize(
    ("name", "at_s", "printed"),
    [  # as date --rfc-3339=seconds prints them
        ("UTC", TWO_UTC_S, "2026-12-17 02:00:00+00:00"),
        ("IST-5:30", TWO_UTC_S, "2026-12-17 07:30:00+05:30"),
        ("NST3:30", TWO_UTC_S, "2026-12-16 22:30:00-03:30"),
        (BERLIN, SUMMER_ENDS_S - 1800, "2026-10-25 02:30:00+02:00"),
        (BERLIN, SUMMER_ENDS_S + 1800, "2026-10-25 02:30:00+01:00"),
    ],
)
def test_a_time_is_printed_with_the_offset_that_it_had(name, at_s, printed):
    with zone(name):
        assert moment(at_s) == printed


def test_a_question_has_the_local_time_only_where_it_is_not_utc():
    with zone("UTC"):
        assert both(TWO_UTC_S) == "2026-12-17 02:00:00 UTC"
    with zone(BERLIN):
        assert both(TWO_UTC_S) == "2026-12-17 02:00:00 UTC = 2026-12-17 03:00:00+01:00"


@pytest.mark.parametrize(
    ("text", "length_s"),
    [
        ("2026-12-17T02:00:00Z", 1),
        ("2026-12-17t02:00:00z", 1),
        (" 2026-12-17  02:00:00 UTC\n", 1),
        ("2026-12-17 04:00:00+02:00", 1),
        ("2026-12-17 04:00:00 +0200", 1),
        ("2026-12-17T04:00+02", 60),
        ("2026-12-16 22:30-03:30", 60),
        ("2026-12-17T020000Z", 1),
        ("2026-12-17T0200Z", 60),
        ("20261217T073000+0530", 1),
        ("2026-12-17 03:00:00.000000 +01:00", 0),
        ("2026-12-17T02:00:00,0Z", 0),
        ("1797472800", 1),
        ("1797472800.0", 0),
    ],
)
def test_every_form_with_an_offset_is_the_same_moment(text, length_s):
    with zone("NST3:30"):
        assert since(text) == TWO_UTC_S
        assert until(text) == pytest.approx(TWO_UTC_S + length_s, abs=1e-3, rel=0)


def test_a_fraction_of_a_second_counts():
    assert until("2026-12-17T02:00:00.25Z") == TWO_UTC_S + 0.25


def test_without_an_offset_until_is_utc_and_since_is_local():
    with zone(BERLIN):
        assert int(until("2026-12-17 02:00:00")) == TWO_UTC_S
        assert int(until("2026-12-17 02:00")) == TWO_UTC_S + 59
        assert int(until("2026-12-17")) == TWO_UTC_S + 22 * 3600 - 1
        assert since("2026-12-17 03:00") == since("2026-12-17 3:0:0") == TWO_UTC_S
        assert since("2026-12-17") == TWO_UTC_S - 3 * 3600
        assert since("2026-7-1") == since("2026-07-01 00:00+02:00")


@pytest.mark.parametrize("read", [since, until])
@pytest.mark.parametrize(
    "text",
    [
        "",
        "noon",
        "2026-16-12",
        "2026-02-30",
        "0000-01-01",
        "2026-12-16 25:00",
        "2026-12-16 20:00 CST",
        "2026-12-16 20:00+24:00",
        "2026-12-16 20:00+01:60",
        "2026-12-16-03:00",
        "2026-12-16 200",
        "03:00:00+01:00",
        "16.12.2026",
    ],
)
def test_what_is_no_time_is_refused_with_an_example(read, text):
    with pytest.raises(ValueError, match="2026-12-17 03:00:00"):
        read(text)


@pytest.mark.parametrize(
    ("typed", "words"),
    [
        ("--at 2026-12-17 03:00+01:00 db", ["--at", "2026-12-17 03:00+01:00", "db"]),
        ("--at=2026-12-17 03:00 -03:30 -h", ["--at=2026-12-17 03:00 -03:30", "-h"]),
        ("--at 2026-12-17 03:00:00 UTC Z", ["--at", "2026-12-17 03:00:00 UTC", "Z"]),
        ("--at 2026-12-17 Z", ["--at", "2026-12-17", "Z"]),
        ("db 03:00 UTC", ["db", "03:00", "UTC"]),
    ],
)
def test_only_the_words_of_a_time_are_joined(typed, words):
    assert joined(typed.split()) == words


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("today", "2026-10-26 00:00:00+01:00"),
        ("Yesterday", "2026-10-25 00:00:00+02:00"),  # a day of 25 hours
        ("1h30m", "2026-10-25 23:00:00+01:00"),
        ("2 days ago", "2026-10-24 01:30:00+02:00"),
        ("2026-10-01T03:00:00Z", "2026-10-01 05:00:00+02:00"),
        ("20261001", "2026-10-01 00:00:00+02:00"),
        ("99999999999999w", "1970-01-01 01:00:01+01:00"),
    ],
)
def test_a_past_time_is_an_age_a_local_day_or_a_date(text, meant):
    with zone(BERLIN):
        assert moment(past(text, since("2026-10-26 00:30"))) == meant
