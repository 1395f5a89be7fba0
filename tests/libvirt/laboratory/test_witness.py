"""The witness finds a real QEMU in time, and tells a guest's work from QEMU's own."""

import json
import os
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.embedded.files import SERIALS
from lab.embedded.watch import BIRTH_NS, Copy, Watch, _Seen
from lab.images import counter, emulator
from lab.images.guest import ticks
from lab.waiting import until

RUNNING = "-name guest=db,debug-threads=on -nodefaults -display none"
PAUSED = f"{RUNNING} -M q35 -S"


class Qemu:
    """A QEMU with two witnesses, of which one does not know its trace."""

    def __init__(self, process):
        self.process = process
        self.order("qmp_capabilities")
        words = Path(f"/proc/{process.pid}/cmdline").read_text().split("\0")
        self.traced = _Seen(Copy("db", "node1", process.pid), words)
        self.untraced = _Seen(Copy("db", "node1", process.pid))

    def order(self, command):
        print(json.dumps({"execute": command}), file=self.process.stdin, flush=True)
        while "return" not in (answer := json.loads(self.process.stdout.readline())):
            assert "error" not in answer

    def work(self):
        """Reset the machine until its CPU's thread has used more than is allowed."""
        enough_ns = self.untraced.spent_ns() + 2 * BIRTH_NS
        while self.untraced.spent_ns() < enough_ns:
            self.order("system_reset")

    def look(self):
        """Return how often each witness has seen work: with the trace, and without."""
        for seen in (self.traced, self.untraced):
            seen.count(seen.spent_ns(), 0.0, time.monotonic())
        return len(self.traced.copy.worked_s), len(self.untraced.copy.worked_s)


@pytest.fixture
def qemu(tmp_path):
    emulator.install(tmp_path, str(tmp_path))
    words = [tmp_path / "qemu-system-x86_64", *PAUSED.split(), "-qmp", "stdio"]
    pipe = subprocess.PIPE
    with subprocess.Popen(words, stdin=pipe, stdout=pipe, text=True) as process:
        try:
            yield Qemu(process)
        finally:
            process.kill()


def test_work_counts_only_between_a_resume_and_a_pause(qemu):
    qemu.work()
    assert qemu.look() == (0, 1)

    qemu.order("cont")
    for looks in (1, 2):
        qemu.work()
        assert qemu.look() == (looks, looks + 1)
    qemu.work()
    qemu.order("stop")
    assert qemu.look() == (3, 4)

    qemu.work()
    assert qemu.look() == (3, 5)


def test_a_run_between_two_looks_is_seen(qemu):
    qemu.look()
    qemu.order("cont")
    qemu.work()
    qemu.order("stop")
    assert qemu.look()[0] == 1


def test_all_work_counts_if_the_trace_is_gone(qemu, tmp_path):
    (tmp_path / str(qemu.process.pid)).unlink()
    qemu.work()
    assert qemu.look() == (1, 1)


class Node:
    """A network of its own, in which the lab's script waits before it becomes QEMU."""

    def __init__(self, folder, process, console):
        self.process, self.console = process, console
        comm = Path(f"/proc/{process.pid}/comm")
        until(30, lambda: comm.read_text().startswith("qemu"), "no script runs")
        (folder / "net").mkdir()
        (folder / "net/node1").symlink_to(f"/proc/{process.pid}/ns/net")
        node = SimpleNamespace(name="node1", directory=folder / "a/b", disk=folder)
        self.watch = Watch([node])

    def boot(self):
        print(file=self.process.stdin, flush=True)
        until(30, lambda: list(ticks(self.console.read_text())), "no guest ticks")


@pytest.fixture
def node(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("needs root: a network namespace")
    emulator.install(tmp_path, str(tmp_path))
    script = tmp_path / "qemu-system-x86_64"
    script.write_text(script.read_text().replace("\n", "\nread\n", 1))
    console = tmp_path / SERIALS[1:] / "db.serial"
    console.parent.mkdir(parents=True)
    console.touch()
    words = ["unshare", "--net", script, *RUNNING.split(), "-kernel", counter.kernel()]
    words += ["-serial", f"file:{console}"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, text=True) as process:
        try:
            yield Node(tmp_path, process, console)
        finally:
            process.kill()


def test_a_guest_that_boots_within_one_look_has_executed_when_it_ticks(
    node, monkeypatch
):
    listen = node.watch._listen

    def held_up():
        node.boot()
        return listen()

    monkeypatch.setattr("lab.embedded.watch.SEARCH_S", 600.0)
    node.watch._search()
    monkeypatch.setattr(node.watch, "_listen", held_up)
    node.watch._look()
    assert node.watch.first_tick("db", 0.0)
    assert node.watch.first_execution("db", 0.0)


def test_a_qemu_that_was_long_seen_as_the_script_is_watched_with_its_trace(
    node, monkeypatch
):
    monkeypatch.setattr("lab.embedded.watch.STRANGE_S", 0.0)
    node.watch._search()
    node.boot()
    node.watch._search()
    (seen,) = node.watch._copies.values()
    assert seen._state._path.endswith(f"/{node.process.pid}")
