"""``vmha power`` as a person and its timer use it."""

from __future__ import annotations

import json

import pytest
from lab.operations.balance import measured
from lab.operations.power import NODE, Hosts, asleep

from vmha.heartbeat.api import power
from vmha.heartbeat.nodes.balance import rounds
from vmha.heartbeat.nodes.maintenance import record
from vmha.heartbeat.nodes.power import decision, proposal
from vmha.heartbeat.render.marks import POWER

REFUSED, BAD = 1, 2
ON = ["stonith_admin"]


@pytest.fixture
def town(monkeypatch):
    return asleep(monkeypatch)


def said(town, *words):
    code, out, err = town.context.vmha("power", *words)
    return code, out + err


def test_the_timer_acts_on_one_node_only(town):
    town.own = "n2"
    town.context.sleep(decision.PROOF_S + 1)
    assert (said(town, "--timer"), town.log) == ((0, ""), [])


def test_a_lost_node_wakes_all_without_waiting_for_other_operations(town):
    town.away.add("n2")
    code, text = said(town, "--timer", "--json")
    assert (code, town.log, town.context.claims) == (0, ON, [])
    assert json.loads(text) == {"done": True, "problem": ""}


def test_a_host_that_only_proves_itself_waits_for_other_operations(town):
    town.context.sleep(decision.PROOF_S + 1)
    for is_done in (lambda: town.log == ON, town.is_awake):
        town.context.rival = "drill"
        assert said(town, "--timer")[0] == 0, "it is no failure of the timer's service"
        assert not is_done()
        town.context.rival = ""
        assert said(town, "--timer")[0] == 0
        assert is_done()


def test_a_host_that_was_woken_by_hand_takes_no_guests_beside_another_operation(town):
    town.context.rival = "drill"
    assert (said(town, "wake", NODE)[0], town.log) == (BAD, ON)
    assert record.is_on_standby(town.cib, NODE)


def test_a_host_that_boots_is_helped(town):
    waking = f"waking:{town.context.now_s():.0f}:0"
    town.cib = record.with_attribute(town.cib, NODE, POWER, waking)
    assert (said(town, "--timer", "--dry-run"), town.log) == ((0, ""), [])
    assert (said(town, "--timer")[0], town.log) == (0, ON)


def test_a_spare_host_is_proposed_and_the_timer_switches_it_off(tmp_path, monkeypatch):
    town = Hosts(monkeypatch)
    measured(town, monkeypatch, dict.fromkeys(town.places, 0.1))
    monkeypatch.setattr(proposal, "most", lambda *_: 1)  # as with five nodes
    monkeypatch.setattr(rounds, "age_s", lambda _: power.EVERY_S)
    monkeypatch.setattr(power, "PATH", str(tmp_path / "power.json"))
    assert "To do it: vmha power sleep n1" in said(town)[1]
    assert [*json.loads(said(town, "--json")[1])["objections"]] == [town.own]
    for _ in range(decision.MEASURED + 1):
        assert town.log == []
        assert said(town, "--timer")[0] == 0
    assert town.log == ["leave", "shut down"]


@pytest.mark.parametrize(
    ("words", "code", "part"),
    [
        (["nap", "n2"], BAD, "sleep or wake"),
        (["sleep"], BAD, "name the node"),
        (["sleep", "n9", "--yes"], BAD, "n9"),
        (["sleep", "n1", "--yes"], BAD, "asleep"),
        (["sleep", "n3", "--yes"], REFUSED, "another node"),
        (["wake", "n2", "--yes"], REFUSED, "not asleep"),
        (["wake", "n2", "--timer"], BAD, "--timer"),
    ],
)
def test_what_cannot_be_done_is_said(
    town, words: list[str], code: int, part: str
) -> None:
    found, text = said(town, *words)
    assert (found, town.log) == (code, [])
    assert part in text
