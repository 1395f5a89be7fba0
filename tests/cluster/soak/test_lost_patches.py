"""Pacemaker confirms a patch on a node that was just cut off, and loses it later."""

import pytest
from lab.soaking.faults import LOST_PATCHES
from lab.soaking.main import Plan, soak
from lab.soaking.schedule import Step

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]


def losing(patch, command):
    """A restore runs on its guest's host, and a rename begins with the first host."""
    host = "db1" if command == "restore" else "node1"
    return [Step(0, patch, host, "db1"), Step(3, command, host, "db1")]


# A round that removes the spare guest first creates it, and that must succeed.
ROUNDS = {
    "create": [losing("lost-patch", "create"), losing("lost-patch", "remove")],
    "rename": [losing(patch, "rename") for patch in LOST_PATCHES],
    "restore": [losing(patch, "restore") for patch in LOST_PATCHES],
}


@pytest.mark.parametrize("command", ROUNDS)
def test_the_command_can_be_repeated_and_loses_nothing(command, debs, suite):
    report = soak(Plan("three", suite, 0, rounds=ROUNDS[command]), debs)
    assert not report.violations, report.complaint
