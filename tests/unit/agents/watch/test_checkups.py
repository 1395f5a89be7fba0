"""When the listener answers a deep monitor, and what it tells of a crash dump."""

from __future__ import annotations

import os

import pytest

from vmha.agents.vm import threads
from vmha.agents.vm.listener import may_skip_inside
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.record import DUMPS, QUIET, RecordStore
from vmha.agents.watch.checkups import QUIET_S, Checkups

GUEST = Identity("web", "uuid", "qemu", "qemu:///system", "web")


@pytest.mark.parametrize(
    "since", ["nothing", "time", "event", "gap", "reload", "finding"]
)
def test_a_check_is_skipped_only_if_nothing_has_happened(tmp_path, monkeypatch, since):
    monkeypatch.setattr(threads, "PID_FILES", str(tmp_path))
    (tmp_path / "web.pid").write_text(str(os.getpid()))
    store = RecordStore(str(tmp_path))
    times_s = [0, QUIET_S if since == "time" else 60]
    checkups = Checkups(store, lambda: times_s.pop(0))
    store.mark("web", QUIET)
    assert not checkups.may_skip("web", GUEST, {})
    if since == "event":
        checkups.notice(GUEST.uuid, None)
    if since == "gap":
        checkups.forget()
    if since != "finding":
        store.mark("web", QUIET)
    environ = {"OCF_RESKEY_guest_agent": "required"} if since == "reload" else {}
    assert checkups.may_skip("web", GUEST, environ) is (since == "nothing")


def test_scripts_and_level_10_are_never_skipped() -> None:
    deep = {"OCF_CHECK_LEVEL": "20"}
    assert may_skip_inside(deep)
    assert not may_skip_inside({**deep, "OCF_RESKEY_monitor_scripts": "/bin/true"})
    assert not may_skip_inside({"OCF_CHECK_LEVEL": "10"})


def test_a_dump_is_forgotten_if_its_end_may_have_been_missed(tmp_path) -> None:
    store = RecordStore(str(tmp_path))
    checkups = Checkups(store)
    checkups.notice(GUEST.uuid, True)
    checkups.notice(GUEST.uuid, None)
    checkups.tell_of_dump("web", GUEST.uuid)
    assert store.is_marked("web", DUMPS)
    checkups.forget()
    checkups.tell_of_dump("web", GUEST.uuid)
    assert not store.is_marked("web", DUMPS)
