"""An emulator that does not execute is not hung while it may wait for storage."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from vmha.agents.hypervisor import domains
from vmha.agents.hypervisor import health as witnesses
from vmha.agents.protocol import parameters
from vmha.agents.protocol.agent import PREFIX, Operation
from vmha.agents.protocol.deadline import Deadline, Watchdog
from vmha.agents.protocol.log import Log
from vmha.agents.vm import storage, threads
from vmha.agents.vm.checkup import check_up
from vmha.agents.vm.health import worst
from vmha.agents.vm.parameters import PARAMETERS
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.storage import Condition, Guarded

FILE = "<disk type='file'><source file='/srv/disk'/></disk>"
RBD = "<disk type='network'><source protocol='rbd' name='disk'/></disk>"
SERVED = "<backingStore><source protocol='nbd' name='vmha-live-1f-0'/></backingStore>"
ENVIRON = {f"{PREFIX}hang_policy": "fail", "HA_LOGFACILITY": "none"}
SEEN = SimpleNamespace(
    identity="web",
    connection=SimpleNamespace(uri="qemu:///system"),
    sight=SimpleNamespace(domain=SimpleNamespace(ID=lambda: 1)),
    emulator=SimpleNamespace(pid=42),
)


@pytest.mark.parametrize(
    ("disks", "condition", "state", "code"),
    [
        (FILE, Condition.WORKS, "S", 1),
        (FILE, None, "T", 1),
        (FILE, None, "S", 190),
        (FILE, Condition.UNCLEAR, "S", 190),
        (FILE, Condition.WORKS, "D", 190),
        (FILE + RBD, Condition.WORKS, "S", 190),
        (FILE, Condition.HANGS, "S", 0),
        ("<unreadable", None, "S", 0),
    ],
)
def test_only_an_emulator_without_excuse_fails(
    tmp_path, monkeypatch, disks, condition, state, code
) -> None:
    xml = f"<domain><devices>{disks}</devices></domain>"
    guards = [Guarded("guard", "/srv", condition)] if condition else []
    monkeypatch.setattr(witnesses, "definition", lambda *_: xml)
    monkeypatch.setattr(witnesses, "occupied_s", lambda *_: 500.0)
    monkeypatch.setattr(storage, "guarded", lambda *_: guards)
    monkeypatch.setattr(threads, "executed_ns", lambda _: 7)
    monkeypatch.setattr(threads, "is_stopped", lambda _: state == "T")
    monkeypatch.setattr(threads, "waits_for_io", lambda _: state == "D")
    assert checked(tmp_path) == code


@pytest.mark.parametrize(("below", "asks"), [("", 1), (SERVED, 0)], ids=["own", "live"])
def test_no_statistics_are_asked_of_a_guest_in_a_live_restore(
    tmp_path, monkeypatch, below, asks
) -> None:
    disk = FILE.replace("</disk>", f"{below}<target dev='vda'/></disk>")
    xml = f"<domain><devices>{disk}</devices></domain>"
    asked = []
    monkeypatch.setattr(witnesses, "definition", lambda *_: xml)
    monkeypatch.setattr(witnesses, "occupied_s", lambda *_: 0.0)
    monkeypatch.setattr(witnesses, "job", lambda *_: "")
    monkeypatch.setattr(witnesses, "counters", lambda *given: asked.append(given))
    monkeypatch.setattr(domains, "disk_errors", lambda *_: {})
    monkeypatch.setattr(storage, "guarded", lambda *_: [])
    assert (checked(tmp_path), len(asked)) == (0, asks)


def checked(tmp_path) -> int:
    deadline = Deadline(30, lambda: 0.0, lambda _: None)
    values = parameters.read(PARAMETERS, ENVIRON, PREFIX)
    watchdog = Watchdog(deadline, lambda _: None)
    log = Log("test", ENVIRON)
    operation = Operation("monitor", values, deadline, log, watchdog, ENVIRON)
    return worst(check_up(operation, SEEN, RecordStore(str(tmp_path))))
