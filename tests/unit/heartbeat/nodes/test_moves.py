"""Guests move in small groups; whatever else would happen is an objection."""

from __future__ import annotations

import pytest
from lab.clusters.examples import live
from lxml import etree

from vmha.heartbeat.cluster.observed import Observed, ResourceState, Start
from vmha.heartbeat.forecast.scheduler import Action, Decision
from vmha.heartbeat.nodes import moves

GUESTS = ("web1", "web2", "db1")
END_S = 1_797_000_000.0


def decision(*actions: Action, **after: str) -> Decision:
    places = {guest: (node,) for guest, node in after.items()}
    return Decision({}, places, actions, {}, {}, {})


def live_move(guest: str, kind: str = "migrate") -> Action:
    return Action(kind, guest, "n1", "n2", "")


def test_a_move_is_a_constraint_that_ends_by_itself_and_can_be_taken_away() -> None:
    cib = live()
    made = moves.placed(cib, {"web1": "n2", "db1": "n3"}, END_S)
    assert moves.kept(made) == {"web1": "n2", "db1": "n3"}
    assert moves.kept(cib) == {}
    ends = [one.get("end") for one in made.iter("date_expression")]
    assert ends == ["2026-12-11 14:40:00Z"] * 2
    again = moves.placed(made, {"web1": "n1"}, END_S)
    assert moves.kept(again) == {"web1": "n1", "db1": "n3"}
    assert moves.kept(moves.released(again, ["web1"])) == {"db1": "n3"}
    assert etree.tostring(moves.released(again)) == etree.tostring(cib)


@pytest.mark.parametrize(
    ("at_once", "together", "groups"),
    [
        (2, {}, [["a", "b"], ["c", "d"]]),
        (1, {}, [["a"], ["b"], ["c"], ["d"]]),
        (9, {}, [["a", "b", "c", "d"]]),
        (2, {"d": {"a"}}, [["a", "d"], ["b", "c"]]),
        (1, {"a": {"b"}, "b": {"c"}}, [["a", "b", "c"], ["d"]]),
        (2, {"a": {"elsewhere"}}, [["a", "b"], ["c", "d"]]),
    ],
)
def test_guests_that_must_be_together_move_together(
    at_once: int, together: dict[str, set[str]], groups: list[list[str]]
) -> None:
    wanted = dict.fromkeys("abcd", "n2")
    assert [sorted(g) for g in moves.batches(wanted, together, at_once)] == groups


@pytest.mark.parametrize(
    ("forecast", "is_fine"),
    [
        (decision(live_move("web1"), web1="n2"), True),
        (decision(live_move("fence-n1", "move"), live_move("web1"), web1="n2"), True),
        (decision(live_move("db1", "start"), live_move("web1"), web1="n2"), True),
        (decision(live_move("web1", "move"), web1="n2"), False),
        (decision(live_move("web1"), live_move("web2"), web1="n2"), False),
        (decision(live_move("web1"), web1="n3"), False),
        (decision(), False),
        (decision(live_move("web1")._replace(is_blocked=True), web1="n2"), False),
    ],
)
def test_only_the_wanted_live_moves_are_accepted(
    forecast: Decision, is_fine: bool
) -> None:
    assert (moves.against(forecast, {"web1": "n2"}, GUESTS) == []) is is_fine


def test_a_restart_is_accepted_for_those_that_may_restart() -> None:
    forecast = decision(live_move("web1", "move"), web1="n2")
    assert moves.against(forecast, {"web1": "n2"}, GUESTS, ["web1"]) == []
    assert moves.against(forecast, {"web1": "n2"}, GUESTS, ["web2"])


def looked(node: str, *starts: Start) -> Observed:
    places = {"web1": ResourceState("web1", "Started", (node,) if node else ())}
    return Observed("n1", "", True, {}, places, (), (), starts)


OLD, NEW = Start("web1", "n2", "4 x", 1.0), Start("web1", "n2", "9 y", 1.0)


@pytest.mark.parametrize(
    ("after", "is_fine"),
    [
        (looked("n2", OLD), True),
        (looked("n2"), True),
        (looked("n1", OLD), False),
        (looked(""), False),
        (looked("n2", NEW), False),
    ],
)
def test_a_guest_must_arrive_and_must_not_have_been_restarted(
    after: Observed, is_fine: bool
) -> None:
    assert (moves.failed({"web1": "n2"}, looked("n1", OLD), after) == []) is is_fine


def test_the_cluster_itself_may_limit_how_many_move_at_once() -> None:
    limits = [moves.limit({"migration-limit": text}) for text in ("5", "-1", "0", "")]
    assert limits == [5, moves.AT_ONCE, moves.AT_ONCE, moves.AT_ONCE]
    assert moves.limit({}) == moves.AT_ONCE
