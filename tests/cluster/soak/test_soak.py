"""Five minutes of the soak. tests/soak runs it longer, and with other seeds."""

import pytest
from lab.soaking.main import Plan, soak

pytestmark = pytest.mark.timeout(1800)
SEED = 1


def test_three_nodes_survive_mixed_faults(debs, suite, figures):
    report = soak(Plan("three", suite, SEED, minutes=5), debs)
    assert not report.violations, report.text
    figures.append(report.text)
