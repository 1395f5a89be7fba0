"""What the guest's agent does while a StorageGuard reports that the storage fails."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import pytest
from unit.agents import world
from unit.agents.world import NEVER, URI, UUID, Clock, Guest

from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import daemon
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm import leftovers, storage
from vmha.agents.vm.monitor import monitor
from vmha.agents.vm.presence.observation import Observation
from vmha.agents.vm.presence.record import BROKEN, LOST, PAUSED, Record, RecordStore
from vmha.agents.vm.presence.states import Process
from vmha.agents.vm.stop import stop
from vmha.agents.vm.storage import Condition, Guarded, Probe

PLACE = "/srv/guests"


def report(
    runtime: Path, name: str, probe: Probe, place: str = PLACE, lost: str = "no"
) -> None:
    """Write the notes of a StorageGuard."""
    notes = storage.notes_of(name, str(runtime))
    notes.write(storage.PROBE, probe.pairs())
    notes.write(storage.VERDICT, {"directory": place, "lost": lost})


@pytest.fixture
def runtime(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a runtime folder in which each prober lives, except that of "dead"."""
    monkeypatch.setattr(daemon, "holder", lambda folder: "/dead/" not in folder)
    return tmp_path


def test_a_note_is_read_back_as_written(runtime: Path) -> None:
    probe = Probe(Condition.FAILS, "an error", 5.25, 6.5, 1.25, "s1", has_paths=True)
    report(runtime, "one", probe)
    read = storage.read_probe(storage.notes_of("one", str(runtime)))
    assert read.pairs() == probe.pairs()
    assert storage.read_probe(storage.notes_of("no", str(runtime))).ended_s == 0


def test_only_a_living_prober_counts_and_a_late_one_hangs(runtime: Path) -> None:
    now_s = time.monotonic()
    works = Probe(Condition.WORKS, "", now_s - 0.1, now_s, 0.1)
    hangs = Probe(Condition.WORKS, "", now_s - 60, now_s - 61, 0.1)
    report(runtime, "dead", hangs)
    report(runtime, "late", hangs, lost="yes")
    report(runtime, "well", works)
    found = {
        one.name: (one.condition, one.is_lost) for one in storage.guarded(str(runtime))
    }
    assert found == {
        "late": (Condition.HANGS, True),
        "well": (Condition.WORKS, False),
    }


def test_a_disk_is_on_the_storage_below_whose_mount_point_it_is(runtime: Path) -> None:
    report(runtime, "one", Probe(Condition.FAILS))
    for path, is_on in {
        f"{PLACE}/web.raw": True,
        f"{PLACE}/a/b": True,
        f"{PLACE}2/web.raw": False,
        "/dev/null": False,
        "/dev/nonexistent": False,
    }.items():
        assert bool(storage.of_paths([path], str(runtime))) is is_on, path


def test_storage_whose_place_is_unknown_has_no_guests() -> None:
    assert not Guarded("one", "", Condition.HANGS).has([f"{PLACE}/web.raw", ""])


def test_the_open_files_of_a_process_are_enough(runtime: Path, tmp_path: Path) -> None:
    import os

    from vmha.agents.vm.presence.emulator import ProcessTable

    report(runtime, "one", Probe(Condition.FAILS), str(tmp_path))
    with (tmp_path / "disk").open("w"):
        assert storage.of_process(os.getpid(), ProcessTable(), str(runtime))
    assert not storage.of_process(os.getpid(), ProcessTable(), str(runtime))


@pytest.mark.parametrize("condition", Condition)
@pytest.mark.parametrize("is_lost", [True, False])
def test_a_start_waits_for_failing_storage_unless_only_this_node_has_lost_it(
    condition: Condition, is_lost: bool
) -> None:
    clock = Clock()
    operation = world.operation("start", {}, 40, clock)
    found = [Guarded("one", PLACE, condition, is_lost)]
    if condition not in storage.FAILING:
        storage.require_working(operation, lambda: found)
        assert clock.now_s == 0
        return
    with pytest.raises(Refused):
        storage.require_working(operation, lambda: found)
    assert clock.now_s == (0 if is_lost else pytest.approx(20, abs=1))


def test_a_start_goes_on_when_the_storage_is_back() -> None:
    clock = Clock()
    failing = [Guarded("one", PLACE, Condition.HANGS)]
    operation = world.operation("start", {}, 40, clock)
    storage.require_working(operation, lambda: failing if clock.now_s < 5 else [])
    assert 5 <= clock.now_s < 7


def stopped(
    folder: Path, monkeypatch: pytest.MonkeyPatch, found: Guarded, **nature: Any
) -> tuple[int, Guest]:
    """Stop a guest whose storage is as found; return the exit code and the guest."""
    clock = Clock()
    guest = Guest(clock, **nature)
    monkeypatch.setattr(storage, "of_guest", lambda *_: [found])
    store = RecordStore(str(folder / "records"))
    store.write("vm1", Record("vm1", UUID, "qemu", URI, "/nonexistent/vm1.xml"))
    wanted = {"config": "/nonexistent/vm1.xml"}
    operation = world.operation("stop", wanted, 60, clock)
    observer: Any = world.Observer(guest)
    table: Any = world.Table(guest)
    try:
        return stop(operation, observer, store, table).exit_code, guest
    except Refused as refusal:
        return refusal.exit_code, guest


def test_no_emulator_is_killed_while_its_storage_hangs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hangs = Guarded("one", PLACE, Condition.HANGS)
    code, guest = stopped(tmp_path, monkeypatch, hangs, obeys_s=NEVER)
    assert code == 1
    assert set(guest.done) <= {"shutdown"}
    code, guest = stopped(tmp_path, monkeypatch, hangs, obeys_s=1)
    assert code == 0


def test_nor_while_another_guests_emulator_is_ending(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The process table then does not show which emulator is whose."""
    look = world.Observer.look

    def unreadable(*given: Any) -> Observation:
        seen = look(*given)
        seen.process, seen.emulator = Process.UNREADABLE, None
        return seen

    monkeypatch.setattr(world.Observer, "look", unreadable)
    hangs = Guarded("one", PLACE, Condition.HANGS)
    code, guest = stopped(tmp_path, monkeypatch, hangs, obeys_s=NEVER)
    assert code == 1
    assert set(guest.done) <= {"shutdown"}


def test_a_guest_that_lost_hanging_storage_is_left_to_fencing_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lost = Guarded("one", PLACE, Condition.HANGS, is_lost=True)
    code, guest = stopped(tmp_path, monkeypatch, lost)
    assert (code, guest.done) == (1, [])
    assert guest.clock.now_s < 1


def test_a_guest_that_lost_failing_storage_is_destroyed_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lost = Guarded("one", PLACE, Condition.FAILS, is_lost=True)
    code, guest = stopped(tmp_path, monkeypatch, lost)
    assert (code, guest.done) == (0, ["destroy"])
    assert guest.clock.now_s < 2


def test_a_guest_paused_by_a_disk_error_is_left_to_the_guard_of_its_storage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock, store = Clock(), RecordStore(str(tmp_path))
    observer: Any = world.Observer(Guest(clock, state=State.IO_ERROR))
    store.write("vm1", Record("vm1", UUID, "qemu", URI, "vm1"))

    def code(**given: str) -> int:
        wanted = {"domain": "vm1", **given}
        operation = world.operation("monitor", wanted, 20, clock, interval_s=10)
        return monitor(operation, observer, store).exit_code

    assert (code(), store.is_marked("vm1", PAUSED)) == (1, False)
    guarded = [Guarded("one", PLACE, Condition.WORKS)]
    monkeypatch.setattr(storage, "of_guest", lambda uuid: guarded if uuid else [])
    assert (code(), store.is_marked("vm1", PAUSED)) == (190, True)
    assert code(io_error_policy="fail") == 1
    store.mark("vm1", BROKEN)
    assert code() == 1


@pytest.mark.parametrize("state", [State.RUNNING, State.IO_ERROR])
@pytest.mark.parametrize(
    ("condition", "is_lost", "interval_s", "fails", "stays_marked"),
    [
        (Condition.HANGS, True, 10, True, True),
        (Condition.FAILS, True, 10, True, True),
        (Condition.FAILS, True, 0, False, True),
        (Condition.FAILS, False, 10, False, False),
        (Condition.WORKS, True, 10, False, False),
    ],
)
def test_the_monitor_of_a_marked_guest_fails_only_while_its_storage_is_lost(
    tmp_path, monkeypatch, state, condition, is_lost, interval_s, fails, stays_marked
):
    clock, store = Clock(), RecordStore(str(tmp_path))
    observer = world.Observer(Guest(clock, state=state))
    store.write("vm1", Record("vm1", UUID, "qemu", URI, "vm1"))
    store.mark("vm1", LOST)
    guarded = [Guarded("one", PLACE, condition, is_lost)]
    monkeypatch.setattr(storage, "of_guest", lambda _: guarded)
    monkeypatch.setattr(leftovers, "notice", lambda *_: None)  # of a probe
    given = {"domain": "vm1"}
    operation = world.operation("monitor", given, 20, clock, interval_s=interval_s)

    outcome = monitor(operation, observer, store)

    assert (outcome.exit_code == 1) == fails
    assert ("on this node only" in outcome.sentence) == fails
    assert store.is_marked("vm1", LOST) == stays_marked
