"""What agents change in their own process is undone after each test."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from vmha.agents.protocol import events


@pytest.fixture(autouse=True)
def keep_mask() -> Iterator[None]:
    """Let new files have the usual modes again."""
    mask = os.umask(0o022)
    os.umask(mask)
    yield
    os.umask(mask)


@pytest.fixture(autouse=True)
def patient_log(monkeypatch: pytest.MonkeyPatch) -> None:
    """Wait for each event's writer: a late one would silence the next test's log."""
    monkeypatch.setattr(events, "PATIENCE_S", 60.0)
    monkeypatch.setattr(events, "_late", [])
