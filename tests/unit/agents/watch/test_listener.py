"""What has happened while the listener had no connection, and what it reports once."""

import json
import os
from unittest.mock import Mock

import pytest

from vmha.agents.hypervisor.domains import Sight
from vmha.agents.hypervisor.events import GuestEvent
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import events
from vmha.agents.vm.presence.record import SHUTS_DOWN, Record, RecordStore
from vmha.agents.watch import listener, shutdowns
from vmha.agents.watch.verdict import Verdict

URI = "qemu:///system"


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (State.NO_SPACE, [("paused", "web1", "io-error")]),
        (State.IO_ERROR, [("paused", "web1", "io-error")]),
        (State.MIGRATING, []),
    ],
)
def test_a_pause_from_before_the_connection_is_logged(
    tmp_path, monkeypatch, state, expected
):
    store, log = RecordStore(str(tmp_path / "records")), tmp_path / "events"
    store.write("web1", Record("web", "uuid1", "qemu", URI, "web"))
    log.touch()
    monkeypatch.setattr(events, "PATH", str(log))
    monkeypatch.setattr(listener, "RecordStore", lambda: store)
    monkeypatch.setattr(listener, "Recheck", Mock())
    monkeypatch.setattr(listener, "Events", Mock())
    monkeypatch.setattr(listener.domains, "active_uuids", lambda *_: {"uuid1"})
    monkeypatch.setattr(listener.domains, "look", lambda *_: Sight(state))
    begun = listener.Listener(URI, "node1", Mock())
    begun._events.is_connected.return_value = False
    begun._connect()
    begun._lives.write()
    logged = [json.loads(line) for line in log.read_text().splitlines()]
    assert [(e["kind"], e["subject"], e["result"]) for e in logged] == expected


def test_a_death_is_reported_once_if_its_mark_expires_during_the_monitor(
    tmp_path, monkeypatch
):
    store, reports = RecordStore(str(tmp_path)), []
    store.write("web1", Record("web", "uuid1", "qemu", URI, "web"))
    store.mark("web1", SHUTS_DOWN)

    def monitor(event, _pool):
        os.utime(store.beside("web1", SHUTS_DOWN), (0, 0))
        reports.append(event.problem)
        return Verdict.REPORT

    monkeypatch.setattr(listener, "RecordStore", lambda: store)
    monkeypatch.setattr(listener, "Recheck", lambda *_: Mock(run=monitor))
    monkeypatch.setattr(listener, "Events", Mock())
    monkeypatch.setattr(listener.domains, "look", lambda *_: Sight(State.ABSENT))
    monkeypatch.setattr(shutdowns, "AGAIN_S", 0.0)
    monkeypatch.setattr(shutdowns, "_is_stop_ordered", lambda _: False)
    begun = listener.Listener(URI, "node1", Mock())
    begun._connection = Mock()

    begun._handle(GuestEvent("uuid1", "web", "its emulator died"), Mock())
    (repeated,) = begun._queue.take(0)
    begun._handle(repeated, Mock())

    assert reports == ["its emulator died"]
    assert begun._queue.take(0) == []
