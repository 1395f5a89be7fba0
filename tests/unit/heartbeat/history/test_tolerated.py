"""The metric of tolerated failures never outlives what it was worked out for."""

from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.patient import Patient

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.api import metrics
from vmha.heartbeat.cluster import observed
from vmha.heartbeat.doctor import margin
from vmha.heartbeat.doctor.margin import Margin
from vmha.heartbeat.history import recorder
from vmha.heartbeat.history.ledger import Ledger


def test_it_follows_the_health_of_nodes_and_ends_with_a_failed_forecast(
    monkeypatch, tmp_path
):
    ill, ledger = Patient(), Ledger(str(tmp_path))
    state = observed.Observed("n1", "", True, {}, {}, (), ())
    context = FakeContext(SimpleNamespace(read=lambda _: ill.cib), state=state)

    def noted(forecast):
        monkeypatch.setattr(margin, "of", lambda *_, anew: forecast())
        cib = Configuration(ill.cib)
        seen = recorder.see(cib, "n1")
        metrics.note_margin(context, ledger, cib, seen)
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
