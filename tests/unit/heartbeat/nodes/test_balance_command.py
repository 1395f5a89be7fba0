"""``vmha balance`` as a person and as the timer see it."""

from __future__ import annotations

import json

import pytest
from lab.clusters.town import Town
from lab.operations.balance import crowded

from vmha.agents.cib import host_groups
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.balance import BalanceOptions, balance
from vmha.heartbeat.nodes import moves
from vmha.heartbeat.nodes.balance import (
    rounds,
    trial,
)
from vmha.heartbeat.nodes.balance.trial import Objection
from vmha.heartbeat.operation.runner import Consent


@pytest.fixture
def town(tmp_path, monkeypatch):
    return crowded(tmp_path, monkeypatch)


def said(town, *words):
    return town.context.vmha("balance", *words)


def test_the_usual_answer_is_that_there_is_nothing_to_do(town: Town) -> None:
    town.places.update(a="n2", b="n2")
    code, answer, _ = said(town)
    assert (code, town.moved) == (0, 0)
    assert answer.startswith("Nothing to do: no node is crowded. The busiest is n1")
    assert "No guest runs on n3" in answer


def test_guests_are_moved_one_at_a_time_until_nobody_waits(town: Town) -> None:
    code, answer, _ = said(town, "--yes")
    assert code == 0
    assert town.moved == 2
    assert town.is_clean()
    assert answer.index("runs on n2") < answer.index("Nothing to do")


def test_a_dry_run_moves_nothing_and_asks_nobody(town: Town) -> None:
    code, answer, _ = said(town, "--dry-run", "--json")
    assert (code, town.moved) == (0, 0)
    assert json.loads(answer)["proposal"]["target"] in ("n2", "n3")  # both are empty


def test_nobody_can_agree_without_a_terminal(town: Town) -> None:
    assert said(town)[0] == 2
    assert town.moved == 0


def test_what_the_forecast_is_against_is_shown_and_not_done(town, monkeypatch):
    why = "forbidden", "it would be restarted"
    monkeypatch.setattr(trial, "objection", lambda *asked: Objection(asked[2], *why))
    code, answer, _ = said(town, "--yes")
    assert (code, town.moved) == (0, 0)
    assert "no move is safe" in answer
    assert "does not move to n2: it would be restarted" in answer


def test_after_a_move_that_failed_nothing_else_moves(town, monkeypatch):
    monkeypatch.setattr(moves, "failed", lambda *_: ["g0 was restarted"])
    code, _, beside = said(town, "--yes")
    assert (code, town.moved) == (1, 1)
    assert "g0 was restarted" in beside


@pytest.mark.parametrize(("words", "code"), [((), 1), (("--timer",), 0)])
def test_a_cluster_that_is_not_whole_is_left_alone(
    town: Town, words: tuple[str, ...], code: int
) -> None:
    town.away.add("n2")
    found, _, beside = said(town, "--yes", *words)
    assert (found, town.moved) == (code, 0)
    assert "n2 is offline" in beside


def test_the_timer_moves_one_guest_from_the_deciding_node(town: Town) -> None:
    for town.own in ["n2"] * rounds.LEAST + ["n3"] * (rounds.LEAST - 1):
        assert (said(town, "--timer"), town.moved) == ((0, "", ""), 0)
    assert (said(town, "--timer")[0], town.moved) == (0, 1)


def test_nothing_moves_if_the_cluster_changes_during_the_question(town):
    def agrees(_):
        town.away.add("n2")
        return True

    with pytest.raises(Refused, match="changed"):
        balance(town.context, BalanceOptions(8), Consent(agrees))
    assert town.context.effects == []


def test_the_constraint_of_another_run_is_obeyed_until_it_has_expired(town):
    town.cib = moves.placed(town.cib, {"a": "n1"}, town.context.now_s() + 100)
    assert said(town, "--yes")[0] == 1
    assert town.context.codes("refusal") == ["unfinished"]
    town.context.sleep(100)
    assert (said(town, "--dry-run")[0], town.context.effects) == (0, [])
    assert (said(town, "--timer")[0], moves.kept(town.cib)) == (0, {})
    assert [name for name, _ in town.context.claims] == ["balance"]


def test_pacemaker_may_finish_after_an_expired_constraint_is_removed(town, monkeypatch):
    town.cib = moves.placed(town.cib, {"a": "n1"}, town.context.now_s() - 1)
    effects, digested = town.context.effects, []

    def settle(_):
        digested[:] = effects
        return True

    monkeypatch.setattr(town, "settle", settle)
    monkeypatch.setattr(town, "is_idle", lambda _: digested == effects)
    assert (said(town, "--yes")[0], town.moved) == (0, 2)


@pytest.mark.parametrize(
    "words", [("--measure", "1"), ("--measure", "x"), ("--timer", "--spread")]
)
def test_bad_usage_moves_nothing(town: Town, words: tuple[str, ...]) -> None:
    assert said(town, *words, "--yes")[0] == 2
    assert town.moved == 0


@pytest.mark.parametrize(("closed", "target"), [("n2", "n3"), ("n3", "n2")])
def test_no_move_out_of_a_host_group_is_tried(town, monkeypatch, closed, target):
    outside = {guest: {closed} for guest in town.places}
    monkeypatch.setattr(host_groups, "outside", lambda _: outside)
    _, answer, _ = said(town, "--dry-run", "--json")
    assert json.loads(answer)["proposal"]["target"] == target
