"""Whatever is changed for a time is repaired: by a timer, by the guard, or at once.

The scripts run for real, on a file instead of a network: it is there while something is
broken.
"""

from __future__ import annotations

import os
import signal
import subprocess
import time
from pathlib import Path

import pytest
from lab.waiting import until

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import arming
from vmha.heartbeat.cluster.arming import Armed, Step
from vmha.heartbeat.cluster.remote import Nodes

IDENT = "1-2"
LIMIT_S = 20.0


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A node without systemd, whose repairs are kept in a folder of the test."""
    monkeypatch.setattr(arming, "SYSTEMD", str(tmp_path / "none"))
    return tmp_path


def step(place: Path, more: str = "") -> Step:
    """Break a thing, and what is below it: ``more`` commands run before."""
    broken = place / "broken"
    return Step("n1", f"{more}touch {broken}", f"rm -f {broken}")


def run(script: str) -> int:
    done = subprocess.run(["/bin/sh", "-c", script], timeout=LIMIT_S, check=False)
    return done.returncode


def is_clean(place: Path) -> bool:
    """Return whether nothing is broken, and no repair is left."""
    return not (place / "broken").exists() and not (place / "run").exists()


def test_a_fault_ends_by_itself_when_nobody_repairs_it(place: Path) -> None:
    marked = step(place, f"touch {place / 'made'}\n")
    assert run(arming.armed(marked, IDENT, 1, str(place / "run"))) == 0
    assert (place / "made").exists()
    until(LIMIT_S, lambda: is_clean(place), "the fault does not end")


def test_a_repair_at_once_leaves_nothing_to_the_timer(place: Path) -> None:
    folder = str(place / "run")
    run(arming.armed(step(place), IDENT, 600, folder))
    assert run(arming.repaired(IDENT, folder)) == 0
    assert is_clean(place)
    assert run(arming.repaired(IDENT, folder)) == 0, "it may be repaired twice"


def test_a_fault_that_fails_half_way_is_repaired_at_once(place: Path) -> None:
    broken = f"touch {place / 'broken'}\nfalse\n"
    assert run(arming.armed(step(place, broken), IDENT, 600, str(place / "run"))) != 0
    assert is_clean(place)


def test_a_repair_waits_for_a_fault_that_is_being_made(place: Path) -> None:
    """The command was killed meanwhile, and its guard is fast."""
    folder = place / "run"
    script = arming.armed(
        step(place, f"touch {place}/begun; sleep 1\n"), IDENT, 600, str(folder)
    )
    making = subprocess.Popen(["/bin/sh", "-c", script])
    until(LIMIT_S, (place / "begun").exists, "the fault is not begun")
    assert run(arming.repaired(IDENT, str(folder))) == 0
    assert making.wait(LIMIT_S) == 0
    assert is_clean(place)


def test_nothing_is_broken_if_the_timer_cannot_be_armed(
    place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (place / "none").mkdir()  # systemd rules, and has no systemd-run
    monkeypatch.setattr(arming, "PATH", f"PATH={place}:/bin; export PATH")
    (place / "systemd-run").write_text("#!/bin/sh\nexit 1\n")
    (place / "systemd-run").chmod(0o755)
    assert run(arming.armed(step(place), IDENT, 600, str(place / "run"))) != 0
    assert not (place / "broken").exists()


def test_where_systemd_runs_the_timer_is_its_own(
    place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (place / "none").mkdir()
    monkeypatch.setattr(arming, "PATH", f"PATH={place}:/usr/bin:/bin; export PATH")
    for name in ("systemd-run", "systemctl"):
        (place / name).write_text(f'#!/bin/sh\necho "$@" >>{place}/{name}.said\n')
        (place / name).chmod(0o755)
    folder = str(place / "run")
    assert run(arming.armed(step(place), IDENT, 45, folder)) == 0
    said = (place / "systemd-run.said").read_text()
    assert "--on-active=45" in said
    assert said.rstrip().endswith(f"/bin/sh {folder}/{IDENT}")
    run(arming.repaired(IDENT, folder))
    assert f"vmha-repair-{IDENT}.timer" in (place / "systemctl.said").read_text()


def test_the_guard_repairs_when_the_command_is_killed(place: Path) -> None:
    folder = str(place / "run")
    command = subprocess.Popen(["/bin/sleep", "600"])
    (place / "broken").touch()
    repair = f"rm -f {place / 'broken'}"
    assert run(arming.guarded(repair, IDENT, command.pid, folder)) == 0
    time.sleep(1.5)
    assert (place / "broken").exists()
    command.send_signal(signal.SIGKILL)
    command.wait()
    until(LIMIT_S, lambda: is_clean(place), "the guard repairs nothing")


def test_a_dismissed_guard_does_nothing(place: Path) -> None:
    folder = str(place / "run")
    (place / "broken").touch()
    run(arming.guarded(f"rm -f {place / 'broken'}", IDENT, os.getpid(), folder))
    assert run(arming.dismissed(IDENT, folder)) == 0
    time.sleep(1.5)
    assert (place / "broken").exists()


class Cluster(Nodes):
    """Nodes that only note which script they were given."""

    def __init__(self, silent: tuple[str, ...] = ()) -> None:
        super().__init__("n1", {})
        self.silent = silent
        self.asked: list[str] = []

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        self.asked.append(node)
        if node in self.silent:
            raise Refused("no answer")
        return ""


def test_every_node_that_was_begun_is_repaired_and_a_silent_one_asked_again() -> None:
    nodes = Cluster(silent=("n2",))
    armed = Armed(nodes, IDENT, 30)
    armed.arm(Step("n1", ":", ":"), Deadline(5))
    with pytest.raises(AgentError):
        armed.arm(Step("n2", ":", ":"), Deadline(5))
    nodes.asked.clear()
    assert armed.repair(Deadline(5)) == {"n2": "no answer"}
    assert sorted(nodes.asked) == ["n1", "n2"]
    nodes.silent = ()
    nodes.asked.clear()
    assert armed.repair(Deadline(5)) == {}
    assert nodes.asked == ["n2"]
    assert armed.repair(Deadline(5)) == {}


def test_the_guard_asks_every_node_and_gives_the_claim_back() -> None:
    text = arming.of_guard(Nodes("n1", {}), ["n1", "n2"], IDENT, "echo own")
    own, other, *rest = text.splitlines()
    assert own.startswith("timeout 60 /bin/sh -c ")
    assert other.startswith("timeout 60 /usr/bin/ssh ")
    assert rest == ["echo own", "wait"]
