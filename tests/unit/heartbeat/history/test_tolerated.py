"""The metric of tolerated failures never outlives what it was worked out for."""

import io

import pytest
from lab.clusters.patient import Patient

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.cluster import live, observed
from vmha.heartbeat.command import metrics, status
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.history import keeping
from vmha.heartbeat.history.ledger import Ledger


def test_it_follows_the_health_of_nodes_and_ends_with_a_failed_forecast(
    monkeypatch, tmp_path
):
    ill, ledger = Patient(), Ledger(str(tmp_path))
    monkeypatch.setattr(live.Cluster, "read", lambda *_: ill.cib)
    monkeypatch.setattr(observed, "look", lambda *_: None)

    def noted(forecast):
        monkeypatch.setattr(status, "margin_of", forecast)
        cib, out = Configuration(ill.cib), io.StringIO()
        seen = keeping.see(cib, "n1")
        metrics._forecast(ledger, cib, seen, Streams(out, out, {}), 0.0)
        return ledger.remembered()["tolerates"]

    def fails(*_):
        raise Unreachable("crm_simulate does not end")

    assert noted(lambda *_: Margin(1, 1, "")) == 1
    assert noted(fails) == 1  # nothing has changed
    ill.attribute("n2", "#health-vmha", "red")
    assert noted(lambda *_: Margin(0, 1, "")) == 0
    ill.attribute("n3", "#health-vmha", "red")
    with pytest.raises(Unreachable):
        noted(fails)
    assert ledger.remembered()["tolerates"] is None
