"""No unit test depends on the fraction of a second that an agent gives its log."""

from __future__ import annotations

import pytest

from vmha.agents.protocol import events


@pytest.fixture(autouse=True)
def patient_log(monkeypatch: pytest.MonkeyPatch) -> None:
    """Wait for each event's writer: a late one would silence the next test's log."""
    monkeypatch.setattr(events, "PATIENCE_S", 60.0)
    monkeypatch.setattr(events, "_late", [])


@pytest.fixture
def removers(monkeypatch, tmp_path):
    """Note removals of attributes in a folder of the test, and start no process."""
    begun = []
    monkeypatch.setattr("vmha.agents.attributes.FOLDER", str(tmp_path / "withdrawn"))
    monkeypatch.setattr("vmha.agents.protocol.daemon.begin", begun.append)
    return begun
