"""No unit test of a guest's agent calls Pacemaker's tools, also where they are."""

from __future__ import annotations

import pytest

from vmha.agents.cib import Configuration
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.errors import NotInstalled


@pytest.fixture(autouse=True)
def no_cluster(monkeypatch: pytest.MonkeyPatch, tmp_path) -> None:
    """Let Pacemaker and GuestWatch be absent."""

    def absent(_cluster: object, *_: object) -> Configuration:
        raise NotInstalled("there is no cibadmin")

    monkeypatch.setattr(Cluster, "read", absent)
    monkeypatch.setattr(Cluster, "moves_guests", absent)
    monkeypatch.setattr(Cluster, "set_attribute", absent)
    monkeypatch.setattr(Cluster, "remove_attribute", absent)
    monkeypatch.setattr("vmha.agents.vm.watch_socket.SOCKET", f"{tmp_path}/socket")
    monkeypatch.setattr("vmha.agents.vm.pause.ALERT_AGENT", "/nonexistent")
