"""The doctor is asked again only for a late answer, and no gap is dropped."""

import pytest
from lab.embedded import doctor
from lab.errors import TimedOut

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable

WHOLE = {"unknown": [], "unasked": {}}


def gap(reason):
    return {"unknown": [{"reason": reason}], "unasked": {}}


@pytest.fixture
def late():
    with pytest.raises(Unreachable) as killed:
        process.run(["sleep", "60"], Deadline(1))
    return str(killed.value)


def test_a_late_answer_is_asked_for_again(late):
    reports = [gap(late), {"unknown": [], "unasked": {"node2": late}}, WHOLE]
    assert doctor.punctual(iter(reports).__next__) is WHOLE


def test_another_gap_is_returned_at_once():
    refused = gap("ssh: connect to host node2 port 22: Connection refused")
    assert doctor.punctual(iter([refused, WHOLE]).__next__) is refused


def test_a_node_that_is_always_late_fails_the_test(late):
    with pytest.raises(TimedOut, match="sleep did not end"):
        doctor.punctual(lambda: gap(late))
