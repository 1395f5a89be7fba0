"""What a drill finds: nothing if all went as predicted, else one difference each."""

from __future__ import annotations

from typing import Any

import pytest

from vmha.heartbeat.cluster.observed import (
    Failure,
    Fencing,
    NodeState,
    Observed,
    ResourceState,
    Start,
)
from vmha.heartbeat.drill.comparison import Result, compare
from vmha.heartbeat.drill.course import BACK, FENCED, LOST, Course, Stage, seen_in
from vmha.heartbeat.drill.fault import CRASH, CUT
from vmha.heartbeat.drill.prediction import Prediction
from vmha.heartbeat.operation.context import Context

GUESTS = ("db1", "web1")
NODES = {name: NodeState(name, True) for name in ("n1", "n2", "n3")}


def cluster(**places: str) -> Observed:
    """Return a healthy cluster in which these guests run there."""
    resources = {
        name: ResourceState(name, "Started", tuple(filter(None, nodes.split())))
        for name, nodes in places.items()
    }
    return Observed("n1", "2.1.5", True, NODES, resources, (), ())


BEFORE = cluster(db1="n2", web1="n3")
AFTER = cluster(db1="n1", web1="n3")
WANTED = Prediction({"db1": "n1"}, {"db1": 7.0}, lost="n2", noticed_s=2.0, hold_s=32)
AS_PREDICTED = Result({"db1": ("n1", 6.8)}, BEFORE, AFTER, was_fenced=True)
FAILURE = Failure("db1", "monitor", "n1", "it hangs", "today")


def with_node(seen: Observed, state: NodeState) -> Observed:
    return seen._replace(nodes={**seen.nodes, state.name: state})


def test_a_drill_that_went_as_predicted_finds_nothing() -> None:
    assert compare(CUT, "n2", WANTED, AS_PREDICTED, GUESTS) == []


@pytest.mark.parametrize(
    ("different", "code", "subject"),
    [
        ({"after": cluster(db1="n1 n3", web1="n3")}, "twice", "db1"),
        ({"after": cluster(db1="n1", web1="")}, "down", "web1"),
        ({"starts": {}}, "unnoticed", "db1"),
        ({"starts": {"db1": ("n3", 6.8)}}, "elsewhere", "db1"),
        ({"starts": {"db1": ("n1", 60.0)}}, "slow", "db1"),
        (
            {"starts": {"db1": ("n1", 6.8), "web1": ("n3", 9.0)}},
            "restarted",
            "web1",
        ),
        ({"was_fenced": False}, "not-fenced", "n2"),
        ({"after": with_node(AFTER, NodeState("n2", False))}, "not-back", "n2"),
        (
            {"after": with_node(AFTER, NodeState("n3", True, health="red"))},
            "health",
            "n3",
        ),
        ({"after": AFTER._replace(failures=(FAILURE,))}, "failure", "db1"),
    ],
)
def test_each_difference_is_found(
    different: dict[str, Any], code: str, subject: str
) -> None:
    found = compare(CUT, "n2", WANTED, AS_PREDICTED._replace(**different), GUESTS)
    assert [one[:2] for one in found] == [(code, subject)]


def test_what_was_wrong_before_is_no_difference() -> None:
    ill = with_node(BEFORE, NodeState("n3", True, health="yellow"))
    ill = ill._replace(failures=(FAILURE,))
    after = with_node(AFTER, NodeState("n3", True, health="yellow"))
    found = AS_PREDICTED._replace(before=ill, after=after._replace(failures=(FAILURE,)))
    assert compare(CUT, "n2", WANTED, found, GUESTS) == []


def test_a_crashed_guest_must_not_cost_its_node() -> None:
    wanted = Prediction({"db1": "n2"}, {"db1": 3.0})
    found = Result({"db1": ("n2", 2.0)}, BEFORE, BEFORE, was_fenced=True)
    assert [one.code for one in compare(CRASH, "n2", wanted, found, GUESTS)] == [
        "fenced"
    ]


def test_stages_are_what_is_new_since_the_fault() -> None:
    old = Fencing("n2", "reboot", "success", "n1", "yesterday", "")
    before = BEFORE._replace(fencings=(old,), starts=(Start("db1", "n2", "9 x", 1.0),))
    lost = with_node(before, NodeState("n2", False, is_unclean=True))
    assert list(seen_in(before, before, "n2")) == []
    assert list(seen_in(before, lost, "n2")) == [Stage(LOST, "n2", "n2")]
    pending = old._replace(when="", status="pending")
    done = old._replace(when="today")
    switched_on = done._replace(action="on", when="later")
    starts = (*before.starts, Start("db1", "n1", "4 y", 1.0))
    now = before._replace(fencings=(switched_on, done, pending, old), starts=starts)
    assert list(seen_in(before, now, "n2")) == [
        Stage(FENCED, "n2", "n2"),
        Stage("started", "db1", "n1"),
    ]


def test_a_course_tells_each_stage_once_and_in_its_order() -> None:
    told: list[str] = []
    context = Context({}, lambda event: told.append(event.facts["kind"]))
    course = Course(context, BEFORE, "n2", 0.0)
    away = with_node(BEFORE, NodeState("n2", False))
    for seen in (BEFORE, away, away, BEFORE, BEFORE):
        course.note(seen)
    assert told == [LOST, BACK]
    assert course.starts() == {}
