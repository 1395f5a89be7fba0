"""The service for alerts starts with Pacemaker, before that answers."""

from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext

from vmha.agents.pacemaker import DISCONNECTED, refusal
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.alerts import own_name


def name_if_pacemaker_answers_after(seconds):
    context = FakeContext()
    ready_s = context.now_s() + seconds

    def ask(_):
        if context.now_s() < ready_s:
            raise refusal("crm_node", DISCONNECTED, "not connected")
        return "node1"

    context.tools = SimpleNamespace(node_name=ask)
    return own_name(context)


def test_it_waits_for_a_pacemaker_that_is_still_starting():
    assert name_if_pacemaker_answers_after(5) == "node1"


def test_it_gives_up_on_one_that_does_not_start():
    with pytest.raises(Refused):
        name_if_pacemaker_answers_after(3600)
