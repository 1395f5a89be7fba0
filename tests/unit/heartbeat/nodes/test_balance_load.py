"""From a node's counters to what its guests need, without short peaks."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from lab.waiting import until

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.nodes.balance import counters, load, rounds
from vmha.heartbeat.nodes.balance.counters import Counted, Reading
from vmha.heartbeat.nodes.balance.load import Pair

ANSWER = """\
up=1000.50
cpus=4
ticks=100
busy= 1000 50 300 9000 70 5 15 0 800 0
MemTotal=8388608 kB
MemAvailable=4194304 kB
SwapTotal=2097152 kB
SwapFree=1048576 kB
stalled=2500000
guest=5000000000 250000000 65536 web 1
event={"at_s":1700000000.5,"kind":"balance","subject":"web","node":"n2","text":"n1"}
"""
FOLDER = "/run/libvirt/qemu"
LIMIT_S = 60.0
MIB = 1000.0
STEP_S = 600.0


def test_a_nodes_answer_is_read() -> None:
    found = counters.read(ANSWER, "n1")
    assert (found.up_s, found.cpus, found.busy_s) == (1000.5, 4, 13.7)
    assert (found.memory_mib, found.needed_mib, found.stalled_s) == (8192, 5120, 2.5)
    assert found.guests == {"web 1": Counted(5.0, 0.25, 64.0)}
    assert [(one.subject, one.node) for one in found.moves] == [("web", "n2")]


@pytest.mark.parametrize("text", ["", "up=1\n", ANSWER.replace("cpus=4", "cpus=")])
def test_an_answer_that_is_none_is_refused(text: str) -> None:
    with pytest.raises(Refused):
        counters.read(text, "n1")


def test_every_linux_answers_the_question() -> None:
    """The script runs for real, on the machine of the test."""
    words = ["/bin/sh", "-c", counters.QUESTION]
    said = subprocess.run(words, capture_output=True, text=True, timeout=60, check=True)
    found = counters.read(said.stdout, "here")
    assert said.stderr == ""
    assert 0 < found.busy_s < found.up_s * 2 * found.cpus
    assert 0 < found.needed_mib < found.memory_mib


def test_a_guest_is_counted_by_its_virtual_processors(tmp_path: Path) -> None:
    """A shell stands for an emulator; other threads of one do not count."""
    busy = "printf 'CPU 0/KVM' >/proc/$$/comm; while :; do :; done"
    idle = "sleep 60"
    question = counters.QUESTION.replace(FOLDER, str(tmp_path))
    assert question != counters.QUESTION
    words = [subprocess.Popen(["/bin/sh", "-c", one]) for one in (busy, idle)]
    try:
        for name, process in zip(("web 1", "idle"), words):
            (tmp_path / f"{name}.pid").write_text(str(process.pid))
        (tmp_path / "driver.pid").write_text(str(words[1].pid))  # libvirt's daemon
        (tmp_path / "gone.pid").write_text("4194304")

        def found() -> dict[str, Counted]:
            said = subprocess.check_output(["/bin/sh", "-c", question], text=True)
            return dict(counters.read(said, "here").guests)

        until(LIMIT_S, lambda: found()["web 1"].ran_s > 0.05, "it does not run")
        assert found().keys() == {"web 1", "idle"}
        assert found()["idle"].ran_s == 0.0
        assert found()["web 1"].resident_mib > 0.1
    finally:
        for process in words:
            process.kill()
            process.wait()


def counted(*steps: tuple[float, float], others: float = 0.0) -> list[load.Round]:
    """Return the rounds of one host with the guest web, which runs and waits.

    Each step has how many processors it used, and for how many it waited.
    """
    ran = waited = 0.0
    found: list[load.Round] = []
    for number, (runs, waits) in enumerate(((0.0, 0.0), *steps)):
        ran, waited = ran + runs * STEP_S, waited + waits * STEP_S
        up_s = 1000.0 + number * STEP_S
        busy_s = ran + others * number * STEP_S
        own = {"web": Counted(ran, waited)}
        found.append({"n1": Reading(up_s, 4, busy_s, 8 * MIB, 2 * MIB, 0.0, own)})
    return found


def test_a_short_peak_is_no_load_but_a_new_host_needs_room_for_it() -> None:
    found = load.of(counted((1.0, 0.0), (3.0, 1.0), (1.0, 0.0)), {"web": 1000})
    assert found.guests["web"].needs == Pair(1.0, MIB)
    assert found.guests["web"].peak == Pair(4.0, MIB)
    assert found.hosts["n1"].needs.cpu == 1.0
    assert found.hosts["n1"].waits.cpu == 0.0
    assert found.measured_s == 3 * STEP_S


def test_who_waits_needs_what_it_waits_for() -> None:
    found = load.of(counted((2.0, 1.0), (2.0, 1.0), others=2.0), {})
    host = found.hosts["n1"]
    assert found.guests["web"].needs.cpu == 3.0
    assert (host.needs.cpu, host.shares.cpu, host.waits.cpu) == (5.0, 1.25, 0.25)


def test_only_what_was_counted_since_the_last_change_is_compared() -> None:
    steady = counted((1.0, 0.0), (1.0, 0.0), (1.0, 0.0))
    assert load.comparable(steady) == steady
    moved = {"n1": steady[1]["n1"]._replace(guests={})}
    assert load.comparable([steady[0], moved, *steady[2:]]) == steady[2:]
    booted = {"n1": steady[3]["n1"]._replace(up_s=5.0)}
    assert load.comparable([*steady[:3], booted]) == [booted]
    restarted = {"n1": steady[3]["n1"]._replace(guests={"web": Counted(1.0, 0.0)})}
    assert load.comparable([*steady[:3], restarted]) == [restarted]


def test_the_timer_keeps_the_rounds_of_an_hour(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = f"{tmp_path}/vmha/balance.json"
    at_s = 1e9
    monkeypatch.setattr("time.time", lambda: at_s)
    for number in range(10):
        found = rounds.keep({"n1": str(number)}, path)
        at_s += STEP_S
    assert [one["n1"] for one in found] == ["4", "5", "6", "7", "8", "9"]
    at_s += 2400.0
    assert rounds.keep({"n1": "new"}, path) == [
        {"n1": "8"},
        {"n1": "9"},
        {"n1": "new"},
    ]
    at_s -= 7200.0  # the clock was set back
    assert rounds.keep({"n1": "old"}, path) == [{"n1": "old"}]


def test_only_the_clusters_guests_are_counted() -> None:
    found = rounds.read({"n1": ANSWER}, {"web 1": "web"})
    assert found["n1"].guests.keys() == {"web"}
    assert rounds.read({"n1": ANSWER}, {})["n1"].guests == {}
