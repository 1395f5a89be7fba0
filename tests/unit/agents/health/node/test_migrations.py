"""While guests move, the agent changes no attribute that can wait."""

import pytest
from unit.agents.health.node.test_actions import BROKEN, NO_FAN, NODE, Agent
from unit.agents.world import Clock

from vmha.agents import attributes
from vmha.agents.health.node import verdict
from vmha.agents.health.node.published import REASONS, SCORE
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.domain import freeze


@pytest.fixture
def agent(tmp_path, removers):
    started = Agent(tmp_path)
    started("start")
    started.cluster.written.clear()
    started.cluster.is_moving = True
    return started


def published(agent):
    return [name for name in (REASONS, SCORE) if NODE in agent.cluster.values[name]]


def remove(agent, moves_for_s):
    """Play the remover; return what was published at each of its looks."""
    clock, looks = Clock(), []

    def sleep(seconds):
        clock.sleep(seconds)
        agent.cluster.is_moving = patience.elapsed_s() < moves_for_s
        looks.append(published(agent))

    patience = Deadline(600, clock, sleep)
    attributes.remove_noted(agent.cluster, patience)
    return looks


@pytest.mark.parametrize(("moves_for_s", "waits_s"), [(60, 60), (9999, 600)])
def test_a_stop_removes_the_health_afterwards(agent, removers, moves_for_s, waits_s):
    assert agent("stop") == 0
    assert removers
    looks = round(waits_s / attributes.POLL_S)
    assert remove(agent, moves_for_s) == [[REASONS, SCORE]] * looks
    assert published(agent) == []


def test_a_start_meanwhile_keeps_the_health_and_writes_nothing(agent):
    agent("stop")
    agent("start")
    remove(agent, 0)
    assert (published(agent), agent.cluster.written) == ([REASONS, SCORE], [])


def test_a_small_fault_is_published_when_the_guests_have_moved(agent, monkeypatch):
    monkeypatch.setattr(verdict, "CONFIRMED_S", 0.0)
    agent.sources.findings = [NO_FAN]
    agent("monitor", 60)
    assert agent.cluster.written == []
    agent.cluster.is_moving = False
    agent("monitor", 60)
    assert agent.cluster.written == [REASONS, SCORE]


def test_a_node_that_guests_must_leave_says_so_at_once(agent):
    agent.sources.findings = [BROKEN]
    agent("monitor", 60)
    assert agent.cluster.written == [REASONS, SCORE]


def test_a_failing_node_says_so_at_once_also_if_its_guests_must_stay(agent):
    del agent.cluster.values[REASONS]["node2"]
    agent.sources.findings = [BROKEN]
    agent("monitor", 60)
    assert agent.published()[0] == "no-new-guests"


def test_the_timer_does_the_work_of_a_remover_that_has_died(agent, monkeypatch):
    monkeypatch.setattr(freeze.RecordStore, "claims", lambda _: [])
    for method in ("moves_guests", "remove_attribute"):
        monkeypatch.setattr(attributes.Cluster, method, getattr(agent.cluster, method))
    freeze.thaw_marked(print)  # before anything is noted
    agent("stop")
    freeze.thaw_marked(print)
    assert published(agent) == [REASONS, SCORE]
    agent.cluster.is_moving = False
    freeze.thaw_marked(print)
    assert published(agent) == []
