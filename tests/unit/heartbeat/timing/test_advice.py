"""What is recommended for what was measured: never less than is proven safe."""

from __future__ import annotations

from typing import Any

import pytest

from vmha.heartbeat.corosync import timing
from vmha.heartbeat.timing import advice
from vmha.heartbeat.timing.advice import advise, is_too_short
from vmha.heartbeat.timing.measurement import Measured
from vmha.heartbeat.timing.probes import Link

DAY_S = 86400.0


def node(
    name: str = "n1", worst_ms: float | None = 2.0, downs: int = 0, **more: Any
) -> Measured:
    """Return a node of three that was busy and had no trouble."""
    links = (Link("n9", 0, 0.2, worst_ms, downs),)
    good = Measured(name, 3, 3650, 4380, 825, links, 0.5, True, was_busy=True)
    return good._replace(**more)


def test_a_quiet_cluster_gets_the_shortest_setting_that_was_seen_to_work() -> None:
    found = advise([node("n1"), node("n2"), node("n3")], DAY_S)
    assert found.timers == (500, 600)
    assert (found.limit, found.node) == (advice.SHORTEST, "")
    assert found.margin_ms == pytest.approx(500 - (0.5 + 2.0 + 3 * 0.2))


@pytest.mark.parametrize(
    ("other", "token_ms", "limit"),
    [
        (node("n2", pause_ms=200.0), 850, advice.PAUSE),
        (node("n2", worst_ms=300.0), 1250, advice.NETWORK),
        (node("n2", was_busy=False), 1000, advice.UNLOADED),
        (node("n2", pause_ms=None), 1000, advice.UNMEASURED),
        (node("n2", links=()), 1000, advice.UNMEASURED),
        (node("n2", worst_ms=None), 1000, advice.UNMEASURED),
        (node("n2", downs=1), 3650, advice.DOWN),
        (node("n2", downs=1, has_priority=False, token_ms=500), 3000, advice.PRIORITY),
        (node("n2", has_priority=False), 3000, advice.PRIORITY),
        (node("n2", has_priority=None), 1000, advice.UNMEASURED),
        (node("n2", has_priority=False, pause_ms=900.0), 3650, advice.PAUSE),
    ],
)
def test_one_node_with_trouble_decides_for_all(
    other: Measured, token_ms: int, limit: str
) -> None:
    found = advise([node("n1"), other, node("n3")], DAY_S)
    assert (found.timers.token_ms, found.limit) == (token_ms, limit)
    assert found.node == "n2"


def test_a_node_that_does_not_answer_keeps_the_cluster_at_its_usual_setting() -> None:
    found = advise([node("n1"), node("n2")], DAY_S, {"n3": "ssh cannot log in"})
    assert found.timers == timing.usual(3)
    assert (found.limit, found.node) == (advice.UNMEASURED, "n3")


@pytest.mark.parametrize("nodes", [2, 3, 8, 32])
@pytest.mark.parametrize("pause_ms", [0.0, 1.0, 77.7, 400.0, 2500.0])
def test_a_recommendation_keeps_its_distance_from_what_was_measured(
    nodes: int, pause_ms: float
) -> None:
    found = advise([node(nodes=nodes, pause_ms=pause_ms)], DAY_S)
    assert found.timers.token_ms >= timing.SAFETY * found.silence_ms
    assert found.timers.token_ms >= timing.shortest(nodes).token_ms


def test_a_short_measurement_allows_nothing_below_the_usual_setting() -> None:
    """A silence of 1.5 s every few minutes is not in 20 s; a short token fences."""
    found = advise([node("n1"), node("n2")], 20.0)
    assert (found.timers, found.limit) == (timing.usual(3), advice.BRIEF)


@pytest.mark.parametrize(
    ("one", "expected"),
    [
        (node(), False),
        (node(worst_ms=800.0), False),
        (node(worst_ms=950.0), True),
        (node(downs=1), True),
        (node(token_ms=400, link_silence_ms=300), True),
        (node(token_ms=1000, link_silence_ms=100, pause_ms=150.0), True),
        (node(token_ms=1000, link_silence_ms=450, pause_ms=150.0), False),
        (node(token_ms=1000, link_silence_ms=None, pause_ms=150.0), False),
    ],
)
def test_a_running_token_is_too_short_if_it_or_its_links_do_not_bear_a_silence(
    one: Measured, expected: bool
) -> None:
    silence_ms = advise([node(), one], DAY_S).silence_ms
    assert is_too_short([node(), one], silence_ms) == expected


@pytest.mark.parametrize("nodes", [2, 3, 8])
@pytest.mark.parametrize(
    ("seconds", "different", "stays"),
    [
        (20.0, {}, True),
        (DAY_S, {"was_busy": False}, True),
        (DAY_S, {"links": ()}, True),
        (DAY_S, {}, False),
    ],
)
def test_only_a_long_and_complete_measurement_shortens_the_token_of_3_s(
    nodes, seconds, different, stays
):
    patient = timing.patient(nodes)
    found = advise([node(nodes=nodes, token_ms=patient.token_ms, **different)], seconds)
    wanted = patient if stays else timing.shortest(nodes)
    assert 0 <= found.timers.token_ms - wanted.token_ms < advice.STEP_MS


def test_a_brief_measurement_keeps_3_s_also_after_a_node_has_joined():
    """Corosync's token stays as setup wrote it for three nodes."""
    found = advise([node(nodes=4, token_ms=timing.patient(3).token_ms)], 20.0)
    assert found.timers.token_ms >= timing.PATIENT_MS
