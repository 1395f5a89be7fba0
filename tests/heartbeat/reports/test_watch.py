"""``vmha watch`` on a saved CIB, with Pacemaker's own scheduler."""

import json
import threading

import pytest
from lab.clusters import office

from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.api.watch import losses
from vmha.heartbeat.api.watch.following import watch
from vmha.heartbeat.cluster import shares
from vmha.heartbeat.operation.context import Context


@pytest.fixture
def cib(tmp_path):
    return office.save(tmp_path / "cib.xml", office.cluster_file())


@pytest.fixture
def answers(cib):
    readings = watch(Context({"CIB_file": str(cib)}))
    return (json.loads(json.dumps(r.as_json())) for r in readings if r)


def forecast(answers):
    return next(answer for answer in answers if answer["losses"] is not None)


def test_the_guests_come_at_once_and_healthy_only_with_the_forecast(answers):
    first = next(answers)
    assert (first["verdict"], first["well"], len(first["guests"])) == (
        "unknown",
        False,
        8,
    )
    second = forecast(answers)
    assert (second["verdict"], second["well"]) == ("healthy", True)
    loss = second["losses"]["node2"]
    assert loss["arrivals"].keys() == office.GUESTS["node2"].keys()
    assert sum(more["memory_mib"] for more in loss["added"].values()) == 28 * 1024
    assert not any(proof["holds"] for proof in second["proofs"].values())


def test_a_forecast_of_the_former_state_is_never_shown(cib, answers, monkeypatch):
    real, has_changed = losses.forecast, threading.Event()

    def overtaken(*asked):
        if not has_changed.is_set():
            office.save(cib, office.cluster_file(28), epoch=2)
            has_changed.set()
        return real(*asked)

    monkeypatch.setattr(losses, "forecast", overtaken)
    answer = forecast(answers)
    assert answer["verdict"] == "problems"
    assert [(p["code"], bool(p["remedy"])) for p in answer["problems"]] == [
        ("margin-not-met", True)
    ]
    assert answer["losses"]["node2"]["down"]
    assert not answer["losses"]["node2"]["holds"]


def test_a_forecast_that_fails_is_a_problem(answers, monkeypatch):
    def failing(*_):
        raise Unreachable("crm_simulate does not answer")

    monkeypatch.setattr(losses, "forecast", failing)
    answer = forecast(answers)
    assert (answer["verdict"], answer["losses"]) == ("problems", {})


def test_it_ends_when_the_cluster_does_not_answer(cib, answers):
    forecast(answers)
    cib.unlink()
    with pytest.raises(AgentError):
        list(answers)


def test_an_outage_includes_detection_and_an_unknown_wait_for_locks(cib, monkeypatch):
    context = Context({"CIB_file": str(cib)})
    view = context.view(600)
    assert view.votes is not None  # read while it counts as saved
    context.is_saved = False
    share = shares.Share("/srv", "nas:/guests", shares.UNKNOWN)
    monkeypatch.setattr(losses, "detection_s", lambda *_: 100.0)
    monkeypatch.setattr(losses.disks, "of_guests", lambda *_: {share: ["db1"]})
    by_node = losses.forecast(context, view, 1).losses
    assert min(by_node["node2"].outage_s.values()) > 100
    assert [bool(loss.notes) for loss in by_node.values()] == [True, False, False]
    assert "at least" in by_node["node1"].sentence
