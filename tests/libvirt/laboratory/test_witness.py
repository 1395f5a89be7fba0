"""The witness tells a guest's work from QEMU's own, in the thread of a real CPU."""

import json
import subprocess
import time
from pathlib import Path

import pytest
from lab.embedded.watch import BIRTH_NS, Copy, _Seen
from lab.images import emulator

PAUSED = "-name guest=db,debug-threads=on -M q35 -nodefaults -display none -S"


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
