"""Long work goes on for as long as data move, and shows how far it is."""

import hashlib
import os
import sys
import threading

import pytest

from vmha.heartbeat.storage import progress, work
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Failed, Stalled, Work

GIB = 1024**3
# Makes a step for each byte that it gets, and answers when the step is done.
STEPS = """
import os, sys, time
asked, done = open(sys.argv[1], "rb", 0), open(sys.argv[2], "wb", 0)
while done.write(b".") and asked.read(1):
    {}
"""


class Paced(Watch):
    """Lets a program make one step at each look; a look takes 200 s."""

    def __init__(self, folder, step, count):
        super().__init__("db1", lambda _: None, clock=lambda: self.now_s)
        self.now_s, self._count = 0.0, count
        pipes = [folder / "asked", folder / "done"]
        for pipe in pipes:
            os.mkfifo(pipe)
        words = [sys.executable, "-IS", "-c", STEPS.format(step), *map(str, pipes)]
        self.work = Work(lambda one: one.run(words))
        self._asked, self._done = pipes[0].open("wb", 0), pipes[1].open("rb", 0)
        self._done.read(1)

    def __call__(self, *_):
        if self._count:
            self._count -= 1
            self.now_s += 200
            self._asked.write(b".")
            self._done.read(1)
        else:
            self._asked.close()

    def follow(self):
        with self._asked, self._done:
            self.work.wait(self)


@pytest.fixture(autouse=True)
def quick_looks(monkeypatch):
    monkeypatch.setattr(work, "LOOKS_S", 0.001)


def test_an_answer_has_no_warnings_and_a_failure_has_its_reason():
    said = []
    words = ["sh", "-c", "echo careful >&2; echo '[1]'; exit $0"]
    watch = Watch("db1", lambda _: None)
    Work(lambda one: said.append(one.ask([*words, "0"]))).wait(watch)
    assert said == [b"[1]\n"]
    with pytest.raises(Failed, match=r"^careful$"):
        Work(lambda one: one.ask([*words, "1"])).wait(watch)


def test_a_reason_lacks_the_advice_that_qemu_has_printed_before_it():
    said = "run 'qemu-img check -r' on the image file to fix.qemu-img: No space left"
    words = ["sh", "-c", 'echo "$0" >&2; exit 1', said]
    with pytest.raises(Failed, match=r"^No space left$"):
        Work(lambda one: one.ask(words)).wait(Watch("db1", lambda _: None))


@pytest.mark.parametrize(
    "step",
    [
        "open('/dev/null', 'wb').write(bytes(65536))",
        "end = time.process_time() + 0.06\n    while time.process_time() < end: pass",
    ],
    ids=["writes", "receives zeros"],
)
def test_work_that_prints_no_share_goes_on_while_it_moves(tmp_path, step):
    paced = Paced(tmp_path, step, 5)
    paced.follow()
    assert paced.now_s > 3 * progress.STALLS_S


def test_work_that_only_wakes_up_is_ended(tmp_path):
    with pytest.raises(Stalled):
        Paced(tmp_path, "pass", 20).follow()


def test_a_call_that_hangs_does_not_hold_the_caller(monkeypatch):
    monkeypatch.setattr(work, "KILLED_S", 0)
    storage, times = threading.Event(), iter(range(0, 10**6, 100))
    with pytest.raises(Stalled):
        Work(lambda _: storage.wait()).wait(Watch("db1", print, clock=times.__next__))
    storage.set()


def test_a_program_that_fails_gives_its_reason_and_no_checksum(tmp_path):
    (tmp_path / "file").write_bytes(b"\1" * 3 * work.BLOCK)
    found = []

    def task(one):
        for script in (
            "true",
            "printf 'qemu-img: it differs\\n  (5.00/100%%)\\r'; false",
        ):
            found.append(one.run_and_hash(["sh", "-c", script], f"{tmp_path}/file"))

    with pytest.raises(Failed, match=r"^it differs$"):
        Work(task).wait(Watch("db1", print))
    assert found == [hashlib.sha256(b"\1" * 3 * work.BLOCK).hexdigest()]


def test_bytes_rate_and_time_left_go_on_while_the_share_stands_still():
    said, times = [], iter([0, 400, 800, 900])
    watch = Watch("vda", said.append, clock=times.__next__)
    for share, done_gib in ((0, 0), (0.01, 40), (0.01, 80)):
        watch(share, done_gib * GIB, "copying")
    watch(0, 0, "comparing")
    assert said[1:] == [
        "vda: copying 1 %, 40 GiB, 102.4 MiB/s, 11 h left",
        "vda: copying 1 %, 80 GiB, 102.4 MiB/s, 10.9 h left",
        "vda: comparing 0 %",
    ]
