"""The soak's judge can fail: a round passes, and the same round fails with a defect."""

import pytest
from lab.soaking.main import Plan, soak
from lab.soaking.planted import DEFECTS

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]


@pytest.mark.parametrize("name", DEFECTS)
def test_the_judge_catches(name, debs, suite):
    defect = DEFECTS[name]
    plan = Plan(defect.shape, suite, 0, rounds=[defect.steps], defect=name)
    report = soak(plan, debs)
    assert defect.rule in {found.rule for found in report.violations}, report.text


@pytest.mark.parametrize("shape", sorted({one.shape for one in DEFECTS.values()}))
def test_the_same_rounds_pass_without_the_defects(shape, debs, suite):
    rounds = [one.steps for one in DEFECTS.values() if one.shape == shape]
    report = soak(Plan(shape, suite, 0, rounds=rounds), debs)
    assert not report.violations, report.complaint
