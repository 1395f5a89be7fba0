"""``vmha maintain`` as a person sees it: forecast, refusals, what to do at the end."""

from __future__ import annotations

import json

import pytest
from lab.clusters.examples import live
from lab.clusters.town import Town

from vmha.heartbeat.cluster import observed
from vmha.heartbeat.command import terminal
from vmha.heartbeat.nodes.maintenance import plan
from vmha.heartbeat.nodes.maintenance.record import (
    RETURNING,
    Record,
    kept,
    records,
)


@pytest.fixture
def town(monkeypatch):
    return Town(monkeypatch)


@pytest.fixture
def said(town):
    return lambda *words: town.context.vmha("maintain", *words)


@pytest.fixture
def uncovered(town, monkeypatch):
    known = town.situation(None, "n2")
    known = known._replace(prediction=known.prediction._replace(uncovered=("a",)))
    monkeypatch.setattr(plan, "look", lambda *_: known)


def test_it_shows_the_forecast_and_each_stage(said):
    code, answer, _ = said("n2", "--yes", "--", "reboot")
    first, _, *stages = (line.partition(",")[0] for line in answer.splitlines())
    assert (code, first) == (0, "All 3 guests can move live.")
    states = ("empty", "a member again", "healthy", "done")
    assert stages[:-1] == [f"n2  is {state}" for state in states]
    assert stages[-1] == "The maintenance of n2 is finished."


@pytest.mark.parametrize(
    ("words", "command"),
    [
        (["apt-get -y upgrade && reboot"], "apt-get -y upgrade && reboot"),
        (["touch", "a file", "--yes"], "touch 'a file' --yes"),
    ],
)
def test_the_command_after_the_nodes_is_run_there_as_it_is(town, said, words, command):
    town.dies = True  # so the record stays
    said("n2", "--yes", "--wait", "10", "--", *words)
    assert records(town.cib)[0].command == command


@pytest.mark.usefixtures("uncovered")
def test_missing_cover_needs_its_own_consent(said):
    code, _, beside = said("n2", "--yes", "--", "reboot")
    assert code == 1
    assert "--uncovered accepts that" in beside
    assert said("n2", "--yes", "--uncovered", "--", "reboot")[0] == 0


@pytest.mark.usefixtures("uncovered")
def test_a_person_who_has_read_of_missing_cover_accepts_it(town, said, monkeypatch):
    monkeypatch.setattr(terminal, "is_given", lambda *_: True)
    code, answer, _ = said("n2")
    assert (code, records(town.cib)[0].uncovered) == (0, True)
    assert "would leave a down" in answer


def test_a_refusal_is_for_programs_as_well(town, said):
    town.away.add("n1")
    code, answer, _ = said("n2", "--yes", "--json")
    answer = json.loads(answer)
    assert (code, answer["done"], [*answer["forecast"]]) == (1, False, ["n2"])
    assert [refusal["code"] for refusal in answer["refused"]] == ["not-whole"]


def test_only_work_that_was_done_is_called_done(said):
    said("n2", "--yes")
    assert "is finished" in said("--resume")[1]
    said("n2", "--yes")
    assert "is finished" not in said("--undo")[1]
    assert "is finished" not in said("--resume")[1]


def test_at_a_problem_it_says_how_to_go_on_and_begins_no_other(town, said):
    town.dies = True
    code, _, beside = said("n2", "--yes", "--wait", "10", "--", "reboot")
    assert code == 1
    assert "stopped: n2 is not back" in beside
    assert "--resume" in beside
    assert "--undo" in beside
    assert said("n1", "--yes")[0] == 2


def test_the_own_node_is_handed_to_another_one_when_the_claim_is_free(town, said):
    scripts = []
    town.context.environ = {"SUDO_USER": "a b"}
    town.run = lambda *call: scripts.append((*call[:2], town.context.is_claimed))
    code, answer, _ = said("n3", "--yes", "--", "reboot")
    ((node, script, is_claimed),) = scripts
    assert (code, node, is_claimed) == (0, "n1", False)
    assert "env 'VMHA_USER=a b' vmha maintain --resume --yes --wait 1800" in script
    assert "n1 goes on with it" in answer


@pytest.mark.parametrize(
    "words",
    [
        ("n9", "--yes"),
        ("--", "reboot"),
        ("n2", "--resume"),
        ("--resume", "--", "reboot"),
        ("--resume", "--undo"),
        ("n2",),
    ],
    ids=" ".join,
)
def test_bad_usage_does_nothing(said, words: tuple[str, ...]) -> None:
    """Without a terminal nobody can agree, so --yes is missing in the last one."""
    assert said(*words)[0] == 2


def test_without_nodes_it_shows_how_far_maintenance_is(said) -> None:
    assert "No node is being maintained" in said()[1]
    assert json.loads(said("--json")[1]) == []


@pytest.mark.parametrize("flags", [(), ("--uncovered",), ("--allow-restart",)])
def test_only_the_risks_that_were_named_are_accepted_for_later(town, said, flags):
    said("n2", "--yes", *flags)
    (record,) = records(town.cib)
    assert record.uncovered == ("--uncovered" in flags)
    assert record.restarts == ("--allow-restart" in flags)


@pytest.mark.parametrize("problem", ["", "web1 is on n1, not on n2"])
def test_it_shows_why_a_node_stays_in_its_phase(town, said, problem: str) -> None:
    cib = kept(live(), Record("n2", 1, RETURNING, problem=problem))
    guest = observed.ResourceState("db1", "Started", ("n1",), pending="Migrating")
    seen = observed.Observed("n1", "", True, {}, {"db1": guest}, (), ())
    town.cib, town.context.state = cib, lambda _: seen
    assert (problem or "db1 is migrating") in said()[1]
