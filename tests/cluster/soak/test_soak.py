"""Short runs of the soak. tests/soak runs it longer, and with other seeds."""

from itertools import islice

import pytest
from lab.soaking import schedule
from lab.soaking.main import Plan, soak
from lab.soaking.shapes import SHAPES

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
SEED = 1
ROUNDS = 3  # the same steps on a machine of any speed
COMMANDS = 8  # the first ones of the table, so that a new one changes no step


def test_three_nodes_survive_mixed_faults(debs, suite, figures):
    shape = SHAPES["three"]._replace(commands=SHAPES["three"].commands[:COMMANDS])
    rounds = list(islice(schedule.rounds(SEED, shape), ROUNDS))
    report = soak(Plan("three", suite, SEED, rounds=rounds), debs)
    assert not report.violations, report.complaint
    figures.append(report.text)


@pytest.mark.timeout(3600)
def test_each_command_succeeds_at_two_sites_without_faults(debs, suite):
    """The guest is away when the closing round begins, and again in its middle."""
    guest = SHAPES["sites"].guests[0]
    rounds = [[schedule.Step(0, "site-move", guest, guest)]]
    report = soak(Plan("sites", suite, SEED, rounds=rounds, ends_calm=True), debs)
    assert not report.violations, report.complaint
