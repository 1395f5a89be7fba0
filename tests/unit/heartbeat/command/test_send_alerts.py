"""The service for alerts starts with Pacemaker, before that answers."""

import pytest
from unit.agents.world import Clock

from vmha.agents.pacemaker import DISCONNECTED, refusal
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.command.send_alerts import ANSWERS_S, own_name


def name_if_pacemaker_answers_after(seconds):
    clock = Clock()

    def ask(_):
        if clock.now_s < seconds:
            raise refusal("crm_node", DISCONNECTED, "not connected")
        return "node1"

    return own_name(ask, Deadline(ANSWERS_S, clock, clock.sleep))


def test_it_waits_for_a_pacemaker_that_is_still_starting():
    assert name_if_pacemaker_answers_after(5) == "node1"


def test_it_gives_up_on_one_that_does_not_start():
    with pytest.raises(Refused):
        name_if_pacemaker_answers_after(3600)
