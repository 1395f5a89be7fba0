"""Sizes and durations: what people type, and that what is printed is read back."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from vmha.heartbeat.text import durations, sizes
from vmha.heartbeat.text.durations import HOUR, MILLISECOND, MINUTE, duration
from vmha.heartbeat.text.sizes import GIB, MIB, size


def multiples(*units):
    """Return numbers at and beside the multiples of units, where printers go wrong."""
    return st.builds(
        lambda count, unit, beside: max(0, count * unit + beside),
        st.integers(0, 2100),
        st.sampled_from(units),
        st.just(0) | st.integers(-60_000, 60_000),
    )


BYTES = multiples(1, 2**9, 2**10, 2**20, 2**29, 2**30, 2**40) | st.integers(0, 2**52)
MILLISECONDS = multiples(1, 100, 1000, 60_000, 3_600_000, 86_400_000)


@pytest.mark.parametrize(
    "text", ["4G", "4g", "4GB", "4 GiB", "4Gi", "4096M", "4096", " 4.0 gb ", "4194304K"]
)
def test_the_usual_spellings_of_a_size_mean_the_same(text):
    assert sizes.read_mib(text) == 4096


def test_a_fraction_of_a_size_is_rounded_up():
    assert [sizes.read_mib(text) for text in ("1.5G", ".5G", "1.1G")] == [
        1536,
        512,
        1127,
    ]


@pytest.mark.parametrize(
    "text", ["", "G", "-4G", "1,5G", "4X", "4 G B", "4G4", "1e3", "4K", "²G", "9" * 99]
)
def test_what_is_no_size_is_refused_and_quoted(text):
    with pytest.raises(ValueError, match=repr(text)):
        sizes.read_mib(text)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("30s", 30),
        ("1h30m", 5400),
        ("1 h 30 min", 5400),
        ("3 min", 180),
        ("500ms", 0.5),
        ("1.1H", 3960),
        ("1.5 days", 129_600),
        ("2w", 1_209_600),
        ("0", 0),
    ],
)
def test_a_duration_with_units_means_the_same_everywhere(text, seconds):
    assert durations.read(text) == durations.read(text, HOUR) == seconds


@pytest.mark.parametrize(
    "text", ["", "s", "1h30", "5m5m", "1s1h", "1M", "1y", "1,5h", "nan", "inf", "1e308"]
)
def test_what_is_no_duration_is_refused_and_quoted(text):
    with pytest.raises(ValueError, match=repr(text)):
        durations.read(text, HOUR)


def test_a_number_alone_has_the_unit_of_the_caller_or_is_refused():
    assert (sizes.read("2", GIB), durations.read("2", MINUTE)) == (2**31, 120)
    for read in (sizes.read, durations.read):
        with pytest.raises(ValueError, match="no unit"):
            read("2")


def test_only_an_exact_amount_takes_a_smaller_unit():
    assert (size(4100 * MIB), size(4100 * MIB, exact=True)) == ("4 GiB", "4100 MiB")
    assert (duration(100), duration(100, exact=True)) == ("1.7 min", "100 s")
    assert size(1536 * MIB, exact=True) == "1.5 GiB"
    assert duration(300, exact=True) == "5 min"


@given(BYTES)
def test_an_exact_size_is_read_back_to_the_byte(size_bytes):
    assert sizes.read(size(size_bytes, exact=True)) == size_bytes


@given(BYTES)
@example(GIB - 1)
def test_a_rounded_size_is_read_back_within_5_percent_and_prints_alike(size_bytes):
    back = sizes.read(size(size_bytes))
    assert abs(back - size_bytes) <= 0.05 * back
    assert size(back) == size(size_bytes)


@given(MILLISECONDS, st.sampled_from([1, -1]))
def test_an_exact_duration_is_read_back_to_the_millisecond(length_ms, sign):
    text = duration(sign * length_ms / 1000, exact=True)
    assert durations.read(text) == sign * length_ms / 1000
    assert durations.read_in(text, MILLISECOND) == sign * length_ms


@given(MILLISECONDS)
@example(950)
@example(89_960)
@example(7_199_000)
@example(172_799_000)
def test_a_rounded_duration_is_read_back_within_5_percent_and_prints_alike(length_ms):
    text = duration(length_ms / 1000)
    back_ms = durations.read_in(text, MILLISECOND)
    assert abs(back_ms - length_ms) <= 0.05 * back_ms
    assert duration(back_ms / 1000) == text
