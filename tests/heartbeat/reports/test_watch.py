"""``vmha watch`` on a saved CIB, with Pacemaker's own scheduler."""

import json
import threading
from types import SimpleNamespace

import pytest
from lab.clusters import office
from lab.clusters.context import FakeContext

from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.api.overview import Status
from vmha.heartbeat.api.watch import losses
from vmha.heartbeat.api.watch.following import watch
from vmha.heartbeat.cluster import shares, shutdown
from vmha.heartbeat.cluster.live import ShutDown
from vmha.heartbeat.cluster.observed import Fencing
from vmha.heartbeat.history.incident import Incident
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


def test_the_forecast_stays_beside_a_problem_and_a_fencing_shows_at_once(cib):
    reading = next(r for r in watch(Context({"CIB_file": str(cib)})) if r and r.losses)
    at_s = 1_800_000_000
    fencings = (
        Fencing("node3", "reboot", "failed", "", "2027-01-15 09:00:00Z", ""),
        Fencing("node2", "reboot", "success", "node1", "2027-01-15 08:00:00Z", ""),
    )
    overview = reading.status.overview._replace(alerts=("unsent",), fencings=fencings)

    def answer(failover_s):
        status = Status(overview, Incident(failover_s, "failover", "node2", ""))
        return reading._replace(status=status).as_json()

    unrecorded = answer(at_s - 3600)
    assert unrecorded["verdict"] == "problems"
    assert unrecorded["forecast"] == reading.sentence
    assert unrecorded["fenced"] == {"node": "node2", "at_s": at_s}
    assert answer(at_s - 10)["fenced"] is None
    held = Status(overview._replace(banned=(("a restore is unfinished", "db1"),)))
    assert reading.sentence not in reading._replace(status=held).forecast


def test_it_says_that_a_shutdown_is_why_pacemaker_does_not_answer():
    def version(_deadline):
        raise ShutDown(None, shutdown.Shutdown(shutdown.DOWN))

    context = FakeContext(SimpleNamespace(version=version))
    code, out, _ = context.vmha("watch", "--json-lines")
    assert (code, json.loads(out.splitlines()[0])["facts"]) == (2, {"shut_down": True})
