"""The probes of ``vmha timing`` with the distribution's own ping."""

from __future__ import annotations

from vmha.heartbeat.corosync.running import Address
from vmha.heartbeat.timing.probes import Probes


def test_the_answers_of_the_installed_ping_are_understood() -> None:
    (link,) = Probes([Address("n2", 0, "127.0.0.1")], 1).links()
    assert link.worst_ms is not None, link.note
    assert 0 < link.usual_ms <= link.worst_ms
