"""A stop in virtual time: it escalates, it proves, and it ends before its deadline."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from unit.agents import world
from unit.agents.world import NEVER, URI, UUID, Clock, Guest

from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.agent import Action, Agent, Operation, Outcome, run
from vmha.agents.vm.health import History
from vmha.agents.vm.history import HistoryStore
from vmha.agents.vm.presence.record import POWER_OFF, Record, RecordStore
from vmha.agents.vm.stop import stop

TIMEOUTS_S = (5.0, 18.0, 54.0, 87.0)
ASKED_S = 0.5  # within which a stop has asked its guest


def carried_out(
    folder: Path, timeout_s: float = 18.0, given: Any = None, **nature: Any
) -> tuple[int, Guest, float]:
    """Stop a guest of this nature; return the code, the guest, the seconds taken."""
    clock = Clock()
    guest = Guest(clock, **nature)
    store = RecordStore(str(folder / "records"))
    store.write("vm1", Record("vm1", UUID, "qemu", URI, "/nonexistent/vm1.xml"))
    wanted = {"config": "/nonexistent/vm1.xml", **(given or {})}
    operation = world.operation("stop", wanted, timeout_s, clock)
    observer: Any = world.Observer(guest)
    table: Any = world.Table(guest)
    outcome = stop(operation, observer, store, table)
    assert outcome.sentence
    assert (store.read("vm1") is None) == (outcome.exit_code == 0)
    return outcome.exit_code, guest, clock.now_s


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
def test_a_guest_that_obeys_is_only_asked(tmp_path: Path, timeout_s: float) -> None:
    code, guest, took_s = carried_out(tmp_path, timeout_s)
    assert code == 0
    assert guest.done == ["shutdown"]
    assert took_s < 2


def test_a_power_off_ends_the_wait_for_the_shutdown(tmp_path, monkeypatch):
    sleep = Clock.sleep

    def with_request(clock, seconds):
        sleep(clock, seconds)
        if clock.now_s >= 40:
            RecordStore(str(tmp_path / "records")).mark("vm1", POWER_OFF)

    monkeypatch.setattr(Clock, "sleep", with_request)
    code, guest, took_s = carried_out(tmp_path, 570.0, obeys_s=NEVER)
    assert (code, guest.done[-1]) == (0, "destroy")
    assert 40 < took_s < 42


@pytest.mark.parametrize("make", [Path.touch, Path.mkdir], ids=["left", "undeletable"])
def test_a_power_off_from_before_the_stop_does_not_count(tmp_path, make):
    (tmp_path / "records").mkdir()
    make(tmp_path / f"records/vm1.{POWER_OFF}")
    code, guest, _ = carried_out(tmp_path, 87.0, obeys_s=30.0)
    assert (code, set(guest.done)) == (0, {"shutdown"})


def test_a_container_that_libvirt_cannot_signal_is_signalled(tmp_path: Path) -> None:
    code, guest, took_s = carried_out(tmp_path, 54.0, first_process=43)
    assert code == 0
    assert guest.done == ["shutdown", "signal"]
    assert took_s < 2


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
def test_a_guest_that_ignores_is_asked_again_then_destroyed(
    tmp_path: Path, timeout_s: float
) -> None:
    code, guest, took_s = carried_out(tmp_path, timeout_s, obeys_s=NEVER)
    assert code == 0
    assert guest.done[-1] == "destroy"
    assert set(guest.done[:-1]) == {"shutdown"}
    assert took_s <= timeout_s + 0.1


@pytest.mark.parametrize(
    ("timeout_s", "shutdown_s"),
    [(20, 11), (30, 20), (60, 50), (90, 80), (180, 160), (600, 560)],
)
def test_a_guest_that_needs_long_is_left_to_shut_down(
    tmp_path: Path, timeout_s: int, shutdown_s: float
) -> None:
    """Of Pacemaker's timeout: the agent's own margins are counted too."""
    own_s = operation_s(timeout_s)
    assert own_s < timeout_s
    code, guest, _ = carried_out(tmp_path, own_s - ASKED_S, obeys_s=shutdown_s)
    assert code == 0
    assert set(guest.done) == {"shutdown"}


def operation_s(timeout_s: int) -> float:
    """Return what an action has of Pacemaker's timeout."""
    had: list[float] = []

    def handler(operation: Operation) -> Outcome:
        had.append(operation.deadline.remaining_s())
        return Outcome(0, "")

    given = {"OCF_RESKEY_CRM_meta_timeout": str(timeout_s * 1000)}
    folder, mask = Path.cwd(), os.umask(0o022)
    try:
        agent = Agent("Test", "", "", (), (Action("stop", 10, handler),))
        run(agent, ["test", "stop"], {"HA_LOGFACILITY": "none", **given})
    finally:
        os.chdir(folder)
        os.umask(mask)
    return had[0]


@pytest.mark.parametrize("timeout_s", [18.0, 54.0, 87.0, 570.0])
@pytest.mark.parametrize("before_s", [10.0, 7.0, 6.0, 5.0, 4.0, 3.0])
def test_libvirt_that_falls_silent_at_the_last_moment_is_done_without(
    tmp_path: Path, timeout_s: float, before_s: float
) -> None:
    silent = (timeout_s - before_s, NEVER)
    code, _, took_s = carried_out(
        tmp_path, timeout_s, obeys_s=NEVER, term_s=NEVER, silent=silent
    )
    assert code == 0
    assert took_s < timeout_s


def test_a_guest_that_loses_its_storage_while_it_shuts_down_is_ended_then(
    tmp_path: Path,
) -> None:
    code, guest, took_s = carried_out(tmp_path, 87.0, obeys_s=NEVER, storage_s=10.0)
    assert code == 0
    assert guest.done[-1] == "destroy"
    assert took_s < 15


def test_a_guest_that_boots_is_asked_again_after_five_seconds(tmp_path: Path) -> None:
    _, guest, _ = carried_out(tmp_path, 85.0, obeys_s=NEVER)
    assert guest.done.count("shutdown") >= 3


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
def test_libvirt_silent_from_the_start_is_done_without(
    tmp_path: Path, timeout_s: float
) -> None:
    code, guest, took_s = carried_out(tmp_path, timeout_s, silent=(0, NEVER))
    assert code == 0
    assert guest.done == ["term"]
    assert took_s <= timeout_s + 0.1


def test_libvirt_that_comes_back_asks_the_guest(tmp_path: Path) -> None:
    code, guest, _ = carried_out(tmp_path, 85.0, silent=(0, 8))
    assert code == 0
    assert guest.done == ["shutdown"]


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
def test_libvirt_that_falls_silent_midway_is_done_without(
    tmp_path: Path, timeout_s: float
) -> None:
    code, guest, took_s = carried_out(
        tmp_path, timeout_s, obeys_s=NEVER, silent=(1, NEVER)
    )
    assert code == 0
    assert guest.done[0] == "shutdown"
    assert guest.done[-1] == "term"
    assert took_s <= timeout_s + 0.1


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
@pytest.mark.parametrize("how", [{"destroy_refused": True}, {"destroy_s": NEVER}])
def test_a_destroy_that_fails_is_followed_by_the_emulators_end(
    tmp_path: Path, timeout_s: float, how: dict[str, Any]
) -> None:
    code, guest, took_s = carried_out(tmp_path, timeout_s, obeys_s=NEVER, **how)
    assert code == 0
    assert guest.done[-1] == "term"
    assert took_s <= timeout_s + 0.1


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
def test_a_shutdown_call_that_hangs_leaves_time_for_the_rest(
    tmp_path: Path, timeout_s: float
) -> None:
    code, guest, took_s = carried_out(
        tmp_path, timeout_s, answers_shutdown=False, destroy_s=NEVER, term_s=NEVER
    )
    assert code == 0
    assert "destroy" in guest.done
    assert guest.done[-1] == "kill"
    assert took_s <= timeout_s + 0.1


def test_a_shutdown_call_that_hangs_does_not_hold_up_the_destroy(
    tmp_path: Path,
) -> None:
    code, guest, took_s = carried_out(tmp_path, 85.0, answers_shutdown=False)
    assert code == 0
    assert (set(guest.done[:-1]), guest.done[-1]) == ({"shutdown"}, "destroy")
    assert took_s < 45


@pytest.mark.parametrize(("silences", "pid"), [(5, 42), (1, 42), (5, 43)])
def test_a_guest_that_the_monitors_found_hung_is_not_waited_for_as_long(
    tmp_path: Path, silences: int, pid: int
) -> None:
    """Its storage may never answer; another emulator's history is none of it."""
    times = (900, 700, 700, 900, 900)  # seen, alive, answered, counted, its job
    kept = History(f"7 {pid} 1", *times, silences=silences, trusted=True)
    kept.is_hung = silences == 5
    HistoryStore(RecordStore(str(tmp_path / "records"))).write("vm1", kept)
    code, _, took_s = carried_out(tmp_path, 87.0, obeys_s=NEVER)
    assert code == 0
    assert (took_s < 45) is ((silences, pid) == (5, 42))


def test_a_job_that_holds_a_healthy_guest_up_costs_it_no_time(tmp_path: Path) -> None:
    """A backup keeps the call waiting; the emulator itself owes nobody an answer."""
    code, guest, took_s = carried_out(
        tmp_path, 85.0, answers_shutdown=False, is_frozen=False
    )
    assert code == 0
    assert guest.done[-1] == "destroy"
    assert took_s > 70


@pytest.mark.parametrize("timeout_s", TIMEOUTS_S)
def test_an_emulator_that_survives_everything_fails_the_stop_in_time(
    tmp_path: Path, timeout_s: float
) -> None:
    code, guest, took_s = carried_out(
        tmp_path,
        timeout_s,
        obeys_s=NEVER,
        destroy_refused=True,
        term_s=NEVER,
        kill_s=NEVER,
    )
    assert code == 1
    assert "kill" in guest.done
    assert took_s <= timeout_s + 0.5


def test_an_orphan_that_libvirt_does_not_know_is_ended_at_once(tmp_path: Path) -> None:
    code, guest, took_s = carried_out(tmp_path, libvirt_knows=False)
    assert code == 0
    assert guest.done == ["term"]
    assert took_s < 2


def test_force_stop_does_not_ask(tmp_path: Path) -> None:
    _, guest, _ = carried_out(tmp_path, given={"force_stop": "1"})
    assert guest.done == ["destroy"]


def test_nonsense_in_force_stop_means_a_graceful_stop(tmp_path: Path) -> None:
    code, guest, _ = carried_out(tmp_path, given={"force_stop": "perhaps"})
    assert code == 0
    assert guest.done == ["shutdown"]


def test_only_an_administrators_pause_is_lifted(tmp_path: Path) -> None:
    _, guest, _ = carried_out(tmp_path / "a", state=State.PAUSED)
    assert guest.done == ["resume", "shutdown"]

    for number, state in enumerate((State.IO_ERROR, State.HALTED, State.CRASHED)):
        _, guest, _ = carried_out(tmp_path / str(number), state=state)
        assert guest.done == ["destroy"]


DURATIONS = st.sampled_from([0.0, 0.1, 1.0, 4.0, 11.0, 30.0, NEVER])


@given(
    timeout_s=st.floats(2.0, 300.0),
    obeys_s=DURATIONS,
    destroy_s=DURATIONS,
    destroy_refused=st.booleans(),
    silent=st.tuples(st.floats(0, 60), DURATIONS).map(lambda t: (t[0], t[0] + t[1])),
    term_s=DURATIONS,
    kill_s=DURATIONS,
    state=st.sampled_from([s for s in State if s.is_active]),
    answers_shutdown=st.booleans(),
    libvirt_knows=st.booleans(),
)
def test_whatever_happens_a_stop_ends_in_time_and_says_0_only_of_the_dead(
    tmp_path_factory: pytest.TempPathFactory, timeout_s: float, **nature: Any
) -> None:
    folder = tmp_path_factory.mktemp("stop")
    code, guest, took_s = carried_out(folder, timeout_s, **nature)
    assert code in (0, 1)
    assert code == 1 or not guest.alive
    # run() keeps a second for the last words, Pacemaker's timeout lies beyond it.
    assert took_s <= timeout_s + 0.5
    # Whoever dies of a signal within a second is always stopped.
    if guest.kill_s <= 0.1 and guest.term_s <= 0.1 and timeout_s > 6:
        assert code == 0
