"""Each test is in one part of --long, and each part is meant to end within an hour."""

import re

from lab.checkout.source import ROOT
from lab.tiers import parts
from lab.tiers.declared import TIERS

PARTS = parts.split([parts.whole(tier, ROOT) for tier in TIERS])
TEST = re.compile(r"^def test_", re.MULTILINE)
LONG = re.compile(r'mark\.long|\bis_long\b|\brepetitions\b|"--long"')


def files(part):
    return [part.path] if part.path.is_file() else list(part.path.rglob("test_*.py"))


def test_each_file_with_a_test_is_in_exactly_one_part():
    modules = (ROOT / "tests").rglob("*.py")
    with_tests = [path for path in modules if TEST.search(path.read_text("utf-8"))]
    assert sorted(path for part in PARTS for path in files(part)) == sorted(with_tests)


def test_each_part_with_long_tests_has_an_estimate_of_at_most_an_hour():
    long = {
        part.name
        for part in PARTS
        if any(LONG.search(path.read_text("utf-8")) for path in files(part))
    }
    assert long - set(parts.MINUTES) == set(), "add it to tests/lab/tiers/parts.py"
    assert max(parts.MINUTES.values()) <= parts.LONGEST_MINUTES


def test_each_estimate_belongs_to_a_part():
    assert set(parts.MINUTES) - {part.name for part in PARTS} == set()


def test_no_file_lies_beside_the_folders_of_the_features():
    for tier in parts.BY_FEATURE:
        assert list((ROOT / "tests" / tier).glob("test_*.py")) == []


def test_no_feature_has_the_name_of_a_tier():
    assert set(parts.features(PARTS)) & {tier.name for tier in TIERS} == set()
